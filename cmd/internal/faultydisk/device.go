package faultydisk

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

var errInjected = errors.New("the disk is failing")

// device is a cache with faults. It answers the kernel's requests in the server, and may be called concurrently.
type device struct {
	// broken gets the first error of the medium, such as a full disk of the machine.
	broken chan error

	mu    sync.Mutex
	cache cache
	pacer pacer
	// The delays apply until delaysEnd. changed is closed and replaced when they change.
	delays    Delays
	delaysEnd time.Time
	changed   chan struct{}
	// failsWrites includes flushes.
	failsWrites, failsReads bool
	// off: the power has failed. Writes and flushes succeed without effect, so that the unmount is quick and quiet.
	off bool
}

func newDevice(m medium, lying bool) *device {
	return &device{cache: cache{medium: m, lying: lying}, broken: make(chan error, 1), changed: make(chan struct{})}
}

func (d *device) read(into []byte, position int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.pauseUntil(d.pacer.transfer(time.Now(), position, len(into)))
	d.wait(&d.delays.Read)
	if d.failsReads && !d.off {
		return errInjected
	}
	return d.report(d.cache.read(into, position))
}

func (d *device) write(data []byte, position int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.pauseUntil(d.pacer.transfer(time.Now(), position, len(data)))
	return d.change(&d.delays.Write, func() error {
		if d.pacer.Speed == (Speed{}) {
			return d.cache.write(data, position)
		}
		// With a cache, a flush would have to copy the data, and could take far longer than Speed.Flush.
		_, err := d.cache.medium.WriteAt(data, position)
		return err
	})
}

func (d *device) flush() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.pauseUntil(time.Now().Add(d.pacer.Flush))
	return d.change(&d.delays.Flush, d.cache.flush)
}

// pauseUntil waits until a request is due to end, but at most for MaxDelay, and releases the lock meanwhile.
func (d *device) pauseUntil(end time.Time) {
	length := time.Until(end)
	if length > 0 {
		d.mu.Unlock()
		time.Sleep(min(length, MaxDelay))
		d.mu.Lock()
	}
}

func (d *device) change(delay *time.Duration, do func() error) error {
	d.wait(delay)
	switch {
	case d.off:
		return nil
	case d.failsWrites:
		return errInjected
	}
	return d.report(do())
}

// wait lets one of d.delays pass, and releases the lock meanwhile. An order may change that delay.
func (d *device) wait(delay *time.Duration) {
	arrived := time.Now()
	for {
		left := min(*delay-time.Since(arrived), time.Until(d.delaysEnd))
		if left <= 0 {
			return
		}
		changed := d.changed
		d.mu.Unlock()
		select {
		case <-time.After(left):
		case <-changed:
		}
		d.mu.Lock()
	}
}

func (d *device) obey(o order) (Unflushed, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch o.Action {
	case slow:
		d.setDelays(o.Delays, min(o.Length, MaxDelay))
	case fail:
		d.failsWrites = true
		d.failsReads = o.Reads
	case limit:
		d.pacer = pacer{Speed: o.Speed}
		// Later writes pass the cache by, so it must not hold older ones.
		return Unflushed{}, d.cache.storeWhile(func(cachedWrite) bool { return true })
	case cut:
		d.off = true
		d.pacer = pacer{}
		d.setDelays(Delays{}, 0)
		return d.cache.losePower(o.Seed)
	}
	return Unflushed{}, nil
}

func (d *device) setDelays(delays Delays, length time.Duration) {
	d.delays = delays
	d.delaysEnd = time.Now().Add(length)
	close(d.changed)
	d.changed = make(chan struct{})
}

func (d *device) report(err error) error {
	if err != nil {
		select {
		case d.broken <- fmt.Errorf("the disk's image: %w", err):
		default:
		}
	}
	return err
}
