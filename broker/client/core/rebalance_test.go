package core_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// inRacks is like described, with a letter for the rack of each node. A capital marks a node that is down.
func inRacks(racks string, partitions ...string) *api.MetadataResponse {
	m := described(uint64(len(racks)), partitions...)
	for i, n := range m.Nodes {
		n.Rack, n.Down = strings.ToLower(racks[i:i+1]), racks[i] < 'a'
	}
	return m
}

func TestDrainKeepsRacksApart(t *testing.T) {
	moves, err := core.PlanDrain(inRacks("abcba", "1 2 3", "5 2 3"), 1, nil)
	if err != nil || len(moves) != 1 || moves[0].To != 5 {
		t.Errorf("%v, %v; want a move to the fuller node 5", moves, err)
	}
}

func TestFirstStepOfRebalance(t *testing.T) {
	for _, test := range []struct {
		name    string
		m       *api.MetadataResponse
		exclude []uint64
		want    string
	}{
		{"even as far as racks allow", inRacks("abca", "1 2 3", "4 2 3", "1 2 3"), nil, "0 of 0"},
		{"two at a time", inRacks("aa", slices.Repeat([]string{"1"}, 8)...), nil, "2 of 4"},
		{"one move of a partition at a time", inRacks("aaabc", "1 2 3"), nil, "1 of 2"},
		{"moves under way count", inRacks("aa", "-1 +2", "1", "1", "1", "1", "1"), nil, "1 of 3"},
		{"a drained node", inRacks("aa", "1", "1"), []uint64{2}, "0 of 0"},
		{"a dead node", inRacks("aA", "1", "1"), nil, "nodes [2] do not answer"},
		{"what waits for a dead node stays", inRacks("aAa", "1 2", "1 2", "-1 +2"), []uint64{2}, "0 of 0"},
		{"no such node", inRacks("a"), []uint64{2}, "no such node"},
	} {
		begin, left, err := (&core.Rebalancer{Exclude: test.exclude, Parallel: 2}).Next(test.m)
		got := fmt.Sprint(len(begin), " of ", left)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%s: %s, want %s", test.name, got, test.want)
		}
	}
}

func TestRebalanceWithAFullNode(t *testing.T) {
	for _, test := range []struct {
		name    string
		m       *api.MetadataResponse
		exclude []uint64
		left    int
		fails   bool
	}{
		{"it gives", inRacks("aa", "2", "2"), nil, 1, false},
		{"it would get", inRacks("aa", "1", "1"), nil, 0, true},
		{"it is getting", inRacks("aa", "1", "-1 +2"), nil, 0, true},
		{"it is excluded", inRacks("aa", "1", "-1 +2"), []uint64{2}, 0, false},
	} {
		r := core.Rebalancer{Exclude: test.exclude, Parallel: 2, Full: []uint64{2}}
		_, planErr := r.Plan(test.m)
		if _, left, err := r.Next(test.m); left != test.left || (err != nil) != test.fails || (planErr != nil) != test.fails {
			t.Errorf("%s: %d moves are left, %v; the plan: %v", test.name, left, err, planErr)
		}
	}
}

func TestRebalanceDropsOutdatedMoves(t *testing.T) {
	r := core.Rebalancer{Parallel: 1}
	for i, want := range []int{1, 0} {
		m := inRacks("aa", "1", "1", "1", "1")
		m.Topics = m.Topics[i:]
		if begin, _, err := r.Next(m); len(begin) != want || err != nil {
			t.Errorf("with %d topics: %v, %v", len(m.Topics), begin, err)
		}
	}
}

func TestRebalanceEndsIfItsMovesAreUndone(t *testing.T) {
	r := core.Rebalancer{Parallel: 1}
	for range 100 {
		if _, _, err := r.Next(inRacks("aa", "1", "1")); err != nil {
			return
		}
	}
	t.Error("the rebalance goes on")
}

func TestReviewPlacement(t *testing.T) {
	for want, m := range map[string]*api.MetadataResponse{
		"{false [] [] false}":       inRacks("abCa", "1 2 3", "4 2 3", "1 2 3", "4 2 3"),
		"{true [] [] false}":        inRacks("abca", "1 2 3", "1 2 3"),
		"{false [t/0] [] false}":    inRacks("abca", "1 2 4"),
		"{false [] [t/1] false}":    inRacks("abca", "1 2", "1 2 3 4"),
		"{false [t/0] [t/0] false}": inRacks("aaab", "1 2 3"),
	} {
		if got := fmt.Sprint(core.ReviewPlacement(m)); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
