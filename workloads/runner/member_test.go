package runner_test

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/client/core/coretest"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// scriptedConsumer lets a test raise a consumer's events and answer its polls.
type scriptedConsumer struct {
	events  core.ConsumerEvents
	answer  func([]core.ConsumedRecord, *api.Error)
	commits []core.CommitPosition
}

func (*scriptedConsumer) Member() uint64               { return 1 }
func (*scriptedConsumer) Done()                        {}
func (*scriptedConsumer) Commit(done func(*api.Error)) { done(nil) }
func (*scriptedConsumer) Close(func(*api.Error))       {}

func (c *scriptedConsumer) Poll(_ int, _ env.Time, done func([]core.ConsumedRecord, *api.Error)) {
	c.answer = done
}

func (c *scriptedConsumer) CommitOffsets(list []core.CommitPosition, _ func(*api.Error)) {
	c.commits = append(c.commits, list...)
}

// A member has processed one record. Its consumer skips deleted records, and commits the offset after
// them. The member's own commit must not take the group back.
func TestOwnCommitAfterAReset(t *testing.T) {
	consumer := &scriptedConsumer{}
	member := runner.NewMember(runner.MemberConfig{
		Log: runner.Log{Recorder: histories.NewRecorder(func(histories.Event) {}), Now: func() histories.Time { return 0 }},
		Subscribe: func(_ core.ConsumerOptions, events core.ConsumerEvents) (runner.Consumer, *api.Error) {
			consumer.events = events
			return consumer, nil
		},
		Options: core.ConsumerOptions{Group: "g"}, CommitEvery: 1, CommitAll: true,
	})
	world := coretest.NewWorld(1, 1)
	host := world.NewHost("client")
	member.Start(core.New(core.Config{Bootstrap: world.Endpoints()}, host, host, prng.New(1)))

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
