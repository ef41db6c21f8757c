package rpc

import (
	"sync"

	"google.golang.org/grpc/mem"
)

// pieceOverhead is the memory that a queued piece takes in addition to its bytes.
const pieceOverhead = 64

// outbox is a queue of encoded messages for a stream.
type outbox struct {
	mu       sync.Mutex
	changed  sync.Cond
	messages []queuedMessage
	pieces   []mem.Buffer // of all messages
	bytes    int          // size of the pieces, plus pieceOverhead for each; at most maxQueued + extra
	extra    int
	finished bool // no more messages are accepted
	ended    bool // the channel o.done has been closed
	dropped  bool // some queued messages were discarded without being sent
	overrun  bool // a message was too large, or the queue was full
	// done is closed when every message is sent or dropped, and no more will come.
	done chan struct{}
}

type queuedMessage struct{ pieces, bytes int }

func newOutbox() *outbox {
	o := &outbox{done: make(chan struct{})}
	o.changed.L = &o.mu
	return o
}

// put queues a message, which is in one or more pieces. If it does not fit, the outbox drops its queue
// and accepts no more messages. The caller must not use the buffers afterwards, because they are freed
// as soon as they are sent.
func (o *outbox) put(buffers ...mem.Buffer) {
	pieces := mem.BufferSlice(buffers)
	o.mu.Lock()
	defer o.mu.Unlock()
	m := queuedMessage{len(pieces), pieces.Len()}
	size := m.bytes + m.pieces*pieceOverhead
	switch {
	case o.finished:
		pieces.Free()
	case m.bytes > largestMessage || o.bytes+size-o.extra > maxQueued:
		pieces.Free()
		o.overrun = true
		o.drop()
	default:
		o.messages, o.pieces = append(o.messages, m), append(o.pieces, pieces...)
		o.bytes += size
		o.changed.Broadcast()
	}
}

// next waits for messages, and returns as many as fit into one write. It returns false if no more
// will come. Send the messages before you call next again.
func (o *outbox) next() (taken encoded, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.pieces) == 0 && !o.finished {
		o.changed.Wait()
	}
	if len(o.pieces) == 0 {
		o.end()
		return nil, false
	}
	count, bytes := 0, 0
	for len(o.messages) > 0 && (count == 0 || bytes+o.messages[0].bytes <= maxWrite) {
		m := o.messages[0]
		count, bytes, o.messages = count+m.pieces, bytes+m.bytes, o.messages[1:]
	}
	taken = append(taken, o.pieces[:count]...)
	clear(o.pieces[:count])
	o.pieces = o.pieces[count:]
	o.bytes -= bytes + len(taken)*pieceOverhead
	o.changed.Broadcast()
	return taken, true
}

// awaitRoom waits until at most the given number of bytes is queued.
func (o *outbox) awaitRoom(bytes int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.bytes > bytes && !o.finished {
		o.changed.Wait()
	}
}

// queued is the number of bytes in the queue.
func (o *outbox) queued() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.bytes
}

// finish makes the outbox accept no more messages. Queued messages are still sent.
func (o *outbox) finish() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.finished = true
	o.changed.Broadcast()
}

// abort ends the outbox and drops the queued messages.
func (o *outbox) abort() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.drop()
}

// overflow is abort for a message that has found no room.
func (o *outbox) overflow() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.overrun = true
	o.drop()
}

// hadRoom reports whether there was room for every message so far.
func (o *outbox) hadRoom() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.overrun
}

// drained reports whether the outbox has ended, and has dropped no message.
func (o *outbox) drained() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.ended && !o.dropped
}

func (o *outbox) drop() {
	o.dropped = o.dropped || !o.ended
	mem.BufferSlice(o.pieces).Free()
	o.messages, o.pieces, o.bytes = nil, nil, 0
	o.end()
}

func (o *outbox) end() {
	if !o.ended {
		o.finished, o.ended = true, true
		close(o.done)
		o.changed.Broadcast()
	}
}

// pump sends the queued messages until the outbox ends or send fails.
func (o *outbox) pump(send func(any) error) error {
	for {
		pieces, ok := o.next()
		if !ok {
			return nil
		}
		if err := send(pieces); err != nil {
			return err
		}
	}
}
