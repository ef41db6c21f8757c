package availability

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

// Every set of healthy nodes with good links lies in a clique, and no other set does.
func TestCliques(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := make([]machine, rapid.IntRange(1, 7).Draw(t, "nodes"))
		for i := range nodes {
			nodes[i] = machine{condition: rapid.SampledFrom([]condition{healthy, healthy, down}).Draw(t, "condition"), good: 1 << i}
			for k := range i {
				if rapid.Bool().Draw(t, "linked") {
					nodes[i].good, nodes[k].good = nodes[i].good|1<<k, nodes[k].good|1<<i
				}
			}
		}
		all := cliques(nodes)
		for set := range nodeSet(1) << len(nodes) {
			want := true
			for i, n := range nodes {
				want = want && (!set.has(i) || n.condition == healthy && n.good&set == set)
			}
			if got := slices.ContainsFunc(all, func(c nodeSet) bool { return c&set == set }); got != want {
				t.Fatalf("set %b in cliques %b: %t, want %t", set, all, got, want)
			}
		}
	})
}

// The bounds are those of docs/reference/guarantees.md. Node 0 leads, and nodes 1 and 2 are healthy.
func TestBounds(t *testing.T) {
	const all, others = 0b111, 0b110
	connected := func(c condition) machine { return machine{condition: c, good: all, open: all, heard: all} }
	for name, c := range map[string]struct {
		leader          machine
		reached         nodeSet
		setbacks, ticks int
	}{
		"down":                   {connected(down), others, 0, 40},
		"down, with a split":     {connected(down), all, 1, 60},
		"down, with many splits": {connected(down), all, 9, 100},
		"full":                   {connected(full), all, 0, 40},
		"cut off":                {machine{condition: healthy, good: 1, open: 1, heard: 1}, others, 0, 40},
		"deaf":                   {machine{condition: healthy, good: 1, open: 1, heard: all}, all, 0, 60},
		"stalled":                {connected(stalled), all, 0, 60},
		"stalled, one link cut":  {machine{condition: stalled, good: 0b011, open: 0b011, heard: 0b011}, all, 0, 120},
		"impaired":               {connected(impaired), all, 0, 0},
		"poor links":             {machine{condition: healthy, good: 1, open: all, heard: all}, all, 0, 0},
		"not reached":            {connected(healthy), others, 0, 0},
	} {
		h := health{nodes: []machine{c.leader, connected(healthy), connected(healthy)}}
		s := standing{quorums: [][]int{{0, 1, 2}}}
		if ticks, bounded := s.ticks(&h, others, c.reached, c.setbacks); ticks != c.ticks || bounded != (c.ticks > 0) {
			t.Errorf("%s: %d ticks, %t; want %d", name, ticks, bounded, c.ticks)
		}
	}
}

// A leader that reaches a majority by detours may stay. One that would need two forwarders, or a paused one, may not.
func TestLeaderBehindDetours(t *testing.T) {
	for name, c := range map[string]struct {
		voters    []int
		forwarder condition
		stays     bool
	}{
		"one forwarder":  {[]int{0, 2, 3}, healthy, true},
		"a paused one":   {[]int{0, 2, 3}, paused, false},
		"two forwarders": {[]int{0, 3, 4}, healthy, false},
	} {
		var chain health
		for i := range 5 {
			chain.nodes = append(chain.nodes, machine{condition: healthy, open: 0b111 << i >> 1})
		}
		chain.nodes[1].condition = c.forwarder
		if s := (standing{quorums: [][]int{c.voters}}); s.keepsLeader(&chain) != c.stays {
			t.Errorf("%s: the leader may stay: %t", name, !c.stays)
		}
	}
}

// The judge recognizes the messages of elections as nodes encode them.
func TestDecodeWatched(t *testing.T) {
	for kind := range raftpb.MsgForgetLeader {
		var packer peerbatch.Packer
		batch := &api.PeerBatch{}
		packer.Add(batch, 1, &raftpb.Message{Type: kind.Enum(), Term: new(uint64(7)), Context: []byte{1}})
		if m := decodeWatched(batch.Raft[0].Message); (m.GetTerm() == 7) != slices.Contains(watched, kind) {
			t.Errorf("%s: %v", kind, m)
		}
	}
}
