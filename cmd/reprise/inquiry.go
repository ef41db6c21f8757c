package main

import (
	"context"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/broker/rpc"
)

// directCalls sends a request to one given node, so that the caller learns whether that node
// answers. A client.Client would hide a failure by retrying on other nodes.
type directCalls struct {
	driver  *osenv.Driver
	network *rpc.ClientNetwork
	// asker may only be used by the driver's goroutine.
	asker callProcess
}

func newInquiry(c rpc.Credentials) *directCalls {
	q := &directCalls{driver: osenv.NewDriver(), asker: callProcess{waiting: map[uint64]pendingCall{}}}
	q.network = rpc.NewClientNetwork(q.driver, c)
	q.asker.trouble = q.network.Trouble
	q.driver.Start(&q.asker)
	return q
}

func (q *directCalls) close() {
	q.driver.Stop()
	q.network.Close()
}

// overloadPause is the pause before a node is asked again that had no memory for its answer.
const overloadPause = 50 * time.Millisecond

// ask sends a request to a node and waits for the answer. It fails if the link breaks or ctx ends.
// It repeats the request after OVERLOADED, because a busy node must not pass for a dead one.
func (q *directCalls) ask(ctx context.Context, to string, request *api.Request) (*api.Response, *api.Error) {
	r, err := q.askOnce(ctx, to, request)
	for err.GetCode() == api.Code_OVERLOADED {
		select {
		case <-ctx.Done():
			return r, err
		case <-time.After(overloadPause):
		}
		again, e := q.askOnce(ctx, to, request)
		if e.GetCode() != api.Code_TIMED_OUT {
			r, err = again, e
		}
	}
	return r, err
}

func (q *directCalls) askOnce(ctx context.Context, to string, request *api.Request) (*api.Response, *api.Error) {
	answer := make(chan *api.Response, 1)
	q.driver.Post(func() {
		q.asker.last++
		request.Id = q.asker.last
		q.asker.waiting[request.Id] = pendingCall{env.Endpoint(to), answer}
		q.network.Send(env.Endpoint(to), &api.Message{Body: &api.Message_Request{Request: request}})
	})
	select {
	case r := <-answer:
		return r, r.GetError()
	case <-ctx.Done():
		q.driver.Post(func() { delete(q.asker.waiting, request.Id) })
		return nil, api.Errorf(api.Code_TIMED_OUT, "no answer in time")
	}
}

// pendingCall is a request that waits for its answer.
type pendingCall struct {
	to     env.Endpoint
	answer chan<- *api.Response
}

// callProcess is the env.Process of directCalls. It matches responses to the pending requests.
type callProcess struct {
	last    uint64
	waiting map[uint64]pendingCall
	// trouble returns why the last link to a node broke or could not be made.
	trouble func(env.Endpoint) rpc.Trouble
}

var _ env.Process = (*callProcess)(nil)

// Receive implements env.Process.
func (a *callProcess) Receive(from env.Endpoint, m *api.Message) {
	if r := m.GetResponse(); a.waiting[r.GetId()].to == from {
		a.end(r.GetId(), r)
	}
}

// Lost implements env.Process.
func (a *callProcess) Lost(peer env.Endpoint) {
	for id, q := range a.waiting {
		if q.to == peer {
			a.end(id, &api.Response{Error: linkError(a.trouble(peer))})
		}
	}
}

// linkError is the error for a link that broke or could not be made.
func linkError(t rpc.Trouble) *api.Error {
	switch {
	case t.Lasting:
		return api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED, "%s", t.Why)
	case t.Why == "":
		return api.Errorf(api.Code_DISCONNECTED, "the connection broke")
	}
	return api.Errorf(api.Code_DISCONNECTED, "%s", t.Why)
}

func (a *callProcess) end(id uint64, r *api.Response) {
	if q, waits := a.waiting[id]; waits {
		delete(a.waiting, id)
		q.answer <- r
	}
}

// Wake implements env.Process.
func (a *callProcess) Wake() {}

// Flush implements env.Process.
func (a *callProcess) Flush() {}

// Synced implements env.Process.
func (a *callProcess) Synced(env.Ticket, error) {}

// Loaded implements env.Process.
func (a *callProcess) Loaded(env.Ticket, []byte, error) {}

// Listed implements env.Process.
func (a *callProcess) Listed(env.Ticket, []env.FileInfo, error) {}
