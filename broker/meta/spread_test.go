package meta

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"pgregory.net/rapid"
)

// countPreferredLeaders counts, for each node, the partitions that have it as their preferred
// leader.
func countPreferredLeaders(s *State) map[api.NodeID]int {
	n := make(map[api.NodeID]int)
	for _, t := range s.Topics() {
		for _, p := range t.Partitions {
			n[p.Replicas[0].Node]++
		}
	}
	return n
}

// Leader balancing must converge: repeatedly applying the move that State.Uneven suggests takes no
// more steps than there are partitions. Afterwards, each partition's leader leads at most one
// partition more than any of its followers does. There are two exceptions: a leader that a user
// chose stays, and a node that the test marks as unsuitable gains no leadership.
func TestUnevenComesToAnEnd(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := founded(t)
		nodes := rapid.IntRange(2, 6).Draw(t, "nodes")
		apply := func(q *api.Request) *api.Response { return s.Apply(encode(t, 0, q)).Response }
		for n := 2; n <= nodes; n++ {
			apply(join(fmt.Sprint("token", n), "host:1"))
		}
		for i := range rapid.IntRange(1, 4).Draw(t, "topics") {
			apply(createTopic(fmt.Sprint("t", i), rapid.Int32Range(1, 8).Draw(t, "partitions"), int32(min(nodes, 3))))
		}
		for range rapid.IntRange(0, 30).Draw(t, "elections") {
			topic := rapid.SampledFrom(s.Topics()).Draw(t, "topic")
			p := rapid.SampledFrom(topic.Partitions).Draw(t, "partition")
			apply(elect(topic.Name, int32(p.Number), rapid.SampledFrom(p.Replicas).Draw(t, "replica").Node))
			if rapid.IntRange(0, 2).Draw(t, "stays") > 0 {
				apply(elect(topic.Name, int32(p.Number), 0))
			}
		}
		elected := electedLeaders(s)
		ill := api.NodeID(rapid.IntRange(0, nodes).Draw(t, "ill"))
		well := func(n *Node) bool { return n.ID != ill }
		before, total := countPreferredLeaders(s)[ill], 0
		for _, topic := range s.Topics() {
			total += len(topic.Partitions)
		}
		for steps := 0; ; steps++ {
			p, to := s.Uneven(well)
			if p == nil {
				break
			}
			if steps > total {
				t.Fatalf("%d steps for %d partitions: %v", steps, total, countPreferredLeaders(s))
			}
			if r := apply(spread(p.Topic.Name, int32(p.Number), to)); r.Error != nil {
				t.Fatal(r.Error)
			}
		}
		if now := electedLeaders(s); !maps.Equal(now, elected) {
			t.Fatalf("elected were %v, and now %v", elected, now)
		}
		after := countPreferredLeaders(s)
		if after[ill] > before {
			t.Fatalf("node %d is not suitable, and leads %d instead of %d", ill, after[ill], before)
		}
		for _, topic := range s.Topics() {
			for _, p := range topic.Partitions {
				for _, r := range p.Replicas {
					if first := p.Replicas[0].Node; !p.Replicas[0].Elected && r.Node != ill && after[first] > after[r.Node]+1 {
						t.Fatalf("%v is led by node %d: %v", p, first, after)
					}
				}
			}
		}
		if ill == 0 && s.CanSpread() {
			t.Fatal("there is something to spread yet")
		}
	})
}

// A new topic is spread over all nodes, however much the older nodes hold already.
func TestEachTopicIsSpread(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := founded(t)
		s.Apply(s.EncodeRaise(Tag{}, 0, api.FlowLevel))
		apply := func(q *api.Request) {
			if r := s.Apply(encodeAt(t, api.FlowLevel, 0, q)).Response; r.Error != nil {
				t.Fatal(r.Error)
			}
		}
		for n := range rapid.Int32Range(1, 7).Draw(t, "joins") {
			apply(api.NewRequest(&api.JoinRequest{Token: fmt.Append(nil, "joiner", n), Address: "host:1", Level: uint64(api.FlowLevel)}))
			apply(createTopic(fmt.Sprint("t", n), rapid.Int32Range(1, 30).Draw(t, "partitions"), rapid.Int32Range(1, min(n+2, 5)).Draw(t, "replicas")))
		}
		for steps := api.GroupID(0); s.CanSpread(); steps++ {
			if steps > s.LastGroup() {
				t.Fatalf("no end after %d steps", steps)
			}
			p, to := s.Uneven(func(*Node) bool { return true })
			apply(spread(p.Topic.Name, int32(p.Number), to))
		}
		replicas, leaders := make([]int, len(s.Nodes())), make([]int, len(s.Nodes()))
		for _, p := range s.TopicByID(s.LastTopic()).Partitions {
			leaders[p.Replicas[0].Node-1]++
			for _, r := range p.Replicas {
				replicas[r.Node-1]++
			}
		}
		if slices.Max(replicas) > slices.Min(replicas)+1 || slices.Max(leaders) > slices.Min(leaders)+1 {
			t.Fatalf("the nodes hold %v partitions of the last topic, and lead %v", replicas, leaders)
		}
	})
}

