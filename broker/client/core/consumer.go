package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

// Consumer is one member of a consumer group. It is a state machine on top of its client, and is
// run by the same driver.
//
// # Ownership
//
// No two members hand out records of a partition at the same time. To ensure this, a member owns
// its partitions only until its lease ends. Each answered heartbeat renews the lease.
//
// The lease lasts for the session timeout, or for the rebalance timeout if that is shorter. The
// member counts from when it sent the heartbeat. The coordinator counts from when the heartbeat
// arrived, which is later. So the member stops before the coordinator reassigns its partitions, if
// their clocks run equally fast.
//
// The coordinator can also revoke a partition by its answer to a heartbeat. The member must release
// the partition within the rebalance timeout. An earlier answer with the revocation may have been
// lost. So the time counts from the last heartbeat whose answer did not revoke the partition.
//
// # Processed records
//
// A poll marks the records of earlier polls as processed, and so does Done. Only processed records
// are committed. A partition is released only while none of its records is being processed: when a
// poll begins, or while it waits. Records that a transaction has polled are processed when it commits.
//
// # Parts
//
// Each part has its own state. A part calls only parts below it, and reaches the Consumer only
// through the functions that Subscribe gives it:
//
//	poller          the poll in progress, and the deadline of the next one
//	revoker         partitions to give up: commit, call Revoked, release
//	committer       commits, one at a time
//	startOffsets    where the group starts in new partitions
//	membership      joins, heartbeats, the lease
//	subscription    the topics
//	assignment      the owned partitions, each with its position and fetches
type Consumer struct {
	consumerBase
	polls        poller
	revocations  revoker
	commits      committer
	starts       startOffsets
	member       membership
	subscription subscription
	assignment   assignment
	// reads is set while the consumer takes part in a transaction.
	reads *transactionReads

	// ownsUntil is the time that was last passed to the Owns callback.
	ownsUntil env.Time
	timer     timers.Timer
	// closed is the callback that was passed to Close.
	closed    func(*api.Error)
	isStopped bool
}

// Subscribe makes a consumer, which starts to join its group immediately.
func (c *Client) Subscribe(options ConsumerOptions, events ConsumerEvents) (*Consumer, *api.Error) {
	options = options.withDefaults()
	texts := append([]string{options.Instance}, options.Topics...)
	if err := checkGroupName(options.Group, texts...); err != nil {
		return nil, err
	}
	if len(options.Topics) == 0 && options.Pattern == nil {
		return nil, api.Errorf(api.Code_INVALID_REQUEST, "group %q subscribes to nothing; give topics or a pattern", options.Group)
	}
	k := &Consumer{client: c, options: options, events: events, fetchBatches: c.fetchPartition}
	k.makeParts()
	k.pump()
	return k, nil
}

// makeParts initializes the consumer's components, and connects them by pointers and callbacks.
func (k *Consumer) makeParts() {
	base, now := &k.consumerBase, k.now()
	k.assignment = assignment{consumerBase: base}
	k.subscription = subscription{consumerBase: base, topics: sortedSet(k.options.Topics), complete: k.options.Pattern == nil, changed: k.member.resubscribe}
	k.member = membership{consumerBase: base, subscription: &k.subscription, assignment: &k.assignment, lost: k.membershipLost}
	k.starts = startOffsets{consumerBase: base, assignment: &k.assignment}
	k.commits = committer{consumerBase: base, member: &k.member, starts: &k.starts, autoCommitAt: now + k.options.AutoCommit}
	k.revocations = revoker{consumerBase: base, member: &k.member, commits: &k.commits}
	k.polls = poller{consumerBase: base, nextBy: now + k.options.PollInterval}
	k.checkLease, k.resume, k.timer.Do = k.member.endIfExpired, k.pump, k.pump
	k.partitionFailed = func(_ TopicPartition, err *api.Error) { k.reportError(err) }
}

// membershipLost is called when the membership ends. It cancels the revocation in progress, and the
// pause before the next request for committed offsets.
func (k *Consumer) membershipLost() {
	k.revocations.cancel()
	k.starts.retryAt = 0
}

// Poll hands out up to max records of the owned partitions (500 if max is not positive). It waits
// until there are any, but not longer than the given time. It marks the records of earlier polls as
// processed. Only one poll may be in progress. After an error, the consumer goes on and retries
// what can be retried.
func (k *Consumer) Poll(max int, wait env.Time, done func([]ConsumedRecord, *api.Error)) {
	if k.reads != nil {
		k.client.callInNextFlush(func() { done(nil, inTransaction(k.options.Group)) })
		return
	}
	k.poll(max, wait, done)
}

