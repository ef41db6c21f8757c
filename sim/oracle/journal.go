package oracle

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/sim/disk"
)

// sector is the block size of the journal: each batch begins at a multiple of it.
const sector = 512

// view follows a node's journal, batch by batch. A node has two views: one of the journal as the
// node wrote it, and one of the journal on stable storage. If the number of a batch does not
// continue that of the previous batch, the view reads all files again.
type view struct {
	host   *host
	read   func(*disk.Disk, string) []byte
	images map[api.GroupID]*image
	// number and salt come from the last batch's header. The node picks a new salt each time it
	// opens its journal, so the salt tells batches from before and after a restart apart.
	number, salt uint64
	// stale: the field images is out of date, and refresh must rebuild it from the journal's files.
	stale bool
}

func newView(h *host, read func(*disk.Disk, string) []byte) view {
	return view{host: h, read: read, stale: true}
}

// image returns a raft group's state according to the journal, nil if the journal has none.
func (t *view) image(group api.GroupID) *image {
	t.refresh()
	return t.images[group]
}

// A log that is set aside stands in the journal under a key of its own: the highest bit, a place in the
// next seven bits, and its group. The field "destroyed" names its replica.
const (
	asideBit   api.GroupID = 1 << 63
	placeShift             = 56
)

func isAside(key api.GroupID) bool { return key&asideBit != 0 }

// ownerOf returns the group to which a key of the journal belongs.
func ownerOf(key api.GroupID) api.GroupID { return key & (1<<placeShift - 1) }

// logs returns the logs of a group that the journal names: that of its current replica, and those set aside.
func (t *view) logs(group api.GroupID) (all []*image) {
	if im := t.image(group); im != nil && im.folder != 0 {
		all = append(all, im)
	}
	for place := range api.GroupID(journal.MaxAside) {
		if im := t.images[asideBit|place<<placeShift|group]; im != nil {
			log := *im
			log.replica = im.destroyed
			all = append(all, &log)
		}
	}
	return all
}

// logOf returns the log of a replica, set aside or not. It returns nil if the journal has none.
func (t *view) logOf(group api.GroupID, replica api.ReplicaID) *image {
	for _, im := range t.logs(group) {
		if im.replica == replica {
			return im
		}
	}
	return nil
}

// take applies the journal batches in one disk write to the view, and returns the raft group
// updates that they contain.
func (t *view) take(data []byte) []journal.Update {
	var updates []journal.Update
	for len(data) >= sector {
		b, rest, err := journal.DecodeBatch(data)
		if err != nil {
			break
		}
		data = rest
		t.host.writesAhead = t.host.writesAhead || b.WithExtents
		if b.Number != t.number+1 {
			t.stale = true
		}
		if !t.stale {
			t.apply(&b)
		}
		updates = append(updates, b.Updates...)
	}
	return updates
}

func (t *view) apply(b *journal.Batch) {
	t.number, t.salt = b.Number, b.Salt
	for i := range b.Updates {
		u := &b.Updates[i]
		if u.Forget {
			delete(t.images, u.Group)
			continue
		}
		im := t.images[u.Group]
		if im == nil {
			im = &image{}
			t.images[u.Group] = im
		}
		im.apply(u)
	}
}

// refresh rereads the state of all raft groups from the journal files, if the view is stale.
func (t *view) refresh() {
	if !t.stale {
		return
	}
	t.stale, t.number, t.images = false, 0, make(map[api.GroupID]*image)
	for _, b := range chain(t.batches()) {
		t.apply(&b)
	}
}

// batches finds every complete batch in the files, sorted by number. A number may occur twice, from
// before and after a restart. Then the newer batch comes first.
func (t *view) batches() []journal.Batch {
	var all []journal.Batch
	for _, name := range t.host.disk.Names() {
		if !strings.HasPrefix(name, journalFolder) {
			continue
		}
		data := t.read(t.host.disk, name)
		for len(data) >= sector {
			b, rest, err := journal.DecodeBatch(data)
			if err != nil {
				data = data[sector:]
				continue
			}
			all = append(all, b)
			data = rest
		}
	}
	slices.SortFunc(all, func(a, b journal.Batch) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(b.Salt, a.Salt))
	})
	return all
}

