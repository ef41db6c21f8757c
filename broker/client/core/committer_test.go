package core_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

// processBoth returns a consumer that has processed the two records of "in" and one of "out", and has
// committed none of them.
func (l *lab) processBoth(events core.ConsumerEvents) (k *core.Consumer) {
	l.must(func(done func(core.Result)) { l.Produce("out", 0, []batch.Record{{}}, core.ProduceOptions{}, done) })
	l.must(func(done func(core.Result)) {
		var err *api.Error
		k, err = l.Subscribe(core.ConsumerOptions{Group: "g", Topics: []string{"in", "out"}, AutoCommit: 1000 * env.Second}, events)
		done(core.Result{Err: err})
	})
	for left := 3; left > 0; {
		l.must(func(done func(core.Result)) {
			k.Poll(0, 1000*env.Second, func(records []core.ConsumedRecord, err *api.Error) {
				left -= len(records)
				k.Done()
				done(core.Result{Err: err})
			})
		})
	}
	return k
}

// A commit that is repeated would hold up the member's later commits.
func TestCommitInADeletedTopicIsNotRepeated(t *testing.T) {
	l := newLab(t)
	k := l.processBoth(core.ConsumerEvents{})
	l.must(func(done func(core.Result)) { l.DeleteTopic("out", 0, done) })
	begun := l.cluster.World.Agenda.Now()
	r := l.call(func(done func(core.Result)) { k.Commit(errorTo(done)) })
	if took := l.cluster.World.Agenda.Now() - begun; r.Err.GetCode() != api.Code_UNKNOWN_TOPIC_OR_PARTITION || took > 100*env.Millisecond {
		t.Errorf("the commit ends after %d ms with %v", took/env.Millisecond, r.Err)
	}
}

// A revocation waits for an earlier commit. Meanwhile one of its topics is deleted.
func TestRevocationCommitsWhatIsNotLost(t *testing.T) {
	l, lost := newLab(t), false
	k := l.processBoth(core.ConsumerEvents{Lost: func([]core.TopicPartition) { lost = true }})
	l.cluster.Intercept = func(a *testcluster.Answer) {
		if a.Response.GetCommitOffsets() != nil && !lost {
			a.Response = nil
		}
	}
	l.host.Do(func(env.Process) {
		k.CommitOffsets([]core.CommitPosition{{TopicPartition: k.Positions()[0].TopicPartition}}, func(*api.Error) {})
	})
	l.cluster.Run(100 * env.Millisecond)
	closed := l.call(func(done func(core.Result)) {
		k.Close(errorTo(done))
		l.DeleteTopic("out", 0, func(core.Result) {})
	})
	if !lost || closed.Err != nil {
		t.Errorf("partitions lost: %t; the consumer closes with %v", lost, closed.Err)
	}
	offsets := l.must(func(done func(core.Result)) { l.FetchOffsets("g", nil, 0, done) }).Response.GetFetchOffsets().GetOffsets()
	if len(offsets) != 2 || offsets[0].Offset != 1 || offsets[1].Offset != 1 {
		t.Errorf("the group's offsets are %v, want 1 in both partitions that are left", offsets)
	}
}

// A member is paused for longer than its session, while the answer to its commit arrives.
func TestLossIsToldBeforeALateCommit(t *testing.T) {
	l, lost := newLab(t), false
	k := l.processBoth(core.ConsumerEvents{Lost: func([]core.TopicPartition) { lost = true }})
	l.cluster.Intercept = func(a *testcluster.Answer) {
		if a.Response.GetCommitOffsets() != nil {
			l.host.Pause()
			l.cluster.World.Agenda.After(15*env.Second, l.host.Resume)
		}
	}
	l.must(func(done func(core.Result)) {
		k.Commit(func(err *api.Error) {
			if done(core.Result{Err: err}); !lost {
				t.Error("the commit succeeds before the member hears that its partitions are lost")
			}
		})
	})
}
