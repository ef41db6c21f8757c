package meta

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// The partition is added while the recovered cluster has one, two or three nodes.
func TestAPartitionAddedAfterARecoveryGetsItsSpare(t *testing.T) {
	for joined := range 3 {
		l := newSettingsLab(t, api.SettingsLevel)
		must := func(body api.RequestBody) {
			if err := l.do(body); err != nil {
				t.Fatal(err)
			}
		}
		grow := func(names ...string) {
			for _, name := range names {
				must(&api.JoinRequest{Token: []byte(name), Address: name + ":1", Level: uint64(l.Level())})
			}
		}
		grow("n2", "n3")
		must(&api.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: Pair, Spare: true})
		l.Recover("d", []Survivor{{ID: 1, Token: []byte("1"), Address: "n1:1"}})
		l.TopicByName("t").Partitions[0].KeepOnly(Replica{Node: 1, ID: 1}, 3)
		later := []string{"n4", "n5"}
		grow(later[:joined]...)
		must(&api.AddPartitionsRequest{Topic: &api.TopicRef{Name: "t"}, Partitions: 2})
		grow(later[joined:]...)
		l.regrow(nil)
		for _, p := range l.TopicByName("t").Partitions {
			if !p.HasSpare() {
				t.Errorf("with %d nodes: %v has no spare", joined+1, p)
			}
		}
	}
}

func TestEachNodeIsListedEquallyOften(t *testing.T) {
	const partitions = 60
	for nodes := 3; nodes <= 6; nodes++ {
		for _, each := range []int32{1, partitions} {
			l, listed := newSettingsLab(t, api.ShareLevel), make(map[api.NodeID]int)
			for i := 2; i <= nodes; i++ {
				l.do(&api.JoinRequest{Token: fmt.Append(nil, i), Address: fmt.Sprintf("n%d:1", i), Level: uint64(api.ShareLevel)})
			}
			for i := range partitions / each {
				l.do(&api.CreateTopicRequest{Name: fmt.Sprint(i), Partitions: each, ReplicationFactor: Pair, Spare: true})
				countListed(listed, l.Topics()[i].Partitions, Pair)
			}
			for _, n := range l.Nodes() {
				if off := listed[n.ID] - Pair*partitions/nodes; max(off, -off) > 1 {
					t.Fatalf("with topics of %d partitions, the nodes are listed %v times", each, listed)
				}
			}
		}
	}
}
