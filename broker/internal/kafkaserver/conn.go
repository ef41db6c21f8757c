package kafkaserver

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/budget"
	"github.com/reprise-mq/reprise/broker/internal/kafka"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"github.com/reprise-mq/reprise/broker/timers"
)

var (
	errFull = errors.New("the node has too many clients, or too many that have not authenticated")
	errCut  = errors.New("it has ended in the middle of a request")
)

// phase says how far a connection is from its end. It only rises.
type phase int

const (
	serving phase = iota
	// draining: no further request is read. Those that were read are still carried out.
	draining
	// flushing: only the answers that are ready are still written.
	flushing
	closed
)

// conn is one connection.
type conn struct {
	server   *Server
	socket   session.Socket
	session  *session.Session
	reported sync.Once
	// flushes and done are closed when the phase reaches flushing and closed.
	flushes, done chan struct{}
	// largest is the size of the largest frame so far. Only the reader uses it.
	largest int
	// narrowed: limitBacklog has set the size of the socket's buffer.
	narrowed bool
	// pace belongs to the writer.
	pace pace

	// mu guards all that follows. Nobody holds it while waiting, because the node's goroutine takes it.
	mu      sync.Mutex
	gateway *kafka.Conn
	phase   phase
	// sentAway: the gateway has ended the connection with kafka.ErrElsewhere.
	sentAway bool
	// room wakes the reader, and work the writer. paused: the reader waits for room.
	room, work sync.Cond
	paused     bool
	// frames are the unanswered requests of the client, oldest first.
	frames []frame
	// requests wait for the session. submitting: a goroutine is passing them on.
	requests   []*api.Request
	submitting bool
	out        outgoing
	// fetchSession has the memory of the gateway's fetch and share sessions.
	fetchSession *budget.Lease
	// tailing: the connection counts in Server.tailers.
	tailing bool
	// active is when a frame last arrived, or the client last took some bytes.
	active env.Time
	// alarm calls ring at alarmAt. That is no later than the gateway's wakeAt, or closeAt, which is the
	// end of the time for draining and flushing.
	alarm                    *time.Timer
	alarmAt, wakeAt, closeAt env.Time
	// others has the reader, and awaitListing, which may get its memory just as the connection ends.
	others sync.WaitGroup
}

func newConn(s *Server, socket session.Socket) *conn {
	c := &conn{server: s, socket: socket, done: make(chan struct{}), active: s.now(), wakeAt: timers.Never, closeAt: timers.Never}
	c.flushes = make(chan struct{})
	c.room.L, c.work.L = &c.mu, &c.mu
	c.out.memory, c.fetchSession = s.cfg.Budgets.NewUnsent(c.evict), s.cfg.Budgets.Sessions.Pinned()
	c.out.listings = s.cfg.Budgets.NewListings(c.evict)
	return c
}

// run returns when the connection has ended, and has given its memory back.
func (c *conn) run() {
	c.locked(func() { c.alarm, c.alarmAt = time.AfterFunc(idleTime, c.ring), c.active+env.Time(idleTime) })
	defer context.AfterFunc(c.server.stopped, func() { c.locked(func() { c.windDown(flushing, drainTime) }) })()
	c.others.Go(c.read)
	c.write()
	c.close()
	c.others.Wait()
	c.alarm.Stop()
	for _, q := range c.gateway.Undelivered() { // needs no mutex, because a closed connection leaves its gateway alone
		c.session.Submit(q)
	}
	for _, f := range c.frames {
		f.lease.Release() // the bytes stay out of the pool, because the node may still read them
	}
	c.locked(func() {
		c.out.memory.Release()
		c.out.listings.Release()
		c.fetchSession.Release()
		c.setTailing(false)
	})
}

