// Package dispatch is the work of partitions' leaders for share groups. It chooses records for the members
// that wait, takes their acknowledgements, ends their locks, and writes their dead letters.
//
// Each decision is a share.Change. The leader applies it at once to a draft of the partition's shares, so
// that the next decision can build on it, and proposes all changes of a burst as one entry. It never confirms
// a change or sends a record before that entry is committed.
package dispatch

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/timers"
	"github.com/reprise-mq/reprise/broker/trace"
)

// maxNodeShares is the number of shares on a node from which it creates no more.
const maxNodeShares = 100_000

// Dispatcher serves share groups in all partitions that a node leads.
type Dispatcher struct {
	Clock  env.Clock
	Timers Timers
	Jobs   Jobs
	Trace  trace.Sink
	Limits *limits.Node
	Config func(group string) meta.GroupConfig
	// MaxBytes is the size of the records that are being read or wait for a commit, from which no further
	// read begins.
	MaxBytes int
	// Shares and StateBytes are the number and the size of the shares in all replicas. The node measures them.
	Shares, StateBytes int

	partitions []*Partition
	// due have work for the next Flush, and starved wait for memory. Each lists a partition at most once.
	due, starved []*Partition
	// late are the waiters whose time is up. timeUp: one was added since the last Flush.
	late   []*waiter
	timeUp bool
	// unclaimed are the waiters that a read has not served since the last Flush.
	unclaimed []*waiter
	// waiters has all that stand in queues.
	waiters byClient[*waiter, bool]
	// held is what MaxBytes limits.
	held   int
	counts share.Counts

	// letterBytes is the memory of dead letters that are being written. couriers wait for that to fall, and
	// couriersTimer starts them.
	letterBytes   int
	couriers      []*courier
	couriersTimer timers.Timer
	reports       reports
}

// Timers runs timers that can be stopped.
type Timers interface {
	Start(t *timers.Timer, wait env.Time)
	Stop(t *timers.Timer)
}

// Counts returns what this node has done with records as their leader, since its start.
func (d *Dispatcher) Counts() share.Counts { return d.counts }

// Flush serves the waiting members, and proposes the changes. The node calls it after a burst of events.
func (d *Dispatcher) Flush() {
	if len(d.due) == 0 && !d.timeUp {
		return
	}
	d.flushPartitions()
	for i := 0; i < len(d.unclaimed); i++ {
		for d.unclaimed[i].offer() {
			d.flushPartitions()
		}
	}
	clear(d.unclaimed)
	d.unclaimed = d.unclaimed[:0]
	d.timeUp = false
	d.late = slices.DeleteFunc(d.late, (*waiter).giveUp)
}

func (d *Dispatcher) flushPartitions() {
	for i := 0; i < len(d.due); i++ {
		d.due[i].flush()
	}
	clear(d.due)
	d.due = d.due[:0]
}

// Tick ends the locks whose time is up, and retries what has been held up. It does not depend on the clocks
// of raft groups, which are slow while these are quiescent.
func (d *Dispatcher) Tick() {
	d.partitions = slices.DeleteFunc(d.partitions, (*Partition).Closed)
	for _, p := range d.partitions {
		p.expire()
		p.retryQueues()
		p.lingers = false
		p.Look()
	}
}

// Drop ends the waits and the locks of a client that is gone.
func (d *Dispatcher) Drop(client env.Endpoint) {
	//detvet:allow maporder each leaves its queues, and nothing is sent
	for w := range d.waiters[client] {
		w.leave()
	}
	for _, p := range d.partitions {
		p.release(client)
	}
}

// Backlog reports the work that has begun and not finished.
func (d *Dispatcher) Backlog(note func(what string, amount int)) {
	note("bytes of records for share groups", d.held)
	note("bytes of dead letters", d.letterBytes)
	for _, p := range d.partitions {
		note("unproposed changes of shares", len(p.pending.changes)+len(p.deferred))
		for _, q := range p.allQueues() {
			note("waiting fetches", len(q.waiters))
		}
	}
}

// VisitWaiting calls visit with the client of each waiter in each queue.
func (d *Dispatcher) VisitWaiting(visit func(client env.Endpoint)) {
	for _, p := range d.partitions {
		for _, q := range p.allQueues() {
			for _, w := range q.waiters {
				visit(w.client)
			}
		}
	}
}

// hasMemory reports whether a partition may begin a read. If not, it is woken when memory is freed.
func (d *Dispatcher) hasMemory(p *Partition) bool {
	if d.held < d.MaxBytes {
		return true
	}
	if !p.starved {
		p.starved, d.starved = true, append(d.starved, p)
	}
	return false
}

func (d *Dispatcher) free(bytes int) {
	if d.held -= bytes; d.held >= d.MaxBytes {
		return
	}
	for _, p := range d.starved {
		p.starved = false
		p.wake()
	}
	d.starved = nil
}

func (d *Dispatcher) checkNewShare() *api.Error {
	if d.Shares >= maxNodeShares {
		return api.Errorf(api.Code_GROUPS_FULL, "the node's partitions have %d share groups in all; delete those that are not used any more", d.Shares)
	}
	return nil
}

// byClient has a map for each client. No such map is empty.
type byClient[K comparable, V any] map[env.Endpoint]map[K]V

func (b *byClient[K, V]) put(client env.Endpoint, key K, value V) {
	if *b == nil {
		*b = make(byClient[K, V])
	}
	if (*b)[client] == nil {
		(*b)[client] = make(map[K]V)
	}
	(*b)[client][key] = value
}

func (b *byClient[K, V]) remove(client env.Endpoint, key K) {
	delete((*b)[client], key)
	if len((*b)[client]) == 0 {
		delete(*b, client)
	}
}
