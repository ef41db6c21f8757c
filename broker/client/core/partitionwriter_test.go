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
