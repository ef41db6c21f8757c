package osenv

import (
	"sync"

	"github.com/reprise-mq/reprise/broker/env"
)

// Limits for the messages that wait in the inbox. A message larger than maxArrivalBytes is taken
// only when no other message waits.
const (
	maxArrivals     = 2048
	maxArrivalBytes = 16 << 20
)

// An event is a queued function that the driver runs on the process, for example to deliver a
// message or a disk result.
type event func(env.Process)

// inbox holds the events that the driver has yet to pass to the process. Senders of messages block
// while it is full. Adding a disk result never blocks, because the process itself limits how many
// disk calls are outstanding.
type inbox struct {
	mu     sync.Mutex
	room   sync.Cond
	ready  chan struct{} // signalled when an event is added or the inbox is closed
	closed bool

	events   []event
	arrivals int                   // number of events queued by waitAndAdd; at most maxArrivals
	bytes    int                   // total size of the events queued by waitAndAdd
	losses   map[env.Endpoint]bool // endpoints for which a lost-connection event is already queued
}

func newInbox() *inbox {
	b := &inbox{ready: make(chan struct{}, 1), losses: make(map[env.Endpoint]bool)}
	b.room.L = &b.mu
	return b
}

// waitAndAdd waits for room and adds an event of the given size. It returns false if the inbox is
// closed.
func (b *inbox) waitAndAdd(size int, e event) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for !b.closed && (b.arrivals >= maxArrivals || b.bytes > 0 && b.bytes+size > maxArrivalBytes) {
		b.room.Wait()
	}
	if b.closed {
		return false
	}
	b.arrivals++
	b.bytes += size
	b.add(e)
	return true
}

// addNow adds an event without waiting for room.
func (b *inbox) addNow(e event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed {
		b.add(e)
	}
}

// addLost adds an event that calls Lost for an endpoint, unless such an event already waits.
func (b *inbox) addLost(peer env.Endpoint) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed && !b.losses[peer] {
		b.losses[peer] = true
		b.add(func(p env.Process) { p.Lost(peer) })
	}
}

func (b *inbox) add(e event) {
	b.events = append(b.events, e)
	if len(b.events) == 1 {
		b.notify()
	}
}

func (b *inbox) notify() {
	select {
	case b.ready <- struct{}{}:
	default:
	}
}

// take removes and returns all queued events, and reports whether the inbox is still open. The
// inbox reuses the given slice as its new, empty queue.
func (b *inbox) take(spare []event) ([]event, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	taken := b.events
	b.events = spare[:0]
	b.arrivals, b.bytes = 0, 0
	clear(b.losses)
	b.room.Broadcast()
	return taken, !b.closed
}

func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.events = nil
	b.room.Broadcast()
	b.notify()
}