func (k *Consumer) poll(max int, wait env.Time, done func([]ConsumedRecord, *api.Error)) {
	var err *api.Error
	switch {
	case k.isStopped || k.closing:
		err = closedConsumer(k.options.Group)
	case k.fatalError != nil:
		err = k.fatalError
	case k.polls.current != nil:
		err = polledTwice(k.options.Group)
	}
	if err != nil {
		k.client.callInNextFlush(func() { done(nil, err) })
		return
	}
	if max <= 0 {
		max = defaultPollRecords
	}
	k.assignment.markProcessed()
	k.polls.current = &pollCall{max: max, deadline: k.now() + maxTime(wait), done: done}
	k.pump()
}

func polledTwice(group string) *api.Error {
	return api.Errorf(api.Code_INVALID_REQUEST, "group %q is polled while a poll is under way; poll again when it has ended", group)
}

// StopPoll ends the poll in progress without records. If the poll already has its records, they are
// still delivered.
func (k *Consumer) StopPoll() {
	if k.polls.current != nil {
		k.polls.end(nil, nil)
		k.pump()
	}
}

// Member is the consumer's member id at the coordinator, 0 while it is not a member.
func (k *Consumer) Member() uint64 { return k.member.id }

// Positions lists the owned partitions, each with the offset of the next record to hand out.
// Partitions without a known position are left out.
func (k *Consumer) Positions() []AssignedPartition {
	var list []AssignedPartition
	for _, p := range k.assignment.partitions {
		if p.announced && p.start != startUnknown {
			list = append(list, AssignedPartition{p.key, p.delivered, p.delivered == p.committed, p.epoch})
		}
	}
	return list
}

// Done says that the application has processed all records that it received. Without Done, these
// records count as processed when the next poll begins.
func (k *Consumer) Done() {
	if !k.isStopped && !k.closing {
		k.assignment.markProcessed()
		k.pump()
	}
}

// Commit commits the processed records. These are the records that were handed out before the last
// poll began, or before Done was called.
func (k *Consumer) Commit(done func(*api.Error)) {
	k.commitLater(func() []position { return uncommitted(k.assignment.partitions) }, done)
}

// CommitOffsets commits positions, all or none. It refuses positions beyond the records that were
// handed out, and positions in partitions that the member does not own. AutoCommit may later raise
// a committed position, but never lowers it.
func (k *Consumer) CommitOffsets(list []CommitPosition, done func(*api.Error)) {
	var chosen []position
	for _, c := range list {
		p, err := k.checkCommit(c)
		if err != nil {
			k.client.callInNextFlush(func() { done(err) })
			return
		}
		chosen = append(chosen, position{p, c.Offset, c.Metadata})
	}
	k.commitLater(func() []position { return chosen }, done)
}

// checkCommit checks whether the consumer may commit a position, and returns the partition.
func (k *Consumer) checkCommit(c CommitPosition) (*ownedPartition, *api.Error) {
	p := k.assignment.get(c.TopicPartition)
	switch {
	case p == nil || p.start == startUnknown:
		return nil, notOwned(k.options.Group, c.TopicPartition)
	case c.Offset < 0 || c.Offset > p.delivered:
		return nil, api.Errorf(api.Code_INVALID_REQUEST, "commit of offset %d in %q partition %d, of which records below %d were handed out; commit no more than that", c.Offset, p.key.Topic, p.key.Partition, p.delivered)
	}
	return p, checkGroupName(k.options.Group, c.Metadata)
}

func (k *Consumer) commitLater(positions func() []position, done func(*api.Error)) {
	if k.isStopped {
		k.client.callInNextFlush(func() { done(closedConsumer(k.options.Group)) })
		return
	}
	if k.reads != nil {
		k.client.callInNextFlush(func() { done(inTransaction(k.options.Group)) })
		return
	}
	k.commits.enqueue(queuedCommit{positions: positions, done: done, observe: k.events.Committing})
}

// Close gives up all partitions as after a revocation, and stops the consumer. The member leaves
// the group, unless it is static. The done callback gets the error of the last commit.
//
// Close does not count the records of the last poll as processed, because the application may have
// failed. An application that has processed them calls Done first.
func (k *Consumer) Close(done func(*api.Error)) {
	if k.isStopped || k.closing {
		k.client.callInNextFlush(func() { done(closedConsumer(k.options.Group)) })
		return
	}
	k.closing, k.closed = true, done
	if k.polls.current != nil {
		k.polls.end(nil, closedConsumer(k.options.Group))
	}
	k.assignment.revokeAll(k.now() + k.options.Rebalance)
	k.pump()
}

