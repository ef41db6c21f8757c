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
	r := &recovery{disk: f, opts: opts, journal: &Journal{}, done: func(_ *Journal, err error) { done(nil, err) }}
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
	index, term := uint64(last.Index), uint64(last.Term)
	entries := s[group][entriesBelow(s[group], index+1):]
	for n, e := range entries {
		if e.GetIndex() != index+1 || e.GetTerm() != term && (e.previous == 0 || e.previous != term) {
			return entries[:n]
		}
		index, term = e.GetIndex(), e.GetTerm()
	}
	return entries
}

func entriesBelow(entries []SalvagedEntry, index uint64) int {
	return sort.Search(len(entries), func(i int) bool { return entries[i].GetIndex() >= index })
}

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
	n, end := 1, first.end()
	for ; n < len(numbers); n++ {
		l := s.batches[numbers[n]]
		if l.slot != first.slot || l.at != end || l.end()-first.at > s.pieceBytes() {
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
		s.first, s.bases = b.Number, make(map[api.GroupID]Base)
	}
	s.last = b.Number
	for _, u := range b.Updates {
		if u.Install != nil {
			s.bases[u.Group] = Base{Index: u.Install.Index, Term: u.Install.Term}
		}
		for _, e := range u.Entries {
			s.takeEntry(&u, e)
		}
		if held := s.found[u.Group]; u.Checkpoint != nil {
			s.found[u.Group] = slices.Delete(held, 0, entriesBelow(held, uint64(u.Checkpoint.Index)))
		}
	}
}

func (s *salvager) takeEntry(u *Update, e *raftpb.Entry) {
	e.Data = slices.Clone(e.Data) // or it would keep its whole batch in memory
	held, index, taken := s.found[u.Group], api.Index(e.GetIndex()), SalvagedEntry{Entry: e, batch: s.last}
	n := entriesBelow(held, e.GetIndex())
	switch base := s.bases[u.Group]; {
	case base.Index+1 == index:
		taken.previous = uint64(base.Term)
	case n > 0 && held[n-1].GetIndex()+1 == e.GetIndex() && held[n-1].batch >= s.first: // no lost batch has replaced it
		taken.previous = held[n-1].GetTerm()
	}
	if i := extentsBelow(u.Extents, index); i < len(u.Extents) && u.Extents[i].Index == index {
		taken.Extent = &u.Extents[i]
	}
	s.found[u.Group] = append(held[:n], taken)
}
