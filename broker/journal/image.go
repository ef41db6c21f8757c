package journal

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
)

// Image is the state of one group in the journal, as of the last Append. Callers only read its
// fields.
type Image struct {
	Group api.GroupID
	// Replica is the id of the group's replica on this node, 0 for none.
	Replica api.ReplicaID
	// Destroyed is the id of the last replica that was destroyed for good, 0 if none was.
	Destroyed api.ReplicaID
	// Folder is the number of the folder with the live segments, 0 if there is none.
	Folder     uint64
	Hard       HardState
	Base       Base
	Checkpoint Checkpoint

	// entries are consecutive and begin at First. raft may still hold slices of the same array, so
	// elements in use are never overwritten.
	entries []*raftpb.Entry
	extents []Extent
	bytes   int
	// firstFile is the oldest journal file that is needed to recover this group's state. It is nil
	// until the group's first update is written.
	firstFile *file
	// checkpointRoll is how many files the journal had opened at the time of the group's last
	// checkpoint. NeedCheckpoint uses it to request at most one checkpoint per new file.
	checkpointRoll uint64
}

// Base is the index and term of the snapshot or initial state from which the replica's log starts.
type Base struct {
	Index api.Index
	Term  api.Term
}

// entryOverhead is the most that an entry takes in addition to its data, in bytes.
const entryOverhead = 24

// imageOverhead is the most that an image takes in addition to its entries, in bytes.
const imageOverhead = 192

// First is the index of the first entry held. If none is held, it is the index of the next entry.
func (i *Image) First() api.Index { return max(i.Base.Index, i.Checkpoint.Index) + 1 }

// Last is the index of the last entry held, or First-1 if no entry is held.
func (i *Image) Last() api.Index { return i.First() + api.Index(len(i.entries)) - 1 }

// Bytes is the size of the entries held, with entryOverhead for each.
func (i *Image) Bytes() int { return i.bytes }

// Entries returns the entries from lo up to, not including, hi. If they exceed maxBytes, it returns
// only the first ones that fit, but at least one. It returns none if the journal does not hold lo.
// The caller may keep the slice and append to it, but must not change the entries.
func (i *Image) Entries(lo, hi api.Index, maxBytes uint64) []*raftpb.Entry {
	if lo < i.First() || lo > i.Last() || hi <= lo {
		return nil
	}
	from := i.entries[lo-i.First() : min(hi, i.Last()+1)-i.First()]
	var size uint64
	n := 0
	for _, e := range from {
		size += uint64(entryBytes(e))
		if n > 0 && size > maxBytes {
			break
		}
		n++
	}
	// The capacity is clipped, so that a caller who appends does not overwrite the image's entries.
	return from[:n:n]
}

// Term returns the term of an entry that is held in memory, or of the snapshot or initial state
// that the log starts from (Base). It returns false for any other index.
func (i *Image) Term(index api.Index) (api.Term, bool) {
	if index >= i.First() && index <= i.Last() {
		return api.Term(i.entries[index-i.First()].GetTerm()), true
	}
	return i.Base.Term, index == i.Base.Index
}

// Extents returns the extents of the image's directly written entries, in order. After a restart,
// the image holds these entries without their data.
func (i *Image) Extents() []Extent { return i.extents }

// errMisfit means that an update contradicts the group's current state: for example, it leaves a
// gap in the log or lowers the term.
var errMisfit = errors.New("impossible update")

// maxIndex is the highest index that is accepted, so that sums of indexes do not overflow.
const maxIndex = 1 << 62

// check returns errMisfit if an update contradicts the group's current state.
func (i *Image) check(u *Update) error {
	first := i.First()
	last := i.Last()
	term := i.Hard.Term
	if in := u.Install; in != nil {
		revives := in.Replica != 0 && in.Replica == i.Destroyed
		if in.Index > maxIndex || revives {
			return errMisfit
		}
		first = in.Index + 1
		last = in.Index
		if in.Replica != i.Replica {
			term = 0
		}
	}

	if u.Hard != nil && u.Hard.Term < term {
		return errMisfit
	}
	for k, e := range u.Entries {
		index := api.Index(e.GetIndex())
		// Only the first entry may go back, and so replace the end of the log.
		replaces := k == 0 && index >= first && index <= last
		if !replaces && index != last+1 {
			return errMisfit
		}
		last = index
	}
	if c := u.Checkpoint; c != nil && (c.Index+1 < first || c.Index > maxIndex) {
		return errMisfit
	}
	if !extentsFit(u.Extents, u.Entries) {
		return errMisfit
	}
	return nil
}

