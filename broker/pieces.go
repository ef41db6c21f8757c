package broker

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/trace"
)

// pieceRequests requests pieces of segments from other nodes, for snapshots and repairs.
//
// A copy waits for each piece before it requests the next. One lost message would therefore stop
// the copy until the call times out (callPatience). To shorten that pause, an overdue request is
// sent a second time if the rate limit has room. The first answer counts, even if it is an error.
type pieceRequests struct {
	*self
	calls *calls
	limit copyLimiter
	// asTarget throttles what this node copies, and asSource what others copy from it.
	asTarget, asSource throttle
	// held has the requests that wait for asTarget, or pause because their source is throttled, oldest first.
	held []*pieceRequest
	// sentOnce holds the unanswered requests that were not repeated, oldest first.
	sentOnce []*pieceRequest
	// roundTrips holds how long the latest answer of each node took. A timeout counts as an answer,
	// because a link that is too slow for the pieces must not get more of them.
	roundTrips map[env.Endpoint]api.Milliseconds
	// advice has the length of pieces that each node has last asked for.
	advice map[env.Endpoint]pieceAdvice
}

type pieceAdvice struct {
	length int
	at     api.Milliseconds
}

type pieceRequest struct {
	to       env.Endpoint
	piece    *api.CopySegmentRequest
	done     func([]byte, error)
	sentAt   api.Milliseconds
	answered bool
	// open counts the sends that the source has not turned away as throttled.
	open int
	// heldUntil is the uptime before which the request is not sent.
	heldUntil api.Milliseconds
}

// A request is overdue after overdueRoundTrips round trips, but never before minOverdue. The wait
// grows with the round trip, so that a slow link does not have to carry each piece twice.
const (
	overdueRoundTrips                  = 4
	minOverdue        api.Milliseconds = 200
)

// throttledPause is the wait before a throttled source is asked again. It is shorter than the time in which
// the source's bucket fills, so none of its rate is lost.
const throttledPause api.Milliseconds = 1000 / burstsPerSecond / 2

func newPieceRequests(me *self, calls *calls, m *metaGroup) *pieceRequests {
	return &pieceRequests{
		self: me, calls: calls, limit: copyLimiter{rate: me.cfg.CopyRate},
		asTarget:   throttle{self: me, meta: m, kind: meta.FollowerThrottle},
		asSource:   throttle{self: me, meta: m, kind: meta.LeaderThrottle},
		roundTrips: make(map[env.Endpoint]api.Milliseconds), advice: make(map[env.Endpoint]pieceAdvice),
	}
}

// length returns how much to request at once from one of some nodes. It follows the latest advice among them.
func (p *pieceRequests) length(sources []env.Endpoint) int {
	latest := pieceAdvice{length: p.limits.WindowBytes / 2}
	for _, source := range sources {
		if a, ok := p.advice[source]; ok && a.at >= latest.at {
			latest = a
		}
	}
	return min(latest.length, p.cfg.CopyBytes)
}

// request asks a node for a piece as soon as the rate limits allow. It calls done exactly once.
func (p *pieceRequests) request(to env.Endpoint, piece *api.CopySegmentRequest, done func([]byte, error)) {
	r := &pieceRequest{to: to, piece: piece, done: done}
	if len(p.held) > 0 && p.asTarget.covers(piece) {
		p.held = append(p.held, r) // throttled groups take turns
		return
	}
	p.admit(r)
}

// admit passes a request on to the node's own limit, unless a throttle holds it.
func (p *pieceRequests) admit(r *pieceRequest) {
	if p.clock.uptime() < r.heldUntil || !p.asTarget.take(r.piece) {
		p.held = append(p.held, r)
		return
	}
	p.limit.queuePiece(int(r.piece.GetLength()), func() {
		r.sentAt = p.clock.uptime()
		p.sentOnce = append(p.sentOnce, r)
		p.send(r)
	})
}

// tick sends the requests that the rate limit has delayed. If the limit still has room after that,
// tick repeats the overdue requests.
func (p *pieceRequests) tick() {
	now := p.clock.uptime()
	p.limit.refill(now)
	held := p.held
	p.held = nil
	for _, r := range held {
		p.admit(r)
	}
	for _, r := range slices.Clone(p.sentOnce) {
		if now-r.sentAt >= max(overdueRoundTrips*p.roundTrips[r.to], minOverdue) && p.limit.hasRoom() && p.asTarget.take(r.piece) {
			p.forget(r)
			p.trace(trace.Event{Level: trace.Mark, Name: "piece requested again", Group: api.GroupID(r.piece.GetGroup())})
			p.limit.queuePiece(int(r.piece.GetLength()), func() { p.send(r) })
		}
	}
}

// forget takes a request out of sentOnce, so that it is not repeated later.
func (p *pieceRequests) forget(r *pieceRequest) {
	p.sentOnce = slices.DeleteFunc(p.sentOnce, func(other *pieceRequest) bool { return other == r })
}

func (p *pieceRequests) send(r *pieceRequest) {
	began := p.clock.uptime()
	r.open++
	p.calls.send(r.to, api.NewRequest(r.piece), func(response *api.Response) {
		if r.answered {
			return
		}
		throttled := response.GetCopySegment().GetThrottled()
		if throttled {
			p.asTarget.refund(r.piece)
			if r.open--; r.open > 0 {
				return // the other send may have used up the rate, and bring the piece
			}
		}
		r.answered = true
		p.forget(r)
		if throttled {
			// The node's own limit gets no refund, so it bounds how often all groups ask again.
			p.admit(&pieceRequest{to: r.to, piece: r.piece, done: r.done, heldUntil: p.clock.uptime() + throttledPause})
			return
		}
		p.roundTrips[r.to] = p.clock.uptime() - began
		if response.GetError() != nil {
			r.done(nil, response.GetError())
			return
		}
		p.advice[r.to] = pieceAdvice{cmp.Or(max(int(response.GetCopySegment().GetNextLength()), 0), p.cfg.CopyBytes), p.clock.uptime()}
		r.done(response.GetCopySegment().GetData(), nil)
	})
}
