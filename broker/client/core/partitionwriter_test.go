package core_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

// Two answers make the client drop a cached topic. The second comes in one burst with the look-up after the first.
func TestTopicThatWasJustFoundIsNotMissing(t *testing.T) {
	l, refused, paused := newLab(t), env.Time(0), false
	l.cluster.Intercept = func(a *testcluster.Answer) {
		switch {
		case a.Response.GetProduce() != nil && refused < 2:
			a.Response = &api.Response{Error: api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION, "not yet")}
			a.Delay, refused = refused*500*env.Millisecond, refused+1
		case a.Response.GetMetadata() != nil && refused > 0 && !paused:
			paused = true
			l.host.Pause()
			l.cluster.World.Agenda.After(env.Second, l.host.Resume)
		}
	}
	var errs []*api.Error
	l.host.Do(func(env.Process) {
		for p := range api.Partition(2) {
			l.Produce("in", p, []batch.Record{{}}, core.ProduceOptions{}, func(r core.Result) { errs = append(errs, r.Err) })
		}
	})
	if l.cluster.Run(3 * env.Second); len(errs) != 2 || errs[0] != nil || errs[1] != nil {
		t.Errorf("the produces end with %v", errs)
	}
}

// The caller gives up one of two batches in flight. Only the acknowledgement of a later batch shows that the
// partition has the first one, and saves the wait for a new epoch.
func TestNewEpochOnlyAfterAGap(t *testing.T) {
	for givenUp, wantEpochs := range []int{1, 2} {
		l, epochs, acknowledged := newLab(t), 0, 0
		l.cluster.Intercept = func(a *testcluster.Answer) {
			if a.Response.GetInitProducer() != nil {
				epochs++
			} else if a.Response.GetProduce() != nil {
				a.Delay = 400 * env.Millisecond
			}
		}
		var calls []core.Operation
		produce := func(pause env.Time) {
			l.host.Do(func(env.Process) {
				l.Produce("out", 0, []batch.Record{{}}, core.ProduceOptions{}, func(r core.Result) {
					if r.Err == nil {
						acknowledged++
					}
				})
				calls = append(calls, l.Latest())
			})
			l.cluster.Run(pause)
		}
		produce(100 * env.Millisecond)
		produce(100 * env.Millisecond)
		l.host.Do(func(env.Process) { calls[givenUp].GiveUp() })
		l.cluster.Run(env.Millisecond)
		if produce(3 * env.Second); epochs != wantEpochs || acknowledged != 2 {
			t.Errorf("batch %d is given up: %d epochs and %d acknowledgements, want %d and 2", givenUp, epochs, acknowledged, wantEpochs)
		}
	}
}

// A node that is behind does not know a topic's latest partition. The client goes on writing to that one,
// also while meta cannot confirm that it exists.
func TestStaleMetadataTakesNoPartitionAway(t *testing.T) {
	s := newScene(t, core.Config{})
	produce := func(done func(core.Result)) {
		s.client.Produce("t", 2, []batch.Record{{}}, core.ProduceOptions{}, done)
	}
	s.expect(s.await(produce), api.Code_OK, true)
	s.world.Intercept = func(a *testcluster.Answer) {
		for _, topic := range a.Response.GetMetadata().GetTopics() {
			topic.Partitions = topic.Partitions[:2]
		}
	}
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		return errorResponse(api.Code_META_UNAVAILABLE), q.GetMetadata().GetLinearizable()
	})
	s.expect(s.await(func(done func(core.Result)) { s.client.Metadata(&api.MetadataRequest{}, 0, done) }), api.Code_OK, true)
	s.expect(s.await(produce), api.Code_OK, true)
}
