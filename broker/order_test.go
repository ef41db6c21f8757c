package broker

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/limits"
)

// Groups are ordered by id. A loop over them sees the groups that existed when it began, even if
// groups are added or removed meanwhile.
func TestOrderOfGroups(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		local := &localGroups{groups: make(map[api.GroupID]*group)}
		type walk struct{ live, then []*group }
		var walks []walk
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			id := api.GroupID(rapid.Uint64Range(0, 12).Draw(t, "group"))
			if g := local.groups[id]; g != nil {
				local.remove(g)
			} else {
				local.add(&group{id: id})
			}
			var want []*group
			for _, id := range slices.Sorted(maps.Keys(local.groups)) {
				want = append(want, local.groups[id])
			}
			if !slices.Equal(local.order, want) {
				t.Fatalf("the order has %d groups that are not the %d there are, in order", len(local.order), len(want))
			}
			walks = append(walks, walk{local.order, want})
			for i, w := range walks {
				if !slices.Equal(w.live, w.then) {
					t.Fatalf("walk %d sees another list than when it began", i)
				}
			}
		}
	})
}

// A raft group remembers from which node each peer replica last sent a message. It keeps at most
// Limits.Routes such routes, and drops the oldest first.
func TestRoutesAreBounded(t *testing.T) {
	const maxRoutes = 16
	g := &group{host: &groupHost{self: &self{limits: &limits.Node{Routes: maxRoutes}}}}
	for r := api.ReplicaID(1); r <= 2*maxRoutes; r++ {
		g.noteRoute(r, 1)
		g.noteRoute(r, 2)
		if node, ok := g.routeTo(r); !ok || node != 2 {
			t.Fatalf("replica %d was last heard on node 2, and is looked for on %d (%t)", r, node, ok)
		}
	}
	if _, ok := g.routeTo(maxRoutes); ok || len(g.routes) != maxRoutes {
		t.Errorf("%d routes, want %d", len(g.routes), maxRoutes)
	}
}
