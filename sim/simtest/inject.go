package simtest

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

// injector carries out the faults of processes, and passes those of nodes to the nemesis. Only the
// world's goroutine may use it.
type injector struct {
	run *run
	// census and disturbed are as of the last patrol.
	census
	disturbed bool
	feeds     []*feed
	serviceTraffic
	// startingAt is the time of the latest step in the program's start. workAt is 0 until the program is at work.
	startingAt, workAt env.Time
	// early has the faults that wait for workAt.
	early []Fault
	// waiting has the faults whose moment has not come.
	waiting []aim
	// unfinished counts the faults that have begun, and whose end is not known yet.
	unfinished int
	// victim is the instance that a fault is expelling from its groups, or nil.
	victim *instance
	// refusing has the refusals that last.
	refusing []refusal
	// wrongAnswers has the faults of requests that last.
	wrongAnswers []*wrongAnswer
	// unmet has the faults of requests that were still waiting at the end.
	unmet []Fault
	// sent has each request of Kafka's protocol that a process has sent.
	sent []kmsg.Key
	// heavyLoads counts the HeavyLoad faults that last.
	heavyLoads int
	// backlog: the feeds begin with a Backlog.
	backlog bool
	// loadUntil is when the last RollingRestart or long fault ends.
	loadUntil env.Time
	// asks numbers the injector's own requests and transactions.
	asks uint64
	// settling: the body has called Settle. healedAt is when that ended the faults.
	settling bool
	healedAt env.Time
	// struck has the faults that have begun.
	struck  []plan.Fault
	strikes strikes
	// ends has a function for each fault of a process. It ends the fault, unless that has ended.
	ends []func()
	// until is when the last fault with a known length ends.
	until env.Time
	// targets has the names of processes that faults have named.
	targets []string
	// scripted: the body has injected a fault.
	scripted bool
	tally    tally
}

// tally has the kinds of faults that were planned, and the kinds and number of those that struck.
type tally struct {
	planned, struck Kind
	count           int
}

func (t *tally) add(other tally) {
	*t = tally{t.planned | other.planned, t.struck | other.struck, t.count + other.count}
}

const patrolEvery = 100 * env.Millisecond

// patrol looks at the program regularly, until the run ends.
func (j *injector) patrol() {
	r := j.run
	if isClosed(r.scheduler.over) {
		return
	}
	j.census = r.takeCensus()
	for _, m := range j.members {
		if m.in != nil {
			m.in.process.hasJoined = true
		}
	}
	if j.victim != nil && j.victim.down.Load() {
		j.victim = nil
	}
	j.disturbed = j.isDisturbed()
	j.watchStartup()
	j.pursueAims()
	j.cutTimeoutsShort()
	j.tendShares()
	for _, x := range r.executables {
		x.followNodes()
	}
	r.watch.update(r)
	r.World.Agenda.After(patrolEvery, j.patrol)
}

// schedule makes a fault begin when f.At has passed.
func (j *injector) schedule(f Fault) {
	if f.Target != ifTransactional {
		j.tally.planned |= f.Kind
	}
	if f.Target != "" && (f.Kind&ProcessFaults != 0 || f.Kind&ServiceFaults != 0 && !hasService(j.run.config.Services, f.Target)) {
		j.targets = append(j.targets, f.Target)
	}
	switch {
	case f.Kind == Backlog:
		j.backlog = true
	case f.FromWork && j.workAt == 0:
		j.early = append(j.early, f)
	default:
		j.start(f)
	}
}

// start is schedule for a fault whose At counts from now.
func (j *injector) start(f Fault) {
	at := env.Time(f.At)
	if f.Kind&requestFaults != 0 {
		// It needs no event, so that it changes nothing for a program on Reprise's own protocol.
		j.waiting = append(j.waiting, aim{Fault: f, since: j.run.worldTime() + at})
		return
	}
	j.lastFor(f.At)
	if f.Kind&(HeavyLoad|SingleInstance) != 0 {
		j.run.BeforeHeal(at, func() { j.begin(f) })
		return
	}
	if kinds[f.Kind].moment == 0 && !f.awaitsProduce() {
		j.run.BeforeHeal(max(at-feedTick, 0), j.burst)
	} else if at == 0 && f.Kind != Deploy {
		j.begin(f) // the moment may be in the current event
		return
	}
	j.run.BeforeHeal(at, func() { j.begin(f) })
}

func (j *injector) lastFor(d time.Duration) { j.until = max(j.until, j.run.worldTime()+env.Time(d)) }

// areOver reports whether all faults have run their course, apart from those that last until Settle.
func (j *injector) areOver() bool {
	hopes := slices.ContainsFunc(j.waiting, j.isHopeful) && slices.ContainsFunc(j.run.processes[1:], func(p *process) bool { return !p.stopping })
	starts := len(j.early) > 0 || j.workAt == 0 && j.run.config.RealTime
	return !starts && j.unfinished == 0 && j.run.worldTime() > j.until && !hopes
}

func (j *injector) begin(f Fault) {
	switch {
	case f.Kind == RollingRestart:
		j.roll(f)
	case f.Kind == HeavyLoad:
		j.saveUp(f)
	case f.Kind == SingleInstance:
		j.stopPeers(f)
	case f.awaitsProduce():
		j.waiting = append(j.waiting, aim{Fault: f, since: j.run.worldTime()})
	case f.Kind&NodeFaults&^Outage != 0:
		j.lastFor(f.For)
		j.keepLoad(f)
		j.strikeNode(f)
	case f.Kind == AbortedInput:
		j.abortInput(f)
	case kinds[f.Kind].moment == 0:
		j.strikeAny(f)
	case f.Kind == Deploy && j.strikeSource(f):
	default:
		j.waiting = append(j.waiting, aim{Fault: f, since: j.run.worldTime()})
	}
}

