package simtest

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
)

// slowStart is how long faults and feeds wait for the next step of a program of which nothing works yet.
const slowStart = 90 * env.Second

// beginWork notes that the instance fetches or produces.
func (in *instance) beginWork() {
	if j := &in.run.faults; !in.working {
		in.working, in.process.hasWorked, j.startingAt = true, true, in.run.worldTime()
		j.census = in.run.takeCensus()
		j.watchStartup() // at once, so that a fault can hit the first produce
	}
}

// watchStartup starts the clock of Fault.FromWork, if the program is at work or has had its time.
func (j *injector) watchStartup() {
	if j.workAt != 0 || !j.isAtWork() && j.run.since(j.startingAt) < j.startupLimit() {
		return
	}
	j.workAt = j.run.worldTime()
	for _, f := range j.early {
		j.start(f)
	}
	j.early = nil
}

// isAtWork reports whether all processes work or stand by in a group, and have found their places in the
// topics that have feeds. So a reader that begins at the latest offset misses nothing.
func (j *injector) isAtWork() bool {
	r, running := j.run, j.run.running()
	if len(running) == 0 {
		return j.settling || !r.config.RealTime && len(j.feeds) == 0 && r.processes[0].hasWorked
	}
	isStarting := func(in *instance) bool { return !in.working && !j.isMember(in) }
	lacksPlace := func(m member) bool {
		return m.in == nil || slices.ContainsFunc(m.owns, func(p partition) bool { return !m.in.reads(p) && !appjudge.NamesChangelog(p.Topic) })
	}
	if j.rebalancing || slices.ContainsFunc(running, isStarting) || slices.ContainsFunc(j.members, lacksPlace) {
		return false
	}
	return j.feedsHaveReaders() && !j.awaitsRules()
}

// awaitsRules reports whether the program has yet to touch a topic that the rules look at. Its other traffic is no
// sign of work: Kafka Connect writes its status and reads its offsets long before it copies the first row.
func (j *injector) awaitsRules() bool {
	r := j.run
	isTopic := func(name string) bool {
		return !slices.ContainsFunc(r.tables, func(t *table) bool { return t.name == name })
	}
	return !r.ruledWork && slices.ContainsFunc(r.judge.rules, func(rule appjudge.Rule) bool {
		return slices.ContainsFunc(rule.Inputs, isTopic) || slices.ContainsFunc(rule.Outputs, isTopic)
	})
}

// beginRuledWork notes that the program has touched a topic that the rules look at.
func (r *run) beginRuledWork() {
	if r.ruledWork {
		return
	}
	r.ruledWork = true
	r.faults.startingAt = r.worldTime()
	r.faults.watchStartup()
}

// noteWrite is called for each produce that reaches a node.
func (in *instance) noteWrite(topic string) {
	r := in.run
	if in.account.Harness || in.process.helper {
		r.supplied[topic] = true
	} else if r.isNamed(topic) {
		r.ruledWriteAt = r.worldTime()
		r.beginRuledWork()
	}
}

// warmsUp reports whether a program without feeds has stopped writing to the topics of the rules, and may soon go
// on, as a connector does after a restart or a back-off. That time is no chance for a fault. With feeds, the program
// could be waiting for input.
func (j *injector) warmsUp() bool {
	r := j.run
	if !r.config.RealTime || len(j.feeds) > 0 || r.ruledWriteAt == 0 || r.since(r.ruledWriteAt) < env.Second {
		return false
	}
	return slices.ContainsFunc(r.running(), func(in *instance) bool {
		return r.since(max(in.startedAt, r.ruledWriteAt)) < r.config.timing().aimLimit
	})
}

// noteDelivery is called for each answer to a fetch that has records.
func (in *instance) noteDelivery(topic string) {
	r := in.run
	isInput := func(rule appjudge.Rule) bool {
		// A rule without inputs is about all that the test gives to the program.
		return slices.Contains(rule.Inputs, topic) || len(rule.Inputs) == 0 && r.supplied[topic]
	}
	if !in.process.helper && slices.ContainsFunc(r.judge.rules, isInput) {
		r.beginRuledWork()
	}
}

// expectWrite is called as a produce is about to leave, when its topic is not known yet. If the cluster has only
// topics that rules name, it must be one of those, and a fault can hit even the first produce.
func (in *instance) expectWrite() {
	r := in.run
	if r.ruledWork || in.account.Harness || in.process.helper {
		return
	}
	for _, t := range r.Oracle.Meta().Topics() {
		if t.Name != api.GroupsTopic && !r.isNamed(t.Name) {
			return
		}
	}
	r.beginRuledWork()
}

// isNamed reports whether a rule names a topic.
func (r *run) isNamed(topic string) bool {
	return slices.ContainsFunc(r.judge.rules, func(rule appjudge.Rule) bool {
		return slices.Contains(rule.Inputs, topic) || slices.Contains(rule.Outputs, topic)
	})
}

func (j *injector) feedsHaveReaders() bool {
	running := j.run.running()
	for _, f := range j.feeds {
		for number := range api.Partition(f.partitions) {
			if !slices.ContainsFunc(running, func(in *instance) bool { return in.reads(partition{Topic: f.topic, Number: number}) }) {
				return false
			}
		}
	}
	return true
}

// startupLimit is short for a body in virtual time that may end without waiting for its faults.
func (j *injector) startupLimit() env.Time {
	r := j.run
	silent := slices.IndexFunc(r.executables, func(x *executable) bool { return x.supervised && !x.connected.Load() && !r.find(x.name).stopping })
	switch works := slices.ContainsFunc(r.processes[1:], func(p *process) bool { return p.hasWorked }); {
	case r.config.RealTime && len(r.processes) == 1 && len(j.feeds) == 0:
		return env.Time(maxTime) // the body is still preparing
	case silent >= 0 && works && j.feedsHaveReaders():
		return env.Time(r.executables[silent].StartTime / 2) // it may connect only when the others give it work
	case silent >= 0:
		return env.Time(maxTime) // Command.StartTime is the limit
	case !works && (r.config.RealTime || len(j.feeds) > 0 || j.settling):
		return slowStart
	case works && j.awaitsRules():
		return r.warmUpLimit()
	}
	return r.config.timing().startup
}

// warmUpLimit is how long faults wait for a program that is busy only with topics of its own.
func (r *run) warmUpLimit() (limit env.Time) {
	for _, x := range r.executables {
		if x.supervised {
			limit = max(limit, env.Time(x.StartTime), r.config.timing().startup)
		}
	}
	return cmp.Or(limit, slowStart)
}

func (in *instance) reads(p partition) bool {
	_, reads := in.positions[p]
	return reads
}

// running returns the instances that are up, without those of the body and of helpers.
func (r *run) running() (list []*instance) {
	for _, p := range r.processes[1:] {
		if p.current != nil && !p.helper {
			list = append(list, p.current)
		}
	}
	return list
}