func closedConsumer(group string) *api.Error {
	return api.Errorf(api.Code_SHUTTING_DOWN, "the consumer of group %q is closed", group)
}

// pump advances the consumer: it starts any heartbeat, revocation, fetch or commit that is due,
// answers a waiting poll, and sets the timer for the next deadline. It runs after every call from
// the application, every response and every timer.
func (k *Consumer) pump() {
	if k.isStopped {
		return
	}
	now := k.now()
	k.member.endIfExpired(now)
	k.endIfNotPolled(now)
	k.subscription.refresh(now)
	k.member.pump(now, !k.polls.isOverdue(now))
	k.revocations.pump(now, k.closing || k.polls.current != nil)
	k.starts.fetchCommitted(now)
	k.assignment.pump(now)
	k.commits.pump(now)
	take := k.assignment.take
	if k.reads != nil {
		k.reads.checkOwned()
		take = k.reads.take
	}
	if k.polls.answer(now, take) {
		k.assignment.pump(now) // the buffer has room again
	}
	k.finishClose()
	k.notifyOwns()
	k.setTimer(now)
}

// endIfNotPolled ends the membership if the application has not polled for too long. The next poll
// reports that, and joins the group again.
func (k *Consumer) endIfNotPolled(now env.Time) {
	if k.member.id == 0 || k.closing || !k.polls.isOverdue(now) {
		return
	}
	k.client.config.traceMark("consumer was not polled")
	k.reportError(api.Errorf(api.Code_POLL_OVERDUE, "group %q was not polled for %d ms, and its partitions were given up; poll again, more often or for fewer records", k.options.Group, k.options.PollInterval/env.Millisecond))
	k.member.end(true)
}

// finishClose stops a closing consumer once all its partitions are released and all its commits
// have ended. A consumer without an instance name leaves the group first.
func (k *Consumer) finishClose() {
	joining := k.member.inFlight && k.member.id == 0
	if !k.closing || k.member.leaving || joining || len(k.assignment.partitions) > 0 || k.revocations.current != nil || !k.commits.isIdle() {
		return
	}
	if k.member.id == 0 || k.options.Instance != "" {
		k.stop()
		return
	}
	k.member.leave(k.stop)
}

func (k *Consumer) stop() {
	k.isStopped = true
	k.member.reset(0)
	k.client.timers.Stop(&k.timer)
	done, err := k.closed, k.revocations.closeError
	k.client.callInNextFlush(func() { done(err) })
}

// notifyOwns tells the application how long the member owns its partitions if no more answers come.
// That is until its lease ends, or until a poll is overdue.
func (k *Consumer) notifyOwns() {
	until := env.Time(0)
	if k.member.id != 0 {
		until = k.member.leaseEnd()
		if k.polls.current == nil {
			until = min(until, k.polls.nextBy)
		}
	}
	if until != k.ownsUntil && k.events.Owns != nil {
		k.client.callInNextFlush(func() { k.events.Owns(until) })
	}
	k.ownsUntil = until
}

// setTimer schedules a wake-up for the consumer's earliest deadline, such as a heartbeat, a retry,
// or the end of the lease.
func (k *Consumer) setTimer(now env.Time) {
	if k.isStopped {
		return
	}
	at := never
	note := func(wanted bool, t env.Time) {
		if wanted && t > now {
			at = min(at, t)
		}
	}
	note(k.member.id != 0, k.member.leaseEnd())
	note(!k.member.inFlight, k.member.sendAt)
	note(k.options.Pattern != nil && !k.subscription.inFlight, k.subscription.refreshAt)
	note(!k.starts.inFlight, k.starts.retryAt)
	note(!k.commits.inFlight, k.commits.autoCommitAt)
	if poll := k.polls.current; poll != nil {
		note(true, poll.deadline)
	} else {
		note(k.member.id != 0, k.polls.nextBy)
	}
	if r := k.revocations.current; r != nil {
		note(!r.committed, r.retryAt)
	}
	for _, p := range k.assignment.partitions {
		note(!p.inFlight, p.retryAt)
	}
	if at == never {
		k.client.timers.Stop(&k.timer)
		return
	}
	k.client.timers.Set(&k.timer, at)
}
