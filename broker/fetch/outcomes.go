package fetch

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// outcomes says how the transactions with a batch in a range of offsets have ended. All of them
// have, so it stays true.
type outcomes struct {
	from, until api.Offset
	// aborted is sorted by marker. It may have transactions outside the range, too.
	aborted []partition.Aborted
}

// segmentOutcomes are the outcomes of an old segment.
type segmentOutcomes struct {
	outcomes
	partition *Partition
	// crossing has the first offsets of those transactions that end in a later segment, ascending.
	crossing []api.Offset
}

// findOutcomes finds the outcomes of a range that includes an offset below the stable one.
func (p *Partition) findOutcomes(offset api.Offset, done func(outcomes, error)) {
	state := p.State()
	if l := state.Ledger(); offset >= l.ArchivedEnd() {
		done(outcomes{from: offset, until: state.Stable(), aborted: l.Aborted()}, nil)
		return
	}
	for _, o := range p.reader.outcomes {
		if o.partition == p && o.from <= offset && offset < o.until {
			done(o.outcomes, nil)
			return
		}
	}
	l := &lookup{store: p.Store(), offset: offset, done: done}
	l.partition, l.until = p, state.Stable()
	l.load(0, l.begin)
}

// lookup finds the outcomes of an old segment in the ledgers after it. These are numbered from 0:
// the state frames of the later segments, and then the present state.
//
// Ledger 0 has the transactions that were aborted in the segment. One that is still open there has
// its outcome in the first ledger in which it is not. A galloping search finds that ledger, so a
// transaction that spans n segments costs about 2 log n reads.
type lookup struct {
	segmentOutcomes
	store  *segment.Store
	offset api.Offset
	done   func(outcomes, error)
	// pending has the first offsets of the transactions whose outcome is not found yet, ascending.
	// All of them are open in ledger number low.
	pending []api.Offset
	low     int
	// high, if it is set, is a ledger in which one of them has ended.
	high *numberedLedger
}

type numberedLedger struct {
	*partition.Ledger
	number int
	// end is where the log ended then.
	end api.Offset
}

// load gets the ledger with a number, or the last one. If that fails, the lookup ends.
func (l *lookup) load(number int, then func(numberedLedger)) {
	if l.isGone() {
		l.done(outcomes{}, segment.ErrGone)
		return
	}
	var later int
	if l.from, later = l.store.Locate(l.offset); number >= later {
		state := l.partition.State()
		then(numberedLedger{state.Ledger().Clone(), later, state.End()})
		return
	}
	l.store.ReadState(l.offset, number, func(st segment.State, err error) {
		var ledger *partition.Ledger
		if err == nil {
			ledger, err = partition.ReadLedger(st.Machine)
		}
		if err != nil || l.isGone() {
			l.done(outcomes{}, cmp.Or(err, segment.ErrGone))
			return
		}
		then(numberedLedger{ledger, number, st.Next})
	})
}

// isGone reports whether the offset is deleted or cleaned. Its aborted transactions may then be
// missing from the ledgers.
func (l *lookup) isGone() bool {
	return l.partition.Lost(l.store) != nil || l.offset < max(l.store.Start(), l.partition.State().CleanPoint())
}

func (l *lookup) begin(first numberedLedger) {
	l.until, l.aborted = min(l.until, first.end), first.Aborted()
	l.crossing = first.OpenBelow(l.until)
	l.pending = slices.Clone(l.crossing)
	// A reader meets a long transaction in one segment after another, and searches only once.
	for _, o := range l.partition.reader.outcomes {
		if o.partition == l.partition && len(l.pending) > 0 {
			l.settle(o.aborted, func(first api.Offset) bool { return contains(o.crossing, first) })
		}
	}
	l.search()
}

func (l *lookup) search() {
	if h := l.high; h != nil && h.number <= l.low+1 {
		l.settle(h.Aborted(), h.HasEnded)
		l.low, l.high = h.number, nil
	}
	switch {
	case len(l.pending) == 0:
		l.finish()
	case l.high == nil:
		l.load(2*l.low+1, l.narrow)
	default:
		l.load((l.low+l.high.number)/2, l.narrow)
	}
}

func (l *lookup) narrow(at numberedLedger) {
	if slices.ContainsFunc(l.pending, at.HasEnded) {
		l.high = &at
	} else {
		l.low = at.number
	}
	l.search()
}

// settle removes a transaction from l.pending if hasEnded is true for its first offset. If the
// transaction is in aborted, settle adds it to l.aborted. Otherwise it has committed.
func (l *lookup) settle(aborted []partition.Aborted, hasEnded func(first api.Offset) bool) {
	if !slices.ContainsFunc(l.pending, hasEnded) {
		return
	}
	for _, a := range aborted {
		if contains(l.pending, a.First) && hasEnded(a.First) {
			l.aborted = append(l.aborted, a)
		}
	}
	l.pending = slices.DeleteFunc(l.pending, hasEnded)
}

func (l *lookup) finish() {
	slices.SortFunc(l.aborted, func(a, b partition.Aborted) int { return cmp.Compare(a.Marker, b.Marker) })
	if r := l.partition.reader; l.partition.Serves() {
		r.outcomes = append(r.outcomes, l.segmentOutcomes)
		r.outcomes = slices.Delete(r.outcomes, 0, max(0, len(r.outcomes)-r.Limits.CachedOutcomes))
	}
	l.done(l.outcomes, nil)
}

func contains(ascending []api.Offset, offset api.Offset) bool {
	_, found := slices.BinarySearch(ascending, offset)
	return found
}
