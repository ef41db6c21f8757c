package world

import (
	"math"

	"github.com/reprise-mq/reprise/broker/env"
)

// skew is a time in which a host's monotonic clock drifted or was frozen.
type skew struct {
	host *Host
	// until is ongoing while the skew lasts.
	from, until env.Time
	rate        int64
	frozen      bool
}

const ongoing env.Time = math.MaxInt64

// noteSkew is called after each change of the clock's pace.
func (h *Host) noteSkew() {
	w, now := h.world, h.world.Agenda.Now()
	next := skew{h, now, ongoing, h.hand.rate, h.hand.frozen}
	for i := range w.skews {
		if s := &w.skews[i]; s.host == h && s.until == ongoing {
			if s.until = now; s.frozen && next.frozen {
				next.from = s.from
			}
		}
	}
	if next.frozen || next.rate != TrueRate {
		w.skews = append(w.skews, next)
	}
}

// gain returns how far the skew may have put a timer ahead between two times. It is negative for a slow clock.
// A timer that is set during a freeze gains all of it, because the clock leaps at its end.
func (s skew) gain(from, until env.Time) env.Time {
	switch until = min(until, s.until); {
	case until < from:
		return 0
	case s.frozen:
		return (until - s.from) * env.Time(max(s.rate, TrueRate)) / TrueRate
	}
	return (until - max(from, s.from)) * env.Time(s.rate-TrueRate) / TrueRate
}

// NodesGained returns how early a node's timeout may have run out, if it began within the last span. It adds
// up all nodes, because some timeouts pass from one leader to the next.
func (w *World) NodesGained(span env.Time) (sum env.Time) {
	for _, s := range w.skews {
		if !s.host.config.Client {
			sum += max(s.gain(w.Agenda.Now()-span, w.Agenda.Now()), 0)
		}
	}
	return sum
}

// ClockLost returns how far a drift has put a host's clock behind within the last span.
func (w *World) ClockLost(host env.Endpoint, span env.Time) (sum env.Time) {
	for _, s := range w.skews {
		if s.host.Name == host {
			sum -= min(s.gain(w.Agenda.Now()-span, w.Agenda.Now()), 0)
		}
	}
	return sum
}
