package rpc

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"
)

const (
	// strangerBytes is how much a connection may send before someone has authenticated on it. The
	// limit protects the node's memory: an unknown client could open many streams, and gRPC buffers
	// data for each.
	strangerBytes = 64 << 10
	// strangerTime is how long a connection may stay before a gRPC stream or call on it authenticates.
	strangerTime = 2 * handshakeTime
)

// errTooMuch ends a connection that has sent more than strangerBytes. Only gRPC sees this error.
var errTooMuch = errors.New("rpc: a stranger has sent more than it takes to say who it is")

// listener limits how many connections are open. Further connections wait in the operating system.
type listener struct {
	net.Listener
	// patience is how long a connection may stay before a gRPC stream or call on it authenticates.
	patience time.Duration
	// places is a semaphore: each open connection holds a token, and so does a pending Accept.
	places chan struct{}
	// full is called each time that the limit is reached.
	full func()
	// hello, if not nil, is called with the address of a client that begins a TLS handshake.
	hello  func(who string)
	once   sync.Once
	closed chan struct{}
}

func newListener(l net.Listener, places int, full func()) *listener {
	return &listener{Listener: l, patience: strangerTime, places: make(chan struct{}, places), full: full, closed: make(chan struct{})}
}

// listener wraps l to apply the node's limits on connections.
func (n *Network) listener(l net.Listener) net.Listener {
	made := newListener(l, n.places, n.full)
	if !n.secure {
		made.hello = n.speaksTLS
	}
	return made
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	if !l.enter() {
		return nil, net.ErrClosed
	}
	conn, err := l.Listener.Accept()
	if err != nil {
		l.leave()
		return nil, err
	}
	giveUpAfter(conn, aliveTimeout)
	c := &accepted{Conn: conn, hello: l.hello, leave: sync.OnceFunc(l.leave)}
	c.late = time.AfterFunc(l.patience, func() {
		if !c.trusted.Load() {
			_ = conn.Close() // gRPC then calls c.Close, which releases the token in l.places
		}
	})
	return &bufferedConn{Conn: c}, nil
}

// enter waits until the limit allows another connection. It returns false if the listener closes.
func (l *listener) enter() bool {
	select {
	case l.places <- struct{}{}:
		return true
	default:
		l.full()
	}
	select {
	case l.places <- struct{}{}:
		return true
	case <-l.closed:
		return false
	}
}

func (l *listener) leave() { <-l.places }

// Close implements net.Listener.
func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// accepted is a connection from a client or a peer.
type accepted struct {
	net.Conn
	// trusted is set once a gRPC stream or unary call on the connection has authenticated.
	trusted atomic.Bool
	// heard counts the bytes read before the connection was trusted. Only Read uses it.
	heard int
	hello func(who string)
	late  *time.Timer
	leave func() // lets the listener accept another connection
}

// Read implements net.Conn. Before the connection is trusted, it reads at most strangerBytes.
func (c *accepted) Read(b []byte) (int, error) {
	if c.trusted.Load() {
		return c.Conn.Read(b)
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

// RemoteAddr implements net.Conn. The returned address also points back to c, so that a gRPC
// handler can find its connection.
func (c *accepted) RemoteAddr() net.Addr { return origin{c.Conn.RemoteAddr(), c} }

// origin is a remote address that also points to its connection. gRPC exposes only the address to a
// stream, so this is how the function trust gets from a stream to its connection.
type origin struct {
	net.Addr
	connection *accepted
}

// trust exempts a stream's connection from the byte and time limits for unauthenticated senders.
// ctx is the context of the stream.
func trust(ctx context.Context) {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return
	}
	if from, ok := p.Addr.(origin); ok && !from.connection.trusted.Swap(true) {
		from.connection.late.Stop()
	}
}

// trustConnection is called by gRPC when a stream begins. It exempts the connection from the limits
// for unauthenticated senders if the client has a valid certificate, or the stream needs no login.
func (n *Network) trustConnection(ctx context.Context, stream *tap.Info) (context.Context, error) {
	if _, known := certificateOwner(ctx); known || !n.requiresLogin(stream.FullMethodName) {
		trust(ctx)
	}
	return ctx, nil
}
