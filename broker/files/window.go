package files

import "github.com/reprise-mq/reprise/broker/env"

// window is how many bytes of background work may be at the device. It is as large as it can be while a
// piece takes no longer than allowed. The rule is that of FAST TCP: pieces that wait in the device's queue
// take longer than a lone one, and a sync would wait as long as they do.
//
// It does not look at the journal. So the device's queue is short already when a rare produce arrives.
type window struct {
	limits BudgetLimits
	// size is at least PieceBytes, and at most what Calls large loads take.
	size int
	// base is the time of the latest lone piece. It includes the wait for urgent work, so background work keeps
	// its part of a device that produces saturate.
	base env.Time
	// From measureAt on, the window is held at its least size until base has been measured again.
	measureAt env.Time
}

const (
	// measureEvery is how often base is measured, in units of the allowed time. That idles the device for
	// about two of them.
	measureEvery = 32
	// A piece hangs after twice the allowed time, but within these bounds.
	minPatience = env.Second
	maxPatience = 5 * env.Second
)

func newWindow(limits BudgetLimits) window { return window{limits: limits, size: limits.PieceBytes} }

// limit returns how many bytes may be at the device now.
func (w *window) limit(now env.Time) int {
	if now >= w.measureAt {
		return w.limits.PieceBytes
	}
	return w.size
}

// allowed is how long a piece may take. A slow device gets a longer queue, because its times vary more.
func (w *window) allowed() env.Time { return w.base + w.base/2 + w.limits.Delay }

// patience is the time after which a piece counts as hanging.
func (w *window) patience() env.Time { return min(max(2*w.allowed(), minPatience), maxPatience) }

// learn adapts the window to a piece that has just ended.
func (w *window) learn(f *flight, now env.Time) {
	took := now - f.began
	lone := f.ahead <= w.limits.PieceBytes
	switch {
	case lone:
		w.base = took
		w.measureAt = now + measureEvery*w.allowed()
		// So small a piece is slow because of the device's latency, which splitting a load would multiply.
		unsplit := scale(w.limits.PieceBytes, took, 2*w.limits.Delay)
		w.size = max(w.size, min(unsplit, w.limits.LoadBytes))
	case took > 2*w.allowed() || 2*took+w.limits.Delay < w.base:
		w.measureAt = now // the device or its other load has changed
	}

	// At the rate that this piece has seen, fitting bytes pass in the allowed time. A piece moves the size
	// toward that by its part of the window, and a late piece by more.
	fitting := min(scale(f.ahead, w.allowed(), took), 2*f.ahead)
	late := took > w.allowed()
	weight := f.cost
	if late {
		weight = scale(f.cost, took, w.allowed())
	}
	if late == (fitting < w.size) {
		step := int64(fitting-w.size) * int64(min(weight, w.size)) / int64(w.size)
		w.size += int(step)
	}
	most := w.limits.Calls * max(w.limits.LoadBytes, w.limits.PieceBytes)
	w.size = max(min(w.size, most), w.limits.PieceBytes)
}

// scale returns bytes*a/b, or maxScaled if that is less.
func scale(bytes int, a, b env.Time) int {
	const maxScaled = 1 << 30
	// Microseconds keep the product from overflowing.
	scaled := int64(bytes) * int64(a/env.Microsecond) / max(int64(b/env.Microsecond), 1)
	return int(min(scaled, maxScaled))
}
