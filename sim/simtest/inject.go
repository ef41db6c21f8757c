package simtest

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

// injector carries out the faults of processes, and passes those of nodes to the nemesis. Only the
// world's goroutine may use it.
type injector struct {
	run *run
	// waiting has the aimed kills whose moment has not come.
	waiting []Fault
	// struck has the faults that have begun.
	struck []plan.Fault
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

// aimTime is how long Settle waits for the moment of an aimed kill.
const aimTime = 10 * time.Second

// schedule makes a fault begin when f.At has passed.
func (j *injector) schedule(f Fault) {
	j.tally.planned |= f.Kind
	j.lastFor(f.At + f.For)
	if f.Kind&aimedKills != 0 {
		j.lastFor(f.At + aimTime)
	}
	if f.Kind&ProcessFaults != 0 && f.Target != "" {
		j.targets = append(j.targets, f.Target)
	}
	j.run.BeforeHeal(env.Time(f.At), func() { j.begin(f) })
}

func (j *injector) lastFor(d time.Duration) {
	j.until = max(j.until, j.run.World.Agenda.Now()+env.Time(d))
}

func (j *injector) begin(f Fault) {
	switch {
	case f.Kind&NodeFaults != 0:
		j.strikeNode(f)
	case f.Kind&aimedKills != 0:
		j.waiting = append(j.waiting, f)
	default:
		up := slices.DeleteFunc(slices.Clone(j.run.processes), func(p *process) bool { return !f.canHit(p) })
		if len(up) > 0 {
			random := prng.New(prng.Hash(j.run.Plan.Seed, uint64(f.Kind), uint64(j.run.Now())))
			j.strikeProcess(f, pick(random, up).current)
		}
	}
}

func (f Fault) canHit(p *process) bool {
	return p.current != nil && p.name != bodyName && (f.Target == "" || f.Target == p.name)
}

// planned converts a fault that begins now. The random choices for a fault depend on its number. That is
// its time, so that the choices stay the same when other faults are removed.
func (j *injector) planned(f Fault) *plan.Fault {
	p := kinds[f.Kind].fault
	p.At = plan.Milliseconds(time.Duration(j.run.Now()).Milliseconds())
	p.Number, p.Length = int(p.At), plan.Milliseconds(cmp.Or(f.For, j.run.config.TimeLimit).Milliseconds())
	return &p
}

func (j *injector) note(kind Kind, p *plan.Fault) {
	j.struck = append(j.struck, *p)
	j.tally.add(tally{struck: kind, count: 1})
}

func (j *injector) strikeNode(f Fault) {
	r, p := j.run, j.planned(f)
	p.Target = nodeTarget(f.Target)
	if p.Target.Topic != "" {
		p.Target = nodeTarget(r.leader(p.Target))
	}
	if f.Target == "" || p.Target.Node > 0 && r.Cluster.Nodes[p.Target.Node-1].Host.Up() {
		j.note(f.Kind, p)
		r.Inject(p)
	}
}

// reached is called when a process is at the moment of an aimed kill. It reports whether the process is
// killed. That happens right after the current event, before any message arrives.
func (in *instance) reached(moment Kind) bool {
	j := &in.run.faults
	at := slices.IndexFunc(j.waiting, func(f Fault) bool { return f.Kind == moment && f.canHit(in.process) })
	if at < 0 {
		return false
	}
	f := j.waiting[at]
	j.waiting = slices.Delete(j.waiting, at, at+1)
	in.run.BeforeHeal(0, func() { j.strikeProcess(f, in) })
	return true
}

func (j *injector) strikeProcess(f Fault, in *instance) {
	if in.down.Load() {
		return
	}
	r, p, name := j.run, j.planned(f), in.process.name
	j.note(f.Kind, p)
	j.lastFor(f.For)
	if f.Kind == KillAfterCommit {
		in.logCommit()
	}
	r.LogFault(p, name, histories.Begin)
	var undo func()
	switch f.Kind {
	case Pause:
		undo = in.pause()
	case CutOff, Slow:
		id := -len(j.struck) // the nemesis counts from 0 upwards
		r.World.StartFault(id, netsim.Fault{Sides: netsim.Isolate(name, r.Cluster.NamesExcept(nil)), Cut: f.Kind == CutOff, Worse: p.Worse})
		undo = func() { r.World.HealFault(id) }
	default:
		r.mayLeak = r.mayLeak || in.dials.Load()
		in.kill()
		undo = in.process.restart
	}
	ended := false
	end := func() {
		if !ended {
			ended = true
			r.LogFault(p, name, histories.End)
			undo()
		}
	}
	j.ends = append(j.ends, end)
	r.After(p, 1, 1, end)
}

// logCommit adds the instance's latest commit to the story.
func (in *instance) logCommit() {
	for _, o := range in.commit {
		if t := in.run.Oracle.Meta().TopicByID(api.TopicID(o.Partition.GetTopicId())); t != nil {
			in.run.LogEventAs(recording.Logged, in.process.name, "has committed offset %d of %s/%d", o.Offset, t.Name, o.Partition.GetPartition())
		}
	}
}

// heal ends all faults for good.
func (j *injector) heal() {
	j.run.Heal()
	for _, end := range j.ends {
		end()
	}
	j.waiting, j.ends = nil, nil
}
func (r *run) scheduleFaults() {
	for _, f := range r.planned {
		f.At = max(f.At, time.Millisecond) // the body first starts its processes
		r.faults.schedule(f)
	}
}

// stopProcesses ends the faults, and waits until all processes have returned.
func (r *run) stopProcesses() {
	for _, name := range r.faults.targets {
		r.mustFind(name)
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
		list = append(list, k.Text()+" never struck")
	}
	return list
}
