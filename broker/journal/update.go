package journal

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
)

// HardState is raft's hard state: the term, the replica that got the vote in this term, and the
// commit index. The commit index may be old, because it only speeds up a restart.
type HardState struct {
	Term   api.Term
	Vote   api.ReplicaID
	Commit api.Index
}

// Install says that a replica starts with a new or copied log. The log's segments are in Folder,
// and its next entry has the index Index+1. The group's earlier entries, checkpoint and commit
// index are void. If the group had the same replica before, the replica keeps its term and vote.
type Install struct {
	Replica api.ReplicaID
	Folder  uint64
	Index   api.Index
	Term    api.Term
}

// Checkpoint says that the group's segments are synced, up to byte Length of the segment named
// Segment. They hold the log up to Index, so the journal need not keep these entries.
type Checkpoint struct {
	Index   api.Index
	Segment api.Index
	Length  int64
}

// Update is a set of changes that a group wants to make durable together: all or none. They take
// effect in the order of the fields.
type Update struct {
	Group api.GroupID
	// reset is true if this update begins a full copy of the group's state, which supersedes all of
	// the group's earlier updates. Only the journal itself sets this field.
	reset   bool
	Install *Install
	Hard    *HardState
	// Entries have consecutive indexes. They replace all entries that the journal holds from the
	// first of these indexes on.
	Entries []*raftpb.Entry
	// Extents locates the data of those Entries that were written directly to a segment, in order;
	// see RequestExtents.
	Extents []Extent
	// Holder syncs the segments into which Extents point, or those that the update replaces. It is not written to the journal.
	Holder     Holder
	Checkpoint *Checkpoint
	// Destroyed, if not 0, is the id of a replica that was permanently removed. The journal records
	// the id and discards the rest of the group's state, unless the group already has a newer
	// replica on this node.
	Destroyed api.ReplicaID
	// Forget means that the group's topic was deleted. The journal then discards all of the group's
	// state, even the id of the destroyed replica.
	Forget bool
}

// Bits of the flags byte in an encoded Update. Each says that the corresponding field is present.
const (
	hasInstall = 1 << iota
	hasHard
	hasEntries
	hasCheckpoint
	hasDestroyed
	hasForget
	hasReset
	hasExtents
)

// minEntry is the smallest size of an encoded entry: a byte each for its term, type and length.
const minEntry = 3

func (u *Update) fields() byte {
	var fields byte
	set := func(bit byte, on bool) {
		if on {
			fields |= bit
		}
	}
	set(hasInstall, u.Install != nil)
	set(hasHard, u.Hard != nil)
	set(hasEntries, len(u.Entries) > 0)
	set(hasCheckpoint, u.Checkpoint != nil)
	set(hasDestroyed, u.Destroyed != 0)
	set(hasForget, u.Forget)
	set(hasReset, u.reset)
	set(hasExtents, len(u.Extents) > 0)
	return fields
}

// add encodes an update as one record.
func (d *draft) add(u *Update) {
	b := codec.AppendUvarint(d.plain, uint64(u.Group))
	b = append(b, u.fields())
	if in := u.Install; in != nil {
		b = codec.AppendUvarint(b, uint64(in.Replica))
		b = codec.AppendUvarint(b, in.Folder)
		b = codec.AppendUvarint(b, uint64(in.Index))
		b = codec.AppendUvarint(b, uint64(in.Term))
	}
	if hard := u.Hard; hard != nil {
		b = codec.AppendUvarint(b, uint64(hard.Term))
		b = codec.AppendUvarint(b, uint64(hard.Vote))
		b = codec.AppendUvarint(b, uint64(hard.Commit))
	}
	if len(u.Entries) > 0 {
		b = d.appendEntries(b, u.Entries, u.Extents)
	}
	if len(u.Extents) > 0 {
		b = appendExtents(b, u.Extents)
	}
	if c := u.Checkpoint; c != nil {
		b = codec.AppendUvarint(b, uint64(c.Index))
		b = codec.AppendUvarint(b, uint64(c.Segment))
		b = codec.AppendUvarint(b, uint64(c.Length))
	}
	if u.Destroyed != 0 {
		b = codec.AppendUvarint(b, uint64(u.Destroyed))
	}
	d.plain = b
}

// appendEntries encodes entries, without the data of those that have an extent.
func (d *draft) appendEntries(b []byte, entries []*raftpb.Entry, extents []Extent) []byte {
	b = codec.AppendUvarint(b, uint64(len(entries)))
	b = codec.AppendUvarint(b, entries[0].GetIndex())
	for _, e := range entries {
		b = codec.AppendUvarint(b, e.GetTerm())
		b = append(b, byte(e.GetType()))
		if len(extents) > 0 && extents[0].Index == api.Index(e.GetIndex()) {
			b = codec.AppendUvarint(b, 0)
			extents = extents[1:]
		} else {
			b = d.appendData(b, e)
		}
	}
	return b
}

// decodeUpdate reads one record, which is valid if ok is true and r.Err is nil.
func decodeUpdate(r *codec.Reader) (u Update, ok bool) {
	u.Group = api.GroupID(r.Uvarint())
	fields := r.Byte()
	u.reset = fields&hasReset != 0
	if fields&hasInstall != 0 {
		u.Install = &Install{
			Replica: api.ReplicaID(r.Uvarint()),
			Folder:  r.Uvarint(),
			Index:   api.Index(r.Uvarint()),
			Term:    api.Term(r.Uvarint()),
		}
	}
	if fields&hasHard != 0 {
		u.Hard = &HardState{
			Term:   api.Term(r.Uvarint()),
			Vote:   api.ReplicaID(r.Uvarint()),
			Commit: api.Index(r.Uvarint()),
		}
	}
	if fields&hasEntries != 0 {
		u.Entries = decodeEntries(r)
	}
	if fields&hasExtents != 0 {
		u.Extents = decodeExtents(r)
	}
	if fields&hasCheckpoint != 0 {
		u.Checkpoint = &Checkpoint{
			Index:   api.Index(r.Uvarint()),
			Segment: api.Index(r.Uvarint()),
			Length:  int64(r.Uvarint()),
		}
	}
	if fields&hasDestroyed != 0 {
		u.Destroyed = api.ReplicaID(r.Uvarint())
	}
	u.Forget = fields&hasForget != 0

	// The flags differ if a field is announced but empty, which the encoder never writes.
	return u, u.fields() == fields
}

// decodeEntries decodes the entries of a record.
func decodeEntries(r *codec.Reader) []*raftpb.Entry {
	n := r.Count(minEntry)
	index := r.Uvarint()
	if r.Err() != nil || n == 0 {
		return nil
	}
	entries := make([]*raftpb.Entry, n)
	for i := range entries {
		term := r.Uvarint()
		kind := raftpb.EntryType(r.Byte())
		data := r.Bytes()
		entries[i] = raftentry.New(term, index+uint64(i), kind, data).WithoutSum()
	}
	return entries
}
