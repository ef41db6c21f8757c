package memconn

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/simtest/internal/answers"
	"github.com/reprise-mq/reprise/sim/world"
)

// windowBytes bounds what was written and has not reached the node's process. Write also waits while
// this much is unread, as a real node stops reading requests when its responses are not read.
const windowBytes = 4 << 20

// conn is a net.Conn to the program, and a world.Receiver to the world.
type conn struct {
	dialer *Dialer
	remote address
	stream *world.Stream // nil before the first flush
	tap    *answers.Tap  // the same, and nil if the owner has none
	// changed wakes Read and Write. A wait for a sync.Cond is durable, and one for a mutex is not.
	changed *sync.Cond

	unread   bytes.Buffer
	unsent   []byte
	requests scanner
	scanned  int  // bytes of unsent that requests has seen
	held     bool // unsent waits for Dialer.Release
	untaken  int  // bytes in unsent, on their way, or at a paused node; at most windowBytes
	writing  bool // a Write is under way, so others wait

	readDeadline, writeDeadline time.Time

	closed bool          // by the program
	ended  syscall.Errno // by the network or the node; EPIPE after the node's orderly close
}

func (c *conn) Read(p []byte) (int, error) {
	c.dialer.mutex.Lock()
	defer c.dialer.mutex.Unlock()
	err := c.await(&c.readDeadline, func() bool { return len(p) == 0 || c.unread.Len() > 0 })
	if err == syscall.EPIPE {
		return 0, io.EOF
	} else if err != nil {
		return 0, c.opError("read", err)
	}
	c.changed.Broadcast()
	return c.unread.Read(p)
}

func (c *conn) Write(p []byte) (written int, err error) {
	c.dialer.mutex.Lock()
	defer c.dialer.mutex.Unlock()
	if err := c.await(&c.writeDeadline, func() bool { return !c.writing }); err != nil {
		return 0, c.opError("write", err)
	}
	c.writing = true
	defer func() {
		c.writing = false
		c.changed.Broadcast()
	}()
	for written < len(p) {
		if err := c.await(&c.writeDeadline, c.writable); err != nil {
			return written, c.opError("write", err)
		}
		n := min(len(p)-written, windowBytes-c.untaken)
		c.unsent = append(c.unsent, p[written:written+n]...)
		c.untaken += n
		written += n
		c.dialer.wake()
	}
	return written, nil
}

func (c *conn) writable() bool {
	return c.ended == 0 && c.untaken < windowBytes && c.unread.Len() < windowBytes
}

// await waits for a condition. The deadline may change meanwhile.
func (c *conn) await(deadline *time.Time, ready func() bool) error {
	for {
		switch {
		case c.closed:
			return net.ErrClosed
		case !deadline.IsZero() && time.Until(*deadline) <= 0:
			return os.ErrDeadlineExceeded
		case ready():
			return nil
		case c.ended != 0:
			return c.ended
		case deadline.IsZero():
			c.changed.Wait()
		default:
			timer := time.AfterFunc(time.Until(*deadline), func() { c.change(func() {}) })
			c.changed.Wait()
			timer.Stop()
		}
	}
}

// opError wraps an error as package net does, because clients decide by the types whether to retry.
func (c *conn) opError(op string, err error) error {
	if err == syscall.ECONNREFUSED {
		op, err = "dial", os.NewSyscallError("connect", err)
	} else if _, ok := err.(syscall.Errno); ok {
		err = os.NewSyscallError(op, err)
	}
	return &net.OpError{Op: op, Net: "tcp", Addr: c.remote, Err: err}
}

func (c *conn) Close() error {
	return c.set("close", func() {
		c.closed = true
		c.dialer.wake()
	})
}

func (c *conn) SetDeadline(t time.Time) error {
	return c.set("set", func() { c.readDeadline, c.writeDeadline = t, t })
}

func (c *conn) SetReadDeadline(t time.Time) error {
	return c.set("set", func() { c.readDeadline = t })
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.set("set", func() { c.writeDeadline = t })
}

func (c *conn) LocalAddr() net.Addr {
	return address(net.JoinHostPort(string(c.dialer.host.Name), "0"))
}
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// set makes a change, unless the connection is closed.
func (c *conn) set(op string, f func()) (err error) {
	c.change(func() {
		if c.closed {
			err = c.opError(op, net.ErrClosed)
		} else {
			f()
		}
	})
	return err
}

func (c *conn) change(f func()) {
	c.dialer.mutex.Lock()
	defer c.dialer.mutex.Unlock()
	f()
	c.changed.Broadcast()
}

func (c *conn) flush() {
	if c.stream == nil {
		c.stream = c.dialer.host.Dial(env.Endpoint(c.remote), c)
		c.stream.Taken = func(n int) { c.change(func() { c.untaken -= n }) }
		c.tap = c.dialer.owner.Tap(c)
	}
	if !c.held {
		c.send(c.unsent[:c.scanned])
		c.unsent = c.unsent[c.scanned:]
		c.requests.scan(c.unsent, func(key kmsg.Key) { c.held = c.held || c.dialer.owner.Sending(key) })
		if c.scanned = len(c.unsent); c.requests.noAcks {
			c.dialer.owner.ForgoesAcks()
		}
	}
	if !c.held {
		c.send(c.unsent)
		c.unsent, c.scanned = nil, 0
	}
	if c.closed {
		c.stream.Close()
	}
}

func (c *conn) send(data []byte) {
	if c.tap != nil {
		changed := c.tap.Send(data)
		c.untaken += len(changed) - len(data)
		data = changed
	}
	c.stream.Write(data)
}

// Received implements world.Receiver.
func (c *conn) Received(data []byte) {
	if c.tap != nil {
		c.tap.Receive(data)
	} else {
		c.Deliver(data)
	}
}

// Deliver implements answers.Link.
func (c *conn) Deliver(data []byte) { c.change(func() { c.unread.Write(data) }) }

// Break implements answers.Link.
func (c *conn) Break() { c.stream.Sever() }

// Closed implements world.Receiver.
func (c *conn) Closed() {
	c.change(func() {
		switch {
		case c.stream.Peer() == "":
			c.ended = syscall.ECONNREFUSED
		case c.stream.Reset():
			c.ended = syscall.ECONNRESET
		default:
			c.ended = syscall.EPIPE
		}
	})
}
