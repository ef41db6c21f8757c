package broker

import "github.com/reprise-mq/reprise/broker/api"

// strainTicks is how long one sign of a full link counts.
const strainTicks = 100

// strain tells whether a link of this node or of a peer has lately been full. A full link drops packets, and
// TCP then pauses for 200 ms or more, whatever the window. So replicas wait longer for each other meanwhile.
type strain struct {
	// own and heard count the ticks down since the last sign.
	own, heard int
}

func (s *strain) lasts() bool { return s.own > 0 || s.heard > 0 }

func (s *strain) tick(full bool) {
	if s.own, s.heard = max(s.own-1, 0), max(s.heard-1, 0); full {
		s.own = strainTicks
	}
}

func (s *strain) tell(out *api.PeerBatch) { out.Strained = s.own > 0 }

func (s *strain) hear(in *api.PeerBatch) {
	if in.GetStrained() {
		s.heard = strainTicks
	}
}

// Strained implements replica.Links.
func (o *outbox) Strained() bool { return o.strain.lasts() }