// chain returns those of the given batches that make up the current journal. The input must be
// sorted by batch number. A batch is skipped if the node later restarted and resumed numbering at
// or below its number.
//
// A gap in the numbers has one of two causes:
//   - A write was torn. Then the journal ends at the gap.
//   - A file was recycled. Then the batches before the gap are obsolete.
func chain(all []journal.Batch) []journal.Batch {
	starts := make(map[uint64]uint64) // first batch number after each node start, keyed by salt
	for _, b := range all {
		starts[b.Salt] = b.Start
	}
	salts := slices.Sorted(maps.Keys(starts))
	var kept []journal.Batch
	for _, b := range all {
		void := slices.ContainsFunc(salts, func(s uint64) bool { return s > b.Salt && starts[s] <= b.Number })
		switch n := len(kept); {
		case void || n > 0 && kept[n-1].Number == b.Number:
		case n > 0 && kept[n-1].Number+1 != b.Number && b.Synced <= kept[n-1].Number:
			return kept // torn: no later batch proves that the missing one was synced
		case n > 0 && kept[n-1].Number+1 != b.Number:
			kept = []journal.Batch{b} // the batches before are old contents of reused files
		default:
			kept = append(kept, b)
		}
	}
	return kept
}

// image is the state of one raft group in a journal. It does the work of journal.Image, but shares
// no code with it. It stores only the terms of the entries, not their data.
type image struct {
	replica api.ReplicaID
	// destroyed is the last replica that has left the image.
	destroyed api.ReplicaID
	folder    uint64
	hard      journal.HardState
	// earlier is the hard state before its last update.
	earlier journal.HardState
	// forgot: the last update lowered the term, or changed a vote within its term.
	forgot     bool
	base       journal.Base
	checkpoint journal.Checkpoint
	// terms are the terms of the entries, and first is the index of the first entry.
	first api.Index
	terms []api.Term
	// extents has the extent of each directly written entry above the checkpoint.
	extents []journal.Extent
}

func (im *image) apply(u *journal.Update) {
	if in := u.Install; in != nil {
		hard := im.hard
		if in.Replica != im.replica {
			hard = journal.HardState{} // a new replica does not inherit the old one's vote
		}
		*im = image{
			replica: in.Replica, destroyed: im.destroyed, folder: in.Folder, hard: hard,
			base: journal.Base{Index: in.Index, Term: in.Term}, first: in.Index + 1,
		}
	}
	if u.Hard != nil {
		was := im.hard
		im.earlier, im.hard = was, *u.Hard
		im.forgot = im.hard.Term < was.Term || im.hard.Term == was.Term && was.Vote != 0 && im.hard.Vote != was.Vote
	}
	for _, e := range u.Entries {
		im.set(e)
	}
	if len(u.Entries) > 0 {
		replaced := func(x journal.Extent) bool { return x.Index >= api.Index(u.Entries[0].GetIndex()) }
		im.extents = append(slices.DeleteFunc(im.extents, replaced), u.Extents...)
	}
	if u.Checkpoint != nil {
		im.checkpoint = *u.Checkpoint
		im.extents = slices.DeleteFunc(im.extents, func(x journal.Extent) bool { return x.Index <= u.Checkpoint.Index })
	}
	if u.Destroyed != 0 && u.Destroyed == im.replica {
		*im = image{}
	}
	im.destroyed = cmp.Or(u.Destroyed, im.destroyed)
}

func (im *image) set(e *raftpb.Entry) {
	index := api.Index(e.GetIndex())
	if len(im.terms) == 0 || index < im.first || index > im.last()+1 {
		im.first, im.terms = index, nil
	}
	im.terms = append(im.terms[:index-im.first], api.Term(e.GetTerm()))
}

func (im *image) last() api.Index {
	return max(im.first+api.Index(len(im.terms)), 1) - 1
}

// lastInSegments is the index up to which the log is in synced segments.
func (im *image) lastInSegments() api.Index { return max(im.base.Index, im.checkpoint.Index) }

// term gives the term of an entry in the journal, 0 if the entry is not there.
func (im *image) term(index api.Index) api.Term {
	if index < im.first || index > im.last() {
		return 0
	}
	return im.terms[index-im.first]
}

// end is the index of the last entry, in the journal or in synced segments.
func (im *image) end() api.Index { return max(im.last(), im.lastInSegments()) }

// LogEnds returns two indexes of a group's log on a host: the last written entry, and the last
// entry that would survive a power failure now.
func (o *Oracle) LogEnds(name env.Endpoint, group api.GroupID) (written, synced api.Index) {
	h := o.hosts.byName[name]
	if im := h.written.image(group); im != nil {
		written = im.end()
	}
	if im := h.durable.image(group); im != nil {
		synced = im.end()
	}
	return written, synced
}

// holds reports whether the log has an entry on disk: in the journal, or in a segment that the
// journal records as synced.
func (im *image) holds(index api.Index, term api.Term) bool {
	return index <= im.lastInSegments() || im.term(index) == term
}
