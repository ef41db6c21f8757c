package rpc

import (
	"container/list"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"

	"github.com/reprise-mq/reprise/broker/internal/credit"
)

const (
	// strangerBytes is how much a connection may send before someone has authenticated on it. The
	// limit protects the node's memory: an unknown client could open many streams, and gRPC buffers
	// data for each.
	strangerBytes = 64 << 10
	// strangerTime is how long a connection may stay before someone authenticates on it.
	strangerTime = 2 * handshakeTime
)

// errTooMuch ends a connection that has sent more than strangerBytes.
var errTooMuch = errors.New("rpc: a stranger has sent more than it takes to say who it is")

// listener applies the node's limits on connections.
type listener struct {
	net.Listener
	// number counts the node's listeners from 0.
	number   uint32
	entrance *entrance
	// patience is how long a connection may stay before someone authenticates on it.
	patience time.Duration
	// places is shared by all listeners of the node. Its mutex guards closed.
	places *places
	closed bool
	// hello, if not nil, is called with the address of a client that begins a TLS handshake.
	hello func(who string)
}

func newListener(l net.Listener, places *places) *listener {
	return &listener{Listener: l, patience: strangerTime, places: places}
}

// listener wraps l to apply the node's limits on connections.
func (n *Network) listener(number uint32, l net.Listener) *listener {
	made := newListener(l, n.places)
	made.number = number
	made.entrance = n.entranceOf(number)
	if made.entrance.tls == nil {
		made.hello = n.speaksTLS
	}
	return made
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	if l.number > 0 {
		l.places.await(l)
	}
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	giveUpAfter(conn, aliveTimeout)
	c := &accepted{Conn: conn, listener: l.number, entrance: l.entrance, hello: l.hello}
	c.leave = func() { l.places.leave(c) }
	if displaced := l.places.enter(c); displaced != nil {
		_ = displaced.Conn.Close() // fails only if it is closed already
	}
	c.late = time.AfterFunc(l.patience, func() {
		if !c.trusted.Load() {
			_ = conn.Close() // its server then calls c.Close, which frees its place
		}
	})
	return &bufferedConn{Conn: c}, nil
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.places.close(l)
	return l.Listener.Close()
}

// accepted is a connection from a client or a peer.
type accepted struct {
	net.Conn
	// listener is the number of the listener that accepted the connection.
	listener uint32
	entrance *entrance
	// plain is set once it is clear that the connection has no TLS.
	plain atomic.Bool
	// trusted is set once someone has authenticated on the connection.
	trusted atomic.Bool
	// vetting is locked while Network.vet checks a token.
	vetting sync.RWMutex
	// kafka is set after the handshake, if the connection does not speak gRPC.
	kafka atomic.Bool
	// place belongs to places. It is nil once the connection has lost it.
	place *list.Element
	// metered is set after the handshake, if the connection speaks gRPC.
	metered *credit.Conn
	// received counts the bytes read since the connection was trusted.
	received atomic.Uint64
	// heard counts the bytes read before the connection was trusted. Only Read uses it.
	heard int
	hello func(who string)
	late  *time.Timer
	leave func() // lets the listener accept another connection
}

// Read implements net.Conn. Before the connection is trusted, it reads at most strangerBytes.
func (c *accepted) Read(b []byte) (int, error) {
	if c.trusted.Load() || c.heard == strangerBytes && c.awaitTrust() {
		n, err := c.Conn.Read(b)
		c.received.Add(uint64(n))
		return n, err
	}
	left := strangerBytes - c.heard
	if left == 0 {
		return 0, errTooMuch
	}
	n, err := c.Conn.Read(b[:min(len(b), left)])
	if c.hello != nil && c.heard == 0 && n > 0 && b[0] == clientHello {
		c.hello(c.Conn.RemoteAddr().String())
	}
	c.heard += n
	return n, err
}

// Close implements net.Conn.
func (c *accepted) Close() error {
	defer c.leave()
	c.late.Stop()
	return c.Conn.Close()
}

// countIn adds the connection to a count until it is closed. Call it only during the handshake,
// when no other goroutine can close the connection.
func (c *accepted) countIn(open *atomic.Int64) {
	open.Add(1)
	leave := c.leave
	c.leave = sync.OnceFunc(func() {
		open.Add(-1)
		leave()
	})
}

// RemoteAddr implements net.Conn. The returned address also points back to c, so that a gRPC
// handler can find its connection.
func (c *accepted) RemoteAddr() net.Addr { return origin{c.Conn.RemoteAddr(), c} }

// origin is a remote address that also points to its connection. gRPC exposes only the address to a
// stream, so this is how connectionOf gets from a stream to its connection.
type origin struct {
	net.Addr
	connection *accepted
}

// trust exempts a stream's connection from the byte and time limits for unauthenticated senders.
// ctx is the context of the stream.
func trust(ctx context.Context) {
	if c := connectionOf(ctx); c != nil {
		c.trust()
	}
}

func (c *accepted) trust() {
	if !c.trusted.Swap(true) {
		c.late.Stop()
	}
}

// connectionOf returns the connection of a stream, or nil if it is unknown.
func connectionOf(ctx context.Context) *accepted {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	from, _ := p.Addr.(origin)
	return from.connection
}

// trustConnection is called by gRPC when a stream begins. It exempts the connection from the limits
// for unauthenticated senders if the client has a valid certificate or token, or the stream needs no login.
func (n *Network) trustConnection(ctx context.Context, stream *tap.Info) {
	c := connectionOf(ctx)
	if stream.FullMethodName == Peer_Exchange_FullMethodName {
		owner, _ := certificateOwner(ctx)
		_, certified := n.gate.PrincipalOf(owner, remoteAddress(ctx))
		if !c.entrance.clientsOnly && (certified || !n.checksPeers()) {
			c.trust()
		}
		return
	}
	client := clientOf(ctx)
	_, certified := n.gate.PrincipalOf(client.Owner, client.Address)
	if certified || client.LoginOptional || !n.gate.Required {
		c.trust()
	} else {
		n.vet(c, stream.Header)
	}
}
