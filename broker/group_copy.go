package broker

import (
	"cmp"
	"errors"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file copies segments between nodes: the requests for pieces, the handler that answers them, and the
// limits on their rate.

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
		self:       me,
		calls:      calls,
		limit:      copyLimiter{rate: me.cfg.CopyRate},
		asTarget:   throttle{self: me, meta: m, kind: meta.FollowerThrottle},
		asSource:   throttle{self: me, meta: m, kind: meta.LeaderThrottle},
		roundTrips: make(map[env.Endpoint]api.Milliseconds),
		advice:     make(map[env.Endpoint]pieceAdvice),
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

	// admit puts the requests that must wait longer back into p.held.
	held := p.held
	p.held = nil
	for _, r := range held {
		p.admit(r)
	}

	for _, r := range slices.Clone(p.sentOnce) {
		overdue := now-r.sentAt >= max(overdueRoundTrips*p.roundTrips[r.to], minOverdue)
		// take comes last, because it counts the bytes against the throttle.
		if overdue && p.limit.hasRoom() && p.asTarget.take(r.piece) {
			p.forget(r)
			id := api.GroupID(r.piece.GetGroup())
			p.trace(trace.Event{Level: trace.Mark, Name: "piece requested again", Group: id})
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
			r.open--
			if r.open > 0 {
				return // the other send may have used up the rate, and bring the piece
			}
		}

		r.answered = true
		p.forget(r)
		if throttled {
			// The node's own limit gets no refund, so it bounds how often all groups ask again.
			retryAt := p.clock.uptime() + throttledPause
			p.admit(&pieceRequest{to: r.to, piece: r.piece, done: r.done, heldUntil: retryAt})
			return
		}

		p.roundTrips[r.to] = p.clock.uptime() - began
		if response.GetError() != nil {
			r.done(nil, response.GetError())
			return
		}
		advised := max(int(response.GetCopySegment().GetNextLength()), 0)
		p.advice[r.to] = pieceAdvice{length: cmp.Or(advised, p.cfg.CopyBytes), at: p.clock.uptime()}
		r.done(response.GetCopySegment().GetData(), nil)
	})
}

// copySegment sends a piece of a segment to a node that copies or repairs its log. The piece is loaded in
// its turn at the link.
func (h *handlers) copySegment(c caller, q *api.CopySegmentRequest) {
	if q.GetPosition() < 0 || q.GetLength() <= 0 {
		h.refuse(c, api.Errorf(api.Code_INVALID_REQUEST, "%d bytes at %d are no range of a segment",
			q.GetLength(), q.GetPosition()))
		return
	}
	g := h.sourceOf(c, q)
	if g == nil {
		return
	}

	out := g.host.outbox.asker(c.endpoint)
	length := min(int(q.GetLength()), segment.MaxCopyBytes)
	// At most a window of pieces waits at the link, because a longer wait may outlast the call.
	crowded := out != nil && out.pieceBytes >= out.link.Size() && h.meta.state.Level() >= api.SettingsLevel
	switch {
	case crowded || !g.host.pieces.asSource.take(q):
		g.replica.NoteCopying(h.isCaller(c, g))
		h.reply(c, api.NewResponse(&api.CopySegmentResponse{Throttled: true}))
	case out == nil:
		h.sendPiece(c, q, 0, func(int) {})
	default:
		deadline := h.clock.source.Now() + callPatience
		out.pieceBytes += length
		out.link.Await(flow.Copy, g.id == api.MetaGroup, func(share int, done func(int)) {
			out.pieceBytes -= length
			if h.clock.source.Now() >= deadline {
				h.refuse(c, api.Errorf(api.Code_OVERLOADED,
					"the link from node %d had no room in time; retry after a pause", h.identity.Node))
				done(0)
				return
			}
			h.sendPiece(c, q, share, func(sent int) {
				out.link.Add(sent)
				done(sent)
			})
		})
	}
}

// sourceOf returns the group whose log a request asks for. If there is no such log, it refuses the request.
func (h *handlers) sourceOf(c caller, q *api.CopySegmentRequest) *group {
	g := h.local.groups[api.GroupID(q.GetGroup())]
	if g == nil || g.replica == nil || g.replica.Store() == nil {
		h.refuse(c, api.Errorf(api.Code_NOT_READY, "node %d has no log of %s, or not yet",
			h.identity.Node, h.directory.groupName(api.GroupID(q.GetGroup()))))
		return nil
	}
	return g
}

func (h *handlers) isCaller(c caller, g *group) func(api.ReplicaID) bool {
	return func(r api.ReplicaID) bool { return h.directory.isAt(g.id, r, c.endpoint) }
}

