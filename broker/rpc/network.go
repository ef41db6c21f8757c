package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/budget"
	"github.com/reprise-mq/reprise/broker/internal/crc"
	"github.com/reprise-mq/reprise/broker/internal/memory"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

// Network is the network of a node: it serves clients and peers, and connects to peers.
type Network struct {
	address env.Endpoint
	inbox   Inbox
	server  *grpc.Server
	peers   dialer
	gate    *session.Gate
	secret  access.Credential // derived from Guard.PeerSecret
	probes  *ownProbes
	places  *places
	// entrances has the security of each listener. If it is nil, all listeners have common.
	entrances []*entrance
	common    *entrance
	// tlsFiles are all credentials in use that come from files.
	tlsFiles []*renewed
	// secondSecret is derived from Guard.SecondPeerSecret, with the salt of secret.
	secondSecret access.Credential
	// open counts the accepted connections that speak gRPC.
	open atomic.Int64
	// budgets is the memory for all clients of the node.
	budgets *budget.Set
	// serveKafka is nil if all connections go to gRPC.
	serveKafka func(*session.Gate, session.Socket)

	mu      sync.Mutex
	closed  bool
	heard   map[env.Endpoint]*peerLink // the latest link of each peer that has one
	closing chan struct{}              // closed by Close
}

var _ env.Network = (*Network)(nil)

// NewNetwork makes the network of a node. Others reach the node at address. Before Serve, the
// network accepts nothing.
func NewNetwork(address env.Endpoint, inbox Inbox, c Credentials) *Network {
	n := &Network{
		address: address,
		inbox:   inbox,
		peers:   newDialer(inbox, c),
		probes:  newOwnProbes(),
		places:  newPlaces(maxConnections, func() {}),
		gate:    session.NewGate(inbox),
		heard:   make(map[env.Endpoint]*peerLink),
		closing: make(chan struct{}),
	}
	n.server = grpc.NewServer(serverOptions(splitter{insecure.NewCredentials(), n}, n.beginStream)...)
	n.BudgetBy(memory.DefaultBytes)
	n.common = &entrance{tls: c.Server, takesPlain: c.Server == nil}
	if own, ok := c.Client.(*renewed); ok {
		n.tlsFiles = []*renewed{own}
	}
	n.peers.open, n.peers.pauses, n.peers.report = n.openExchange, true, n.report
	n.peers.resend = peerResend
	RegisterBrokerServer(n.server, &brokerService{network: n})
	RegisterPeerServer(n.server, &peerService{network: n})
	return n
}

// beginStream is called by gRPC when a stream begins.
func (n *Network) beginStream(ctx context.Context, stream *tap.Info) (context.Context, error) {
	n.probes.note(stream.Header)
	n.trustConnection(ctx, stream)
	return meterStream(ctx, stream.FullMethodName), nil
}

// DialBy sets the function that opens connections to peers. Call it before Serve.
func (n *Network) DialBy(dial func(context.Context, string) (net.Conn, error)) {
	n.peers.connect = dial
}

// report calls the Guard.Report callback when this node rejects a client or peer, or is rejected by
// a peer.
func (n *Network) report(what, who, why string) { n.gate.Report(what, who, why) }

// LimitTo limits how many connections are open at the same time; see places. full is called when the
// limit is first reached, and must not block. Call LimitTo before Serve.
func (n *Network) LimitTo(connections int, full func()) {
	n.places = newPlaces(min(connections, maxConnections), sync.OnceFunc(full))
}

// ObserveBy sets a function to call for every answered request of a client. The function must not
// block. Call ObserveBy before Serve.
func (n *Network) ObserveBy(observer func(Answered)) { n.gate.Observer = observer }

// Serve accepts connections until Close is called, and then returns nil. If the listener fails,
// Serve returns its error.
func (n *Network) Serve(l net.Listener) error { return n.ServeAs(0, l) }