func (c *conn) locked(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

// answer takes a response of the node, usually on the node's goroutine.
func (c *conn) answer(r *api.Response) { c.take(r, nil) }

// take implements session.Client.Take.
func (c *conn) take(r *api.Response, memory []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.phase < flushing {
		c.out.given = memory
		c.gateway.Answer(c.server.now(), c.withinBudget(r))
		if c.out.given != nil {
			c.server.pool.Put(new(c.out.given))
			c.out.given = nil
		}
		c.collect()
		c.notify()
	}
}

// collect takes the gateway's output. The caller holds the mutex.
func (c *conn) collect() {
	out := c.gateway.Take()
	c.requests = append(c.requests, out.Requests...)
	c.out.add(out)
	c.setTailing(c.gateway.IsTailing())
	for len(c.frames) > c.gateway.Unanswered() {
		c.frames[0].free(c.server.pool)
		c.frames[0], c.frames = frame{}, c.frames[1:]
	}
	c.wakeAt = out.WakeAt
	c.ringBy(c.wakeAt)
	if out.Err != nil {
		c.report(out.Err)
		c.sentAway = errors.Is(out.Err, kafka.ErrElsewhere)
		c.windDown(flushing, drainTime)
	}
}

// notify wakes the goroutines that can go on. The caller holds the mutex.
func (c *conn) notify() {
	if c.hasWork() || c.isOver() {
		c.work.Signal()
	}
	if c.paused && !c.mustPause() {
		c.room.Signal()
	}
}

// submit passes the waiting requests to the node, unless the other goroutine is doing so. The caller
// holds the mutex. submit releases it meanwhile, because the session may block, or answer at once.
func (c *conn) submit() {
	for len(c.requests) > 0 && !c.submitting && c.phase != closed {
		q := c.requests[0]
		c.requests[0], c.requests, c.submitting = nil, c.requests[1:], true
		c.mu.Unlock()
		_, running := c.session.Submit(q)
		c.mu.Lock()
		if c.submitting = false; !running {
			c.windDown(flushing, drainTime)
		}
	}
}

// ringBy makes the alarm ring at the given time, or earlier. The caller holds the mutex.
func (c *conn) ringBy(at env.Time) {
	if at < c.alarmAt && c.phase != closed {
		c.alarmAt = at
		c.alarm.Reset(time.Duration(at - c.server.now()))
	}
}

// ring wakes the gateway, or closes a connection whose time is up.
func (c *conn) ring() {
	c.mu.Lock()
	now := c.server.now()
	if c.wakeAt <= now && c.phase < flushing {
		c.gateway.Wake(now)
		c.collect()
		c.notify()
	}
	// A client that waits for an answer is not idle. But a paused reader cannot tell if it is still there.
	if len(c.frames) > 0 && c.out.unwritten == 0 && !c.paused {
		c.active = now
	}
	end := min(c.closeAt, c.active+env.Time(idleTime))
	if end > now {
		c.alarmAt = timers.Never
		c.ringBy(min(end, c.wakeAt))
	}
	c.mu.Unlock()
	if end <= now {
		c.close()
	}
}

// windDown enters a later phase, and limits the time that the connection has left. The caller holds
// the mutex.
func (c *conn) windDown(to phase, within time.Duration) {
	if c.phase < flushing && to >= flushing {
		close(c.flushes)
	}
	c.phase, c.closeAt = max(c.phase, to), min(c.closeAt, c.server.now()+env.Time(within))
	if c.phase >= flushing {
		c.wakeAt = timers.Never
	}
	c.ringBy(c.closeAt)
	c.notify()
}

// close ends whatever the two goroutines wait for, except the session.
func (c *conn) close() {
	c.locked(func() {
		if c.phase != closed {
			c.windDown(closed, 0)
			close(c.done)
			if c.gateway.IsNew() && (c.sentAway || c.server.stopped.Err() != nil) {
				resetOnClose(c.socket)
			}
		}
	})
	_ = c.socket.Close() // fails only if it is closed already
}

func (c *conn) evict() {
	c.report(budget.ErrStalled)
	c.close()
}

func (c *conn) report(why error) {
	c.reported.Do(func() { c.server.cfg.Report("a Kafka connection is closed", c.socket.Client.Address, why.Error()) })
}
