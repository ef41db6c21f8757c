// Package osenv connects a process with the real machine. It has the clock, the disk (a folder of
// the file system), and the driver, which is the one goroutine that calls the process.
//
// The package has no network: package rpc hands messages to the driver.
//
// This package is not a stable API.
package osenv

import (
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Driver runs one process. It passes all waiting events to the process, one by one, and then calls
// Flush once. Together these calls are a burst. So the busier a process is, the more events each
// Flush covers.
//
// To start a process, make the driver first, then the disk and the network, and then the process.
// Start begins to call the process.
type Driver struct {
	clock   clock
	inbox   *inbox
	start   sync.Once
	stop    sync.Once
	ended   chan struct{} // closed once the driver will make no more calls to the process
	waking  []chan struct{}
	observe func(time.Duration) // may be nil
}

// NewDriver makes a driver without a process. Events that come before Start wait for it.
func NewDriver() *Driver {
	d := &Driver{
		clock: clock{origin: time.Now()},
		inbox: newInbox(),
		ended: make(chan struct{}),
	}
	d.clock.slept.begin()
	return d
}

// Clock returns the process's clock. Only the process may call WakeAt.
func (d *Driver) Clock() env.Clock { return &d.clock }

// ObserveBy makes the driver's goroutine call f with the duration of each burst. Call it before Start.
func (d *Driver) ObserveBy(f func(took time.Duration)) { d.observe = f }

// Start begins to call the process. It must be called at most once.
func (d *Driver) Start(p env.Process) {
	d.start.Do(func() { go d.run(p) })
}

// Stop lets the process finish its current batch of events, and then makes no more calls to it.
// Events that are still queued are dropped. The process itself must not call Stop.
func (d *Driver) Stop() {
	d.stop.Do(func() {
		d.inbox.close()
		d.start.Do(func() { close(d.ended) })
	})
	<-d.ended
}

// Do calls f between two events of the process, and returns after the next Flush. By then,
// everything that the process sends because of f has left. Do returns false if the driver stops
// first. The process itself must not call Do.
func (d *Driver) Do(f func()) bool {
	done := make(chan struct{})
	if !d.Post(func() { f(); d.waking = append(d.waking, done) }) {
		return false
	}
	select {
	case <-done:
		return true
	case <-d.ended:
		return false
	}
}

// Post is like Do, but does not wait for f. It may wait for room in the inbox.
func (d *Driver) Post(f func()) bool {
	return d.inbox.waitAndAdd(0, func(env.Process) { f() })
}

// Receive passes a message to the process. It waits while the inbox is full, and returns false if
// the driver has stopped. size is the number of bytes that the message took on the network.
func (d *Driver) Receive(from env.Endpoint, m *api.Message, size int) bool {
	return d.inbox.waitAndAdd(size, func(p env.Process) { p.Receive(from, m) })
}

// Lost tells the process that a link broke. It never waits.
func (d *Driver) Lost(peer env.Endpoint) { d.inbox.addLost(peer) }

func (d *Driver) run(p env.Process) {
	defer close(d.ended)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var spare []event
	for {
		events, open := d.inbox.take(spare)
		if !open {
			return
		}
		wake := d.clock.takeDueWake()
		if !wake && len(events) == 0 {
			spare = events
			d.sleep(timer)
			continue
		}
		d.handleEvents(p, wake, events)
		spare = events
	}
}

// sleep waits until an event comes, or until the process's next wake-up is due.
func (d *Driver) sleep(timer *time.Timer) {
	d.clock.arm(timer)
	select {
	case <-d.inbox.ready:
	case <-timer.C:
	}
}

func (d *Driver) handleEvents(p env.Process, wake bool, events []event) {
	begun := time.Since(d.clock.origin) // reads one clock, where time.Now reads two
	if wake {
		p.Wake()
	}
	for i, e := range events {
		e(p)
		events[i] = nil
	}
	p.Flush()
	if d.observe != nil {
		d.observe(time.Since(d.clock.origin) - begun)
	}
	for _, done := range d.waking {
		close(done)
	}
	d.waking = d.waking[:0]
}
