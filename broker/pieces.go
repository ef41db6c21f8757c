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
// the copy for the whole of callPatience. To shorten that pause, an overdue request is sent a
// second time, and the first answer counts.
type pieceRequests struct {
	*self
	calls *calls
	limit copyLimiter
	// sentOnce holds the unanswered requests that were not repeated, oldest first.
	sentOnce []*pieceRequest
	// roundTrip is how long the latest answer took.
	roundTrip api.Milliseconds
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

// request asks a node for a piece as soon as the rate limit allows. It calls done exactly once.
func (p *pieceRequests) request(to env.Endpoint, piece *api.CopySegmentRequest, done func([]byte, error)) {
	r := &pieceRequest{to: to, piece: piece, done: done}
	p.limit.queuePiece(int(piece.GetLength()), func() {
		r.sentAt = p.clock.uptime()
		p.sentOnce = append(p.sentOnce, r)
		p.send(r)
	})
}

// tick sends the requests that the rate limit has delayed. If the limit allows more, tick repeats
// the overdue requests.
func (p *pieceRequests) tick() {
	now := p.clock.uptime()
	p.limit.refill(now)
	patience := max(overdueRoundTrips*p.roundTrip, minOverdue)
	for len(p.sentOnce) > 0 && now-p.sentOnce[0].sentAt >= patience && p.limit.hasRoom() {
		r := p.sentOnce[0]
		p.sentOnce = slices.Delete(p.sentOnce, 0, 1)
		p.trace(trace.Event{Level: trace.Mark, Name: "piece requested again", Group: api.GroupID(r.piece.GetGroup())})
		p.limit.queuePiece(int(r.piece.GetLength()), func() { p.send(r) })
	}
}

func (p *pieceRequests) send(r *pieceRequest) {
	began := p.clock.uptime()
	p.calls.send(r.to, api.NewRequest(r.piece), func(response *api.Response) {
		if r.answered {
			return
		}
		r.answered = true
		p.sentOnce = slices.DeleteFunc(p.sentOnce, func(other *pieceRequest) bool { return other == r })
		p.roundTrip = p.clock.uptime() - began
		if response.GetError() != nil {
			r.done(nil, response.GetError())
			return
		}
		r.done(response.GetCopySegment().GetData(), nil)
	})
}
