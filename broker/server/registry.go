package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/format"
	"github.com/reprise-mq/reprise/broker/registry/keeper"
)

// This file runs the schema registry's keeper beside a node. The keeper has a driver of its own, so that no
// schema is ever parsed or checked on the node's event loop.

const (
	// keeperDelay is how long after the node's start the keeper reads the topic, unless a request comes sooner. So
	// the keeper takes nothing from the start, and its first request finds it without a backoff.
	keeperDelay = env.Second
	// registryDrainTime is how long Shutdown waits for the registry's requests.
	registryDrainTime = time.Second
)

// SchemaRegistryAddress is the HOST:PORT at which the server offers the schema registry, or "" if it does not.
func (s *Server) SchemaRegistryAddress() string {
	if s.registry == nil {
		return ""
	}
	return s.registry.listener.Addr().String()
}

// schemaRegistry is the registry of one node. It implements rest.Store.
type schemaRegistry struct {
	log      *slog.Logger
	listener net.Listener
	port     *registryPort
	driver   *osenv.Driver
	// keeper belongs to driver. stats has its figures after the driver's last burst, so that no scrape waits for it.
	keeper *keeper.Keeper
	stats  atomic.Pointer[keeper.Stats]
	// stopped is closed when the driver has made its last call.
	stopped chan struct{}
}

// serveRegistry offers the schema registry at a listener, which it closes in the end. own is the node's address.
// The registry has the security of the node's listener with the number like.
func (s *Server) serveRegistry(l net.Listener, like uint32, own env.Endpoint) error {
	secured, err := s.network.WebListener(netutil.LimitListener(l, maxRegistryConnections), like)
	if err != nil {
		return errors.Join(err, l.Close())
	}

	r := &schemaRegistry{log: s.log, listener: secured, driver: osenv.NewDriver(), stopped: make(chan struct{})}
	clock := r.driver.Clock()
	config := core.Config{Bootstrap: []env.Endpoint{own}, Codecs: allCodecs()}
	client := core.New(config, clock, peerLinks{server: s, answers: r.driver}, prng.New(seed()))
	r.keeper = keeper.New(client, clock, prng.New(seed()), format.Parser)
	r.publishStats(0)
	r.driver.ObserveBy(r.publishStats)
	r.driver.Start(client)
	r.driver.Post(func() { client.After(keeperDelay, r.keeper.Start) })

	r.port = newRegistryPort(s.network, r, s.clusterID, s.metrics.answeredRegistry)
	s.registry = r
	s.metrics.startRegistryAtZero()
	go func() {
		if err := r.port.web.Serve(secured); !errors.Is(err, http.ErrServerClosed) {
			s.failOn(err)
		}
	}()
	return nil
}

func (s *Server) clusterID() (id string) {
	s.driver.Do(func() { id, _ = s.node.Identity() })
	return id
}

// Do implements rest.Store.
func (r *schemaRegistry) Do(ctx context.Context, decide func(*registry.State) []registry.Record) error {
	return r.await(ctx, func(timeout env.Time, done func(error)) {
		r.keeper.Change(timeout, func(state *registry.State) ([]registry.Record, error) {
			if errors.Is(ctx.Err(), context.Canceled) {
				// A check of a schema may take long, and nobody would get its result.
				return nil, registry.Errorf(http.StatusRequestTimeout, "The client has closed its connection.")
			}
			var records []registry.Record
			err := r.contain(func() { records = decide(state) })
			if len(records) > 0 && errors.Is(ctx.Err(), context.DeadlineExceeded) {
				// A write without time would fail with an error that blames the topic's leader.
				return nil, fmt.Errorf("%w: waiting and checking the request took more than %v, and nothing was stored; retry",
					keeper.ErrUnavailable, registryPatience)
			}
			return records, err
		}, done)
	})
}

// Known implements rest.Store.
func (r *schemaRegistry) Known(ctx context.Context, find func(*registry.State) bool) error {
	return r.await(ctx, func(timeout env.Time, done func(error)) {
		known := func(state *registry.State) (found bool) {
			return r.contain(func() { found = find(state) }) == nil && found
		}
		r.keeper.ReadKnown(timeout, known, func(state *registry.State, err error) {
			if err == nil {
				err = r.contain(func() { find(state) })
			}
			done(err)
		})
	})
}

// await begins a request of the keeper, and waits for its end. It does not return when ctx ends, because the
// keeper could still call the request's functions then. The keeper gets the deadline instead.
func (r *schemaRegistry) await(ctx context.Context, begin func(timeout env.Time, done func(error))) error {
	deadline, _ := ctx.Deadline() // registryPort always sets one
	result := make(chan error, 1)
	r.driver.Post(func() { begin(env.Time(time.Until(deadline)), func(err error) { result <- err }) })
	select {
	case err := <-result:
		return withCode(err)
	case <-r.stopped:
		return withCode(keeper.ErrUnknownOutcome)
	}
}

// contain runs a query or a decision, which gives a client's schema to the libraries that parse it. A panic in one
// of them must not end the broker, because the client would go on to the next node. Neither changes the state.
func (r *schemaRegistry) contain(work func()) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			r.log.Error("a request to the schema registry has met a bug", "panic", cause, "stack", string(debug.Stack()))
			err = errors.New("the request has met a bug of the schema registry, and has changed nothing; see the node's log")
		}
	}()
	work()
	return nil
}

// withCode gives an error of the keeper the code under which clients get it.
func withCode(err error) error {
	switch {
	case errors.Is(err, keeper.ErrUnavailable), errors.Is(err, keeper.ErrBusy):
		return registry.Errorf(codeUnavailable, "%v", err)
	case errors.Is(err, keeper.ErrUnknownOutcome):
		return registry.Errorf(codeTimedOut, "%v", err)
	}
	return err
}

func (r *schemaRegistry) publishStats(time.Duration) { r.stats.Store(new(r.keeper.Stats())) }

// drain closes the port, and lets the requests in progress end. r may be nil.
func (r *schemaRegistry) drain(ctx context.Context) {
	if r != nil {
		limit, cancel := context.WithTimeout(ctx, registryDrainTime)
		defer cancel()
		_ = r.port.web.Shutdown(limit) // stop ends the rest
	}
}

// stop ends the registry at once. r may be nil.
func (r *schemaRegistry) stop() {
	if r != nil {
		// The listener is closed here too, because Serve may not have begun. Either fails only if it is closed.
		_ = r.port.web.Close()
		_ = r.listener.Close()
		r.driver.Stop()
		close(r.stopped)
	}
}

// peerLinks is the keeper's network. Its requests take the node's links to other nodes, so the keeper needs no
// credentials, and reaches every node that the node reaches.
type peerLinks struct {
	server  *Server
	answers *osenv.Driver
}

// Send implements env.Network.
func (p peerLinks) Send(to env.Endpoint, m *api.Message) {
	q := proto.CloneOf(m.GetRequest())
	id := q.Id
	q.Admitted = true // a default quota is meant for clients
	p.server.driver.Post(func() {
		p.server.node.Call(to, q, func(r *api.Response) {
			r = proto.CloneOf(r)
			r.Id = id
			// Receive may wait for a busy keeper, which the node's loop must never do.
			go p.answers.Receive(to, &api.Message{Body: &api.Message_Response{Response: r}}, proto.Size(r))
		})
	})
}
