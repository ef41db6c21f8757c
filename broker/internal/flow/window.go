// Package flow is a node's flow control. A Window limits the bytes on their way over a link or to the
// disk, a Link shares its window among the raft groups, and a Gate makes writes wait. The package only
// counts and gives turns. It holds no records, and does no I/O. docs/design/flow.md has the reasons.
package flow

import (
	"math"
	"sort"

	"github.com/reprise-mq/reprise/broker/env"
)

const (
	// A mark follows each 1/marksPerWindow of a window.
	marksPerWindow = 8
	// A window that has held nothing back for unusedTicks is halved, because its rate may be outdated.
	unusedTicks = 40
	// A doubt raises the base by at most maxRise times Target in all, because it can be wrong.
	maxRise = 3
)

// Mark is a position in the bytes that have passed a window. It is never 0.
type Mark uint64

// Window limits the bytes that are sent and not acknowledged. Its size follows the round trip: it is as
// large as it can be with a queue of about Target.
type Window struct {
	// Least and Most bound the size. Least wins.
	Least, Most int
	Target      env.Time

	size int
	// acknowledged <= marked <= sent.
	acknowledged, marked, sent Mark
	// timed is the mark whose round trip is being measured. Its zero value is none.
	timed sample
	// base is the round trip without this window's queue. It is negative while unknown. lowest is the
	// least that it has been.
	base, lowest env.Time
	// doubt tests whether base is outdated.
	doubt doubt
	// wanted: the size has held something back since the last sample. unused counts the ticks since it has.
	wanted bool
	unused int
	// late: the last sample had too long a queue. clear: it had hardly any. full is the result of WasFull.
	late, clear, full bool
	// held is set by Hold. untimed: the next mark was held, so its round trip says nothing about its bytes.
	held, untimed bool
}

type sample struct {
	mark     Mark
	at       env.Time
	inFlight int
}

// NewWindow returns a window of the least size. nonce must differ from one start of the node to the
// next, so that an old acknowledgement matches no mark.
func NewWindow(least, most int, target env.Time, nonce uint64) *Window {
	w := &Window{Least: least, Most: most, Target: target, sent: Mark(nonce >> 16)}
	w.Reset()
	return w
}

// Reset forgets the bytes in flight, and all measurements.
func (w *Window) Reset() {
	w.acknowledged, w.marked, w.size, w.timed, w.base = w.sent, w.sent, w.Least, sample{}, -1
	w.lowest, w.doubt, w.clear = math.MaxInt64, doubt{}, false
}

// Size returns the present limit.
func (w *Window) Size() int { return w.size }

// Add counts bytes as sent.
func (w *Window) Add(bytes int) { w.sent += Mark(bytes) }

// HasRoom reports whether more may be sent. Ask only if there is more, because a refusal lets the window grow.
func (w *Window) HasRoom() bool { return w.fits(w.inFlight()) }

func (w *Window) inFlight() int { return int(w.sent - w.acknowledged) }

func (w *Window) fits(bytes int) bool {
	if bytes >= w.size {
		w.wanted, w.unused = true, 0
	}
	return bytes < w.size
}

// Unmarked returns the bytes since the last mark.
func (w *Window) Unmarked() int { return int(w.sent - w.marked) }

// Hold stops or resumes the marks. Without them the window fills up.
func (w *Window) Hold(held bool) { w.held, w.untimed = held, w.untimed || held }

// Mark returns the mark to send behind the bytes so far, or 0 if none is due.
func (w *Window) Mark(clock env.Clock) Mark {
	if w.held || w.Unmarked()*marksPerWindow < w.size {
		return 0
	}
	if w.untimed {
		w.marked, w.untimed, w.wanted = w.sent, false, false
		return w.marked
	}
	// On a long link, a window leaves in one burst. Its first mark has too little in flight to prove a larger size.
	if w.marked = w.sent; w.timed.mark == 0 || w.clear && w.timed.inFlight < min(w.inFlight(), w.size*3/4) {
		w.timed = sample{w.marked, clock.Now(), w.inFlight()}
	}
	return w.marked
}

// Acknowledge notes that the bytes before a mark have arrived or are lost. It reports whether that is news.
func (w *Window) Acknowledge(m Mark, now env.Time) bool {
	if m <= w.acknowledged || m > w.marked {
		return false
	}
	if w.acknowledged = m; w.timed.mark != 0 && m >= w.timed.mark {
		w.resize(now-w.timed.at, w.timed.inFlight)
		w.timed, w.wanted = sample{}, false
	}
	return true
}

// Lowest returns the shortest round trip so far, or 0.
func (w *Window) Lowest() env.Time {
	if w.base < 0 {
		return 0
	}
	return w.lowest
}

// Agree takes over the Lowest of the opposite direction, if that is shorter. A window that has never seen its
// link idle would allow too long a queue. The other window's echoes wait in that queue, so it would starve.
func (w *Window) Agree(lowest env.Time) {
	if 0 < lowest && lowest < w.Lowest() {
		w.base, w.lowest = lowest, lowest
	}
}

// resize changes the size by a factor of two at most.
func (w *Window) resize(roundTrip env.Time, inFlight int) {
	first := w.base < 0
	if first || roundTrip < w.base {
		w.base = roundTrip
	}
	w.lowest = min(w.lowest, roundTrip)
	size, allowed := int64(w.size), w.allowedQueue()
	queued, wasLate := roundTrip-w.base, w.late
	w.late, w.full = queued > allowed, w.full || w.wanted && queued > w.Target/2
	w.clear = !first && queued < w.Target/8
	switch {
	case w.doubt.halves(queued, w.Target):
		w.size /= 2 // also below Least, for this one sample
		return
	case w.doubt.isConfirmed():
		w.base += min(queued, max(w.lowest+maxRise*w.Target-w.base, 0))
	case w.late && !wasLate: // one late sample may be a lost packet, or a busy CPU
	case w.late && w.size == w.Least:
		// So small a window has hardly caused the delay. Without a new base, it would never grow again.
		w.base += w.Target / 4
	case w.late:
		size = (size + scale(size, w.base+allowed, roundTrip)) / 2
	case w.wanted:
		// The base includes the time to send a message, so a lone one shows no queue even on a slow link.
		proven := max(3*int64(inFlight), scale(int64(inFlight), allowed, roundTrip))
		size = min(2*size, max(size, (size+min(proven, scale(int64(inFlight), allowed, queued)))/2)+int64(w.Least/8))
	}
	w.size = max(w.Least, int(min(size, int64(w.Most))))
}

// allowedQueue is Target * (1/2 + 2*sqrt(Least/size)). A small window accepts a longer queue than a large one. So
// windows at one bottleneck become equal, and other traffic cannot starve them.
func (w *Window) allowedQueue() env.Time {
	const unit = 256
	root := sort.Search(unit, func(r int) bool { return int64(r*r)*int64(w.size) >= unit*unit*int64(w.Least) })
	return w.Target/2 + 2*w.Target*env.Time(root)/unit
}

// scale returns bytes*a/b. It counts microseconds, so that the product does not overflow.
func scale(bytes int64, a, b env.Time) int64 {
	return bytes * int64(a/env.Microsecond) / max(int64(b/env.Microsecond), 1)
}

// WasFull reports whether a queue has held something back since the last tick.
func (w *Window) WasFull() bool { return w.full }

// Tick shrinks a window that is not used.
func (w *Window) Tick() {
	w.full = false
	if w.unused++; w.unused >= unusedTicks {
		w.size, w.wanted, w.unused = max(w.size/2, w.Least), false, 0
	}
}
