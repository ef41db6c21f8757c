package replica

import (
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// nobody is the raft id of the leader that TakeOver makes up. Messages to this id are dropped.
const nobody uint64 = 1 << 63

// Last returns the index and the term of the last entry, committed or not. Both are 0 without a log.
func (r *Replica) Last() (api.Index, api.Term) {
	term, _ := storage{r}.Term(uint64(r.image.Last())) // the last entry is never compacted
	return r.image.Last(), api.Term(term)
}

// Unapplied returns the entries that the state machine has not seen, committed or not. TakeOver commits
// them all. The caller must not change them.
func (r *Replica) Unapplied() []*raftpb.Entry {
	return r.image.Entries(r.Applied()+1, r.image.Last()+1, math.MaxUint64)
}

// TakeOver commits the replica's whole log, and makes the replica its group's only member, without a
// majority. It reports whether it did so; it does nothing once the replica has reached the term. No other
// replica may have reached that term, and the caller must drop their messages from now on.
func (r *Replica) TakeOver(term api.Term) bool {
	if r.store == nil || r.image.Hard.Term >= term {
		return false
	}
	if r.snapshots.copying != nil {
		r.abandonCopy()
	}
	r.Pump() // gives the journal all entries that raft has
	entries, err := r.entriesToSoleVoter(term)
	if err != nil {
		r.cfg.Host.Fail(fmt.Errorf("group %d: take over: %w", r.cfg.Group, err))
		return false
	}

	// raft gets the changes as an append from a leader of that term. So they are stored like any entries, in
	// one update of the journal, and a crash leaves all of them or none.
	last, lastTerm := r.Last()
	r.step(&raftpb.Message{
		Type:    raftpb.MsgApp.Enum(),
		From:    new(nobody),
		To:      new(uint64(r.cfg.ID)),
		Term:    new(uint64(term)),
		Index:   new(uint64(last)),
		LogTerm: new(uint64(lastTerm)),
		Entries: entries,
		Commit:  entries[len(entries)-1].Index,
	})
	r.ForgetLeader()
	r.Pump()
	r.traceEvent(trace.Warn, "replica took over without a majority", last)
	return true
}

func (r *Replica) entriesToSoleVoter(term api.Term) (entries []*raftpb.Entry, err error) {
	conf := r.conf
	last := r.image.Last()
	for _, e := range r.Unapplied() {
		if e.GetType() == raftpb.EntryNormal {
			continue
		}
		conf, err = ConfAfter(conf, segment.Frame{Type: e.GetType(), Data: e.GetData()})
		if err != nil {
			return nil, err
		}
	}

	for _, change := range ChangesToSoleVoter(conf, r.cfg.ID) {
		kind, data, err := raftpb.MarshalConfChange(change)
		if err != nil {
			return nil, err
		}
		last++
		entries = append(entries, &raftpb.Entry{
			Index: new(uint64(last)),
			Term:  new(uint64(term)),
			Type:  &kind,
			Data:  data,
		})
	}
	return entries, nil
}

// The functions below serve package recovery, which works on the logs of a stopped node.

// LogFolder returns the folder of a replica's log with the given number, below the group's folder.
func LogFolder(groupFolder string, id api.ReplicaID, number uint64) string {
	return folderName(Config{Folder: groupFolder, ID: id}, number)
}

// ConfAfter returns the configuration after an entry that changes it.
func ConfAfter(conf *raftpb.ConfState, change segment.Frame) (*raftpb.ConfState, error) {
	return applyConfChange(conf, decodeConfChange(change))
}

// ChangesToSoleVoter returns the changes, at least one, after which a replica is the only member of
// its group. The replica need not be a member before.
func ChangesToSoleVoter(conf *raftpb.ConfState, id api.ReplicaID) (changes []*raftpb.ConfChangeV2) {
	if len(conf.GetVotersOutgoing()) > 0 {
		changes = append(changes, &raftpb.ConfChangeV2{}) // leaves the joint configuration
	}
	changes = append(changes, &raftpb.ConfChangeV2{Changes: singleChange(raftpb.ConfChangeAddNode, id)})
	for _, other := range ids(slices.Concat(conf.GetVoters(), conf.GetLearners(), conf.GetLearnersNext())) {
		if other != id {
			changes = append(changes, &raftpb.ConfChangeV2{Changes: singleChange(raftpb.ConfChangeRemoveNode, other)})
		}
	}
	return changes
}
