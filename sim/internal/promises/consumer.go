package promises

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// consumer stands between a core.Consumer and its application. It passes every call and callback on,
// and holds them to docs/guides/consumer-groups.md.
type consumer struct {
	*core.Consumer
	*process
	options core.ConsumerOptions
	// app has the application's callbacks. Assigned, Revoked, Lost and Committing are set.
	app   core.ConsumerEvents
	owned map[core.TopicPartition]*progress
	// polledAt is when the last poll began. ownsUntil is the last time that Owns has named.
	polledAt, ownsUntil env.Time
	// drainedAt is as in Reader.
	drainedAt env.Time
	// expelled is wire.expulsions as of the last loss of the membership.
	expelled int
	closing  bool
	// unsaved is the error of a commit by which Close has left processed records uncommitted.
	unsaved *api.Error
}

// progress is what the application knows of a partition that it owns. The offsets are those after the
// records that were handed out, that it has declared processed, and that were committed.
type progress struct {
	next, processed, committed api.Offset
	// failure is the error of the last commit, if that had all processed records and was not to be
	// retried. inClose: it came after the call of Close.
	failure *api.Error
	inClose bool
}

// Subscribe makes a judged consumer on a host's client.
func (j *Judge) Subscribe(host env.Endpoint, options core.ConsumerOptions, events core.ConsumerEvents) (runner.Consumer, *api.Error) {
	p := j.processes[host]
	p.member = 0
	k := &consumer{
		process: p, options: options, app: events, owned: make(map[core.TopicPartition]*progress),
		polledAt: p.clock.Now(), drainedAt: j.run.World.Agenda.Now(), expelled: p.expulsions,
	}
	var err *api.Error
	k.Consumer, err = p.client.Subscribe(options, core.ConsumerEvents{
		Assigned: k.assigned, Revoked: k.revoked, Lost: k.lost, Committing: k.committing, Displaced: k.displaced,
		Owns: func(until env.Time) { k.ownsUntil = until },
	})
	return k, err
}

func (k *consumer) about() oracle.Subject { return oracle.About(oracle.Consumers).Of(k.member) }

func (k *consumer) partitions() []core.TopicPartition {
	return slices.SortedFunc(maps.Keys(k.owned), core.CompareTopicPartitions)
}

// Poll implements runner.Consumer.
func (k *consumer) Poll(max int, wait env.Time, done func([]core.ConsumedRecord, *api.Error)) {
	k.markProcessed()
	began, pause := k.run.World.Agenda.Now(), k.clock.Now()-k.polledAt
	k.polledAt += pause
	k.Consumer.Poll(max, wait, func(records []core.ConsumedRecord, err *api.Error) {
		if err != nil && !k.mayFailPoll(err.Code, pause) {
			k.fail(WrongError, k.about(), "a poll of member %d, %d ms after the one before, fails with an error that the application has given no cause for: %v",
				k.member, pause/env.Millisecond, err)
		}
		if err == nil {
			k.drainedAt = began
		}
		k.checkCount(len(records), max)
		for i := range records {
			k.handed(&records[i])
		}
		done(records, err)
	})
}

// mayFailPoll lists the errors that a poll may get. pause is the time since the last poll began.
func (k *consumer) mayFailPoll(code api.Code, pause env.Time) bool {
	switch code {
	case api.Code_POLL_OVERDUE:
		return pause >= k.options.PollInterval
	case api.Code_SHUTTING_DOWN:
		return k.closing
	case api.Code_FENCED_INSTANCE:
		return k.options.Instance != "" && k.expulsions > 0
	case api.Code_WRONG_CLUSTER:
		return k.run.ExcusesWrongCluster(k.host, k.drainedAt)
	}
	return k.run.Plan.Unrestricted
}

// handed checks that a record is the next of its partition. The checker judges whether the member
// owns the partition, and the gaps that transactions and compaction leave.
func (k *consumer) handed(r *core.ConsumedRecord) {
	p := k.owned[r.TopicPartition]
	if p == nil {
		return
	}
	hasGaps := k.run.Plan.Pipeline.Used() && slices.Contains(k.run.Plan.Topics()[1:], r.Topic)
	if r.Offset < p.next || r.Offset-k.leapt(r.TopicPartition, p.next, r.Offset) > p.next && !hasGaps {
		k.fail(Misread, k.about(), "member %d is handed offset %d of %s/%d, but the next is %d, and Displaced was not called",
			k.member, r.Offset, r.Topic, r.Partition, p.next)
	}
	p.next = r.Offset + 1
}

func (k *consumer) displaced(d core.DisplacedPartition) {
	if p := k.owned[d.TopicPartition]; p != nil {
		k.checkSkipped(d.TopicPartition, p.next, d.To)
		p.next = d.To
	}
}

// Done implements runner.Consumer.
func (k *consumer) Done() {
	k.markProcessed()
	k.Consumer.Done()
}

func (k *consumer) markProcessed() {
	for _, key := range k.partitions() {
		if p := k.owned[key]; !k.closing && p.processed != p.next {
			p.processed, p.failure = p.next, nil
		}
	}
}

