package meta

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// afterLostVolume returns a cluster of nodes 1 to 4 in the racks a, b, c and c, and node 5 at the address of node 3.
// Each partition of its topic has the replicas of one assignment.
func afterLostVolume(t *testing.T, rack string, assignments ...[]uint64) *State {
	s, _ := Found(api.HighestLevel, "cluster", "n1:1", joinToken(1), 0)
	s.SetFounderRack("a")
	for i, address := range []string{"n2:1", "n3:1", "n4:1", "n3:1"} {
		mustApply(t, s, &api.JoinRequest{Token: joinToken(i + 2), Address: address, Level: uint64(s.Level()), Rack: []string{"b", "c", "c", rack}[i]})
	}
	for i, nodes := range assignments {
		mustApply(t, s, &api.CreateTopicRequest{Name: fmt.Sprint("t", i), Partitions: 1, Assignments: []*api.Assignment{{Nodes: nodes}}})
	}
	mustApply(t, s, &api.DrainNodeRequest{Node: 3, ReplacedBy: 5})
	return s
}

func joinToken(node int) []byte { return bytes.Repeat([]byte{byte(node)}, 16) }

func mustApply(t *testing.T, s *State, body api.RequestBody) {
	t.Helper()
	data, err := Encode(s.Level(), Tag{}, 0, api.NewRequest(body))
	if err == nil {
		err = s.Apply(data).Response.GetError()
	}
	if err != nil {
		t.Fatalf("%v: %v", body, err)
	}
}

// An operator has begun to move a replica from the successor to the lost node. Only later levels can cancel that.
func TestReplacementRedirectsAMoveToTheLostNode(t *testing.T) {
	for level, want := range map[api.Level]api.NodeID{api.ReplicaChangesLevel - 1: 4, api.ReplicaChangesLevel: 5} {
		s, _ := Found(level, "cluster", "n1:1", joinToken(1), 0)
		for i, address := range []string{"n2:1", "n3:1", "n4:1", "n3:1"} {
			mustApply(t, s, &api.JoinRequest{Token: joinToken(i + 2), Address: address, Level: uint64(level)})
		}
		mustApply(t, s, &api.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: 3})
		// Such a level has no assignments yet.
		for i, node := range []api.NodeID{1, 2, 5} {
			s.Topics()[0].Partitions[0].Replicas[i].Node = node
		}
		topic := &api.TopicRef{Name: "t"}
		mustApply(t, s, &api.MoveReplicaRequest{Topic: topic, From: 5, To: 3})

		plan := s.PlanReplacement(3, 5, []api.NodeID{3})
		if len(plan.Moves) != 1 || plan.Moves[0].To != want {
			t.Fatalf("at level %d the plan is %+v, want a move to node %d", level, plan, want)
		}
		mustApply(t, s, &api.MoveReplicaRequest{Topic: topic, From: 3, To: uint64(want)})
	}
}

// A replica whose removal was cancelled counts as being added, although it may have voted all along.
func TestReplacementRedirectsEveryNewReplica(t *testing.T) {
	for _, ofOperator := range []bool{false, true} {
		s := afterLostVolume(t, "c", []uint64{1, 2, 4})
		p := s.Topics()[0].Partitions[0]
		for i := range p.Replicas {
			p.Replicas[i].former = ofOperator
		}
		p.move(2, 3)
		p.move(0, 2)

		silent := []api.NodeID{3, 4}
		plan := s.PlanReplacement(3, 5, silent)
		if len(plan.Moves) != 1 || plan.Moves[0].To != 5 {
			t.Fatalf("the plan is %+v, want a move to node 5", plan)
		}
		mustApply(t, s, &api.MoveReplicaRequest{Topic: &api.TopicRef{Name: "t0"}, From: 3, To: 5})
		if plan := s.PlanReplacement(3, 5, silent); ofOperator && len(plan.Changing) != 1 {
			t.Errorf("two of three voters are alive, but the plan is %+v", plan)
		}
	}
}

func TestPlanOfAReplacement(t *testing.T) {
	for _, c := range []struct {
		why, rack string
		nodes     []uint64
		want      string
	}{
		{"the successor comes first", "c", []uint64{1, 2, 3}, "to node 5"},
		{"racks count more", "a", []uint64{1, 2, 3}, "to node 4"},
		{"the successor has a replica", "c", []uint64{1, 5, 3}, "to node 2"},
		{"every node has a replica", "c", []uint64{1, 2, 3, 4, 5}, "no target"},
		{"the only replica is lost", "c", []uint64{3}, "no majority"},
		{"one of two replicas is lost", "c", []uint64{1, 3}, "no majority"},
	} {
		plan := afterLostVolume(t, c.rack, c.nodes).PlanReplacement(3, 5, []api.NodeID{3})
		var got string
		switch {
		case len(plan.Moves) > 0:
			got = fmt.Sprint("to node ", plan.Moves[0].To)
		case len(plan.NoTarget) > 0:
			got = "no target"
		case len(plan.NoMajority) > 0:
			got = "no majority"
		}
		if got != c.want {
			t.Errorf("%s: the plan is %q, want %q", c.why, got, c.want)
		}
	}
}

func TestSavedStateHasTheSuccessor(t *testing.T) {
	restored := New()
	if err := restored.Restore(afterLostVolume(t, "c").Save()); err != nil {
		t.Fatal(err)
	}
	if n := restored.Node(3); n.ReplacedBy != 5 || !n.Draining {
		t.Errorf("node 3 is restored as %+v", n)
	}
}
