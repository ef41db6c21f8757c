package world

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
)

// A machine that is not impaired delays a Flush by briskFlush at most, and its clock is off by
// slightDrift thousandths at most.
const (
	briskFlush  = 5 * env.Millisecond
	slightDrift = 100
)

// Impaired reports whether the machine is slow, or its monotonic clock is frozen or far off.
func (h *Host) Impaired() bool {
	drift := max(h.hand.rate-TrueRate, TrueRate-h.hand.rate)
	return h.config.LateMax*env.Time(max(h.slow, 1)) > briskFlush || h.hand.frozen || drift > slightDrift
}

// Link returns the quality of the link from one host to another. A client's link to a running node
// is dead, too, while the client has not noticed that their connection is broken.
func (w *World) Link(from, to *Host) netsim.Quality {
	if from.config.Client && to.Up() {
		for _, address := range []env.Endpoint{to.Address, to.Name} {
			if c := w.network.live[pair{from.Name, address}]; c != nil && c.broken && c.clientLife == from.life {
				return netsim.Dead
			}
		}
	}
	return w.network.links.Quality(string(from.Name), string(to.Name))
}
