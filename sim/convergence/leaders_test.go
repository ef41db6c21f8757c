package convergence

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// topicsOf reads topics between bars. A word is a partition, and each of its digits the node of a replica.
func topicsOf(text string) (topics []*meta.Topic) {
	for partitions := range strings.SplitSeq(text, "|") {
		t := &meta.Topic{}
		for nodes := range strings.FieldsSeq(partitions) {
			p := &meta.Partition{Topic: t}
			for _, digit := range nodes {
				p.Replicas = append(p.Replicas, meta.Replica{Node: api.NodeID(digit - '0')})
			}
			t.Partitions = append(t.Partitions, p)
		}
		topics = append(topics, t)
	}
	return topics
}

func TestUnevenPreferences(t *testing.T) {
	for _, test := range []struct {
		name, topics     string
		byTotal, byTopic bool
	}{
		{"totals differ for the sake of a topic", "1 1 | 12 21", true, false},
		{"totals differ without need", "1 1 | 12 21 12", true, true},
		{"topics of one partition", "12 | 12", true, true},
		{"each node has a topic to itself", "12 12 | 21 21", false, true},
		{"only a chain helps", "12 12 23", false, true},
	} {
		topics := topicsOf(test.topics)
		if byTotal, byTopic := findUneven(topics, false) != nil, findUneven(topics, true) != nil; byTotal != test.byTotal || byTopic != test.byTopic {
			t.Errorf("%s: uneven by totals: %t, by topics: %t", test.name, byTotal, byTopic)
		}
	}
}
