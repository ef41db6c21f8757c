// Package kafkaserver runs the gateway of package kafka on real sockets. It owns what the gateway must
// not have: goroutines, timers, and leases of the memory that all clients share. It never decodes
// a request.
//
// A connection has two goroutines. The reader passes each frame to the gateway, and submits the
// resulting requests to the node. The node's goroutine passes its answers to the gateway, and never
// waits for a socket or a session. The writer sends what results from that.
package kafkaserver

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/budget"
	"github.com/reprise-mq/reprise/broker/internal/bufferpool"
	"github.com/reprise-mq/reprise/broker/internal/kafka"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"github.com/reprise-mq/reprise/broker/prng"
)

const (
	// idleTime is how long a connection may stay unused. It is Kafka's connections.max.idle.ms.
	idleTime = 10 * time.Minute
	// drainTime is how long a connection that is ending waits for its last answers to leave.
	drainTime = time.Second
	// produceDrainTime replaces drainTime if the client has left produces behind. With acks=0, clients
	// close as soon as they have sent them.
	produceDrainTime = time.Minute
)

// Config has the settings of a Server.
type Config struct {
	// AutoCreateTopics lets a Metadata request create the topics that it names.
	AutoCreateTopics bool
	// Eager spares clients the pause after the first use of a topic or of consumer groups; see broker.Config.
	Eager bool
	// HasBrokerIDs is as in kafka.Config.
	HasBrokerIDs bool
	// Level returns the cluster level. Any goroutine may call it.
	Level func() api.Level
	// HasQuotas reports whether the node knows of any quota. Any goroutine may call it.
	HasQuotas func() bool
	// ShortOfCPU, if not nil, reports whether to coalesce small requests. Any goroutine may call it.
	ShortOfCPU func() bool
	// Budgets is the memory for all clients of the node.
	Budgets *budget.Set
	// Report is called at most once for a connection, if the node closes it for a fault. It must not
	// block.
	Report func(what, who, why string)
}

// Server serves the Kafka connections of one node.
type Server struct {
	cfg    Config
	origin time.Time
	pool   *bufferpool.Pool

	// tailers counts the connections for which kafka.Conn.IsTailing holds.
	tailers     atomic.Int64
	produceRate produceRate

	open    atomic.Int64
	mu      sync.Mutex // orders stop and running.Add
	stopped context.Context
	stop    func()
	running sync.WaitGroup
}

// New returns a server without connections.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, origin: time.Now(), pool: &bufferpool.Shared}
	s.stopped, s.stop = context.WithCancel(context.Background())
	return s
}

// Serve serves a connection until it ends. The caller then closes the socket.
func (s *Server) Serve(gate *session.Gate, socket session.Socket) {
	if !s.enter() {
		reset(socket)
		return
	}
	defer s.running.Done()
	c := newConn(s, socket)
	socket.Client.Answer, socket.Client.Take, socket.Client.Gateway = c.answer, c.take, true
	socket.Client.Gone = c.flushes
	socket.Client.Origin = c.originOf
	var ok bool
	if c.session, ok = gate.Open(socket.Client); !ok {
		c.report(errFull)
		reset(socket)
		return
	}
	s.open.Add(1)
	defer s.open.Add(-1)
	defer c.session.Close()
	if !c.session.IsAnonymous() {
		socket.Client.Trust()
	}
	c.gateway = kafka.NewConn(s.gatewayConfig(c))
	limitUnsent(socket, maxWrite)
	c.run()
}

// Close ends all connections. Their clients have drainTime to take the answers that are ready.
func (s *Server) Close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.running.Wait()
}

// Connections returns the number of open connections.
func (s *Server) Connections() int { return int(s.open.Load()) }

// HeldBytes returns how much of the budgets is in use.
func (s *Server) HeldBytes() int { return s.cfg.Budgets.HeldBytes() }

func (s *Server) enter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped.Err() != nil {
		return false
	}
	s.running.Add(1)
	return true
}

func (s *Server) gatewayConfig(c *conn) kafka.Config {
	cfg := kafka.Config{
		Mechanisms: c.session.Mechanisms(), LoginRequired: c.session.IsAnonymous(), EnforcesACLs: c.session.EnforcesACLs(),
		Begin:            c.session.Begin,
		Witness:          witness{c.session},
		Eager:            s.cfg.Eager,
		HasBrokerIDs:     s.cfg.HasBrokerIDs,
		AutoCreateTopics: s.cfg.AutoCreateTopics, Random: prng.New(rand.Uint64()), Keep: c.keep, Level: s.cfg.Level,
		HasQuotas: s.cfg.HasQuotas, ReserveSession: c.fetchSession.TryResize, Coalescing: s.Coalescing, Memory: listingMemory{c},
	}
	cfg.TLS = c.socket.Client.Secure
	cfg.Host, _, _ = net.SplitHostPort(c.socket.Client.Address) // empty if the network is not IP
	return cfg
}

func (s *Server) now() env.Time { return env.Time(time.Since(s.origin)) }
