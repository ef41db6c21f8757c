package promises

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// script has a node's machine, and two clients that only a test moves.
type script struct {
	*Judge
	*testcluster.Cluster
}

// trueClock can only be read.
type trueClock struct {
	env.Clock
	world *world.World
}

func (c trueClock) Now() env.Time { return c.world.Agenda.Now() }

func newScript(t *testing.T) script {
	c := testcluster.New(t, 1, world.Unwatched{})
	s := script{New(testbed.New(&plan.Plan{}, c.World, c.Oracle)), c}
	c.Start("n1:1", func(cfg *broker.Config) { cfg.Init = true })
	c.Run(env.Second)
	for _, name := range []env.Endpoint{"c1", "c2"} {
		c.World.Host(name, world.Config{Client: true})
		s.start(name)
	}
	return s
}

func (s script) start(host env.Endpoint) { s.Started(host, nil, trueClock{world: s.World}) }

func (s script) renew(epoch api.Epoch) func(core.Result) {
	return s.Begin("c1", runner.Operation{Call: histories.Call{Op: histories.InitProducer, Producer: 7, Epoch: epoch}, Timeout: env.Second})
}

func refusal(code api.Code) core.Result {
	return core.Result{Err: api.Errorf(code, "refused"), Definite: true}
}

func TestResultFollowsAPause(t *testing.T) {
	excusetest.Bound(t, excuse.PausedClient, WrongError, func(beyond bool) excusetest.Judged {
		s := newScript(t)
		end := s.renew(1)
		s.World.Named("c1").Pause()
		s.Run(3 * env.Second)
		s.World.Named("c1").Resume()
		if s.Run(env.Second); beyond {
			s.Run(env.Millisecond)
		}
		end(core.Result{})
		return s.run
	})
}

func TestCrashExcusesOneEpoch(t *testing.T) {
	excusetest.Bound(t, excuse.RepeatedRenewal, WrongError, func(beyond bool) excusetest.Judged {
		s, epoch := newScript(t), api.Epoch(1)
		s.renew(epoch)
		if s.start("c1"); beyond {
			epoch++
		}
		s.renew(epoch)(refusal(api.Code_PRODUCER_FENCED))
		return s.run
	})
}

func TestSequenceErrorNeedsLostRecords(t *testing.T) {
	s := newScript(t)
	produce := runner.Operation{Call: histories.Call{Op: histories.Produce, Topic: "t", Values: []histories.Value{1}}, Timeout: env.Second}
	s.Begin("c1", produce)(refusal(api.Code_OUT_OF_ORDER_SEQUENCE))
	if v := s.run.Violation(); v == nil || v.Name != WrongError {
		t.Errorf("the violation is %+v", v)
	}
}

func TestWrongClusterNeedsItsAnswer(t *testing.T) {
	for name, nearest := range map[string]func(script){
		"another client":  func(s script) { s.run.MetOtherCluster = map[env.Endpoint]env.Time{"c2": s.World.Agenda.Now()} },
		"another process": func(s script) { s.start("c1") },
		"a later call":    func(s script) { s.Run(env.Millisecond) },
	} {
		t.Run(name, func(t *testing.T) {
			excusetest.Bound(t, excuse.OtherCluster, WrongError, func(beyond bool) excusetest.Judged {
				s := newScript(t)
				s.run.MetOtherCluster["c1"] = s.World.Agenda.Now()
				if s.Run(testbed.OtherClusterLingers); beyond {
					nearest(s)
				}
				s.renew(1)(refusal(api.Code_WRONG_CLUSTER))
				return s.run
			})
		})
	}
}

func TestPausedClientMeetsAnotherClusterLate(t *testing.T) {
	excusetest.Bound(t, excuse.OtherCluster, WrongError, func(beyond bool) excusetest.Judged {
		s := newScript(t)
		s.World.Named("c1").Pause()
		s.run.MetOtherCluster["c1"] = s.World.Agenda.Now()
		s.Run(env.Second)
		s.World.Named("c1").Resume()
		if s.Run(testbed.OtherClusterLingers); beyond {
			s.Run(env.Millisecond)
		}
		s.renew(1)(refusal(api.Code_WRONG_CLUSTER))
		return s.run
	})
}
