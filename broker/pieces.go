package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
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
	// sentOnce holds the unanswered requests that were not repeated, oldest first.
	sentOnce []*pieceRequest
	// roundTrips holds how long the latest answer of each node took. A timeout counts as an answer,
	// because a link that is too slow for the pieces must not get more of them.
	roundTrips map[env.Endpoint]api.Milliseconds
}

type pieceRequest struct {
	to       env.Endpoint
	piece    *api.CopySegmentRequest
	done     func([]byte, error)
	sentAt   api.Milliseconds
	answered bool
}

// A request is overdue after overdueRoundTrips round trips, but never before minOverdue. The wait
// grows with the round trip, so that a slow link does not have to carry each piece twice.
const (
	overdueRoundTrips                  = 4
	minOverdue        api.Milliseconds = 200
)

func newPieceRequests(me *self, calls *calls) *pieceRequests {
	return &pieceRequests{
		self: me, calls: calls, limit: copyLimiter{rate: me.cfg.CopyRate},
		roundTrips: make(map[env.Endpoint]api.Milliseconds),
	}
}

// request asks a node for a piece as soon as the rate limit allows. It calls done exactly once.
func (p *pieceRequests) request(to env.Endpoint, piece *api.CopySegmentRequest, done func([]byte, error)) {
	r := &pieceRequest{to: to, piece: piece, done: done}
	p.limit.queuePiece(int(piece.GetLength()), func() {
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
	for _, r := range slices.Clone(p.sentOnce) {
		if now-r.sentAt >= max(overdueRoundTrips*p.roundTrips[r.to], minOverdue) && p.limit.hasRoom() {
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
	p.calls.send(r.to, api.NewRequest(r.piece), func(response *api.Response) {
		if r.answered {
			return
		}
		r.answered = true
		p.forget(r)
		p.roundTrips[r.to] = p.clock.uptime() - began
		if response.GetError() != nil {
			r.done(nil, response.GetError())
			return
		}
		r.done(response.GetCopySegment().GetData(), nil)
	})
}
