package core

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

// search finds a node that answers, for retries that any node can serve or redirect. Without it, each
// silent address could cost them a timeout.
type search struct {
	network *networkClient
	// attempts are those retries, oldest first.
	attempts []*attempt
	// timer calls next while there are attempts. turn selects the addresses to try.
	timer timers.Timer
	turn  int
	// doubted is the latest attempt whose own node was pinged.
	doubted *attempt
}

// watch takes an attempt that has just begun. It must be repeatable, or wait for its link to open.
func (s *search) watch(a *attempt) {
	if s.attempts = append(s.attempts, a); len(s.attempts) == 1 {
		s.network.timers.Set(&s.timer, a.begunAt+silenceTime)
	}
}

func (s *search) isOver(a *attempt) bool {
	return s.network.inflight[a.id] != a || s.network.hasHeard(a.to, a.begunAt)
}

// prune drops the oldest attempts, up to one whose node has yet to answer.
func (s *search) prune() {
	for len(s.attempts) > 0 && s.isOver(s.attempts[0]) {
		s.attempts[0], s.attempts = nil, s.attempts[1:]
	}
	if len(s.attempts) == 0 {
		s.network.timers.Stop(&s.timer)
	}
}

// next tries one more address for the oldest attempt. It adds a bootstrap address, because all others may be stale.
func (s *search) next() {
	if s.prune(); len(s.attempts) == 0 {
		return
	}
	a, k, now := s.attempts[0], s.network.cluster, s.network.clock.Now()
	s.network.timers.Set(&s.timer, max(a.begunAt+silenceTime, now+askPause))
	switch {
	case now < a.begunAt+silenceTime:
	case !a.held && s.doubted != a: // the node may be there, and the answer slow
		s.doubted = a
		s.ping(a.to, a.to)
	default:
		s.turn++
		for _, to := range slices.Compact([]env.Endpoint{k.endpoints[s.turn%len(k.endpoints)], k.bootstrap[s.turn%len(k.bootstrap)]}) {
			if to != a.to {
				s.ping(to, a.to)
			}
		}
	}
}

// ping asks for a sign of life. When that comes, the attempts at a node that is still silent are redirected.
func (s *search) ping(to, silent env.Endpoint) {
	n, sentAt := s.network, s.network.clock.Now()
	n.send(to, &api.Request{}, n.config.AttemptTimeout, func(*api.Response) {
		if !n.hasHeard(to, sentAt) {
			return
		}
		for _, a := range slices.Clone(s.attempts) {
			if a.to == silent && !s.isOver(a) {
				r := n.silentResponse(a)
				r.Error.LeaderAddress = string(to)
				n.end(a, r)
			}
		}
	})
}
