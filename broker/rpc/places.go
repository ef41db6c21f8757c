package rpc

import (
	"container/list"
	"sync"
)

// The newest 1/reserveShare of a node's places, and at most maxReserve, are its reserve.
const (
	reserveShare = 4
	maxReserve   = 256
)

// places limits a node's connections, so that clients that leak theirs lock out neither peers nor operators.
//
// Extra listeners leave the reserve free. The first listener cannot tell who connects, so it always accepts.
// At the limit, the new connection displaces a client's connection from the reserve.
type places struct {
	limit, reserve int
	// full is called when a connection has to wait, or is displaced.
	full func()

	mu sync.Mutex
	// clients has the connections, oldest first, until they prove to be peers.
	clients, peers list.List
	// freed is signalled when a place is free.
	freed sync.Cond
}

func newPlaces(limit int, full func()) *places {
	p := &places{limit: limit, reserve: min(max(1, limit/reserveShare), maxReserve), full: full}
	p.freed.L = &p.mu
	return p
}

// await waits until a place outside the reserve is free, or the listener is closed.
func (p *places) await(l *listener) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for !l.closed && p.clients.Len()+p.peers.Len() >= p.limit-p.reserve {
		p.full()
		p.freed.Wait()
	}
}

func (p *places) close(l *listener) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l.closed = true
	p.freed.Broadcast()
}

// enter counts a new connection. If that exceeds the limit, enter returns a connection for the caller to close.
// Otherwise it returns nil.
func (p *places) enter(c *accepted) (displaced *accepted) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.place = p.clients.PushBack(c); p.clients.Len()+p.peers.Len() <= p.limit {
		return nil
	}
	p.full()
	// The oldest Kafka connection in the reserve is closed, because peers and our commands speak gRPC.
	// If the reserve has none, its oldest connection is closed.
	displaced = c
	for i, e := 0, c.place.Prev(); i < p.reserve && e != nil; i, e = i+1, e.Prev() {
		if older := e.Value.(*accepted); older.kafka.Load() || !displaced.kafka.Load() {
			displaced = older
		}
	}
	p.clients.Remove(displaced.place)
	displaced.place = nil
	return displaced
}

// keep makes sure that the connection of a peer is never displaced. c may be nil.
func (p *places) keep(c *accepted) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c != nil && p.remove(c) {
		c.place = p.peers.PushBack(c)
	}
}

// each calls visit for every open connection. visit must not block.
func (p *places) each(visit func(*accepted)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, connections := range []*list.List{&p.clients, &p.peers} {
		for e := connections.Front(); e != nil; e = e.Next() {
			visit(e.Value.(*accepted))
		}
	}
}

func (p *places) leave(c *accepted) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.remove(c)
	p.freed.Broadcast()
}

func (p *places) remove(c *accepted) (hadPlace bool) {
	if c.place == nil {
		return false
	}
	p.clients.Remove(c.place) // a list ignores the elements of another
	p.peers.Remove(c.place)
	c.place = nil
	return true
}
