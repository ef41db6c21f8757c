package broker

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/trace"
)

// A proposal is answered when its own entry is applied. An entry from another node, or from this
// node before a restart, may have the same proposal number (Tag.Number). Such an entry does not
// answer the proposal.
func TestAnswerGoesByOriginAndNumber(t *testing.T) {
	answered := 0
	g := &group{waiting: map[command.Tag]func(*api.Response){{Origin: 1, Number: 7}: func(*api.Response) { answered++ }}}
	response := func() *api.Response { return &api.Response{} }
	g.finish(command.Tag{Origin: 2, Number: 7}, response)
	g.finish(command.Tag{Origin: 1, Number: 8}, response)
	if answered != 0 {
		t.Fatal("a proposal is answered by an entry that is not its own")
	}
	g.finish(command.Tag{Origin: 1, Number: 7}, response)
	g.finish(command.Tag{Origin: 1, Number: 7}, response)
	if answered != 1 {
		t.Fatalf("a proposal is answered %d times", answered)
	}
}

// Within one burst of events, a replica is elected, takes a proposal and loses the leadership. Its
// node never notices that it led, but must still answer the proposal.
func TestProposalOfUnseenLeadership(t *testing.T) {
	var answer *api.Response
	h := assemble(&self{clock: &nodeClock{}}, World{Random: prng.New(1), Trace: trace.Discard}).host
	g := &group{host: h, machine: h.meta, replica: &replica.Replica{}, waiting: map[command.Tag]func(*api.Response){{Number: 1}: func(r *api.Response) { answer = r }}}
	h.local.groups[api.MetaGroup] = g
	h.Changed(g.replica)
	if answer.GetError().GetCode() != api.Code_LEADERSHIP_LOST {
		t.Errorf("it is answered %v", answer)
	}
}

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
