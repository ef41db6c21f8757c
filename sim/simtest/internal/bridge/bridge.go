// Package bridge puts simulated nodes behind loopback ports, for programs that speak Kafka's protocol or Reprise's.
// Each program gets its own ports, so the port tells whose connection it is.
//
// The package owns the sockets, and replaces the nodes' addresses in responses with those of the ports.
// It serves TLS and SASL in the place of the nodes. It changes nothing else, and injects no faults.
package bridge

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

const loopback = "127.0.0.1"

// Ports has a free port for each node. They stay the same from one Session to the next.
type Ports struct {
	// Certificate and SCRAMPassword must be set before the first Session.
	Certificate   tls.Certificate
	SCRAMPassword string

	nodes []string
	// all has the port of each node.
	all []*port
	// trusted: a TLS handshake has succeeded.
	trusted atomic.Bool
}

// Listen opens a port for each of the nodes' simulated addresses.
func Listen(nodes []string) (*Ports, error) {
	p := &Ports{nodes: nodes}
	for range nodes {
		opened, err := openPort()
		if err != nil {
			p.Close()
			return nil, fmt.Errorf("opening a loopback port: %w", err)
		}
		p.all = append(p.all, opened)
	}
	return p, nil
}

// String returns the addresses in the form of bootstrap.servers.
func (p *Ports) String() string {
	var list []string
	for _, one := range p.all {
		list = append(list, one.address.String())
	}
	return strings.Join(list, ",")
}

// SetUp tells whether a node is up. The port of a node that is down refuses connections. node is an index into the
// list that Listen got.
func (p *Ports) SetUp(node int, up bool) error {
	if err := p.all[node].setListening(up); err != nil {
		return fmt.Errorf("opening a loopback port again: %w", err)
	}
	return nil
}

// Close frees the ports.
func (p *Ports) Close() {
	for _, one := range p.all {
		one.close()
	}
}

// translate replaces a node's address with that of its port. It leaves the empty address of an error.
func (p *Ports) translate(host *string, port *int32) {
	if i := slices.Index(p.nodes, net.JoinHostPort(*host, strconv.Itoa(int(*port)))); i >= 0 {
		*host, *port = loopback, int32(p.all[i].address.Port)
	}
}

// Hooks connect a Session to the simulation. Any goroutine may call them.
type Hooks struct {
	// Dial opens a connection to a simulated node. It must bound the number of open connections.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Ask sends a request of Reprise's protocol, and reports whether the process is still up. answer never
	// blocks. It gets nil if the connection to the node breaks.
	Ask func(node env.Endpoint, q *api.Request, answer func(*api.Response)) bool
	// Requested is called with the size of each request.
	Requested func(bytes int)
	// Failed is called if the program cannot be served. The error reads well after the program's name.
	Failed func(error)
}

// Session serves one process, from its start to its end.
type Session struct {
	ports *Ports
	hooks Hooks
	// ctx ends all connections.
	ctx     context.Context
	cancel  context.CancelFunc
	serving sync.WaitGroup
}

// Serve begins a session. The one before must be closed.
func (p *Ports) Serve(hooks Hooks) *Session {
	s := &Session{ports: p, hooks: hooks}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	for node, one := range p.all {
		one.beginSession()
		s.serving.Go(func() { s.accept(node) })
	}
	return s
}

// Close ends the session of a process that has exited. It waits until the nodes have handled what the
// process wrote, but no longer than lingerTime, or until abort is closed.
func (s *Session) Close(abort <-chan struct{}) {
	defer s.cancel()
	go func() {
		select {
		case <-abort:
		case <-s.ctx.Done():
		case <-time.After(lingerTime):
		}
		s.cancel()
	}()
	for _, one := range s.ports.all {
		if err := one.endSession(); err != nil {
			s.hooks.Failed(fmt.Errorf("cannot be served: %w", err))
		}
	}
	s.serving.Wait()
}

func (s *Session) accept(node int) {
	for {
		socket, err := s.ports.all[node].accept()
		if err != nil {
			s.hooks.Failed(fmt.Errorf("cannot be served: %w", err))
		}
		if socket == nil {
			return
		}
		s.serving.Go(func() { s.serve(socket, s.ports.nodes[node]) })
	}
}
