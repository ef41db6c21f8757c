package replica

import (
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/broker/journal"
)

func TestAssertions(t *testing.T) {
	r := &Replica{folder: 3, synced: journalState{term: 5, vote: 2, last: 10, folder: 2}}
	r.cfg.ID = 1
	r.appliedTerm = 4
	r.image = &journal.Image{Folder: 3, Base: journal.Base{Index: 10}, Hard: journal.HardState{Term: 5, Commit: 8}}
	send := func(kind raftpb.MessageType, to, term, index uint64) func() {
		return func() { r.assertPromiseIsSynced(&raftpb.Message{Type: &kind, To: &to, Term: &term, Index: &index}) }
	}
	apply := func(index, term uint64) func() {
		return func() { r.assertCanApply(&raftpb.Entry{Index: &index, Term: &term}) }
	}
	for _, c := range []struct {
		name   string
		act    func()
		breaks bool
	}{
		{"synced entry", send(raftpb.MsgAppResp, 2, 5, 10), false},
		{"unsynced entry", send(raftpb.MsgAppResp, 2, 5, 11), true},
		{"replaced entry of an earlier term", send(raftpb.MsgAppResp, 2, 4, 11), false},
		{"unsynced term", send(raftpb.MsgAppResp, 2, 6, 10), true},
		{"synced vote", send(raftpb.MsgVoteResp, 2, 5, 0), false},
		{"second vote", send(raftpb.MsgVoteResp, 3, 5, 0), true},
		{"campaign without its own vote", send(raftpb.MsgVote, 2, 5, 0), true},
		{"apply the next entry", apply(1, 4), false},
		{"apply after a gap", apply(2, 4), true},
		{"apply an older term", apply(1, 3), true},
		{"replace an uncommitted entry", func() { r.assertKeepsCommitted("entries", 9) }, false},
		{"replace a committed entry", func() { r.assertKeepsCommitted("entries", 8) }, true},
		{"checkpoint at the journal's end", func() { r.assertCheckpointFits(journal.Checkpoint{Index: 10}) }, false},
		{"checkpoint beyond the journal", func() { r.assertCheckpointFits(journal.Checkpoint{Index: 11}) }, true},
		{"remove an old folder", func() { r.assertFolderIsUnused(1) }, false},
		{"remove the folder that a crash brings back", func() { r.assertFolderIsUnused(2) }, true},
		{"remove the folder in use", func() { r.assertFolderIsUnused(3) }, true},
		{"remove older segments", func() { assertSegmentsPrecede(1, 6, 7) }, false},
		{"remove a needed segment", func() { assertSegmentsPrecede(1, 7, 7) }, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			defer func() {
				got := recover()
				broke := strings.HasPrefix(fmt.Sprint(got), invariant.Prefix)
				if broke != c.breaks || !broke && got != nil {
					t.Errorf("panic: %v; want a broken invariant: %v", got, c.breaks)
				}
			}()
			c.act()
		})
	}
}