// mustSync reports whether an update changes more than the commit index, which raft does not need
// to be durable.
func (i *Image) mustSync(u *Update) bool {
	return u.fields() != hasHard || u.Hard.Term != i.Hard.Term || u.Hard.Vote != i.Hard.Vote
}

// describeMisfit formats the group's state and an update that contradicts it, for an error message.
func (i *Image) describeMisfit(u *Update) string {
	s := fmt.Sprintf("replica %d (%d destroyed), first %d, last %d, term %d",
		i.Replica, i.Destroyed, i.First(), i.Last(), i.Hard.Term)
	if u.Install != nil {
		s += fmt.Sprintf("; install %+v", *u.Install)
	}
	if u.Hard != nil {
		s += fmt.Sprintf("; hard state %+v", *u.Hard)
	}
	if n := len(u.Entries); n > 0 {
		s += fmt.Sprintf("; entries %d to %d", u.Entries[0].GetIndex(), u.Entries[n-1].GetIndex())
	}
	if u.Checkpoint != nil {
		s += fmt.Sprintf("; checkpoint %+v", *u.Checkpoint)
	}
	return s
}

// apply applies an update, which the check method must have accepted.
func (i *Image) apply(u *Update) {
	if u.Install != nil {
		i.install(*u.Install)
	}
	if u.Hard != nil {
		i.Hard = *u.Hard
	}
	if len(u.Entries) > 0 {
		i.replace(u.Entries)
		// The extents of replaced entries go even if the update has none. Otherwise recovery would take
		// their missing data for damage.
		kept := extentsBelow(i.extents, api.Index(u.Entries[0].GetIndex()))
		i.extents = append(i.extents[:kept], u.Extents...)
		i.assertEndsWith(u)
	}
	if u.Checkpoint != nil {
		i.checkpoint(*u.Checkpoint)
	}
	if u.Destroyed != 0 {
		i.destroy(u.Destroyed)
	}
}

func (i *Image) install(in Install) {
	if in.Replica != i.Replica {
		i.Hard = HardState{}
	}
	i.Replica = in.Replica
	i.Folder = in.Folder
	i.Base = Base{Index: in.Index, Term: in.Term}
	i.Checkpoint = Checkpoint{}
	i.Hard.Commit = 0
	i.dropEntries()
}

// replace appends entries, after dropping any existing ones at or above the index of entries[0].
func (i *Image) replace(entries []*raftpb.Entry) {
	keep := int(api.Index(entries[0].GetIndex()) - i.First())
	// raft may still hold slices with the replaced entries. Clip makes the append copy, and not overwrite them.
	if keep < len(i.entries) {
		i.bytes -= totalBytes(i.entries[keep:])
		i.entries = slices.Clip(i.entries[:keep])
	}
	i.entries = append(i.entries, entries...)
	i.bytes += totalBytes(entries)
}

func (i *Image) checkpoint(c Checkpoint) {
	first := i.First()
	i.Checkpoint = c

	// The checkpoint of an installed log may lie beyond the entries held.
	drop := min(i.First()-first, api.Index(len(i.entries)))
	i.bytes -= totalBytes(i.entries[:drop])
	i.entries = slices.Clone(i.entries[drop:])
	i.extents = slices.Delete(i.extents, 0, extentsBelow(i.extents, i.First()))
}

func (i *Image) destroy(id api.ReplicaID) {
	i.Destroyed = id
	if i.Replica != 0 && i.Replica != id {
		return // the state belongs to a newer replica of the group
	}

	i.Replica = 0
	i.Folder = 0
	i.Base = Base{}
	i.Checkpoint = Checkpoint{}
	i.Hard = HardState{}
	i.dropEntries()
}

func (i *Image) dropEntries() {
	i.entries = nil
	i.extents = nil
	i.bytes = 0
}

