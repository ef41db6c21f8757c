package effects

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// expectSharerFault judges the present state as if its only member had these partitions.
func (j *judgedShard) expectSharerFault(t *testing.T, want string, numbers ...api.Partition) {
	t.Helper()
	s := &shardStep{Shard: j.rules, after: j.state, group: "g"}
	s.is, _ = j.state.Describe("g")
	m := &s.is.Members[0]
	m.Keeps = nil
	for _, n := range numbers {
		m.Keeps = append(m.Keeps, consumergroup.Partition{Topic: 1, Number: n})
	}
	if s.checkSharers(); s.err == nil || !strings.Contains(s.err.Error(), want) {
		t.Errorf("with the partitions %v the verdict is %v, want %q", numbers, s.err, want)
	}
}

func TestOnlyAPartitionThatAwaitsItsShareIsUnassigned(t *testing.T) {
	grow := func(to consumergroup.Topic) []byte {
		to.Name, to.ID = "t", 1
		return consumergroup.EncodeTopics(tag, 0, "g", consumergroup.Catalogue{Topics: []consumergroup.Topic{to}})
	}
	join := consumergroup.EncodeConsumerBeat(tag, 0, &api.ConsumerBeatRequest{
		Group: "g", Share: true, Member: &api.KafkaMember{Id: "a"}, Names: &api.ConsumerBeatRequest_Names{Topics: []string{"t"}},
	})
	j := newJudgedShard()
	j.accept(t, join, grow(consumergroup.Topic{Partitions: 2}), grow(consumergroup.Topic{Partitions: 3}))
	j.expectSharerFault(t, "no subscriber has t/1", 0)
	j.expectSharerFault(t, "uneven", 0, 0, 1)
	j.expectSharerFault(t, "has t/2 before its share", 0, 1, 2)
	j.accept(t, consumergroup.EncodeSharesChanged(tag, 0, "g", j.state.ShareChange("g").Epoch), grow(consumergroup.Topic{Partitions: 3}))
	j.expectSharerFault(t, "no subscriber has t/2", 0, 1)
}
