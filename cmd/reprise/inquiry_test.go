package main

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/rpc"
)

// busyNode answers each request by a function, which gets the number of the request.
type busyNode struct {
	network *rpc.Network
	asked   atomic.Int32
	answer  func(asked int32) *api.Response
}

func (n *busyNode) Lost(env.Endpoint) {}

func (n *busyNode) Receive(from env.Endpoint, m *api.Message, _ int) bool {
	if r := n.answer(n.asked.Add(1)); r != nil {
		r.Id = m.GetRequest().GetId()
		n.network.Send(from, &api.Message{Body: &api.Message_Response{Response: r}})
	}
	return true
}

// askBusyNode asks a node that refuses its first request with OVERLOADED, and leaves the others to a function.
func askBusyNode(ctx context.Context, t *testing.T, later func() *api.Response) (*api.Response, *api.Error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	node := &busyNode{answer: func(asked int32) *api.Response {
		if asked == 1 {
			return &api.Response{Error: api.Errorf(api.Code_OVERLOADED, "no memory")}
		}
		return later()
	}}
	node.network = rpc.NewNetwork(env.Endpoint(l.Addr().String()), node, rpc.Credentials{})
	go node.network.Serve(l)
	defer node.network.Close()
	inquiry := newInquiry(rpc.Credentials{})
	defer inquiry.close()
	return inquiry.ask(ctx, l.Addr().String(), api.NewRequest(&api.DescribeNodeRequest{}))
}

func TestABusyNodeIsNotTakenForDead(t *testing.T) {
	r, e := askBusyNode(t.Context(), t, func() *api.Response { return api.NewResponse(&api.DescribeNodeResponse{NodeId: 7}) })
	if r.GetDescribeNode().GetNodeId() != 7 {
		t.Errorf("a node that has memory again gives %v and the error %v", r, e)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, e = askBusyNode(ctx, t, func() *api.Response {
		cancel()
		return nil
	})
	if !core.IsSignOfLife(e) {
		t.Errorf("a node that stays busy gives the error %v, which is no sign of life", e)
	}
}
