package journal

import (
	"maps"
	"slices"
	"sort"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/files"
)

// Salvaged has the entries in the intact batches of a damaged journal, from each group's checkpoint on.
// They ascend by index, with gaps.
type Salvaged map[api.GroupID][]SalvagedEntry

// SalvagedEntry is an entry that a replica's log once had.
type SalvagedEntry struct {
	*raftpb.Entry
	// Extent is set if the data is in a segment.
	Extent *Extent
	// previous is the term of the entry that it was appended to, or 0 if that is unknown.
	previous uint64
	// batch is the number of the batch that has it.
	batch uint64
}

// Salvage reads a journal that Open refuses with ErrDamaged. It writes nothing.
func Salvage(f *files.Files, opts Options, done func(Salvaged, error)) {
	failed := func(_ *Journal, err error) { done(nil, err) }
	r := &recovery{disk: f, opts: opts, journal: &Journal{}, done: failed}
	r.scanned = func() {
		r.replay = replayer{} // frees its entries
		s := &salvager{recovery: r, found: Salvaged{}, finish: done}
		s.batches, _ = unvoided(r.found, r.syncMarks)
		s.read(slices.Sorted(maps.Keys(s.batches)))
	}
	f.List(opts.Folder, r.listed)
}

// After returns the entries that provably continue a log with the given last entry. By raft's log
// matching, an entry does so if it has the same term, or was appended to an entry of that term.
func (s Salvaged) After(group api.GroupID, last Base) []SalvagedEntry {
	index := uint64(last.Index)
	term := uint64(last.Term)
	entries := s[group][entriesBelow(s[group], index+1):]
	for n, e := range entries {
		appendedToTerm := e.previous != 0 && e.previous == term
		matches := e.GetTerm() == term || appendedToTerm
		if e.GetIndex() != index+1 || !matches {
			return entries[:n]
		}
		index = e.GetIndex()
		term = e.GetTerm()
	}
	return entries
}

func entriesBelow(entries []SalvagedEntry, index uint64) int {
	return sort.Search(len(entries), func(i int) bool { return entries[i].GetIndex() >= index })
}

// salvager collects the entries of the batches that a recovery has found.
type salvager struct {
	*recovery
	batches map[uint64]location
	found   Salvaged
	// The batches from first to last were read without a gap. bases has the logs that they installed.
	first, last uint64
	bases       map[api.GroupID]Base
	finish      func(Salvaged, error)
}

// read loads adjacent batches together, up to pieceBytes.
func (s *salvager) read(numbers []uint64) {
	if len(numbers) == 0 {
		s.finish(s.found, nil)
		return
	}
	first := s.batches[numbers[0]]
	end := first.end()
	n := 1
	for ; n < len(numbers); n++ {
		l := s.batches[numbers[n]]
		adjacent := l.slot == first.slot && l.at == end
		if !adjacent || l.end()-first.at > s.pieceBytes() {
			break
		}
		end = l.end()
	}

	s.load(s.slots[first.slot], first.at, end-first.at, func(data []byte) {
		for _, number := range numbers[:n] {
			if b, _, err := DecodeBatch(data[s.batches[number].at-first.at:]); err == nil {
				s.takeBatch(b)
			}
		}
		s.read(numbers[n:])
	})
}

func (s *salvager) takeBatch(b Batch) {
	if s.last == 0 || b.Number != s.last+1 {
		// A lost batch may have installed other logs, so the known bases no longer prove anything.
		s.first = b.Number
		s.bases = make(map[api.GroupID]Base)
	}
	s.last = b.Number

	for _, u := range b.Updates {
		if u.Install != nil {
			s.bases[u.Group] = Base{Index: u.Install.Index, Term: u.Install.Term}
		}
		for _, e := range u.Entries {
			s.takeEntry(&u, e)
		}
		if u.Checkpoint != nil {
			held := s.found[u.Group]
			s.found[u.Group] = slices.Delete(held, 0, entriesBelow(held, uint64(u.Checkpoint.Index)))
		}
	}
}

func (s *salvager) takeEntry(u *Update, e *raftpb.Entry) {
	e.Data = slices.Clone(e.Data) // or it would keep its whole batch in memory
	taken := SalvagedEntry{Entry: e, batch: s.last}
	index := api.Index(e.GetIndex())
	held := s.found[u.Group]
	n := entriesBelow(held, e.GetIndex())

	base := s.bases[u.Group]
	followsHeld := n > 0 && held[n-1].GetIndex()+1 == e.GetIndex()
	switch {
	case base.Index+1 == index:
		taken.previous = uint64(base.Term)
	case followsHeld && held[n-1].batch >= s.first:
		// An entry from before a gap would not do, because a lost batch may have replaced it.
		taken.previous = held[n-1].GetTerm()
	}

	if i := extentsBelow(u.Extents, index); i < len(u.Extents) && u.Extents[i].Index == index {
		taken.Extent = &u.Extents[i]
	}
	s.found[u.Group] = append(held[:n], taken)
}