// sendPiece loads a piece and answers. Then it calls done with the bytes that it has sent.
func (h *handlers) sendPiece(c caller, q *api.CopySegmentRequest, nextLength int, done func(sent int)) {
	g := h.sourceOf(c, q)
	if g == nil {
		done(0)
		return
	}

	// A node stops if its peers say that a segment of meta is gone. One that is only behind must not say so.
	if g.id == api.MetaGroup && api.Index(q.GetSegment()) > g.replica.Store().ActiveIndex() {
		h.refuse(c, api.Errorf(api.Code_NOT_READY, "node %d does not have segment %d of meta yet",
			h.identity.Node, q.GetSegment()))
		done(0)
		return
	}

	answer := func(data []byte, err error) {
		defer done(len(data))
		if err != nil {
			// ErrGone means that retention has deleted the segment. Any other error comes from this
			// node's disk.
			code := api.Code_LOG_DAMAGED
			if errors.Is(err, segment.ErrGone) {
				code = api.Code_SEGMENT_GONE
			}
			h.refuse(c, api.Errorf(code, "segment %d of %s: %v", q.GetSegment(), h.directory.groupName(g.id), err))
			return
		}
		advised := int32(min(nextLength, segment.MaxCopyBytes))
		h.reply(c, api.NewResponse(&api.CopySegmentResponse{Data: data, NextLength: advised}))
	}
	g.replica.ReadSegment(api.Index(q.GetSegment()), q.GetPosition(), int(q.GetLength()), h.isCaller(c, g), answer)
}

// copyLimiter limits how fast a node copies segments from other nodes, so that disks and network
// stay free for clients. It is a token bucket, in bytes. Each raft group requests the next piece of
// a segment only after the previous one has arrived, so groups that copy at the same time take
// turns.
type copyLimiter struct {
	// rate is in bytes per second; 0 means no limit.
	rate int64
	// left is how many bytes may be requested now. A large request may make it negative.
	left int64
	// thousandths is the fraction of a byte that the last refill could not add to left. Without it,
	// a rate below one byte a tick would allow nothing at all.
	thousandths int64
	// filledAt is the uptime at which the bucket was last filled.
	filledAt api.Milliseconds
	// queue holds the requests that wait for the rate limit, oldest first.
	queue []queuedRequest
	// paused: the disk has yet to take earlier pieces.
	paused bool
}

type queuedRequest struct {
	bytes int
	ask   func()
}

// MaxCopyRate is the highest rate limit that can be set for copying segments, in bytes per second.
const MaxCopyRate = 1 << 40

// burstsPerSecond sets the token bucket's capacity: it holds the bytes of a fifth of a second.
const burstsPerSecond = 5

// queuePiece queues a request for the given number of bytes of a segment. The callback sends the
// request to another node, and is called when the rate limit allows.
func (c *copyLimiter) queuePiece(bytes int, ask func()) {
	c.queue = append(c.queue, queuedRequest{bytes, ask})
	c.dispatch()
}

// refill adds the bytes that the rate allows since the last call, and sends queued requests.
func (c *copyLimiter) refill(now api.Milliseconds) {
	const (
		second = 1000
		hour   = 3600 * second
	)
	// The bytes of an hour do not overflow, even at MaxCopyRate.
	earned := c.thousandths + c.rate*int64(min(now-c.filledAt, hour))
	c.thousandths = earned % second
	c.left = min(c.left+earned/second, max(c.rate/burstsPerSecond, 1))
	c.filledAt = now
	c.dispatch()
}

// pause implements segment.Cache.PauseCopies.
func (c *copyLimiter) pause(paused bool) {
	c.paused = paused
	c.dispatch()
}

// hasRoom reports whether another request may be sent now.
func (c *copyLimiter) hasRoom() bool { return !c.paused && (c.left > 0 || c.rate == 0) }

// dispatch sends as many of the queued requests as the rate limit allows.
func (c *copyLimiter) dispatch() {
	for len(c.queue) > 0 && c.hasRoom() {
		next := c.queue[0]
		c.queue = c.queue[1:]
		if c.rate > 0 {
			c.left -= int64(next.bytes)
		}
		next.ask()
	}
}

// throttle applies one of Kafka's replication throttles to this node. It has no queue, and reads meta at
// each request, so a change of the rate or of the listed replicas also reaches the copies that wait.
type throttle struct {
	*self
	meta   *metaGroup
	kind   meta.Throttle
	bucket copyLimiter
}

// take reports whether a piece may be copied now. If so, and its replica is throttled, it counts the bytes.
func (t *throttle) take(piece *api.CopySegmentRequest) bool {
	if !t.covers(piece) {
		return true
	}

	rate, _ := t.meta.state.NodeSetting(t.identity.Node, t.kind.Rate())
	t.bucket.rate = min(rate, MaxCopyRate)
	t.bucket.refill(t.clock.uptime())
	if rate == 0 || !t.bucket.hasRoom() {
		return false // unlike a copy rate, a throttle of 0 allows nothing
	}
	t.bucket.left -= int64(piece.GetLength())
	return true
}

// refund undoes take for a piece that was not copied.
func (t *throttle) refund(piece *api.CopySegmentRequest) {
	if t.covers(piece) {
		t.bucket.left += int64(piece.GetLength())
	}
}

func (t *throttle) covers(piece *api.CopySegmentRequest) bool {
	return t.meta.state.Throttles(t.kind, api.GroupID(piece.GetGroup()), t.identity.Node)
}
