package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

const (
	// coalescingInterval is about what a produce takes anyway on a machine whose cores are full.
	coalescingInterval = 8 * env.Millisecond
	// A client with maxCoalescedBytes in unanswered produces, or in the answer to a fetch, is not delayed.
	// Java's client allows five requests, and a batch that cannot grow has at least 8 KiB. So its window is
	// larger than this whenever a delay would limit its rate.
	maxCoalescedBytes = 32 << 10
	// tailingTime is how long a consumer counts as tailing after it has read to the end of the log.
	tailingTime = 100 * env.Millisecond
	// A produce is late if it comes replyTime after another, with no answer between them. That shows a
	// client that does not wait for answers.
	replyTime = 3 * env.Millisecond
	// A late produce earns lateCredit, and each delay costs 1. So delays go on only while a late produce
	// comes during one in six of them.
	lateCredit, maxCredit = 6, 48
)

// Coalescing is how a node that is short of CPU delays small requests. They reach it when the wall clock
// shows a multiple of Interval, so that the requests of all connections, at all nodes, share wake-ups,
// messages and syncs. The zero value delays nothing.
type Coalescing struct {
	Interval env.Time
	// ProduceBytes is the size of a connection's unanswered produces from which they are no longer delayed.
	ProduceBytes int
	// ReplyTime is how long after an unanswered produce the next one counts as late.
	ReplyTime env.Time
	// wall is the current time of the wall clock.
	wall env.Time
	// fetches are delayed as well as produces.
	fetches bool
}

// NewCoalescing returns what a node does at a time of its wall clock. If fetches are delayed too, the interval
// is exactly twice as long, so that it stays in step with that of other nodes.
func NewCoalescing(wall env.Time, fetches bool) Coalescing {
	c := Coalescing{Interval: coalescingInterval, ProduceBytes: maxCoalescedBytes, ReplyTime: replyTime, wall: wall, fetches: fetches}
	if fetches {
		c.Interval *= 2
	}
	return c
}

// delay returns the time until the wall clock is phase past a multiple of the interval.
func (c Coalescing) delay(phase env.Time) env.Time {
	return (c.Interval + phase - c.wall%c.Interval) % c.Interval
}

// coalescer finds out whether a client gains larger batches from a delay. That holds for a producer that
// keeps sending without an answer, and for a consumer at the end of the log.
type coalescer struct {
	// until is when the delayed requests go to the node, or 0.
	until env.Time
	// sending: a produce has arrived since the latest answer. since is when the first, or the latest
	// late one, came.
	sending bool
	since   env.Time
	// credit is how many more times produces may be delayed, from 0 to maxCredit.
	credit int
	// tailingUntil is 0 unless the latest fetch is recent, got a few records, and left none behind.
	tailingUntil env.Time
}

// IsTailing reports whether the client reads a few records at a time, as they are written. It is
// false without Config.Coalescing.
func (c *Conn) IsTailing() bool { return c.coalescer.tailingUntil != 0 }

// coalesce decides whether the newest request waits. A request that may not wait ends the delay of earlier ones.
func (c *Conn) coalesce(x *exchange) {
	if c.cfg.Coalescing == nil {
		return
	}
	k, how := &c.coalescer, c.cfg.Coalescing()
	switch {
	case how.Interval > 0 && c.isSmallProduce(x, how.ProduceBytes):
		if k.noteProduce(c.now, how.ReplyTime); k.until == 0 && k.credit > 0 {
			k.until, k.credit = c.now+how.delay(0), k.credit-1
		}
	case how.fetches && c.isTailingFetch(x, how.Interval):
		k.until = c.now + how.delay(how.Interval/2) // by then, the produces are usually committed
	default:
		k.release()
	}
}

// isSmallProduce is false in a transaction, whose commit waits for its produces.
func (c *Conn) isSmallProduce(x *exchange, limit int) bool {
	q, ok := x.request.(*kmsg.ProduceRequest)
	return ok && q.TransactionID == nil && len(c.exchanges) < maxExchanges && c.Held() < limit
}

// isTailingFetch is false unless the fetch allows a wait of that length.
func (c *Conn) isTailingFetch(x *exchange, wait env.Time) bool {
	q, ok := x.request.(*kmsg.FetchRequest)
	return ok && c.IsTailing() && len(c.exchanges) == 1 && q.MinBytes > 0 && env.Time(q.MaxWaitMillis)*env.Millisecond >= wait
}

func (k *coalescer) noteProduce(now, reply env.Time) {
	switch {
	case !k.sending:
		k.sending, k.since = true, now
	case now-k.since >= reply:
		k.since, k.credit = now, min(k.credit+lateCredit, maxCredit)
	}
}

// noteTailing is called at the end of a fetch.
func (f *fetcher) noteTailing() {
	c, readAll := f.x.conn, !f.last && f.room > 0 && f.x.resumeAt == 0
	c.coalescer.tailingUntil = 0
	if readAll && 0 < f.bytes && f.bytes < maxCoalescedBytes && c.cfg.Coalescing != nil {
		c.coalescer.tailingUntil = c.now + tailingTime
	}
}

// release ends the delay. Further produces have to earn their credit again.
func (k *coalescer) release() { k.until, k.credit, k.sending = 0, 0, false }

// expire clears the times that have passed.
func (k *coalescer) expire(now env.Time) {
	if now >= k.until {
		k.until = 0
	}
	if now >= k.tailingUntil {
		k.tailingUntil = 0
	}
}

// nextExpiry returns when expire has something to clear, or timers.Never.
func (k *coalescer) nextExpiry() env.Time {
	return min(cmp.Or(k.until, timers.Never), cmp.Or(k.tailingUntil, timers.Never))
}
