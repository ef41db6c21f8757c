package simtest

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
)

// The times for which a program may be quiet, although it is not done.
const (
	// quietTime is for work that the cluster cannot see.
	quietTime = 15 * env.Second
	// retryTime outlasts a request timeout of 30 s, and the backoff after it.
	retryTime = 40 * env.Second
	// recoveryTime outlasts the default timeouts of sessions and transactions, and a slow restart.
	recoveryTime = 70 * env.Second
)

// settleLimit returns how long Settle waits for a program that never rests. Rules can judge a program that
// only produces wherever it is stopped, so it gets less real time, which counts from the end of its last pause.
func (r *run) settleLimit(pausedAt env.Time) env.Time {
	const short = 20 * env.Second
	consumes := func(p *process) bool { return p.hasJoined || len(p.latest.positions) > 0 }
	if r.config.RealTime && (len(r.config.Expect) > 0 || r.referenceFor != 0) && len(r.faults.feeds) == 0 && !slices.ContainsFunc(r.processes[1:], consumes) &&
		!r.faults.disturbed && r.since(r.busyAt) < env.Second && r.since(pausedAt) >= short {
		return short
	}
	return 120 * env.Second
}

// Settle brings the run to rest, so that the body can check its results. It lets all faults run their
// course, and ends those without a length. No fault can follow. Then it waits until
//   - the feeds are written, the cluster has recovered, and restarted processes are back at work,
//   - no group has a dead member, a rebalance or unread records, and no transaction is open, and
//   - no record has been produced, fetched or committed for 15 s. In real time 2 s are enough, if all
//     records are committed.
//
// Settle gives up on a program that is quiet for 70 s, or still busy after two minutes in which it has not
// advanced in a feed or a rule. For a program that pauses for longer, set Config.QuietTime. For one that never
// rests, use Stop, Wait or Await as well.
func (c *Cluster) Settle() {
	c.do(func(r *run) { r.faults.settling = true })
	c.poll(func(r *run) bool {
		return r.Healed() || r.faults.areOver() || r.isLate() && r.worldTime() > r.faults.until
	})
	c.do(func(r *run) { r.faults.heal() })
	c.poll(func(r *run) bool { return !slices.ContainsFunc(r.faults.feeds, func(f *feed) bool { return !f.done }) })
	c.do(func(r *run) { r.busyAt = r.worldTime() })
	c.awaitRest()
	c.do((*run).warnOfAbsentees)
}

func (c *Cluster) awaitRest() {
	var s settling
	var tables []*table
	c.do(func(r *run) { s.since, s.missing, tables = r.worldTime(), r.missingResults(), r.tables })
	for c.watchResults(tables); !c.holds(s.isOver); c.watchResults(tables) {
		c.Sleep(pollEvery)
	}
	if s.restless {
		c.Logf("the run goes on, although the program has not come to rest")
	}
}

// isLate reports whether a test that judges by itself has only the time left for one quiet period. Settle then
// waits for nothing else, so that its patience is not what exceeds a short Config.TimeLimit.
func (r *run) isLate() bool {
	const margin = 5 * env.Second
	c := r.config
	return !c.RealTime && len(c.Expect) == 0 && env.Time(c.TimeLimit)-env.Time(r.Now()) < quietTime+margin
}

// drain stops a chain of processes from its source on, and lets each stage finish what the one before has
// written. If all stopped at once, the last records would have no results.
func (c *Cluster) drain() {
	var stages [][]string
	c.do(func(r *run) { stages = appjudge.Upstream(r.judge.Log(), r.judge.rules) })
	for _, names := range stages {
		if c.stop(names); c.holds(func(r *run) bool { return r.missingResults() > 0 }) {
			c.awaitRest()
		}
	}
}

func (c *Cluster) poll(cond func(*run) bool) {
	for !c.holds(cond) {
		c.Sleep(pollEvery)
	}
}

// settling is the last phase of Settle.
type settling struct {
	// since is when settleLimit began, and missing is how many results the rules missed then.
	since   env.Time
	missing int
	// pausedAt is when the program was last in a long pause, such as the warm-up after a restart.
	pausedAt env.Time
	// lookAt is the earliest time for the next call of patience, which reads the logs.
	lookAt env.Time
	// blocked: at the last poll, a process, a group or a transaction could hold the program up.
	blocked  bool
	restless bool
}

