package checker

import (
	"github.com/anishathalye/porcupine"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Running porcupine on the operations' recorded start and end times is too slow for a large
// partition. There it is done only for a few short ranges of offsets, called windows.
const (
	// windowOffsets is the number of offsets in each range that porcupine checks.
	windowOffsets = 16
	// windows is how many evenly spaced offset ranges are checked in a log with no known violation.
	windows = 3
)

// A window is the part of a history in which the log end offset grows from low to high. Log end
// offsets outside this range are clamped to it. If the whole history is linearizable, so is each
// window. If a read returned a stale log end offset, no window that contains it is linearizable.
type window struct {
	p         *partition
	low, high api.Offset
	list      []porcupine.Operation
	// Of the operations outside the window, only the two that constrain the order most are kept:
	//   - before: the last to begin among those that saw a log end <= low
	//   - after: the first to complete among those that saw a log end >= high
	before, after *porcupine.Operation
}

// searchWindows cross-checks the checker's own linearizability verdict (sweep.go). It runs
// porcupine on a few ranges of offsets, with the operations' recorded times. The ranges lie at the
// violations found, or are spread evenly if there are none. It reports whether porcupine agrees on
// every range.
func (p *partition) searchWindows(bounds []bound) bool {
	var lows []api.Offset
	if p.report.Sweep == Linearizable {
		for i := range api.Offset(windows) {
			lows = append(lows, p.report.End*i/windows)
		}
	} else {
		lows = p.disputed
	}
	agree := true
	for _, low := range lows {
		w := p.window(low, bounds)
		if len(w.list) > mostRaw {
			continue
		}
		p.report.Windows++
		found := p.searchFrom(w.low, w.list, noneFree)
		agree = agree && (found == p.report.Sweep || found == OutOfBudget)
	}
	return agree
}

// window collects porcupine's input for the offset range [low, low+windowOffsets). The range is
// extended to whole batches at both ends.
func (p *partition) window(low api.Offset, bounds []bound) *window {
	w := &window{p: p}
	w.low, _, _ = p.batchAt(low)
	_, w.high, _ = p.batchAt(w.low + windowOffsets)
	for i := range p.sends {
		s := &p.sends[i]
		switch {
		case s.base == histories.NoOffset:
		case s.end() <= w.low:
			w.take(s.Operation, s.deadline(), 0, w.low)
		case s.base >= w.high:
			w.take(s.Operation, s.deadline(), w.high, noMost)
		default:
			m := &move{Operation: s.Operation, size: api.Offset(s.size()), base: s.base}
			w.list = append(w.list, operation(m, s.deadline()))
		}
	}
	for i := range bounds {
		b := &bounds[i]
		w.take(b.Operation, b.Deadline(), b.least, b.most)
	}
	for _, o := range []*porcupine.Operation{w.before, w.after} {
		if o != nil {
			w.list = append(w.list, *o)
		}
	}
	return w
}

// take adds operation o to the window as a read that saw a log end offset in [least, most]. An
// append outside the window is modeled as such a read, too. Only one operation is kept on each side
// of the window, in w.before and w.after.
func (w *window) take(o *histories.Operation, deadline histories.Index, least, most api.Offset) {
	below, above := most <= w.low, least >= w.high
	switch {
	case least <= w.low && most >= w.high:
		return
	case below && least <= w.low && w.before != nil && int64(o.Invoked) < w.before.Call:
		return
	case above && most >= w.high && w.after != nil && int64(deadline) > w.after.Return:
		return
	}
	m := &move{Operation: o, base: histories.NoOffset, least: min(max(least, w.low), w.high), most: min(max(most, w.low), w.high)}
	x := operation(m, deadline)
	switch {
	case below && least <= w.low:
		w.before = &x
	case above && most >= w.high:
		w.after = &x
	default:
		w.list = append(w.list, x)
	}
}
