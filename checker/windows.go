package checker

import (
	"github.com/anishathalye/porcupine"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Porcupine checks a small partition with the time intervals that the operations have in the
// history. For a large partition this would take too long. So porcupine checks only some parts of
// its log in this way, called windows.
const (
	// windowOffsets is the length of a window in offsets.
	windowOffsets = 16
	// windows is how many evenly spaced windows are checked in a log with no known violation.
	windows = 3
)

// window is the part of a history in which the end of the log grows from the offset low to the
// offset high. An end outside this range is clamped to low or high. If the whole history has a
// legal order, each window has one too. If a read returned an end that was too low, every window
// that contains this end is illegal.
type window struct {
	p         *partition
	low, high api.Offset
	list      []porcupine.Operation
	// before and after stand in for all operations outside the window, because they constrain the
	// order the most. before is the last to begin of those that saw a log end <= low. after is the
	// first to complete of those that saw a log end >= high.
	before, after *porcupine.Operation
}

// searchWindows cross-checks the sweep (sweep.go): it runs porcupine on a few windows of the log,
// with the operations' recorded times. The windows are spread evenly if the sweep found the
// partition legal, and otherwise lie where the sweep found violations. It returns whether porcupine
// agrees with the sweep on every window.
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

// window collects porcupine's input for the windowOffsets offsets from low on. The range is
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

// take adds operation o to the window as a read that saw a log end between least and most. o is a
// real read, or an append outside the window. Of the operations on either side of the window, only
// one is kept, in w.before or w.after.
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
