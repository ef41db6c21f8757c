package rpc

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// brokerService implements the service for clients.
type brokerService struct {
	UnimplementedBrokerServer
	network *Network
}

var (
	errFull   = status.Error(codes.ResourceExhausted, "the node has too many clients, or is leaving; try another")
	errEnded  = status.Error(codes.Unavailable, "the node has stopped; try another")
	errBroken = status.Error(codes.ResourceExhausted, "the client does not take its answers")
)

// Call answers a single request; see service.proto.
func (s *brokerService) Call(ctx context.Context, q *api.Request) (*api.Response, error) {
	n := s.network
	v := n.gate.accessOf(ctx)
	c := caller{visitor: v, answered: make(chan *api.Response, 1)}
	name, ok := n.addClient(c)
	if !ok {
		return nil, errFull
	}
	defer n.removeClient(name)
	seen := watch{observer: n.observer, client: name}
	seen.begin(q)
	if err := v.allow(q); err != nil {
		r := &api.Response{Id: q.Id, Error: err}
		seen.end(r)
		return r, nil
	}
	if !n.inbox.Receive(name, requestMessage(q), weight(q)) {
		return nil, errEnded
	}
	if !wantsAnswer(q) {
		return &api.Response{Id: q.Id}, nil
	}
	select {
	case r := <-c.answered:
		seen.end(r)
		return r, nil
	case <-n.closing:
		select {
		case r := <-c.answered:
			seen.end(r)
			return r, nil
		default:
			return nil, errEnded
		}
	case <-ctx.Done():
		n.inbox.Lost(name)
		return nil, status.FromContextError(ctx.Err()).Err()
	}
}

func requestMessage(q *api.Request) *api.Message {
	return &api.Message{Body: &api.Message_Request{Request: q}}
}

// caller is a client that waits for the answer to one Call.
type caller struct {
	visitor  *clientAccess
	answered chan *api.Response // buffered, so that sending the response never blocks
}

func (c caller) answer(r *api.Response) {
	select {
	case c.answered <- proto.CloneOf(c.visitor.filter(r)):
	default: // answered already
	}
}

// Link serves a client's stream; see service.proto. gRPC unblocks a pending read or write only when
// this handler returns, so reading and writing each have a goroutine of their own.
func (s *brokerService) Link(stream grpc.BidiStreamingServer[Requests, Responses]) error {
	c := &session{network: s.network, visitor: s.network.gate.accessOf(stream.Context()), out: newOutbox()}
	if !c.visitor.register() {
		return errFull
	}
	defer c.visitor.unregister()
	name, ok := s.network.addClient(c)
	if !ok {
		return errFull
	}
	c.name = name
	c.watch = watch{observer: s.network.observer, client: name}
	go c.read(stream)
	go c.write(stream)
	late := time.AfterFunc(handshakeTime, func() {
		if c.visitor.isAnonymous() {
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
	return nil
}

// session is the node's side of a client's link.
type session struct {
	network  *Network
	name     env.Endpoint
	visitor  *clientAccess
	out      *outbox
	refusing bool         // the link will end soon
	pending  atomic.Int64 // requests that the node has yet to answer; limited by maxPending
	owed     atomic.Int64 // like pending, but decremented only once the response is queued
	drains   atomic.Bool  // the client has said that it will send no further request
	watch    watch
}

func (c *session) read(stream grpc.BidiStreamingServer[Requests, Responses]) {
	defer func() {
		c.network.removeClient(c.name)
		c.network.inbox.Lost(c.name)
	}()
	for {
		c.out.awaitRoom(pauseQueued)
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
			c.say(c.visitor.authenticate(batch.Sasl))
		}
		for _, q := range batch.Requests {
			if !c.take(q) {
				c.out.finish() // answers that were already given are still sent
				return
			}
		}
	}
}

// drain is called when the client has sent its last request. It keeps the link open until the
// client has all its answers or is gone.
func (c *session) drain(ctx context.Context) {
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

func (c *session) write(stream grpc.BidiStreamingServer[Requests, Responses]) {
	if c.out.pump(stream.SendMsg) != nil {
		c.out.abort()
	}
}

// take passes a request to the node. It returns false if the node has stopped.
func (c *session) take(q *api.Request) bool {
	c.watch.begin(q)
	if wantsAnswer(q) {
		c.owed.Add(1)
		if c.pending.Add(1) > maxPending {
			c.answer(&api.Response{Id: q.Id, Error: api.Errorf(api.Code_OVERLOADED,
				"%d requests of this client wait for an answer; send fewer at a time", maxPending)})
			return true
		}
	}
	if err := c.visitor.allow(q); err != nil {
		if wantsAnswer(q) {
			c.answer(&api.Response{Id: q.Id, Error: err})
		}
		c.endIfRefused()
		return true
	}
	return c.network.inbox.Receive(c.name, requestMessage(q), weight(q))
}

// endIfRefused ends the link if the client was rejected. It waits for refusalTime first, so that
// the client gets the error.
func (c *session) endIfRefused() {
	if c.visitor.refused != nil && !c.refusing {
		c.refusing = true
		time.AfterFunc(refusalTime, c.out.finish)
	}
}

func (c *session) say(m *Sasl) {
	c.out.put(encode(&Responses{Sasl: m}))
	c.endIfRefused()
}

func (c *session) answer(r *api.Response) {
	c.pending.Add(-1)
	if f := r.GetFetch(); f != nil {
		if waiting := c.out.queued(); waiting+len(f.Batches) > maxQueued/2 {
			// Fetched records may fill only half of the outbox, which leaves room for other
			// answers. An overflow would end the link, so this fetch gets a retriable error
			// instead.
			r = &api.Response{Id: r.Id, Error: api.Errorf(api.Code_OVERLOADED,
				"%d bytes of answers wait to be sent to this client, and there is no room for more of what it fetches; fetch less at a time, and retry after a pause", waiting)}
		}
	}
	c.watch.end(r)
	c.out.put(encode(&Responses{Responses: []*api.Response{c.visitor.filter(r)}}))
	if c.owed.Add(-1) == 0 && c.drains.Load() {
		c.out.finish()
	}
}
