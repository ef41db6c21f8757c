package runner_test

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// scriptedConsumer lets a test raise a consumer's events and answer its polls.
type scriptedConsumer struct {
	events  core.ConsumerEvents
	answer  func([]core.ConsumedRecord, *api.Error)
	commits []core.CommitPosition
	// committed answers the last commit.
	committed func(*api.Error)
}

func (*scriptedConsumer) Member() uint64               { return 1 }
func (*scriptedConsumer) Done()                        {}
func (*scriptedConsumer) Commit(done func(*api.Error)) { done(nil) }
func (*scriptedConsumer) Close(func(*api.Error))       {}

func (c *scriptedConsumer) Poll(_ int, _ env.Time, done func([]core.ConsumedRecord, *api.Error)) {
	c.answer = done
}

func (c *scriptedConsumer) CommitOffsets(list []core.CommitPosition, done func(*api.Error)) {
	c.commits, c.committed = append(c.commits, list...), done
}

// startMember starts a member whose client reaches no node. Another member has overtaken it in partition 1.
func startMember(t *testing.T, record func(histories.Event)) (*runner.Member, *scriptedConsumer) {
	consumer := &scriptedConsumer{}
	member := runner.NewMember(runner.MemberConfig{
		Log: runner.Log{Recorder: histories.NewRecorder(record), Now: func() histories.Time { return 0 }},
		Subscribe: func(_ core.ConsumerOptions, events core.ConsumerEvents) (runner.Consumer, *api.Error) {
			consumer.events = events
			return consumer, nil
		},
		Options: core.ConsumerOptions{Group: "g"}, CommitEvery: 1, CommitAll: true,
		Overtaken: func(_ uint64, p core.TopicPartition) bool { return p.Partition == 1 },
	})
	testcluster.New(t, 1, world.Unwatched{}).StartClient(func(p world.Place) env.Process {
		client := core.New(core.Config{Bootstrap: []env.Endpoint{"n1:1"}}, p.Clock, p.Network, p.Random)
		member.Start(client)
		return client
	})
	return member, consumer
}

// A member has processed one record. Its consumer skips deleted records, and commits the offset after
// them. The member's own commit must not take the group back.
func TestOwnCommitAfterAReset(t *testing.T) {
	member, consumer := startMember(t, func(histories.Event) {})
	p := core.TopicPartition{Topic: "t"}
	consumer.events.Assigned([]core.AssignedPartition{{TopicPartition: p}})
	consumer.answer([]core.ConsumedRecord{{TopicPartition: p}}, nil)
	afterReset := []core.CommitPosition{{TopicPartition: p, Offset: 10}}
	consumer.events.Committing(afterReset)(core.Result{})
	member.Stop(func() {})
	consumer.events.Revoked([]core.TopicPartition{p}, func() {})
	if !slices.Equal(consumer.commits, afterReset) {
		t.Errorf("the member commits %v, want %v", consumer.commits, afterReset)
	}
}

// The commit of a revocation is answered after the member has lost the partition and got it back.
func TestLateCommitEndsNoNewAssignment(t *testing.T) {
	var last histories.Op
	member, consumer := startMember(t, func(e histories.Event) {
		if e.Note != nil {
			last = e.Note.Op
		}
	})
	p := core.TopicPartition{Topic: "t"}
	consumer.events.Assigned([]core.AssignedPartition{{TopicPartition: p}})
	consumer.answer([]core.ConsumedRecord{{TopicPartition: p}}, nil)
	member.Stop(func() {})
	consumer.events.Revoked([]core.TopicPartition{p}, func() {})
	consumer.events.Lost([]core.TopicPartition{p})
	consumer.events.Assigned([]core.AssignedPartition{{TopicPartition: p}})
	if consumer.committed(nil); last != histories.Assigned {
		t.Errorf("the history ends with %v, but the member owns the partition", last)
	}
}

func TestOnlyAnOvertakenPartitionIsLost(t *testing.T) {
	for crash, want := range map[bool][2]histories.Op{
		false: {histories.Revoked, histories.Lost},
		true:  {histories.Assigned, histories.Lost},
	} {
		var last [2]histories.Op
		member, consumer := startMember(t, func(e histories.Event) { last[e.Note.Partition] = e.Note.Op })
		both := []core.TopicPartition{{Topic: "t"}, {Topic: "t", Partition: 1}}
		consumer.events.Assigned([]core.AssignedPartition{{TopicPartition: both[0]}, {TopicPartition: both[1]}})
		if crash {
			member.Crash()
		} else {
			consumer.events.Revoked(both, func() {})
		}
		if last != want {
			t.Errorf("crash %t: the partitions end with %v, want %v", crash, last, want)
		}
	}
}
