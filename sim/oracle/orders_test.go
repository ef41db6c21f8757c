package oracle

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
)

// steppingClock is a World whose time rises with each reading.
type steppingClock struct {
	World
	now env.Time
}

func (c *steppingClock) Now() env.Time {
	c.now++
	return c.now
}

func TestPossibleValuesOfAConfig(t *testing.T) {
	o := New(&steppingClock{})
	topic := &Topic{ID: 1, Name: "t"}
	set := func(id uint64, value, token string) {
		q := api.NewRequest(&api.AlterTopicRequest{
			Topic: &api.TopicRef{Name: "t", Id: 1}, Set: []*api.TopicConfig{{Name: retentionTime, Value: value}},
		})
		q.Id, q.IdempotencyToken = id, []byte(token)
		o.noteOrder("c#1", q)
	}
	answer := func(id uint64, e *api.Error) { o.noteOutcome("c#1", &api.Response{Id: id, Error: e}) }
	expect := func(after string, want ...int64) {
		t.Helper()
		if got := o.possible(topic, retentionTime, acknowledged); !slices.Equal(got, want) {
			t.Errorf("after %s: %v, want %v", after, got, want)
		}
	}
	o.noteOrder("c#1", api.NewRequest(&api.CreateTopicRequest{Name: "t"}))
	set(1, "10", "")
	expect("a request", 10, unlimited)
	answer(1, api.Errorf(api.Code_NOT_LEADER, "no"))
	expect("its refusal", unlimited)
	set(2, "20", "token")
	set(3, "30", "")
	answer(3, nil)
	set(4, "20", "token")
	answer(4, nil)
	expect("a retry whose first attempt may have come before another request", 20, 30)
	set(5, "50", "")
	set(6, "60", "")
	answer(6, nil)
	expect("a success, and an earlier request without an answer", 50, 60)
}

// A topic was ordered with four replicas, and has three after a recovery.
func TestLostReplicasCountOnlyWithoutANodeForThem(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, regrow int
		lost          bool
	}{
		"the fourth waits for a node": {nodes: 3, regrow: 4},
		"a node is free":              {nodes: 4, regrow: 4, lost: true},
		"the fourth is forgotten":     {nodes: 3, lost: true},
		"a fifth is awaited too":      {nodes: 3, regrow: 5, lost: true},
	} {
		o := New(&steppingClock{})
		o.noteOrder("c#1", api.NewRequest(&api.CreateTopicRequest{Name: "t", ReplicationFactor: 4}))
		p := &meta.Partition{Topic: &meta.Topic{Regrow: c.regrow}, Replicas: []meta.Replica{{ID: 1, Node: 1}, {ID: 2, Node: 2}, {ID: 3, Node: 3}}}
		o.checkOrdered(&Topic{ID: 1, Name: "t"}, replicaCount, orderedReplicas(p, c.nodes))
		if lost := o.first != nil && o.first.Name == ConfigLost; lost != c.lost {
			t.Errorf("%s: the oracle finds %v", name, o.first)
		}
	}
}

// Two of a cluster's three nodes have joined, so a topic has two replicas and waits for a third.
func TestAwaitedSpareIsNotAnOrderedReplica(t *testing.T) {
	for name, c := range map[string]struct {
		ordered, made int32
		lost          bool
	}{
		"the third is a spare":        {ordered: 2, made: 2},
		"the third is no spare":       {ordered: 2, made: 0, lost: true},
		"an ordered third is a spare": {ordered: 3, made: 2, lost: true},
	} {
		o := New(&steppingClock{})
		state, _ := meta.Found(api.HighestLevel, "c", "a:1", []byte("1"), 0)
		state.SetFirstSize(3)
		o.group(api.MetaGroup).machine.reference = metaReference{state}
		o.applyToMeta(t, &api.JoinRequest{Token: []byte("2"), Address: "b:1", Level: uint64(api.HighestLevel)})
		o.applyToMeta(t, &api.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: c.made, Spare: true})
		o.noteOrder("c#1", api.NewRequest(&api.CreateTopicRequest{Name: "t", ReplicationFactor: c.ordered, Spare: true}))
		o.checkOrdered(&Topic{ID: 1, Name: "t"}, replicaCount, orderedReplicas(state.Topics()[0].Partitions[0], 2))
		if lost := o.first != nil && o.first.Name == ConfigLost; lost != c.lost {
			t.Errorf("%s: the oracle finds %v", name, o.first)
		}
	}
}