// Leader balancing (State.Uneven) skips a partition whose replicas are being added or removed.
func TestUnevenLeavesChangesAlone(t *testing.T) {
	s := founded(t)
	apply := func(q *api.Request) { s.Apply(encode(t, 0, q)) }
	apply(join("two", "host:1"))
	apply(join("three", "host:1"))
	apply(createTopic("t", 4, 2))
	for _, p := range s.TopicByName("t").Partitions {
		if i := slices.IndexFunc(p.Replicas, func(r Replica) bool { return r.Node == 1 }); i >= 0 {
			apply(spread("t", int32(p.Number), 1))
		}
	}
	p, _ := s.Uneven(func(*Node) bool { return true })
	if p == nil {
		t.Fatalf("nothing is uneven: %v", countPreferredLeaders(s))
	}
	for _, p := range s.TopicByName("t").Partitions {
		for _, to := range s.Nodes() {
			apply(move("t", int32(p.Number), p.Replicas[0].Node, to.ID))
		}
	}
	if p, to := s.Uneven(func(*Node) bool { return true }); p != nil {
		t.Errorf("%v is to be led by node %d, and its replicas are %+v", p, to, p.Replicas)
	}
}

// A preferred leader that a user has chosen stays until the user picks another or cancels the
// choice. The choice survives automatic leader balancing, and the replacement of the replica by a
// new one on the same node.
func TestElectionStands(t *testing.T) {
	s := founded(t)
	apply := func(q *api.Request) *api.Response { return s.Apply(encode(t, 0, q)).Response }
	apply(join("two", "host:1"))
	apply(join("three", "host:1"))
	apply(createTopic("t", 1, 3))
	replicas := func() []Replica { return s.TopicByName("t").Partitions[0].Replicas }
	want := func(what string, node api.NodeID, elected bool) {
		t.Helper()
		for i, r := range replicas() {
			if r.Elected != (i == 0 && elected) || i == 0 && r.Node != node {
				t.Errorf("%s: %+v, want node %d first, elected %v", what, replicas(), node, elected)
			}
		}
	}
	apply(elect("t", 0, 2))
	want("elected", 2, true)
	if r := apply(spread("t", 0, 3)); r.Error.GetCode() != api.Code_INVALID_REQUEST {
		t.Errorf("the leader is spread: %v", r)
	}
	want("elected before it is spread", 2, true)
	apply(move("t", 0, 2, 2))
	want("renewed", 2, true)
	apply(elect("t", 0, 3))
	want("another", 3, true)
	apply(elect("t", 0, 0))
	want("nobody", 3, false)
	apply(spread("t", 0, 1))
	want("spread", 1, false)
	again := New()
	apply(elect("t", 0, 3))
	if err := again.Restore(s.Save()); err != nil {
		t.Fatal(err)
	}
	if !again.TopicByName("t").Partitions[0].Replicas[0].Elected {
		t.Error("the saved state does not know who was elected")
	}
}

// electedLeaders returns the leaders that users have chosen, by group.
func electedLeaders(s *State) map[api.GroupID]api.NodeID {
	elected := make(map[api.GroupID]api.NodeID)
	for _, t := range s.Topics() {
		for _, p := range t.Partitions {
			if p.Replicas[0].Elected {
				elected[p.Group] = p.Replicas[0].Node
			}
		}
	}
	return elected
}

func spread(topic string, partition int32, node api.NodeID) *api.Request {
	q := elect(topic, partition, node)
	q.GetElectLeader().Spread = true
	return q
}

func elect(topic string, partition int32, node api.NodeID) *api.Request {
	return api.NewRequest(&api.ElectLeaderRequest{
		Topic: &api.TopicRef{Name: topic}, Partition: partition, Node: uint64(node)})
}
