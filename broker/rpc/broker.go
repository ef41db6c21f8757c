package rpc

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// brokerService implements the service for clients.
type brokerService struct {
	UnimplementedBrokerServer
	network *Network
}

var (
	errFull    = status.Error(codes.ResourceExhausted, "the node has too many clients, or is leaving; try another")
	errEnded   = status.Error(codes.Unavailable, "the node has stopped; try another")
	errBroken  = status.Error(codes.ResourceExhausted, "the client does not take its answers")
	errExpired = status.Error(codes.Unauthenticated, session.WhyExpired)
)

// Call answers a single request; see service.proto.
func (s *brokerService) Call(ctx context.Context, q *api.Request) (*api.Response, error) {
	n, metered := s.network, meteredOf(ctx)
	if lease := <-metered.admitted; !isWrite(q) {
		lease.Release()
	}
	answered := make(chan *api.Response, 1) // buffered, so that answering never blocks
	take := func(r *api.Response, _ []byte) {
		metered.Queue(len(r.GetFetch().GetBatches()))
		select {
		case answered <- r:
		default: // answered already
		}
	}
	client := clientOf(ctx)
	client.Answer = func(r *api.Response) {
		r, _ = metered.queueListing(r)
		take(proto.CloneOf(r), nil)
	}
	client.Single, client.Take, client.CheckRoom = true, take, metered.checkRoom
	caller, ok := n.gate.Open(client)
	if !ok {
		return nil, errFull
	}
	defer caller.Close()
	n.logInByHeader(ctx, caller)
	rejected, running := caller.Submit(q)
	if !running {
		return nil, errEnded
	}
	if !session.WantsAnswer(q) {
		return &api.Response{Id: q.Id, Error: rejected}, nil
	}
	select {
	case r := <-answered:
		return orBroken(r)
	case <-n.closing:
		select {
		case r := <-answered:
			return orBroken(r)
		default:
			return nil, errEnded
		}
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
}

// orBroken ends a call whose answer has found no memory; see queueListing.
func orBroken(r *api.Response) (*api.Response, error) {
	if r == nil {
		return nil, errBroken
	}
	return r, nil
}

// Link serves a client's stream; see service.proto. gRPC unblocks a pending read or write only when
// this handler returns, so reading and writing each have a goroutine of their own.
func (s *brokerService) Link(stream grpc.BidiStreamingServer[Requests, Responses]) error {
	c, ok := s.network.acceptLink(stream.Context())
	if !ok {
		return errFull
	}
	go c.read(stream)
	go c.write(stream)
	late := time.AfterFunc(handshakeTime, func() {
		if c.session.IsAnonymous() {
			c.out.abort()
		}
	})
	defer late.Stop()
	select {
	case <-c.out.done:
	case <-s.network.closing:
		c.out.finish()
		<-c.out.done
	}
	if !c.out.hadRoom() {
		return errBroken
	}
	if c.expired.Load() {
		return errExpired
	}
	return nil
}

// clientLink is the node's side of a client's link.
type clientLink struct {
	network    *Network
	metered    meteredStream
	unanswered unanswered
	session    *session.Session
	out        *outbox
	refusing   bool         // the link will end soon
	owed       atomic.Int64 // requests whose response is not queued yet
	drains     atomic.Bool  // the client has said that it will send no further request
	expired    atomic.Bool  // the link has ended with its token
}

// acceptLink opens the session of a stream. It returns false if the node takes no more clients.
func (n *Network) acceptLink(ctx context.Context) (c *clientLink, ok bool) {
	c = &clientLink{network: n, metered: meteredOf(ctx), unanswered: unanswered{writes: make(map[uint64][]*heldMessage)}, out: newOutbox()}
	client := clientOf(ctx)
	client.Answer = c.answer
	client.CheckRoom, client.Take, client.Gone, client.Throttled = c.checkRoom, c.answerFrom, ctx.Done(), c.unanswered.submitted
	client.Expire = func() {
		c.expired.Store(true)
		c.out.finish()
	}
	c.session, ok = n.gate.Open(client)
	return c, ok
}

func (c *clientLink) read(stream grpc.BidiStreamingServer[Requests, Responses]) {
	defer c.session.Close()
	defer c.unanswered.close()
	c.network.logInByHeader(stream.Context(), c.session)
	for {
		c.out.awaitRoom(pauseQueued)
		c.unanswered.begin(c.metered.Admit(stream.Context(), c.unanswered.freeBytes))
		batch, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			c.drain(stream.Context())
			return
		}
		if err != nil {
			c.out.abort()
			return
		}
		if batch.Sasl != nil {
			c.authenticate(batch.Sasl)
		}
		for _, q := range batch.Requests {
			if !c.take(q) {
				c.out.finish() // answers that were already given are still sent
				return
			}
		}
		c.unanswered.submitted()
	}
}

// drain is called when the client has sent its last request. It keeps the link open until the
// client has all its answers or is gone.
func (c *clientLink) drain(ctx context.Context) {
	c.drains.Store(true)
	if c.owed.Load() == 0 {
		c.out.finish()
	}
	select {
	case <-c.out.done:
	case <-ctx.Done():
		c.out.abort()
	}
}

func (c *clientLink) write(stream grpc.BidiStreamingServer[Requests, Responses]) {
	if c.out.pump(stream.SendMsg) != nil {
		c.out.abort()
	}
}

// take passes a request to the node. It returns false if the node has stopped.
func (c *clientLink) take(q *api.Request) bool {
	if session.WantsAnswer(q) {
		c.owed.Add(1)
		c.unanswered.add(q)
	}
	_, running := c.session.Submit(q)
	c.endIfRefused()
	return running
}

// endIfRefused ends the link if the client was rejected. It waits for refusalTime first, so that
// the client gets the error, and then for the answers to earlier requests.
func (c *clientLink) endIfRefused() {
	if c.session.Refused() != nil && !c.refusing {
		c.refusing = true
		time.AfterFunc(refusalTime, func() { c.session.End(c.out.finish) })
	}
}

func (c *clientLink) authenticate(m *Sasl) {
	data, err := c.session.Authenticate(m.Mechanism, m.Data)
	c.out.put(encode(&Responses{Sasl: &Sasl{Data: data, Error: err}}))
	c.endIfRefused()
}

// checkRoom lets fetched records fill only half of the outbox, which leaves room for other answers.
// An overflow would end the link, so the fetch gets a retriable error instead.
func (c *clientLink) checkRoom(bytes int) *api.Error {
	if waiting := c.out.queued(); waiting+bytes > maxQueued/2 {
		return api.Errorf(api.Code_OVERLOADED,
			"%d bytes of answers wait to be sent to this client, and there is no room for more of what it fetches; fetch less at a time, and retry after a pause", waiting)
	}
	return c.metered.checkRoom(bytes)
}

func (c *clientLink) answer(r *api.Response) { c.answerFrom(r, nil) }

// answerFrom implements session.Client.Take.
func (c *clientLink) answerFrom(r *api.Response, memory []byte) {
	c.unanswered.end(r.GetId())
	r, counted := c.metered.queueListing(r)
	if r == nil {
		c.out.overflow()
		return
	}
	var pieces mem.BufferSlice
	if memory != nil {
		pieces = encodeAround(r, givenPool{buffers, memory})
	} else {
		pieces = mem.BufferSlice{encode(&Responses{Responses: []*api.Response{r}})}
	}
	if !counted {
		c.metered.Queue(pieces.Len())
	}
	c.out.put(pieces...)
	if c.owed.Add(-1) == 0 && c.drains.Load() {
		c.out.finish()
	}
}
