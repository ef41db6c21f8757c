package meta

import (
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
				must(&api.JoinRequest{Token: []byte(name), Address: name + ":1", Level: uint64(api.SettingsLevel)})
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
