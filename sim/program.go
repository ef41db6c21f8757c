package sim

import (
	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/sim/internal/program"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/sim/world"
)

func init() { program.Run = runProgram }

// runProgram is Run with a user's program in the place of the plan's workload and faults.
func runProgram(p *plan.Plan, o Options, user program.Program) *Result {
	r := &run{asked: o, program: user}
	r.setUp(p, world.New(p.Seed, p.Config.Network, tracehash.New(nil), watcher{r}), o)
	r.Program = &testbed.Program{Configure: user.Configure}
	config := broker.Config{Codecs: r.Oracle.Codecs}
	user.Configure(&config)
	r.Oracle.Codecs = config.Codecs // the oracle must read whatever the nodes accept
	r.Oracle.RetriesRestamp = true
	for _, phase := range []func(){r.bootNodes, r.playProgram, r.heal, r.awaitAlarmsEnd, r.lastRestart} {
		if phase(); r.Over() {
			break
		}
	}
	return r.conclude()
}

func (r *run) playProgram() {
	r.program.Play(program.Stage{
		Run: r.Run, Cluster: r.cluster, Begin: r.beginProgram, Inject: r.nemesis.Inject, Heal: r.endFaults,
		Recovered: func() bool { return !r.convergence.Missing().Exists() },
	})
}

func (r *run) beginProgram() {
	if !r.Until(foundingLimit, r.convergence.Converged) {
		r.failFounding("a topic")
		return
	}
	r.BeginFaults()
	r.inspectRegularly()
	r.availability.Watch()
}

// details returns the recorder of messages, writes and states of replicas, which may be nil.
func (r *run) details() *recording.Recorder {
	if r.program != nil && r.program.Brief() {
		return nil
	}
	return r.Recording
}
