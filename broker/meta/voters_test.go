package meta

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// wantedVoters returns how many voters the meta group should have if all nodes are live. There are three
// instead of five if only three survive the loss of a rack. A node without a rack fails alone.
func wantedVoters(nodes []*Node) int {
	racks, pairs, sizes := 0, 0, map[string]int{}
	for _, n := range nodes {
		if sizes[n.Rack]++; n.Rack == "" || sizes[n.Rack] == 1 {
			racks++
		} else if sizes[n.Rack] == 2 {
			pairs++
		}
	}
	if racks >= 3 && racks+pairs < MaxMetaVoters {
		return 3
	}
	return min(MaxMetaVoters, (len(nodes)-1)|1)
}

func TestNumberOfVotersByRacks(t *testing.T) {
	for racks, want := range map[string]int{",,a,a,a": 3, "a,a,a,a,b,c": 3, "a,a,b,b,c": 5, "a,a,a,b,b": 5, ",,,a,b": 5} {
		var nodes []*Node
		for i, rack := range strings.Split(racks, ",") {
			nodes = append(nodes, &Node{ID: api.NodeID(i + 1), Rack: rack})
		}
		if got := chooseVoters(nodes, nil); len(got) != want || wantedVoters(nodes) != want {
			t.Errorf("racks %s have the voters %v, and %d by the model; want %d", racks, got, wantedVoters(nodes), want)
		}
	}
}