// ServeAs is like Serve, for a node with several listeners. They are numbered from 0, and a client is
// told the nodes' addresses for the listener by which it came.
func (n *Network) ServeAs(number uint32, l net.Listener) error {
	if number == 0 {
		n.warn()
	}
	if err := n.server.Serve(n.listener(number, l)); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("serve at %s: %w", l.Addr(), err)
	}
	return nil
}

// Close ends every link. It first waits up to drainTime for clients to take their answers.
func (n *Network) Close() {
	n.endStreams()
	stopped := make(chan struct{})
	go func() {
		n.server.GracefulStop() // waits until every stream has ended
		close(stopped)
	}()
	select {
	case <-stopped:
	case <-time.After(drainTime):
		// Force the remaining streams to end. Stop runs in the background, because it can block on
		// a connection that has not finished its handshake.
		go n.server.Stop()
	}
	n.peers.close()
}

// endStreams tells every stream to end.
func (n *Network) endStreams() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.closed {
		n.closed = true
		n.gate.Close()
		close(n.closing)
	}
}

// Send queues a message; see env.Network. It never waits.
func (n *Network) Send(to env.Endpoint, m *api.Message) {
	if session.IsClient(to) {
		n.gate.Answer(to, m.GetResponse())
		return
	}
	n.peers.send(to, encodeFrames(n.address, m), false)
}

// SendPieces implements env.Lender. It never waits.
func (n *Network) SendPieces(to env.Endpoint, pieces [][]byte, sum uint32) {
	n.peers.sendPieces(to, lendFrames(n.address, pieces, sum), false)
}

// Lend computes the CRC of the pieces, and sends them.
//
// Deprecated: Use SendPieces.
func (n *Network) Lend(to env.Endpoint, pieces [][]byte) {
	n.SendPieces(to, pieces, crc.Sum(pieces...))
}

// Accepts reports whether something at an address accepted this node's latest connection, even if
// the handshake then failed. It never waits.
func (n *Network) Accepts(at env.Endpoint) bool { return n.peers.accepts(at) }

// Received counts the bytes that have arrived on the link that a peer has opened. It never waits.
func (n *Network) Received(from env.Endpoint) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	if l := n.heard[from]; l != nil {
		return l.connection.received.Load()
	}
	return 0
}

// Connections counts the open gRPC connections that clients and other nodes have made to this node.
func (n *Network) Connections() (clients, peers int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	// A peer's link outlives its connection for a moment.
	return max(0, int(n.open.Load())-len(n.heard)), len(n.heard)
}

// exchange is a stream to a peer. The peer sends no messages back on it.
type exchange struct {
	grpc.BidiStreamingClient[Frames, Sasl]
}

func (n *Network) openExchange(ctx context.Context, conn *grpc.ClientConn) (stream, error) {
	s, challenged, err := n.openExchangeBy(ctx, conn, n.gate.PeerSecret)
	switch {
	case status.Code(err) != codes.Unauthenticated:
	case !challenged && n.gate.PeerAuthOptional:
		// The peer has no secret yet. A peer with another secret gets no such link, which would hide the
		// mistake until the secret is required.
		s, _, err = n.openExchangeBy(ctx, conn, "")
	case n.gate.SecondPeerSecret != "":
		s, _, err = n.openExchangeBy(ctx, conn, n.gate.SecondPeerSecret)
	}
	return s, err
}

// openExchangeBy opens a stream, and proves a secret unless that is empty. challenged says whether the peer has
// asked for the proof.
func (n *Network) openExchangeBy(ctx context.Context, conn *grpc.ClientConn, secret string) (_ stream, challenged bool, _ error) {
	s, err := NewPeerClient(conn).Exchange(ctx)
	if err != nil || secret == "" {
		return exchange{s}, false, err
	}
	send := func(m *Sasl) error { return s.Send(&Frames{From: string(n.address), Sasl: m}) }
	receive := func() (*Sasl, error) {
		m, err := s.Recv()
		challenged = challenged || err == nil
		return m, err
	}
	err = prove(peerUser, secret, send, receive)
	return exchange{s}, challenged, err
}

// receive implements stream.
func (s exchange) receive(*link) error {
	for {
		if _, err := s.Recv(); err != nil {
			return err
		}
	}
}
