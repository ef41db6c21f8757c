package kafkaserver

import (
	"errors"
	"io"
	"slices"

	"github.com/reprise-mq/reprise/broker/internal/budget"
	"github.com/reprise-mq/reprise/broker/internal/bufferpool"
	"github.com/reprise-mq/reprise/broker/internal/kafka"
)

// Decoded, a request without records takes up to about decodedFactor times its size. The gateway's limit
// on elements keeps that below maxDecodedBytes.
const (
	decodedFactor   = 16
	maxDecodedBytes = 64 << 20
)

// growthFactor is the step by which the buffer of an unusually large frame grows.
const growthFactor = 8

// errEnded: the connection has ended, and that is nobody's fault.
var errEnded = errors.New("the connection has ended")

// frame is the memory of one request.
type frame struct {
	// bytes has the length size once the frame is complete.
	bytes []byte
	size  int
	// lease is nil for a small frame.
	lease   *budget.Lease
	produce bool
}

// free is called when the request is answered. By then the node has copied the batches of a produce.
// It may keep parts of other requests.
func (f *frame) free(pool *bufferpool.Pool) {
	if f.produce {
		pool.Put(new(f.bytes))
	}
	f.lease.Release()
}

// read is the reader's goroutine.
func (c *conn) read() {
	prefix := make([]byte, 0, kafka.PrefixBytes)
	var err error
	for err == nil {
		err = c.readRequest(prefix)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.phase == serving && !errors.Is(err, errEnded) {
		c.report(err)
	}
	switch {
	case c.gateway.AwaitsCoordinator(), c.gateway.Acquires():
		c.windDown(flushing, drainTime)
	case slices.ContainsFunc(c.frames, func(f frame) bool { return f.produce }):
		c.windDown(draining, produceDrainTime)
	default:
		c.windDown(draining, drainTime)
	}
}

// readRequest reads one frame, and passes it to the gateway. It reads the prefix even if the gateway has
// no room, because only a read notices that the client has gone.
func (c *conn) readRequest(prefix []byte) error {
	size := 0
	for size == 0 {
		n, err := io.ReadAtLeast(c.socket, prefix[len(prefix):cap(prefix)], 1)
		switch prefix = prefix[:len(prefix)+n]; {
		case len(prefix) == 0:
			return errEnded
		case err != nil:
			return errCut
		}
		if size, err = c.awaitRoom(prefix); err != nil {
			return err
		}
	}
	prefix, err := c.awaitQuota(prefix, size)
	if err != nil {
		return err
	}
	c.awaitTurn()
	f, err := c.readFrame(prefix, size)
	if err != nil {
		f.lease.Release()
		return err
	}
	c.receive(f)
	return nil
}

// awaitRoom waits until the connection may take another frame, and returns kafka.Conn.FrameSize.
func (c *conn) awaitRoom(prefix []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.mustPause() {
		c.paused = true
		c.room.Wait()
	}
	if c.paused = false; c.phase != serving {
		return 0, errEnded
	}
	return c.gateway.FrameSize(prefix)
}

// awaitQuota waits until the client's quota allows a frame, and returns what is read of it by then. The
// frame has no lease yet, so it takes no memory from others, and cannot count as stalled.
func (c *conn) awaitQuota(prefix []byte, size int) ([]byte, error) {
	var needed bool
	if c.locked(func() { needed = c.gateway.NeedsAdmission(prefix) }); !needed {
		return prefix, nil
	}
	head := frame{bytes: prefix}
	if !head.extend(make([]byte, min(size, kafka.HeadBytes)), c.socket.Reader) {
		return nil, errCut
	}
	c.locked(func() {
		if c.phase == serving && !c.gateway.Admit(c.server.now(), head.bytes, size) {
			c.collect()
			c.submit()
			c.notify()
		}
	})
	if _, err := c.awaitRoom(prefix); err != nil {
		return nil, err
	}
	return head.bytes, c.limitBacklog()
}

func (c *conn) mustPause() bool {
	return c.phase == serving && (!c.gateway.HasRoom() || c.out.unwritten > budget.FreeBytes)
}

// readFrame reads the rest of a frame, as soon as there is memory for it. A mere claim gets none: if the
// frame is far larger than the client's earlier ones, its buffer grows with the bytes that arrive.
func (c *conn) readFrame(prefix []byte, size int) (frame, error) {
	f := frame{bytes: prefix, size: size, produce: kafka.IsProduce(prefix)}
	from, cost, held := c.server.cfg.Budgets.OtherRequests, min(decodedFactor*size, maxDecodedBytes), 0
	if f.produce {
		from, cost = c.server.cfg.Budgets.ForProduce(size, c.largest), size
		c.locked(func() { held = c.gateway.Held() })
	} else if kafka.IsAdmin(prefix, size) {
		from = c.server.cfg.Budgets.AdminRequests
	}
	unproven := budget.IsUnproven(size, c.largest)
	if unproven && !f.extend(make([]byte, budget.FreeBytes), c.socket.Reader) {
		return f, errCut
	}
	// Unauthenticated clients are few and send little. They must not compete with the others.
	if held+cost > budget.FreeBytes && !c.session.IsAnonymous() {
		if f.lease = from.Acquire(cost, c.evict, c.done); f.lease == nil {
			return f, errEnded
		}
	}
	for len(f.bytes) < size {
		next := size
		if unproven {
			next = min(growthFactor*len(f.bytes), size)
		}
		if !f.extend(c.allocate(next, f.produce && next == size), c.socket.Reader) {
			return f, errCut
		}
	}
	c.largest = max(c.largest, size)
	return f, nil
}

func (c *conn) allocate(length int, pooled bool) []byte {
	if pooled {
		return *c.server.pool.Get(length)
	}
	return make([]byte, length)
}

// extend moves the frame into a larger buffer, and fills that. It returns false if the connection ends.
func (f *frame) extend(buffer []byte, from io.Reader) bool {
	rest := buffer[copy(buffer, f.bytes):]
	for f.bytes = buffer; len(rest) > 0; {
		n, err := io.ReadAtLeast(from, rest, 1)
		if err != nil {
			return false
		}
		f.lease.Progress(n, f.size)
		rest = rest[n:]
	}
	return true
}

func (c *conn) receive(f frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// If no answer can reach the client, only its produces are still worth the work.
	if c.phase != serving || c.out.broken && !f.produce {
		f.lease.Release()
		return
	}
	c.frames = append(c.frames, f)
	// Behind another kind of request, a produce waits for as long as the client likes.
	if f.produce && c.frames[0].produce || c.out.building {
		f.lease.Pin()
	}
	if c.active = c.server.now(); f.produce {
		c.server.produceRate.add(c.active)
	}
	c.gateway.Receive(c.active, f.bytes)
	c.collect()
	c.submit()
	c.notify()
}
