package replica

import (
	"cmp"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/broker/journal"
)

// This file has the checks that a replica makes before a step that it cannot take back. Most of them compare
// what raft asks for with what the journal or the segments hold. See package invariant.

// journalState is what the journal holds of a replica at one point.
type journalState struct {
	term   api.Term
	vote   api.ReplicaID
	last   api.Index
	folder uint64
}

// journalAfter returns what the journal will hold once it has taken an update.
func (r *Replica) journalAfter(u *journal.Update) journalState {
	s := journalState{term: r.image.Hard.Term, vote: r.image.Hard.Vote, last: r.image.Last(), folder: r.image.Folder}
	if u.Hard != nil {
		s.term = u.Hard.Term
		s.vote = u.Hard.Vote
	}
	if u.Install != nil {
		s.last = u.Install.Index
		s.folder = u.Install.Folder
	}
	if n := len(u.Entries); n > 0 {
		s.last = api.Index(u.Entries[n-1].GetIndex())
	}
	return s
}

// advance merges a state that the journal has synced into s. The order of the calls does not matter.
func (s *journalState) advance(synced journalState) {
	s.folder = max(s.folder, synced.folder)
	switch {
	case synced.term > s.term:
		s.term = synced.term
		s.vote = synced.vote
		s.last = synced.last
	case synced.term == s.term:
		s.vote = cmp.Or(s.vote, synced.vote)
		s.last = max(s.last, synced.last)
	}
}

// assertPromiseIsSynced checks that the journal has synced the entries that a message acknowledges, or the vote
// that the message grants or relies on.
func (r *Replica) assertPromiseIsSynced(m *raftpb.Message) {
	kind := m.GetType()
	promises := kind == raftpb.MsgAppResp || kind == raftpb.MsgVoteResp || kind == raftpb.MsgVote
	if !promises || m.GetReject() {
		return
	}

	term := api.Term(m.GetTerm())
	if term < r.synced.term {
		// raft still sends the responses of an earlier term, although a new leader may have replaced their
		// entries before the journal saw them.
		return
	}
	if term > r.synced.term {
		invariant.Broken("group %d: %v in term %d, but the journal has synced only term %d",
			r.cfg.Group, kind, term, r.synced.term)
	}

	if kind == raftpb.MsgAppResp {
		if api.Index(m.GetIndex()) > r.synced.last {
			invariant.Broken("group %d: entry %d is acknowledged in term %d, but the journal has synced only up to %d",
				r.cfg.Group, m.GetIndex(), term, r.synced.last)
		}
		return
	}

	candidate := api.ReplicaID(m.GetTo())
	if kind == raftpb.MsgVote {
		candidate = r.cfg.ID
	}
	if candidate != r.synced.vote {
		invariant.Broken("group %d: %v for replica %d in term %d, but the journal has synced the vote %d",
			r.cfg.Group, kind, candidate, term, r.synced.vote)
	}
}

// assertCanApply checks that an entry is the next one for the state machine, and is committed.
func (r *Replica) assertCanApply(e *raftpb.Entry) {
	index := api.Index(e.GetIndex())
	if index != r.Applied()+1 {
		invariant.Broken("group %d: entry %d is applied after entry %d", r.cfg.Group, index, r.Applied())
	}
	if api.Term(e.GetTerm()) < r.appliedTerm {
		invariant.Broken("group %d: entry %d of term %d is applied after an entry of term %d",
			r.cfg.Group, index, e.GetTerm(), r.appliedTerm)
	}
	if r.closed {
		return // a removal has emptied the journal's image, if an earlier entry of this Ready led to that
	}
	if index > r.image.Hard.Commit {
		invariant.Broken("group %d: entry %d is applied, but the journal's commit index is %d",
			r.cfg.Group, index, r.image.Hard.Commit)
	}
}

// assertKeepsCommitted checks that new entries, or a snapshot, at an index replace nothing that is committed.
func (r *Replica) assertKeepsCommitted(what string, index api.Index) {
	if index <= r.Applied() {
		invariant.Broken("group %d: %s at %d, but entry %d is applied", r.cfg.Group, what, index, r.Applied())
	}
	if index <= r.image.Hard.Commit {
		invariant.Broken("group %d: %s at %d, but the journal's commit index is %d",
			r.cfg.Group, what, index, r.image.Hard.Commit)
	}
}

// assertCheckpointFits checks a checkpoint before the journal drops the entries that the checkpoint covers.
func (r *Replica) assertCheckpointFits(mark journal.Checkpoint) {
	if r.folder != r.image.Folder {
		invariant.Broken("group %d: checkpoint of folder %d, but the journal has folder %d",
			r.cfg.Group, r.folder, r.image.Folder)
	}
	if mark.Index > r.image.Last() {
		invariant.Broken("group %d: checkpoint at %d, but the journal ends with %d",
			r.cfg.Group, mark.Index, r.image.Last())
	}
}

// assertSnapshotMatchesLog checks a snapshot that this replica offers against the segments that it lists.
func (r *Replica) assertSnapshotMatchesLog(end *raftpb.SnapshotMetadata) {
	term, _ := r.store.Term(api.Index(end.GetIndex()))
	if api.Term(end.GetTerm()) != term {
		invariant.Broken("group %d: snapshot at %d has term %d, but the segments have term %d there",
			r.cfg.Group, end.GetIndex(), end.GetTerm(), term)
	}
}

// assertFolderIsUnused checks that a log's folder is needed neither now nor after a crash.
func (r *Replica) assertFolderIsUnused(number uint64) {
	if number == r.folder {
		invariant.Broken("group %d: folder %d is removed while it is in use", r.cfg.Group, number)
	}
	if number == r.synced.folder {
		invariant.Broken("group %d: folder %d is removed, but the journal has synced no newer one", r.cfg.Group, number)
	}
}

// assertReplicaIsDestroyed checks that the journal no longer refers to a log of a removed replica.
func assertReplicaIsDestroyed(cfg *Config) {
	if log := cfg.Journal.Log(cfg.Group, cfg.ID); log != nil {
		invariant.Broken("group %d: folder %d of replica %d is removed, but the journal still has it",
			cfg.Group, log.Folder, cfg.ID)
	}
}

// assertSegmentsPrecede checks that the segments up to last, which are about to be removed, are all older than a
// segment that must stay.
func assertSegmentsPrecede(group api.GroupID, last, needed api.Index) {
	if last >= needed {
		invariant.Broken("group %d: the segments up to %d are removed, but segment %d is needed", group, last, needed)
	}
}
