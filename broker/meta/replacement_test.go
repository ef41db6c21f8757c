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
	token := func(node int) []byte { return bytes.Repeat([]byte{byte(node)}, 16) }
	s, _ := Found(api.HighestLevel, "cluster", "n1:1", token(1), 0)
	s.SetFounderRack("a")
	apply := func(body api.RequestBody) {
		data, err := Encode(s.Level(), Tag{}, 0, api.NewRequest(body))
		if err == nil {
			err = s.Apply(data).Response.GetError()
		}
		if err != nil {
			t.Fatalf("%v: %v", body, err)
		}
	}
	for i, address := range []string{"n2:1", "n3:1", "n4:1", "n3:1"} {
		apply(&api.JoinRequest{Token: token(i + 2), Address: address, Level: uint64(s.Level()), Rack: []string{"b", "c", "c", rack}[i]})
	}
	for i, nodes := range assignments {
		apply(&api.CreateTopicRequest{Name: fmt.Sprint("t", i), Partitions: 1, Assignments: []*api.Assignment{{Nodes: nodes}}})
	}
	apply(&api.DrainNodeRequest{Node: 3, ReplacedBy: 5})
	return s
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
