package audit

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// maxPendingBytes limits the lines that wait for an answer. Beyond it, a change is logged as Unknown at once.
	maxPendingBytes = 16 << 20
	// retryTime is how long a retriable error waits for the gateway's next attempt, whose pauses are far shorter.
	retryTime = 2 * time.Second
	// orphanTime is how long a change waits for its answer if its client has gone.
	orphanTime = time.Minute
)

// change is an administrative request whose lines wait for its outcome.
type change struct {
	trail   *Trail
	request description
	// line has what all lines of the request share.
	line Line
	// id is the one that the client gave to the request.
	id uint64
	// retries is nil unless the gateway repeats the request after a retriable error. All attempts have the same.
	retries any
	// succeeded, if not nil, is called when the node has answered without an error.
	succeeded func()
	// since is when the latest attempt began or ended. last is its error, or nil while it has no answer.
	since time.Time
	last  *api.Error
	// inDoubt: an attempt may have had an effect, although it has ended with an error.
	inDoubt bool
}

func (c *change) size() int { return c.line.size() + c.request.size() }

func (c *change) isOverdue(now time.Time) bool {
	if c.last != nil {
		return now.Sub(c.since) >= retryTime
	}
	return c.trail.closed.Load() && now.Sub(c.since) >= orphanTime
}

// pending has the changes of a node that lack an outcome. They do not belong to a session, because a client may
// leave before its answer.
type pending struct {
	write func(Line)
	// count is len(sent). It spares all other answers the mutex.
	count atomic.Int64

	mu sync.Mutex
	// sent has the changes that the node is working on, by the ids that the node knows them by.
	sent map[uint64]*change
	// paused has those between two attempts, by change.retries.
	paused map[any]*change
	bytes  int // of both; at most maxPendingBytes
}

func (p *pending) init(write func(Line)) {
	p.write = write
	p.sent = make(map[uint64]*change)
	p.paused = make(map[any]*change)
}

// add notes that a request goes to the node, and replaces its id with a random one. Otherwise a client could
// send a second request with the same id, and have that one's error logged as the outcome.
func (p *pending) add(c *change, q *api.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if earlier := p.paused[c.retries]; earlier != nil {
		delete(p.paused, c.retries)
		p.bytes -= earlier.size()
		c.inDoubt = earlier.inDoubt
	}
	if p.bytes+c.size() > maxPendingBytes {
		c.writeLines(p.write, Unknown, nil)
		return
	}

	c.id = q.Id
	c.since = time.Now()
	q.Id = rand.Uint64()
	p.sent[q.Id] = c
	p.bytes += c.size()
	p.count.Add(1)
}

// Answered looks at each answer of the node to a client. If the answer ends a change, Answered writes the
// change's lines, and puts the client's id back.
func (l *Log) Answered(r *api.Response) {
	if l == nil || l.pending.count.Load() == 0 {
		return
	}
	p := &l.pending
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.sent[r.GetId()]
	if c == nil {
		return
	}
	delete(p.sent, r.Id)
	p.count.Add(-1)
	r.Id = c.id

	code := r.GetError().GetCode()
	// An answer that meta has recorded holds for all attempts.
	c.inDoubt = code != api.Code_OK && !r.Recorded && (c.inDoubt || !code.Definite())
	if c.retries != nil && code.Retriable() && !r.Recorded {
		c.since = time.Now()
		c.last = &api.Error{Code: code}
		p.paused[c.retries] = c
		return
	}
	p.bytes -= c.size()
	if code == api.Code_NOT_LEADER && !c.inDoubt {
		return // the client is only sent to another node, which will log the change
	}
	c.finish(p.write, r)
}

// giveUp writes the lines of some changes with what is known of them.
func (p *pending) giveUp(selected func(*change) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var ended []*change
	for id, c := range p.sent {
		if selected(c) {
			delete(p.sent, id)
			p.count.Add(-1)
			c.inDoubt = true
			ended = append(ended, c)
		}
	}
	for key, c := range p.paused {
		if selected(c) {
			delete(p.paused, key)
			ended = append(ended, c)
		}
	}
	slices.SortFunc(ended, func(a, b *change) int { return a.since.Compare(b.since) })
	for _, c := range ended {
		p.bytes -= c.size()
		c.finish(p.write, &api.Response{Error: c.last})
	}
}

func (c *change) finish(write func(Line), r *api.Response) {
	switch {
	case c.inDoubt:
		c.writeLines(write, Unknown, r)
	case c.line.Action == fenceProducer && r.GetInitTransactor().GetEpoch() == 0:
		// The id was new or the request was refused, so nobody was fenced. Applications do both all the time.
	case r.Error != nil:
		c.writeLines(write, Failed, r)
	default:
		c.writeLines(write, OK, r)
		if c.succeeded != nil {
			c.succeeded()
		}
	}
}

// writeLines writes a line for each item of the change. r is nil if there is no answer.
func (c *change) writeLines(write func(Line), outcome Outcome, r *api.Response) {
	line := c.line
	line.Outcome = outcome
	if e := r.GetError(); e != nil {
		line.Error = e.Code.String()
	}
	for _, item := range c.request.itemsAfter(outcome, r) {
		line.Resource = item.resource
		line.Details = item.details
		write(line)
	}
}
