package journal

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

// Group 0 fills the files. Groups 1 and 2 have few bytes, so only their number of entries tells them apart.
func TestManyOldEntriesAreOverdue(t *testing.T) {
	fx := newFixture(t, 256<<10, 4)
	fx.mustOpen()
	many := api.Index(fx.j.opts.Limits.OverdueEntries)
	for g, count := range []api.Index{0, many - 1, many} {
		u := Update{Group: api.GroupID(g), Install: &Install{Replica: 1}}
		for index := range count {
			u.Entries = append(u.Entries, entry(index+1, 1, "x"))
		}
		fx.sync(u)
	}
	var overdue []api.GroupID
	for index := range api.Index(500) {
		fx.sync(Update{Entries: []*raftpb.Entry{entry(index+1, 1, string(make([]byte, 4000)))}, Checkpoint: &Checkpoint{Index: index}})
		for _, g := range fx.j.TakeOverdue() {
			overdue = append(overdue, g)
			fx.sync(Update{Group: g, Checkpoint: &Checkpoint{Index: fx.j.Image(g).Last()}})
		}
	}
	if !slices.Equal(overdue, []api.GroupID{2}) {
		t.Fatalf("overdue were %v, want group 2 once", overdue)
	}
}
