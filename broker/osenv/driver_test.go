package osenv

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// tally counts the events of a process. A test may read the fields after Stop, or in a function
// that it passes to Do.
type tally struct {
	received, flushes, wakes int
	lost                     []env.Endpoint
	synced                   map[env.Ticket]error
	loaded                   map[env.Ticket][]byte
	each                     func() // hook called on every Receive
}

func newTally() *tally {
	return &tally{synced: make(map[env.Ticket]error), loaded: make(map[env.Ticket][]byte), each: func() {}}
}

func (c *tally) Wake()                                     { c.wakes++ }
func (c *tally) Synced(t env.Ticket, err error)            { c.synced[t] = err }
func (c *tally) Loaded(t env.Ticket, data []byte, _ error) { c.loaded[t] = data }
func (c *tally) Listed(env.Ticket, []env.FileInfo, error)  {}
func (c *tally) Receive(from env.Endpoint, _ *api.Message) { c.received++; c.each() }
func (c *tally) Lost(peer env.Endpoint)                    { c.lost = append(c.lost, peer) }
func (c *tally) Flush()                                    { c.flushes++ }

func TestOneFlushABurst(t *testing.T) {
	d, c := NewDriver(), newTally()
	for range maxArrivals - 1 {
		d.Receive("peer", &api.Message{}, 1)
	}
	d.Lost("peer")
	d.Lost("other")
	d.Lost("peer")
	d.Start(c)
	d.Do(func() {})
	d.Stop()
	if c.received != maxArrivals-1 || len(c.lost) != 2 || c.flushes > 2 {
		t.Fatalf("%d received, %v lost, %d flushes", c.received, c.lost, c.flushes)
	}
}

func TestBurstsAreTimedWithoutThePausesBetweenThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, work := NewDriver(), func() { time.Sleep(time.Second) }
		var got []time.Duration
		d.ObserveBy(func(took time.Duration) { got = append(got, took) })
		d.Post(work)
		d.Post(work)
		d.Start(newTally())
		time.Sleep(time.Minute)
		d.Do(work)
		d.Stop()
		if want := []time.Duration{2 * time.Second, time.Second}; !slices.Equal(got, want) {
			t.Errorf("the bursts took %v, want %v", got, want)
		}
	})
}

// runInBackground calls f in a new goroutine, and reports whether f is still running after a while.
// The channel is closed when f returns.
func runInBackground(f func()) (bool, <-chan struct{}) {
	done := make(chan struct{})
	go func() { defer close(done); f() }()
	select {
	case <-done:
		return false, done
	case <-time.After(20 * time.Millisecond):
		return true, done
	}
}

func TestInboxIsBounded(t *testing.T) {
	for name, size := range map[string]int{"by number": 0, "by bytes": maxArrivalBytes / 4} {
		t.Run(name, func(t *testing.T) {
			d, c := NewDriver(), newTally()
			n := min(maxArrivals, 4)
			if size == 0 {
				n = maxArrivals
			}
			for range n {
				d.Receive("peer", &api.Message{}, size)
			}
			waiting, done := runInBackground(func() { d.Receive("peer", &api.Message{}, 1) })
			if !waiting {
				t.Fatal("one more than the bound came in")
			}
			d.Lost("peer")
			d.inbox.addNow(func(env.Process) {}) // like a disk result: never blocks
			d.Start(c)
			<-done
			d.Do(func() {})
			d.Stop()
			if c.received != n+1 {
				t.Fatalf("%d received, want %d", c.received, n+1)
			}
		})
	}
}

func TestLargeMessageComesAlone(t *testing.T) {
	const small, large = 1, 4 * maxArrivalBytes
	for name, sizes := range map[string][2]int{"first": {large, small}, "second": {small, large}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := NewDriver()
				defer d.Stop()
				for _, size := range sizes {
					go d.Receive("peer", &api.Message{}, size)
					synctest.Wait()
				}

				for _, size := range sizes {
					if events, _ := d.inbox.take(nil); len(events) != 1 {
						t.Fatalf("the inbox has %d messages, want only that of %d bytes", len(events), size)
					}
					synctest.Wait()
				}
			})
		})
	}
}

func TestStop(t *testing.T) {
	d := NewDriver()
	for range maxArrivals {
		d.Post(func() {})
	}
	var came bool
	_, done := runInBackground(func() { came = d.Receive("peer", &api.Message{}, 1) })
	d.Stop()
	d.Stop()
	<-done
	if came || d.Do(func() {}) || d.Post(func() {}) {
		t.Fatal("something came in after Stop")
	}
	d.Start(newTally()) // Start after Stop is a no-op
	d.Lost("peer")

	// Several goroutines call Stop and Do at once. Nothing hangs, and nothing runs after Stop.
	for range 50 {
		d, c := NewDriver(), newTally()
		d.Start(c)
		for range 4 {
			go d.Do(func() { c.received++ })
			go d.Stop()
		}
		d.Stop()
		before := c.received
		time.Sleep(10 * time.Microsecond)
		if c.received != before {
			t.Fatal("a function ran after Stop")
		}
	}
}

func TestDoIsFlushed(t *testing.T) {
	d, c := NewDriver(), newTally()
	d.Start(c)
	defer d.Stop()
	for range 100 {
		var before int
		d.Do(func() { before = c.flushes })
		var after int
		d.Do(func() { after = c.flushes })
		if after <= before {
			t.Fatal("Do returned before the Flush")
		}
	}
}

// A timer set with WakeAt fires even if the process's inbox is never empty.
func TestWakeOfBusyProcess(t *testing.T) {
	d, c := NewDriver(), newTally()
	busy := true
	var again func(env.Process)
	again = func(env.Process) {
		if busy {
			d.inbox.addNow(again)
		}
	}
	d.Start(c)
	d.Do(func() {
		d.Clock().WakeAt(d.Clock().Now() + env.Millisecond)
		d.inbox.addNow(again)
	})
	for deadline := time.Now().Add(time.Minute); busy && time.Now().Before(deadline); {
		d.Do(func() { busy = c.wakes == 0 })
	}
	d.Stop()
	if c.wakes != 1 {
		t.Fatalf("woken %d times", c.wakes)
	}
}

func BenchmarkDriver(b *testing.B) {
	d, c := NewDriver(), newTally()
	d.Start(c)
	m := &api.Message{}
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			d.Receive("peer", m, 1)
		}
	})
	d.Stop()
}