// asUpdates returns the journal updates that rebuild the group's current state from scratch.
func (i *Image) asUpdates() []Update {
	updates := []Update{{Group: i.Group, reset: true, Destroyed: i.Destroyed}}
	state := Update{
		Group:   i.Group,
		Install: &Install{Replica: i.Replica, Folder: i.Folder, Index: i.Base.Index, Term: i.Base.Term},
		Hard:    &i.Hard,
	}
	if i.Checkpoint != (Checkpoint{}) {
		state.Checkpoint = &i.Checkpoint
	}
	updates = append(updates, state)

	// The entries need an update of their own. They continue the checkpoint, which takes effect after the
	// entries of its update.
	if len(i.entries) > 0 {
		updates = append(updates, Update{Group: i.Group, Entries: i.entries, Extents: i.extents})
	}
	return updates
}

// attach records that f holds the oldest update needed to recover this raft group's state, which
// keeps f from being reused.
func (i *Image) attach(f *file) {
	i.firstFile = f
	f.images++
	f.bytes += i.bytes
}

// detach undoes attach, so that this raft group's state no longer keeps i.firstFile from being
// reused.
func (i *Image) detach() {
	if i.firstFile == nil {
		return
	}
	i.firstFile.images--
	i.firstFile.bytes -= i.bytes
	i.firstFile = nil
}

// assertVoteStays checks that an update does not change or withdraw a vote within its term. The method
// check has already refused a term that falls.
func (i *Image) assertVoteStays(u *Update) {
	// An Install may bring another replica, which has its own vote.
	if u.Hard == nil || u.Install != nil {
		return
	}
	voted := u.Hard.Term == i.Hard.Term && i.Hard.Vote != 0
	if voted && u.Hard.Vote != i.Hard.Vote {
		invariant.Broken("journal: group %d: the vote of term %d changes from replica %d to %d",
			i.Group, i.Hard.Term, i.Hard.Vote, u.Hard.Vote)
	}
}

// assertCheckpointWithinLog checks that the segments claim only entries that the log has. Otherwise the
// checkpoint would drop all entries, and move the end of the log past entries that raft never stored.
func (i *Image) assertCheckpointWithinLog(u *Update) {
	// An Install brings a log that has not passed through the journal.
	if u.Checkpoint == nil || u.Install != nil {
		return
	}
	last := i.Last()
	if n := len(u.Entries); n > 0 {
		last = api.Index(u.Entries[n-1].GetIndex())
	}
	if u.Checkpoint.Index > last {
		invariant.Broken("journal: group %d: checkpoint at %d, but the log ends at %d",
			i.Group, u.Checkpoint.Index, last)
	}
}

// assertEndsWith checks that an update's entries have replaced all older entries and extents from their
// first index on.
func (i *Image) assertEndsWith(u *Update) {
	first := api.Index(u.Entries[0].GetIndex())
	last := api.Index(u.Entries[len(u.Entries)-1].GetIndex())
	if i.Last() != last {
		invariant.Broken("journal: group %d: the log ends at %d after entries %d to %d", i.Group, i.Last(), first, last)
	}
	if term, _ := i.Term(first); uint64(term) != u.Entries[0].GetTerm() {
		invariant.Broken("journal: group %d: entry %d has term %d after it was written with term %d",
			i.Group, first, term, u.Entries[0].GetTerm())
	}
	if held := len(i.extents) - extentsBelow(i.extents, first); held != len(u.Extents) {
		invariant.Broken("journal: group %d: %d extents from entry %d on, but the update has %d",
			i.Group, held, first, len(u.Extents))
	}
}

// assertCopiedBy checks that a full copy has the image's hard state and entries. Once the copy is synced,
// the journal may reuse the files with the originals.
func (i *Image) assertCopiedBy(updates []Update) {
	var hard HardState
	entries := 0
	for k := range updates {
		if updates[k].Hard != nil {
			hard = *updates[k].Hard
		}
		entries += len(updates[k].Entries)
	}
	if hard != i.Hard {
		invariant.Broken("journal: group %d: hard state %+v is copied as %+v", i.Group, i.Hard, hard)
	}
	if entries != len(i.entries) {
		invariant.Broken("journal: group %d: the copy has %d of %d entries", i.Group, entries, len(i.entries))
	}
}

func entryBytes(e *raftpb.Entry) int { return len(e.GetData()) + entryOverhead }

func totalBytes(entries []*raftpb.Entry) int {
	n := 0
	for _, e := range entries {
		n += entryBytes(e)
	}
	return n
}