func (s *settling) isOver(r *run) bool {
	j, now := &r.faults, r.worldTime()
	blocked, late := j.isDisturbed() || len(j.open) > 0, r.isLate()
	if blocked != s.blocked && !late {
		s.blocked, r.busyAt = blocked, now
	}
	if j.awaitsTimeout() && !late && r.since(j.healedAt) < env.Time(r.config.TimeLimit)/2 {
		s.since, r.busyAt = now, now
	}
	quiet, asked := r.since(r.busyAt), env.Time(r.config.QuietTime)
	if quiet > autoCommitEvery {
		s.pausedAt = now
	}
	if r.since(max(s.since, r.advancedAt)) > r.settleLimit(s.pausedAt)+asked {
		missing := r.missingResults()
		s.restless, s.since, s.missing = missing == 0 || missing >= s.missing, now, missing
	}
	if s.restless || quiet < max(r.config.timing().quiet, asked) || now < s.lookAt {
		return s.restless
	}
	s.lookAt = now + env.Second
	rests := r.Recovered() && (late || quiet >= recoveryTime || !blocked && quiet >= r.patience() && !r.awaitsAbsentee())
	return rests && !r.awaitsProbe()
}

// awaitsAbsentee reports whether a process has left its group too recently to count as gone.
func (r *run) awaitsAbsentee() bool {
	for _, a := range r.absentees() {
		if !a.process.stopping && r.since(a.seenAt) < quietTime {
			r.watch.unfinished = a.process.name + " to rejoin its group"
			return true
		}
	}
	return false
}

// awaitsTimeout reports whether a dead process still has a member or a transaction.
func (j *injector) awaitsTimeout() bool {
	for _, t := range j.open {
		if in := j.run.transactors[t.Name]; in != nil && in.down.Load() {
			return true
		}
	}
	return slices.ContainsFunc(j.members, member.isDead)
}

// patience returns for how long a program that nothing holds up must be quiet to count as done.
func (r *run) patience() env.Time {
	if len(r.running()) == 0 {
		return 0
	}
	outbox := slices.ContainsFunc(r.judge.rules, func(rule appjudge.Rule) bool { return rule.ViaOutbox })
	misses := r.missingResults() > 0
	progress, unfinished := r.progress(misses)
	if r.watch.unfinished = unfinished; misses && unfinished == "" {
		r.watch.unfinished = "missing results"
	}
	switch {
	case progress == unread, misses && (progress < committed || outbox):
		return retryTime
	case misses:
		return 2 * autoCommitEvery // a result may be in a producer's buffer, which a graceful stop flushes
	case progress == committed:
		return 0
	case len(r.config.Expect) > 0:
		return autoCommitEvery + env.Second
	case progress == uncommitted && r.config.RealTime:
		return retryTime // it may be working through a long batch, with results in a database
	}
	return quietTime
}

// progress is how far a program has come with its input.
type progress int

const (
	unread progress = iota
	// uncommitted: a member of a group has fetched more than it has committed.
	uncommitted
	// fetched: a process outside a group has all its input.
	fetched
	committed
)

// progress returns the least progress in any partition, and what is left to do there. A process outside a group
// never shows that it is done. A changelog does not count, unless it is only a guess and the rules miss results.
func (r *run) progress(misses bool) (_ progress, unfinished string) {
	j, least := &r.faults, committed
	offsets, isChangelog := j.offsets(r), appjudge.Changelogs(r.judge.Log())
	for _, in := range r.running() {
		for _, p := range j.ownedBy(in) {
			finished, position := in.placeIn(p, offsets)
			switch end := r.readableEnd(p.partition); {
			case finished >= end, isChangelog(p.Topic) && (!misses || appjudge.NamesChangelog(p.Topic)):
			case position < end:
				return unread, in.process.name + " to fetch " + p.Topic
			default:
				least, unfinished = uncommitted, in.process.name+" to commit "+p.Topic
			}
		}
		if j.isMember(in) {
			continue
		}
		least = min(least, fetched)
		for p, at := range in.positions {
			if j.isFed(p.Topic) && at < r.readableEnd(p) {
				return unread, in.process.name + " to fetch " + p.Topic
			}
		}
	}
	return least, unfinished
}

// offsets returns the committed offsets of all groups.
func (c *census) offsets(r *run) map[groupPartition]api.Offset {
	offsets := map[groupPartition]api.Offset{}
	if state := r.Oracle.Shard(c.shard); state != nil {
		for _, g := range state.Groups() {
			for _, o := range state.Offsets(g.Name) {
				p := r.partitionOf(&api.TopicRef{Id: uint64(o.Partition.Topic)}, int32(o.Partition.Number))
				offsets[groupPartition{g.Name, p}] = o.Offset
			}
		}
	}
	return offsets
}

// readableEnd returns the offset after the last record that a reader of committed records gets, or 0.
func (r *run) readableEnd(p partition) api.Offset {
	if t := r.Oracle.Meta().TopicByName(p.Topic); t != nil && p.Number >= 0 && int(p.Number) < len(t.Partitions) {
		for last := range r.Oracle.Readable(t.Partitions[p.Number].Group, r.Oracle.Codecs) {
			return last.Offset + 1
		}
	}
	return 0
}
