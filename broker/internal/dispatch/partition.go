package dispatch

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/timers"
	"github.com/reprise-mq/reprise/broker/trace"
)

// Log is the log of a partition that this node leads.
type Log interface {
	// Propose appends encoded changes. It calls done when they are applied, or have failed. OVERLOADED
	// comes during the call, and means that nothing was appended.
	Propose(changes []byte, done func(*api.Error))
	// CheckSpace returns an error if disks are too full for further deliveries.
	CheckSpace() *api.Error
	// ConfirmGroup calls done when Dispatcher.Config has all changes from before the call. It fails unless the
	// coordinator lists the partition for the request's group.
	ConfirmGroup(q *api.AcquireRequest, done func(*api.Error))
	NotLeader() *api.Error
	// TraceMark reports an event.
	TraceMark(name string)
	// Trace reports an event, and adds the partition to it.
	Trace(trace.Event)
	Mail
}

// Readers reads that log, as fetch.Partition does.
type Readers interface {
	State() *partition.State
	AppendedBytes() int64
	Fetch(client env.Endpoint, q *api.FetchRequest, answer func(response *api.Response, memory []byte))
	ListOffsets(q *api.ListOffsetsRequest, answer func(*api.Response))
}

// Partition serves the share groups of one partition, until the leader steps down.
type Partition struct {
	dispatcher *Dispatcher
	log        Log
	readers    Readers
	// draft has the applied shares with all changes that are under way. It is nil until the first entry is
	// applied, and after Close. The requests that come before that entry are deferred.
	draft    *share.Table
	deferred []func()
	pending  entry
	// lingers: pending waits for a read, so that acknowledgements and the deliveries for which they have
	// made room need only one sync.
	lingers bool
	schedule
	// holders has a timer for each client and group, if the client may hold locks of that group. The timer waits in
	// expiries, and is due no later than the first of those locks ends.
	holders  byClient[string, *timers.Timer]
	expiries timers.Queue
	// couriers has the groups with waiting letters.
	couriers map[string]*courier
	// recordBytes and batchBytes are the averages of the last read, or 0.
	recordBytes, batchBytes int
	due, starved, closed    bool
}

// entry has encoded changes, and the functions that wait for their outcome.
type entry struct {
	changes []byte
	counts  share.Counts
	waiting []func(*api.Error)
	// lingered: a read has ended since the first change, so the entry waits for no other.
	lingered bool
}

// Open begins to serve a partition, with an entry that revokes all locks. Their members cannot acknowledge
// them, because Kafka's clients do not repeat acknowledgements at a new leader. Once that entry is applied,
// no change of an earlier draft can follow.
func (d *Dispatcher) Open(log Log, readers Readers) *Partition {
	p := &Partition{dispatcher: d, log: log, readers: readers, schedule: newSchedule()}
	d.partitions = append(d.partitions, p)
	if slices.ContainsFunc(readers.State().Shares().All(), hasLocks) {
		log.TraceMark("share locks revoked")
	}
	p.pending.changes = (&share.Change{Kind: share.Revoke}).Append(nil)
	p.then(func(e *api.Error) {
		if e == nil && !p.closed {
			p.draft = readers.State().Shares().Clone()
			p.takeOverLetters()
			p.wake()
		}
	})
	p.wake()
	return p
}

// Close refuses all that is not proposed yet.
func (p *Partition) Close() {
	pending, queues := p.pending, p.allQueues()
	p.closed, p.draft, p.pending, p.schedule = true, nil, entry{}, newSchedule()
	p.couriers = nil
	p.finish(&pending, p.log.NotLeader())
	p.resume()
	for _, q := range queues {
		q.close(p.log.NotLeader())
	}
}

// Closed reports whether the partition has to be opened anew.
func (p *Partition) Closed() bool { return p.closed }

// Look tells the partition that there may be new records, or room for a proposal.
func (p *Partition) Look() {
	if len(p.queues)+len(p.pending.changes) > 0 {
		p.wake()
	}
}

func (p *Partition) wake() {
	if !p.due {
		p.due, p.dispatcher.due = true, append(p.dispatcher.due, p)
	}
}

func (p *Partition) flush() {
	if p.due = false; p.draft != nil {
		p.resume()
		p.serveQueues()
	}
	if !p.due && !p.lingers {
		p.propose()
	}
}

// admit calls do when a request may change the draft. Requests keep their order.
func (p *Partition) admit(refuse func(*api.Error), do func()) {
	waits := p.draft == nil || len(p.deferred) > 0
	switch {
	case !waits && p.makeRoom():
		do()
	case p.closed:
		refuse(p.log.NotLeader())
	case waits && len(p.deferred) < p.dispatcher.Limits.Proposals:
		p.deferred = append(p.deferred, func() { p.admit(refuse, do) })
	default:
		refuse(api.Errorf(api.Code_OVERLOADED, "too many changes of share groups wait for the partition's log; retry after a pause"))
	}
}

func (p *Partition) resume() {
	deferred := p.deferred
	p.deferred = nil
	for _, do := range deferred {
		do()
	}
}

// makeRoom reports whether the pending entry takes another change. It proposes a full one.
func (p *Partition) makeRoom() bool {
	limit := p.dispatcher.Limits.ShareEntryBytes
	if len(p.pending.changes) >= limit {
		p.propose()
	}
	return !p.closed && len(p.pending.changes) < limit
}

// change applies a change to the draft, and adds it to the pending entry.
func (p *Partition) change(c *share.Change) *api.Error {
	if c.Kind == share.Update || c.Kind == share.Reset {
		c.KeepsLetters = p.keepsLetters(c.Group)
	}
	counts, e := p.draft.Apply(c)
	if e == nil {
		p.pending.changes = c.Append(p.pending.changes)
		p.followUp(c, &counts)
		add(&p.pending.counts, &counts)
		if q := p.queues[c.Group]; q != nil {
			q.markDue()
		}
		p.wake()
	}
	return e
}

// decide is change for an update that the leader has derived from the draft.
func (p *Partition) decide(c *share.Change) {
	c.Kind, c.Limit = share.Update, int32(p.dispatcher.Config(c.Group).DeliveryLimit)
	if e := p.change(c); e != nil {
		panic("dispatch: the draft refuses its own change: " + e.Error())
	}
}

// then calls a function with the outcome of the pending entry, which must have a change.
func (p *Partition) then(done func(*api.Error)) { p.pending.waiting = append(p.pending.waiting, done) }

// propose proposes the pending entry. If raft has no room, it stays pending, because the draft builds on it.
func (p *Partition) propose() {
	if len(p.pending.changes) == 0 {
		return
	}
	proposed := p.pending
	p.pending = entry{}
	p.log.Propose(proposed.changes, func(e *api.Error) {
		if e.GetCode() == api.Code_OVERLOADED {
			p.pending = proposed
			return
		}
		if p.finish(&proposed, e); e != nil {
			p.Close()
		}
	})
}

func (p *Partition) finish(n *entry, e *api.Error) {
	if e == nil {
		add(&p.dispatcher.counts, &n.counts)
		if n.counts[share.Exhaust] > 0 {
			p.log.TraceMark("share record out of deliveries")
		}
	}
	for _, done := range n.waiting {
		done(e)
	}
}

func add(sum, more *share.Counts) {
	for action, n := range more {
		sum[action] += n
	}
}
