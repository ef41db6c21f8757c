package embed

import (
	"context"
	"fmt"
	"net"
	"sync"
	"syscall"
)

// wires says which connections of a cluster are interrupted. An interrupted connection stays open,
// but its data waits until the connection is healed. The connections of clients are interrupted
// from the start, until the first heal.
type wires struct {
	mu        sync.Mutex
	unplugged map[string]bool
	cuts      map[pair]bool
	// routes says where in this machine the nodes' advertised addresses lead.
	routes map[string]string
	// betweenNodes has the connections that the nodes and the cluster's own clients have dialed, by the
	// addresses of their two sockets. It is nil once other clients are admitted.
	betweenNodes map[pair]bool
	changed      chan struct{} // closed and replaced whenever a connection is cut or restored
}

// pair has the two addresses of a connection, the smaller one first.
type pair [2]string

func pairOf(a, b string) pair { return pair{min(a, b), max(a, b)} }

func newWires() *wires {
	return &wires{
		unplugged:    map[string]bool{},
		cuts:         map[pair]bool{},
		routes:       map[string]string{},
		betweenNodes: map[pair]bool{},
		changed:      make(chan struct{}),
	}
}

func socketsOf(c net.Conn) pair { return pairOf(c.LocalAddr().String(), c.RemoteAddr().String()) }

func (w *wires) route(advertised, local string) { w.change(func() { w.routes[advertised] = local }) }

// dial connects to the node that advertises an address. The connection works before clients are admitted.
func (w *wires) dial(ctx context.Context, address string) (net.Conn, error) {
	w.mu.Lock()
	local, known := w.routes[address]
	starting := w.betweenNodes != nil
	w.mu.Unlock()
	if !known && starting {
		// A node with old data asks at the addresses of the last run. Those may belong to other programs by
		// now, and the lock on the folder proves that no node of this cluster is there.
		return nil, fmt.Errorf("no node of this cluster is at %s: %w", address, syscall.ECONNREFUSED)
	}
	if !known {
		local = address // a node of another process has joined
	}

	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", local)
	if err != nil {
		return nil, err
	}
	w.change(func() {
		if w.betweenNodes != nil {
			w.betweenNodes[socketsOf(conn)] = true
		}
	})
	return conn, nil
}

func (w *wires) cut(a, b string) { w.change(func() { w.cuts[pairOf(a, b)] = true }) }

func (w *wires) unplug(address string, off bool) {
	w.change(func() { w.unplugged[address] = off })
}

func (w *wires) heal() {
	w.change(func() {
		clear(w.cuts)
		clear(w.unplugged)
		w.betweenNodes = nil
	})
}

func (w *wires) change(how func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	how()
	close(w.changed)
	w.changed = make(chan struct{})
}

// whole reports whether data can flow on a connection. It also returns a channel that is closed when
// any link is next cut or restored.
func (w *wires) whole(t *tapped) (bool, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	admitted := w.betweenNodes == nil || w.betweenNodes[t.sockets]
	return admitted && !w.unplugged[t.own] && !w.unplugged[t.other] && !w.cuts[pairOf(t.own, t.other)], w.changed
}

// wire opens and accepts the connections of one node. Each of them can be interrupted. wire
// implements server.Wire.
type wire struct {
	wires *wires
	own   string // the node's advertised address
}

// Listen implements server.Wire.
func (w *wire) Listen(l net.Listener) net.Listener { return &listener{l, w} }

// Dial implements server.Wire.
func (w *wire) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := w.wires.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return w.tap(conn, address), nil
}

func (w *wire) tap(conn net.Conn, other string) net.Conn {
	return &tapped{Conn: conn, wires: w.wires, own: w.own, other: other, sockets: socketsOf(conn), closed: make(chan struct{})}
}

// listener wraps each accepted connection so that Unplug can stall it.
type listener struct {
	net.Listener
	wire *wire
}

func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.wire.tap(conn, ""), nil
}

// tapped is a connection that can be interrupted. It then stalls, but does not break.
type tapped struct {
	net.Conn
	wires *wires
	// own and other are the addresses of the two nodes. For an accepted connection other is "",
	// because the peer's listening address is unknown.
	own, other string
	sockets    pair
	once       sync.Once
	closed     chan struct{}
}

// Read reads data, but holds it back while the connection is interrupted.
func (t *tapped) Read(b []byte) (int, error) {
	n, err := t.Conn.Read(b)
	if !t.wait() {
		return 0, net.ErrClosed
	}
	return n, err
}

// Write blocks while the connection is interrupted, and then writes.
func (t *tapped) Write(b []byte) (int, error) {
	if !t.wait() {
		return 0, net.ErrClosed
	}
	return t.Conn.Write(b)
}

// Close also ends waiting reads and writes.
func (t *tapped) Close() error {
	t.once.Do(func() { close(t.closed) })
	return t.Conn.Close()
}

// wait blocks while the connection is interrupted. It returns false if the connection is closed
// meanwhile.
func (t *tapped) wait() bool {
	for {
		whole, changed := t.wires.whole(t)
		if whole {
			return true
		}
		select {
		case <-changed:
		case <-t.closed:
			return false
		}
	}
}