// Commit implements runner.Consumer.
func (k *consumer) Commit(done func(*api.Error)) {
	var list []core.CommitPosition
	for _, key := range k.partitions() {
		list = append(list, core.CommitPosition{TopicPartition: key, Offset: k.owned[key].processed})
	}
	k.Consumer.Commit(k.expectCommit(list, done))
}

// CommitOffsets implements runner.Consumer.
func (k *consumer) CommitOffsets(list []core.CommitPosition, done func(*api.Error)) {
	k.Consumer.CommitOffsets(list, k.expectCommit(list, done))
}

// expectCommit wraps the callback of a commit that the application asks for. If the commit succeeds,
// the positions must be committed.
func (k *consumer) expectCommit(list []core.CommitPosition, done func(*api.Error)) func(*api.Error) {
	owned := maps.Clone(k.owned)
	return func(err *api.Error) {
		c := &call{Call: histories.Call{Op: histories.Commit}}
		for _, at := range list {
			c.Call.Offsets = append(c.Call.Offsets, histories.GroupOffset{Topic: at.Topic})
			if p := owned[at.TopicPartition]; err == nil && p != nil && p == k.owned[at.TopicPartition] && p.committed < at.Offset {
				k.fail(Uncommitted, k.about(), "member %d is told that its commit of offset %d in %s/%d has succeeded, but only %d is committed",
					k.member, at.Offset, at.Topic, at.Partition, p.committed)
			}
		}
		// Commit also takes the partitions that are assigned while it waits, so one of them may be gone.
		if err != nil && !k.isPermitted(c, err.Code) && !(err.Code == api.Code_UNKNOWN_TOPIC_OR_PARTITION && k.run.Plan.Workload.Reborn) {
			k.fail(WrongError, k.about(), "a commit of member %d fails with an error that the application has given no cause for: %v", k.member, err)
		}
		done(err)
	}
}

// committing notes the outcome of each commit that is sent. The checker judges whether it is true.
func (k *consumer) committing(list []core.CommitPosition) func(core.Result) {
	owned, ended := maps.Clone(k.owned), k.app.Committing(list)
	return func(r core.Result) {
		for _, at := range list {
			switch p := owned[at.TopicPartition]; {
			case p == nil:
			case r.Err == nil:
				p.committed, p.failure = max(p.committed, at.Offset), nil
			case at.Offset >= p.processed && (k.closing || !r.Err.Code.Retriable()):
				p.failure, p.inClose = r.Err, k.closing
			}
		}
		ended(r)
	}
}

func (k *consumer) assigned(list []core.AssignedPartition) {
	k.member = k.Member()
	for _, a := range list {
		k.owned[a.TopicPartition] = &progress{next: a.Offset, processed: a.Offset, committed: a.Offset}
	}
	k.app.Assigned(list)
}

// revoked checks that AutoCommit has committed the processed records, or has tried in vain.
func (k *consumer) revoked(list []core.TopicPartition, release func()) {
	owned := maps.Clone(k.owned)
	for _, key := range list {
		switch p := owned[key]; {
		case p == nil || k.options.AutoCommit == 0 || p.committed >= p.processed:
		case p.failure == nil:
			k.fail(Uncommitted, k.about(), "member %d gives %s/%d up with offset %d committed. Its application has processed the records below %d, and no commit of them has failed for good",
				k.member, key.Topic, key.Partition, p.committed, p.processed)
		case p.inClose:
			k.unsaved = p.failure
		}
	}
	k.app.Revoked(list, func() {
		for _, key := range list {
			if k.owned[key] == owned[key] {
				delete(k.owned, key)
			}
		}
		release()
	})
}

// lost checks that partitions go without a commit only when their topic may be deleted, the lease is
// over, or the coordinator has ended the membership.
func (k *consumer) lost(list []core.TopicPartition) {
	if i := slices.IndexFunc(list, func(p core.TopicPartition) bool { return slices.Contains(k.run.Plan.Topics(), p.Topic) }); i >= 0 {
		if left := k.ownsUntil - k.clock.Now(); left > 0 && k.expelled == k.expulsions && !k.run.Plan.Unrestricted {
			k.fail(Uncommitted, k.about(), "member %d loses %s/%d without a chance to commit. Its lease has %d ms left, and no coordinator has ended its membership",
				k.member, list[i].Topic, list[i].Partition, left/env.Millisecond)
		}
		k.expelled = k.expulsions
	}
	for _, key := range list {
		delete(k.owned, key)
	}
	k.app.Lost(list)
}

// Close implements runner.Consumer.
func (k *consumer) Close(done func(*api.Error)) {
	k.closing = true
	k.checkBuffers(k.Consumer)
	k.Consumer.Close(func(err *api.Error) {
		switch left := k.partitions(); {
		case len(left) > 0:
			k.fail(Uncommitted, k.about(), "member %d is closed, but %s/%d was neither revoked nor lost", k.member, left[0].Topic, left[0].Partition)
		case err == nil && k.unsaved != nil:
			k.fail(Uncommitted, k.about(), "member %d is closed without an error, but its last commit has failed: %v", k.member, k.unsaved)
		}
		done(err)
	})
}
