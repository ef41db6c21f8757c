package replica

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
)

// storage implements raft.Storage. It has the entries of the journal's in-memory copy. raft must not wait
// for the disk, so a feed sends the older ones, and storage turns raft away:
//
//  1. Entries returns ErrCompacted.
//  2. raft asks for a snapshot instead, and gets ErrSnapshotTemporarilyUnavailable.
//
// Any other error would make raft panic.
type storage struct{ r *Replica }

// InitialState returns the state with which raft starts.
func (s storage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hard := s.r.image.Hard
	// The journal does not sync a commit index for its own sake, so the segments may be ahead of it.
	commit := max(hard.Commit, s.r.Applied())
	state := &raftpb.HardState{
		Term:   new(uint64(hard.Term)),
		Vote:   new(uint64(hard.Vote)),
		Commit: new(uint64(commit)),
	}
	return state, s.r.conf, nil
}

// FirstIndex is the first index that can be read.
func (s storage) FirstIndex() (uint64, error) {
	if s.r.store == nil {
		return 1, nil
	}
	return uint64(s.r.store.First()) + 1, nil
}

// LastIndex is the index of the last entry that was given to the journal.
func (s storage) LastIndex() (uint64, error) {
	return uint64(s.r.image.Last()), nil
}

// Term returns the term of an entry. The index may be from FirstIndex-1 to LastIndex.
func (s storage) Term(index uint64) (uint64, error) {
	i := api.Index(index)
	if term, ok := s.r.image.Term(i); ok {
		return uint64(term), nil
	}
	if s.r.store == nil {
		if i == 0 {
			return 0, nil
		}
		return 0, raft.ErrUnavailable
	}
	if i < s.r.store.First() {
		return 0, raft.ErrCompacted
	}
	if term, ok := s.r.store.Term(i); ok {
		return uint64(term), nil
	}
	return 0, raft.ErrUnavailable
}

// Entries returns the entries lo to hi-1. It returns an error if they are not in memory.
func (s storage) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	r := s.r
	r.missed = false
	if api.Index(lo) >= r.image.First() {
		return r.image.Entries(api.Index(lo), api.Index(hi), maxSize), nil
	}
	if r.store == nil || api.Index(lo) <= r.store.First() {
		return nil, raft.ErrCompacted
	}

	// The entries are on disk. raft asks for a snapshot next, which Snapshot then refuses.
	r.missed = true
	r.misses++
	return nil, raft.ErrCompacted
}

// Snapshot returns a snapshot that lists the segment files of the whole log, up to the last applied
// entry. It tells raft to try again later if the entries that it lacks are on disk, a configuration change
// is being applied, or a file is missing.
func (s storage) Snapshot() (*raftpb.Snapshot, error) {
	r := s.r
	_, lacks := r.missingFile()
	canOffer := r.store != nil && !r.applyingConf && !lacks
	if r.missed || !canOffer {
		r.missed = false
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}

	snapshot := &raftpb.Snapshot{
		Data: segment.EncodeManifest(r.store.Manifest()),
		Metadata: &raftpb.SnapshotMetadata{
			Index:     new(uint64(r.store.Last())),
			Term:      new(uint64(r.appliedTerm)),
			ConfState: r.conf,
		},
	}
	r.assertSnapshotMatchesLog(snapshot.Metadata)
	return snapshot, nil
}

func unmarshal(data []byte, m proto.Message) error {
	if err := proto.Unmarshal(data, m); err != nil {
		// The library's error is left out, because its text differs between builds.
		return fmt.Errorf("malformed %s", m.ProtoReflect().Descriptor().Name())
	}
	return nil
}

// position converts the journal's checkpoint to a position in the segments.
func position(c journal.Checkpoint) segment.Position { return segment.Position(c) }
