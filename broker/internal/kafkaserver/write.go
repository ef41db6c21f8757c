package kafkaserver

import (
	"net"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/budget"
	"github.com/reprise-mq/reprise/broker/internal/kafka"
)

// maxWrite limits the bytes of one write, because a client's progress shows only between writes.
const maxWrite = budget.SteadyBytes

// outgoing is what a connection holds for its client.
type outgoing struct {
	// writes wait for the writer. spent returns to the pool after them.
	writes, spent [][]byte
	// given is the memory of the batches that the gateway is looking at, if the node has given it up.
	given []byte
	// unwritten counts the bytes of writes, and of those that the writer has taken and not finished.
	// gathered counts the records that the gateway keeps for an incomplete answer.
	unwritten, gathered int
	// memory is charged with both counts, except for what listings has.
	memory   *budget.Unsent
	listings *budget.Listings
	// listed is the part of writes that listings has.
	listed int
	// building: see setBuilding. awaitsListing: awaitListing is running.
	building, awaitsListing bool
	// broken: a write has failed.
	broken bool
	// withheld is the size of the largest records that found no memory. Before the next request, the
	// reader waits for that much.
	withheld int
}

func (o *outgoing) add(out kafka.Output) {
	o.writes, o.spent = append(o.writes, out.Writes...), append(o.spent, out.Spent...)
	o.unwritten += totalLength(out.Writes)
	o.gathered -= totalLength(out.Spent)
	o.charge()
	if o.gathered > 0 || len(out.Writes) > 0 {
		o.memory.SetTurn(nil)
	}
}

func (o *outgoing) charge() { o.memory.Resize(o.unwritten + o.gathered - o.listings.Bytes()) }

// keep implements kafka.Config.Keep.
func (c *conn) keep(batches []byte) (kept, memory []byte) {
	c.out.gathered += len(batches)
	if memory, c.out.given = c.out.given, nil; memory != nil {
		return batches, memory[:len(batches)] // add subtracts that length again
	}
	memory = *c.server.pool.Get(len(batches))
	copy(memory, batches)
	return memory, memory
}

// withinBudget returns a response without its records if there is no memory for them. The client then
// fetches again, as it does when Kafka throttles it. The caller holds the mutex.
func (c *conn) withinBudget(r *api.Response) *api.Response {
	f, o := r.GetFetch(), &c.out
	size := len(f.GetBatches())
	if o.memory.Admits(size) {
		return r
	}
	o.withheld = max(o.withheld, size)
	empty := api.NewResponse(&api.FetchResponse{HighWatermark: f.HighWatermark, StableOffset: f.StableOffset, LogStart: f.LogStart, LeaderTerm: f.LeaderTerm, Acquisition: f.Acquisition})
	empty.Id = r.Id
	return empty
}

// awaitTurn makes the reader wait until there is memory for the records that were withheld.
func (c *conn) awaitTurn() {
	c.mu.Lock()
	size, from := c.out.withheld, c.out.memory.BudgetFor(c.out.withheld)
	c.out.withheld = 0
	c.mu.Unlock()
	if size == 0 {
		return
	}
	turn := from.Acquire(size, c.evict, c.done)
	c.locked(func() { c.out.memory.SetTurn(turn) })
}

// write is the writer's goroutine. It also submits the requests that follow from the node's answers.
func (c *conn) write() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.isOver() {
		if !c.hasWork() {
			c.work.Wait()
			continue
		}
		c.submit()
		writes, spent, size := c.out.writes, c.out.spent, c.out.unwritten
		listed := c.out.listed
		c.out.writes, c.out.spent, c.out.listed = nil, nil, 0
		c.mu.Unlock()
		c.send(writes, size)
		for _, b := range spent {
			c.server.pool.Put(&b)
		}
		c.mu.Lock()
		c.out.unwritten -= size
		c.out.listings.Sent(listed)
		c.out.charge()
		c.resume()
		c.notify()
	}
}

func (c *conn) hasWork() bool { return len(c.out.writes) > 0 || len(c.requests) > 0 && !c.submitting }

func (c *conn) isOver() bool {
	return c.phase == closed || len(c.out.writes) == 0 && (c.phase == flushing || c.phase == draining && len(c.frames) == 0)
}

// send writes pieces of the given total size. An error only drops them: the reader notices the end of
// the connection too, but after the produces that have arrived.
func (c *conn) send(pieces [][]byte, size int) {
	for len(pieces) > 0 {
		var part net.Buffers
		part, pieces = cut(pieces, c.pace.writeBytes())
		n, err := c.writePart(part)
		if err != nil {
			c.locked(func() { c.out.broken = true })
			return
		}
		if c.pace.note(c.server.now(), n) {
			limitUnsent(c.socket, c.pace.writeBytes())
		}
		c.locked(func() {
			c.active = c.server.now()
			c.out.memory.Progress(n, size)
			c.out.listings.Progress(n)
		})
	}
}

// writePart uses writev if the socket has it. Otherwise it joins the pieces, because TLS would make a
// record and a system call of each.
func (c *conn) writePart(part net.Buffers) (int, error) {
	if _, bare := c.socket.Writer.(*net.TCPConn); bare || len(part) == 1 {
		n, err := part.WriteTo(c.socket.Writer)
		return int(n), err
	}
	joined := c.server.pool.Get(totalLength(part))
	defer c.server.pool.Put(joined)
	_, _ = part.Read(*joined) // copies all, and says io.EOF
	return c.socket.Write(*joined)
}

// cut splits pieces after at most n bytes. It may change the list, but not the bytes.
func cut(pieces [][]byte, n int) (first, rest [][]byte) {
	for i, piece := range pieces {
		if len(piece) > n {
			pieces[i] = piece[n:]
			return append(pieces[:i:i], piece[:n]), pieces[i:]
		}
		n -= len(piece)
	}
	return pieces, nil
}

func totalLength(pieces [][]byte) (n int) {
	for _, piece := range pieces {
		n += len(piece)
	}
	return n
}
