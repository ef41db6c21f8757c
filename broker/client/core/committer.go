package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// CommitPosition is an offset to commit: the offset of the next record to read.
type CommitPosition struct {
	TopicPartition
	Offset api.Offset
	// Metadata is stored with the offset; up to 4096 bytes of UTF-8.
	Metadata string
}

// committer commits three kinds of offsets:
//   - offsets that the application asks to commit, or that a transaction stages,
//   - start offsets, chosen by ConsumerOptions.Reset, for partitions without a committed offset,
//   - with AutoCommit, the positions up to which records are processed.
//
// One commit runs at a time, in the order of the requests.
type committer struct {
	*consumerBase
	member *membership
	starts *startOffsets

	// inFlight: a commit has no result yet.
	inFlight bool
	// sequence is the number of the last commit. The coordinator refuses late copies of older ones.
	sequence uint64
	// queue holds the commits that the application asked for.
	queue []queuedCommit
	// autoCommitAt is when to commit the processed records next.
	autoCommitAt env.Time
	failures     int
}

// queuedCommit is a commit that waits for its turn. Its positions are chosen when its turn comes.
type queuedCommit struct {
	positions func() []position
	done      func(*api.Error)
	// transactor is set if the offsets count only when its transaction commits.
	transactor *api.Transactor
	// observe is like ConsumerEvents.Committing, and may be nil.
	observe func([]CommitPosition) func(Result)
}

// maxCommits bounds the waiting commits.
const maxCommits = 1024

// isIdle reports whether no commit is in flight or waits.
func (c *committer) isIdle() bool { return !c.inFlight && len(c.queue) == 0 }

func (c *committer) enqueue(q queuedCommit) {
	if len(c.queue) >= maxCommits {
		c.client.callInNextFlush(func() {
			q.done(api.Errorf(api.Code_OVERLOADED, "group %q has %d commits waiting, the bound; wait for some to end", c.options.Group, maxCommits))
		})
		return
	}
	c.queue = append(c.queue, q)
	c.resume()
}

// pump starts the next commit.
func (c *committer) pump(now env.Time) {
	if c.inFlight {
		return
	}
	if len(c.queue) > 0 {
		next := c.queue[0]
		c.queue = c.queue[1:]
		c.send(next.positions(), c.options.Session, next)
		return
	}
	if list := c.starts.chosenOffsets(now); len(list) > 0 {
		c.commit(list, c.options.Session, func(err *api.Error) { c.starts.chosenCommitted(list, err) })
		return
	}
	if c.options.AutoCommit <= 0 {
		c.autoCommitAt = never
		return
	}
	if now < c.autoCommitAt {
		return
	}
	c.autoCommitAt = now + c.options.AutoCommit
	if list := uncommitted(c.member.assignment.partitions); len(list) > 0 {
		c.commit(list, c.options.Session, c.autoCommitted)
	}
}

// autoCommitted handles the result of an automatic commit. After a failure, the next attempt does
// not wait for the whole interval.
func (c *committer) autoCommitted(err *api.Error) {
	if err == nil {
		c.failures = 0
		return
	}
	c.failures++
	c.autoCommitAt = min(c.autoCommitAt, c.retryTime(c.failures))
	c.reportError(err)
}

// commit sends a commit, and passes its result to done. A commit without positions succeeds without
// a request.
func (c *committer) commit(list []position, timeout env.Time, done func(*api.Error)) {
	c.send(list, timeout, queuedCommit{done: done, observe: c.events.Committing})
}

func (c *committer) send(list []position, timeout env.Time, q queuedCommit) {
	request := &api.CommitOffsetsRequest{
		Group: c.options.Group, Instance: c.options.Instance, Member: c.member.id, Epoch: c.member.epoch, Sequence: c.sequence + 1,
		Transactor: q.transactor,
	}
	for _, p := range list {
		if p.partition.removed {
			err := notOwned(c.options.Group, p.partition.key)
			c.endLater(func() { q.done(err) })
			return
		}
		request.Offsets = append(request.Offsets, &api.GroupOffset{
			Partition: groupPartition(p.partition.key), Offset: int64(p.offset), Metadata: p.metadata,
		})
	}
	if len(list) == 0 {
		c.endLater(func() { q.done(nil) })
		return
	}
	membership, observe := c.member.ended, q.notify(list)
	if q.transactor != nil {
		list = nil // the answer commits nothing
	}
	c.inFlight = true
	c.sequence++
	c.client.CommitOffsets(request, timeout, func(r Result) {
		observe(r)
		c.inFlight = false
		c.handleResult(list, membership == c.member.ended, r.Err)
		if c.checkLease(c.now()); membership != c.member.ended {
			// Lost must come first, or the application would act on the result as if it were still the owner.
			c.endLater(func() { q.done(r.Err) })
			return
		}
		q.done(r.Err)
		c.resume()
	})
}

func notOwned(group string, p TopicPartition) *api.Error {
	return api.Errorf(api.Code_MEMBER_FENCED, "the member of group %q does not own %q partition %d; commit what it owns", group, p.Topic, p.Partition)
}

// endLater completes a commit by running the callback in the next Flush.
// Until then the commit counts as in flight, so that commits complete in order.
func (c *committer) endLater(then func()) {
	c.inFlight = true
	c.client.callInNextFlush(func() {
		c.inFlight = false
		then()
		c.resume()
	})
}

// notify calls the observer, if set, with the offsets about to be committed. It
// returns a callback to call with the result of the commit.
func (q queuedCommit) notify(list []position) func(Result) {
	if q.observe == nil {
		return func(Result) {}
	}
	var offsets []CommitPosition
	for _, p := range list {
		offsets = append(offsets, CommitPosition{p.partition.key, p.offset, p.metadata})
	}
	return q.observe(offsets)
}

// handleResult applies the result of a commit. It ignores an error if the membership has ended
// since the commit was sent, because the error says nothing about a new membership.
func (c *committer) handleResult(list []position, sameMembership bool, err *api.Error) {
	switch {
	case err == nil:
		for _, p := range list {
			p.partition.committed = p.offset
		}
	case !sameMembership:
	case err.Code == api.Code_MEMBER_FENCED:
		// The assignment changed, and the member has not heard of it yet.
		c.member.heartbeatSoon()
	case err.Code == api.Code_UNKNOWN_MEMBER:
		c.member.end(false)
	case err.Code == api.Code_FENCED_INSTANCE:
		c.member.fence(err)
	}
}
