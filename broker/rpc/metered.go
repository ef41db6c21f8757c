package rpc

import (
	"context"
	"net"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/budget"
	"github.com/reprise-mq/reprise/broker/internal/credit"
	"github.com/reprise-mq/reprise/broker/internal/listing"
	"google.golang.org/protobuf/proto"
)

// BudgetBy derives the memory for clients from the node's memory for records. Call it before Serve.
func (n *Network) BudgetBy(memoryBytes int) { n.budgets = budget.NewSet(memoryBytes) }

// Budgets returns the memory for clients, so that Kafka's can share it.
func (n *Network) Budgets() *budget.Set { return n.budgets }

// meter holds a connection to the budgets. secured is its plain text.
func (n *Network) meter(secured net.Conn, c *accepted) *credit.Conn {
	return credit.NewConn(secured, credit.Config{Budgets: n.budgets, MaxBytes: maxReceive, Trusted: c.trusted.Load, Evict: func() {
		if c.Conn.Close() == nil {
			n.report("a gRPC connection is closed", c.Conn.RemoteAddr().String(), budget.ErrStalled.Error())
		}
	}})
}

// meteredStream is in the context of each link and call.
type meteredStream struct {
	*credit.Stream
	// admitted yields the lease of a call's request, which ends with the call.
	admitted chan *budget.Lease
}

type meteredKey struct{}

func meteredOf(ctx context.Context) meteredStream { return ctx.Value(meteredKey{}).(meteredStream) }

// meterStream runs in the connection's reader when a stream begins. gRPC has no read buffer, so the stream's
// headers are the last bytes that it has read.
func meterStream(ctx context.Context, method string) context.Context {
	var s meteredStream
	switch conn := connectionOf(ctx).metered; method {
	case Broker_Link_FullMethodName:
		s.Stream = conn.Meter(false)
	case Broker_Call_FullMethodName:
		s = meteredStream{conn.Meter(true), make(chan *budget.Lease, 1)}
		go func() { // gRPC reads the request before it calls the handler
			connectionOf(ctx).awaitTrust()
			lease, _ := s.Admit(ctx, func() int { return budget.FreeBytes })
			context.AfterFunc(ctx, lease.Release)
			s.admitted <- lease
		}()
	default:
		conn.Exempt() // peers limit what they send, and gRPC refuses other methods unread
		return ctx
	}
	return context.WithValue(ctx, meteredKey{}, s)
}

// shortBytes is the size up to which an answer is always sent, because a refusal would save nothing.
const shortBytes = 1 << 10

// queueListing counts an answer without records, and reports whether it has. If there is no memory for the answer, it
// returns what to send instead. That is nil if the request has had an effect: its answer must not be replaced.
func (s meteredStream) queueListing(r *api.Response) (send *api.Response, counted bool) {
	if listing.IsRecordPath(r) {
		return r, false
	}
	bytes, repeatable := proto.Size(r), listing.IsRepeatable(r)
	switch {
	case bytes <= shortBytes:
		return r, false
	case s.QueueListing(bytes, repeatable):
		return r, true
	case !repeatable:
		return nil, false
	}
	return &api.Response{Id: r.GetId(), Error: api.Errorf(api.Code_OVERLOADED,
		"the node is sending other large answers, and has no memory for %d bytes more; retry after a pause", bytes)}, false
}

// checkRoom implements session.Client.CheckRoom.
func (s meteredStream) checkRoom(bytes int) *api.Error {
	if s.HasRoom(bytes) {
		return nil
	}
	return api.Errorf(api.Code_OVERLOADED, "the node is sending other records, and has no memory for %d bytes more; retry after a pause", bytes)
}
