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

// Many busy groups together hold more than half a file of entries at any time. If the journal copied them
// all in one batch, every write of the node would wait for that batch.
func TestBusyGroupsLeaveAFileOneByOne(t *testing.T) {
	const fileBytes, groups = 64 << 10, 16
	fx := newFixture(t, fileBytes, 4)
	fx.mustOpen()
	for g := range api.GroupID(groups) {
		fx.sync(Update{Group: g, Install: &Install{Replica: 1}})
	}
	for n := api.GroupID(0); fx.j.rolls < 12; n++ {
		i, rolls := fx.j.Image(n%groups), fx.j.rolls
		fx.sync(Update{Group: i.Group, Entries: []*raftpb.Entry{entry(i.Last()+1, 1, string(make([]byte, 3000)))}})
		for _, g := range fx.j.NeedCheckpoint() {
			fx.j.Append(Update{Group: g, Checkpoint: &Checkpoint{Index: fx.j.Image(g).Last()}}, nil)
		}
		if fx.j.rolls > rolls && fx.j.position > fileBytes/2 {
			t.Fatalf("file %d begins with a batch of %d bytes", fx.j.rolls, fx.j.position)
		}
	}
}
