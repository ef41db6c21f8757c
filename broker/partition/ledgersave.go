package partition

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/logclock"
)

// ReadLedger returns the ledger of a saved state, without decoding its producers. The errors are
// those of State.Restore.
func ReadLedger(saved []byte) (*Ledger, error) {
	s, err := readHead(codec.NewReader(saved))
	return &s.ledger, err
}

func (l *Ledger) append(b []byte) []byte {
	b = appendOffsets(codec.AppendBool(b, l.rolled), l.committedEnd, l.archivedEnd)
	b = codec.AppendUvarint(b, uint64(len(l.open)))
	for _, t := range l.open {
		b = codec.AppendUvarint(b, uint64(t.producer))
		b = codec.AppendUvarint(b, uint64(t.epoch))
		b = codec.AppendUvarint(b, t.number)
		b = appendOffsets(b, t.first, t.committedEnd)
		b = appendOffsets(codec.AppendUvarint(b, uint64(len(t.ends))), t.ends...)
	}
	b = codec.AppendUvarint(b, uint64(len(l.aborted)))
	previous := api.Offset(0)
	for _, a := range l.aborted {
		b = appendOffsets(codec.AppendUvarint(b, uint64(a.Producer)), a.Marker-previous, a.Marker-a.First)
		previous = a.Marker
	}
	return l.gaps.append(b)
}

func (g Gaps) append(b []byte) []byte {
	b = codec.AppendUvarint(b, uint64(len(g)))
	for _, gap := range g {
		b = appendOffsets(b, gap.From, gap.To)
	}
	return b
}

func appendOffsets(b []byte, offsets ...api.Offset) []byte {
	for _, o := range offsets {
		b = codec.AppendUvarint(b, uint64(o))
	}
	return b
}

// rangeReader reads numbers that must lie in a range. bad stays set once one does not.
type rangeReader struct {
	*codec.Reader
	bad bool
}

func (r *rangeReader) offset(least, most api.Offset) api.Offset {
	o := api.Offset(r.Uvarint())
	r.bad = r.bad || o < 0 || o < least || o > most
	return o
}

func (r *rangeReader) producer() api.ProducerID { return api.ProducerID(r.offset(1, math.MaxInt64)) }
func (r *rangeReader) epoch() api.Epoch         { return api.Epoch(r.offset(0, math.MaxInt16)) }
func (r *rangeReader) ok() bool                 { return !r.bad && r.Err() == nil }

// readLedger decodes the ledger of a log that ends at end, and reports whether it is valid.
func readLedger(from *codec.Reader, end api.Offset) (Ledger, bool) {
	r := &rangeReader{Reader: from}
	l := Ledger{rolled: r.Bool(), committedEnd: r.offset(0, end), archivedEnd: r.offset(0, end)}
	least := api.Offset(0)
	for range r.Count(7) {
		t := r.transaction(least, end)
		if !r.ok() || len(t.ends) == 0 || len(l.open) == MaxOpenTransactions {
			return l, false
		}
		l.open, least = append(l.open, t), t.ends[0]
	}
	l.aborted = make([]Aborted, r.Count(3))
	previous := api.Offset(0)
	for i := range l.aborted {
		a := Aborted{Producer: r.producer(), Marker: previous + r.offset(1, end-1-previous)}
		a.First = a.Marker - r.offset(1, a.Marker)
		l.aborted[i], previous = a, a.Marker
	}
	l.gaps = r.gaps(end)
	return l, r.ok()
}

func (r *rangeReader) gaps(end api.Offset) (all Gaps) {
	least := api.Offset(0)
	for range r.Count(2) {
		g := Gap{From: r.offset(least, end-1)}
		g.To = r.offset(g.From+1, end)
		all, least = append(all, g), g.To+1
	}
	r.bad = r.bad || len(all) > maxGaps
	return all
}

func (r *rangeReader) transaction(least, end api.Offset) *transaction {
	t := &transaction{producer: r.producer(), epoch: r.epoch(), number: r.Uvarint(), first: r.offset(least, end-1)}
	t.committedEnd = r.offset(0, t.first)
	previous := t.first
	for range r.Count(1) {
		previous = r.offset(previous+1, end)
		t.ends = append(t.ends, previous)
	}
	return t
}

func (s *State) appendFences(b []byte) []byte {
	b = codec.AppendUvarint(b, uint64(s.fences.Len()))
	for e := range s.fences.All() {
		b = codec.AppendUvarint(b, uint64(e.Key))
		b = codec.AppendUvarint(b, uint64(e.Used))
		b = codec.AppendUvarint(b, e.Value.number)
		b = codec.AppendUvarint(b, uint64(e.Value.epoch))
	}
	return b
}

// readFences decodes the fences into s, whose clock must be decoded already.
func (s *State) readFences(from *codec.Reader) bool {
	r := &rangeReader{Reader: from}
	for range r.Count(4) {
		e := logclock.Entry[api.ProducerID, fence]{Key: r.producer(), Used: api.Milliseconds(r.Uvarint())}
		e.Value = fence{number: r.Uvarint(), epoch: r.epoch()}
		if !s.fences.Restore(e, s.clock.Elapsed()) {
			return false
		}
	}
	return r.ok()
}
