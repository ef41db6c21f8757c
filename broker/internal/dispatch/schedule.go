package dispatch

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// schedule has the queues of a partition, and says which of them are served next. A partition may have a
// thousand, so a request or a tick visits only those for which something may have changed.
type schedule struct {
	// queues has the groups with waiting members. opened counts all that it has had.
	queues map[string]*queue
	opened uint64
	// dueQueues are served by the partition's next flush.
	dueQueues []*queue
	// behind has the queues that were left with records which nobody holds. A config or a limit of the node may
	// keep those from the waiters. Nothing announces its change, so the next tick tries again.
	behind map[*queue]bool
	// seen is the log as of the last flush.
	seen extent
}

// extent has the offsets of a log that decide what members can get.
type extent struct{ start, stable, end api.Offset }

func newSchedule() schedule {
	return schedule{queues: make(map[string]*queue), behind: make(map[*queue]bool)}
}

func (p *Partition) queueOf(group string) *queue {
	if p.queues[group] == nil {
		p.opened++
		p.queues[group] = &queue{partition: p, group: group, number: p.opened}
	}
	return p.queues[group]
}

// allQueues returns the queues, the oldest first.
func (s *schedule) allQueues() []*queue {
	var all []*queue
	for _, group := range slices.Sorted(maps.Keys(s.queues)) {
		all = append(all, s.queues[group])
	}
	slices.SortFunc(all, olderFirst)
	return all
}

func olderFirst(a, b *queue) int { return cmp.Compare(a.number, b.number) }

// wake has the queue served by the next Flush.
func (q *queue) wake() {
	q.markDue()
	q.partition.wake()
}

// markDue has the queue served whenever its partition is woken.
func (q *queue) markDue() {
	if !q.due {
		q.due = true
		q.partition.dueQueues = append(q.partition.dueQueues, q)
	}
}

func (s *schedule) retryQueues() {
	//detvet:allow maporder serveQueues sorts them
	for q := range s.behind {
		q.markDue()
	}
}

// serveQueues serves the queues that are due, and drops those that are empty. New records concern all queues.
func (p *Partition) serveQueues() {
	state := p.readers.State()
	now := extent{state.LogStart(), state.Stable(), state.End()}
	if now != p.seen {
		p.seen = now
		//detvet:allow maporder they are sorted below
		for _, q := range p.queues {
			q.markDue()
		}
	}
	due := p.dueQueues
	slices.SortFunc(due, olderFirst)
	for _, q := range due {
		q.due = false
		delete(p.behind, q)
		q.serve()
		// A waiter that the queue has refused may wake it after a new queue has taken its place.
		if len(q.waiters) == 0 && !q.busy && p.queues[q.group] == q {
			delete(p.queues, q.group)
		}
	}
	// The queues that have become due meanwhile stay listed. The list keeps its memory, because a request
	// for many partitions would otherwise allocate in each. Close has replaced the list.
	if !p.closed {
		p.dueQueues = slices.Delete(p.dueQueues, 0, len(due))
	}
}