// random returns the source of the choices for a fault that begins now.
func (j *injector) random(f Fault) *prng.Stream {
	if j.run.config.RealTime { // the time differs from run to run
		return prng.New(prng.Hash(j.run.Plan.Seed, uint64(f.Kind), uint64(f.At)))
	}
	return prng.New(prng.Hash(j.run.Plan.Seed, uint64(f.Kind), uint64(j.run.Now())))
}

// planned converts a fault that begins now. The random choices for a fault depend on its number. That is
// its time, so that the choices stay the same when other faults are removed.
func (j *injector) planned(f Fault) *plan.Fault {
	p := kinds[f.Kind].fault
	p.At = plan.Milliseconds(time.Duration(j.run.Now()).Milliseconds())
	p.Number, p.Length = int(p.At), plan.Milliseconds(cmp.Or(f.For, j.run.config.TimeLimit).Milliseconds())
	if j.run.config.RealTime {
		p.Number = int(f.At.Milliseconds())
	}
	return &p
}

func (j *injector) note(kind Kind, p *plan.Fault) {
	j.struck = append(j.struck, *p)
	j.addStrike(kind, p)
	j.tally.add(tally{struck: kind, count: 1})
}

func (j *injector) strikeNode(f Fault) {
	r, p := j.run, j.planned(f)
	if f.Target == coordinator {
		leader, _, _ := r.Oracle.Leader(j.shard)
		f.Target = recording.Name(leader) // without a leader, the seed chooses
	}
	p.Target = nodeTarget(f.Target)
	if p.Target.Topic != "" {
		p.Target = nodeTarget(r.leader(p.Target))
	}
	if f.Target == "" || p.Target.Node > 0 && r.Cluster.Nodes[p.Target.Node-1].Host.Up() {
		j.note(f.Kind, p)
		r.Inject(p)
	}
}

// heal ends all faults for good.
func (j *injector) heal() {
	j.run.Heal()
	for _, end := range j.ends {
		end()
	}
	for _, in := range j.run.running() {
		if in.marked { // its fault has come too late
			in.release()
		}
	}
	for _, a := range j.waiting {
		if a.Kind&requestFaults != 0 {
			j.unmet = append(j.unmet, a.Fault)
		}
	}
	j.early, j.waiting, j.ends, j.victim = nil, nil, nil, nil
	j.healedAt = j.run.worldTime()
}

func (r *run) scheduleFaults() {
	r.Program.Refuse = r.faults.refuse
	for _, f := range r.planned {
		r.faults.schedule(f.scheduled())
	}
	r.faults.startingAt = r.worldTime()
	r.faults.patrol()
}

// scheduled returns a planned fault with the time that the run gives it.
func (f Fault) scheduled() Fault {
	if !f.FromWork {
		f.At = max(f.At, time.Millisecond) // the body first starts its processes
	}
	return f
}

// stopProcesses ends the faults, and waits until all processes have returned.
func (r *run) stopProcesses() {
	for _, name := range r.faults.targets {
		r.mustFind(name)
	}
	for _, f := range r.faults.feeds {
		f.left = nil
	}
	all := slices.Clone(r.processes[1:])
	for _, p := range all {
		p.stop()
	}
	r.faults.heal()
	r.Until(env.Time(stopTime)+env.Second, func() bool {
		return !slices.ContainsFunc(all, func(p *process) bool { return p.current != nil })
	})
}

// missed says which kinds of faults were planned and never struck.
func (j *injector) missed() (list []string) {
	for _, k := range (j.tally.planned &^ j.tally.struck).Kinds() {
		// A seed draws faults for requests that most programs never send.
		drawn := k&requestFaults != 0 && j.run.config.Faults&k != 0 && j.tally.count > 0
		if drawn {
			continue
		}
		if j.applies(k) || j.run.config.Faults&ProcessFaults != ProcessFaults {
			list = append(list, k.Text()+" never struck: "+k.obstacle())
		}
	}
	return list
}

// applies reports whether the program has what a single kind acts on. If not, nothing waits for that kind, and
// it counts as missed only if the user has chosen it.
func (j *injector) applies(k Kind) bool {
	switch k {
	case AbortTransaction:
		return slices.ContainsFunc(j.run.processes[1:], func(p *process) bool { return p.transacts })
	case Backlog, HeavyLoad:
		return len(j.feeds) > 0
	case RefuseRequest, FailAnswer, DelayAnswer, LoseAnswer:
		return len(j.sent) > 0
	case SingleInstance:
		return false // most programs have no peer to stop
	}
	return k&ServiceFaults == 0 || len(j.run.config.Services) > 0
}

// obstacle says why a fault of a single kind may not strike.
func (k Kind) obstacle() string {
	switch m := kinds[k].moment; {
	case k == AbortTransaction:
		return "no process ended a transaction from its time on"
	case k&requestFaults != 0:
		return "no process sent such a request of Kafka's protocol from its time on"
	case k == SingleInstance:
		return "no two processes did the same work in a group, or there is a helper"
	case k == AbortedInput, k == Backlog, k == HeavyLoad:
		return "no feed had records left for it"
	case k&(ExpireSession|Rebalance) != 0:
		return "no process owned a partition in a stable group from its time on"
	case m&beforeProduce != 0, k == RefuseProduce:
		return "no process produced from its time on"
	case k&ServiceFaults != 0:
		return "the processes made too few calls to a service from its time on"
	case m == afterProduce:
		return "no produce was acknowledged from its time on"
	case m&(beforeCommit|afterCommit) != 0, k == RefuseCommit:
		return "no process committed from its time on"
	}
	return "its target was not running at its time"
}
