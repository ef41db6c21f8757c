package appjudge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// This file finds the times in which a program had work and could be served, but did nothing. What a program
// does with a record is hidden, so each doubt counts in its favor.

const (
	// maxBackoff is the longest pause between two retries in the defaults of any client (KafkaJS).
	maxBackoff = 30 * env.Second
	// shareLockTime is how long a record whose delivery was lost stays locked, by default.
	shareLockTime = 30 * env.Second
	// stepTime is the resolution in which the work of a process is kept. It bounds the cost of a search.
	stepTime = 100 * env.Millisecond
)

// standstill is a time without work, although the program had some and nothing hindered it.
type standstill struct {
	span
	// since is when the work ceased. Faults may have hindered the program between then and the span.
	since env.Time
	// seen is the process that stood still, as it was then.
	seen *Glimpse
	// waited is nil for a process that only produces.
	waited *record
	// partial: the process went on with other partitions. final: it never resumed.
	partial, final bool
}

// step is work that a process has done.
type step struct {
	at env.Time
	// topic is "" unless the process has finished input. The newest of that could be read from readyAt on.
	topic   string
	readyAt env.Time
}

// stallSearch has what the search for standstills knows about a run.
type stallSearch struct {
	*evidence
	Circumstances
	rules []Rule
	limit env.Time
	// unhindered has the spans in which nothing hindered the program, and which are no shorter than limit.
	unhindered []span
	// steps has the work of each process, in the order of time.
	steps map[string][]step
	// complete: there are rules, and they miss no result.
	complete bool
	worst    standstill
}

// Standstill returns a warning about the longest time in which the program stood still, or nothing.
func Standstill(log *applog.Log, rules []Rule, c Circumstances) []Finding {
	s := &stallSearch{Circumstances: c, rules: rules, limit: stallTime + c.QuietTime}
	s.unhindered = c.unhindered(log.Now, s.limit)
	if log.Truncated || len(s.unhindered) == 0 {
		return nil
	}
	s.evidence = gather(log)
	s.complete = len(rules) > 0 && MissingResults(log, rules) == 0
	lanes := s.lanes()
	s.collectSteps(lanes)
	for _, l := range lanes {
		for _, w := range l.waits {
			s.searchWait(l, w)
		}
	}
	s.searchProducers()
	if s.worst.seen == nil {
		return nil
	}
	return []Finding{s.tell(s.worst)}
}

func (s *stallSearch) collectSteps(lanes []*lane) {
	s.steps = map[string][]step{}
	add := func(by *applog.Instance, st step) { s.steps[by.Process] = append(s.steps[by.Process], st) }
	for _, e := range s.Events {
		if isWrite(e) || e.Kind == applog.Committed && s.isAdvance(e) {
			add(e.By, step{at: e.At})
		}
	}
	for _, l := range lanes {
		for _, w := range l.waits {
			if w.done != nil {
				add(w.done.By, step{w.done.At, l.Topic, w.newestAt})
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.steps)) {
		s.steps[name] = thin(s.steps[name])
	}
}

// isWrite reports whether an event has stored records for good. A loop of aborted transactions is no work.
func isWrite(e *event) bool {
	return e.Kind == applog.Stored && !e.By.Harness && len(e.Records) > 0 && !e.Records[0].Aborted()
}

// isAdvance reports whether a commit is news, because some clients repeat their offsets on a timer.
func (v *evidence) isAdvance(commit *event) bool {
	advances := v.advances[groupPartition{commit.Group, commit.Partition}]
	return isShared(commit) || first(advances[len(until(advances, commit)):]) == commit
}

// thin sorts steps, and keeps one for each topic and stepTime: that with the newest input.
func thin(steps []step) []step {
	bySlot := func(a, b step) int {
		return cmp.Or(cmp.Compare(a.at/stepTime, b.at/stepTime), cmp.Compare(a.topic, b.topic))
	}
	slices.SortStableFunc(steps, func(a, b step) int {
		return cmp.Or(bySlot(a, b), cmp.Compare(b.readyAt, a.readyAt))
	})
	steps = slices.CompactFunc(steps, func(a, b step) bool { return bySlot(a, b) == 0 })
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	return steps
}

// searchWait looks at the time for which one record was the next to be finished in its lane.
func (s *stallSearch) searchWait(l *lane, w wait) {
	limit := s.limit
	if l.group != nil && l.group.Share {
		limit += shareLockTime
	}
	if w.length() < limit || !s.isDue(l, w) {
		return
	}
	for _, free := range s.unhindered {
		within := w.intersect(free)
		if within.length() < limit {
			continue
		}
		holders := l.holders(within)
		steps := s.stepsOf(holders, within)
		found := standstill{span: longestGap(steps, within), waited: w.record}
		if found.length() < limit {
			found.span = within
			found.partial = true
		}
		if found.partial && !l.isOvertaken(steps, within.from+limit) {
			continue // the process is busy with older records
		}
		found.since = w.from
		before := s.stepsOf(holders, span{w.from, found.from + 1})
		if len(before) > 0 && !found.partial {
			found.since = before[len(before)-1].at
		}
		found.final = w.done == nil && found.to == w.to
		s.consider(found, holders[len(holders)-1])
	}
}

// isDue reports whether the program has to finish a record, as far as the account shows that.
func (s *stallSearch) isDue(l *lane, w wait) bool {
	if l.group != nil {
		// A program need not commit the last records if it has nothing to write for them.
		return w.done != nil || len(w.record.Deliveries) == 0 || !s.complete
	}
	// Outside a group, a program may read a topic only once at each start, as a table.
	isInput := slices.ContainsFunc(s.rules, func(r Rule) bool { return slices.Contains(r.Inputs, l.Topic) })
	return isInput || w.done != nil && w.done.By == l.turnAt(w.from).By
}

// stepsOf returns the work of some processes inside a span, in the order of time.
func (s *stallSearch) stepsOf(processes []string, within span) (steps []step) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(processes))) {
		all := s.steps[name]
		from := sort.Search(len(all), func(i int) bool { return all[i].at > within.from })
		to := sort.Search(len(all), func(i int) bool { return all[i].at >= within.to })
		steps = append(steps, all[from:to]...)
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	return steps
}

func longestGap(steps []step, within span) (longest span) {
	from := within.from
	for _, st := range append(slices.Clip(steps), step{at: within.to}) {
		if st.at-from > longest.length() {
			longest = span{from, st.at}
		}
		from = st.at
	}
	return longest
}

// searchProducers looks at the instances that read nothing. Their input is hidden, so a silence counts only if
// it follows a fault, and the instance shows afterwards that it was not done.
func (s *stallSearch) searchProducers() {
	// steadyWrites is the number of writes from which on an instance has a pace.
	const steadyWrites = 5
	// stopTime is ample for an idle program to exit.
	const stopTime = 20 * env.Second
	type pace struct {
		writes          int
		lastAt, slowest env.Time
	}
	reads := map[string]bool{}
	for _, e := range s.Events {
		reads[e.By.Process] = reads[e.By.Process] || e.Kind == applog.Delivered || e.Kind == applog.Assigned
	}
	paces := map[*applog.Instance]pace{}
	for _, e := range s.Events {
		in := e.By
		p := paces[in]
		silence := span{p.lastAt, e.At}
		switch {
		case reads[in.Process]:
		case e == in.End && p.writes > 0 && in.Failed && in.Stopping != nil && e.At-in.Stopping.At >= stopTime:
			s.searchSilence(in, silence, s.limit, true)
		case isWrite(e) && e.Before(in.Stopping) && (p.writes == 0 || silence.length() >= stepTime):
			if p.writes >= steadyWrites {
				s.searchSilence(in, silence, s.limit+p.slowest, false)
			}
			if p.writes > 0 {
				p.slowest = max(p.slowest, silence.length())
			}
			paces[in] = pace{p.writes + 1, e.At, p.slowest}
		}
	}
}

func (s *stallSearch) searchSilence(in *applog.Instance, silence span, limit env.Time, final bool) {
	// reach is how long a producer may go on after a fault that will stop it.
	const reach = 10 * env.Second
	if silence.length() < limit {
		return
	}
	for _, free := range s.unhindered {
		within := silence.intersect(free)
		follows := func(f Fault) bool { return f.From <= silence.from+reach && f.To >= silence.from-reach }
		if within.length() >= limit && slices.ContainsFunc(s.Faults, follows) {
			s.consider(standstill{span: within, since: silence.from, final: final && within.to == silence.to}, in.Process)
		}
	}
}

// consider keeps a standstill if it is the worst so far, and its process was running and under test.
func (s *stallSearch) consider(found standstill, process string) {
	// What the process did once it was overdue says more than what it did as it recovered.
	found.seen = s.glimpse(process, span{found.from, found.from + s.limit})
	if found.seen != nil && (s.worst.seen == nil || found.isWorse(s.worst)) {
		s.worst = found
	}
}

// isWorse reports whether a standstill is the better one to report. A member that hangs holds up its group's next
// rebalance, and so stops the other members too. Their standstills would point at the wrong process.
func (s standstill) isWorse(other standstill) bool {
	if s.seen.isJoining() != other.seen.isJoining() {
		return other.seen.isJoining()
	}
	return s.length() > other.length()
}

func (s *stallSearch) tell(found standstill) Finding {
	in := found.seen.Of
	why := idleAmidWork
	what := in.Process + " stood still"
	switch {
	case found.partial:
		what = fmt.Sprintf("%s left %v alone", in.Process, found.waited.Partition)
		why = forgottenPartition
	case found.waited == nil:
		what = in.Process + " wrote nothing"
		why = silentProducer
	}
	f := Finding{
		Name: StoodStill, Warning: true, Cause: why.text, Fix: why.fix, Records: present(found.waited),
		Message: fmt.Sprintf("%s for %d s, although the cluster could serve it", what, found.length()/env.Second),
	}
	f.Story = slices.Concat(s.beginning(found), s.ending(found), s.describeGlimpse(found.seen))
	return f
}

// beginning tells when the work ceased, and after which fault.
func (s *stallSearch) beginning(found standstill) []string {
	process := found.seen.Of.Process
	ceased := process + " writes for the last time"
	if found.waited != nil {
		ceased = "from here on, " + describe(found.waited) + " waits for " + process
	}
	// The fault may strike a moment later, while the record is being handled.
	lines := []string{s.line(found.since, ceased)}
	f := s.lastFault(min(found.since+env.Second, found.from))
	if f != nil && f.From <= found.since {
		lines = slices.Insert(lines, 0, s.faultLine(*f))
	} else if f != nil {
		lines = append(lines, s.faultLine(*f))
	}
	if found.from-found.since > env.Second {
		lines = append(lines, s.line(found.from, "from here on, nothing hinders "+process))
	}
	return lines
}

// ending tells how a standstill ended. A client that waits for one broker resumes when that is back.
func (s *stallSearch) ending(found standstill) (lines []string) {
	for _, f := range s.Faults {
		if f.Mild && f.To > found.from && f.To <= found.to {
			lines = append(lines, s.line(f.To, f.Target+" is back"))
		}
	}
	i := slices.IndexFunc(s.Faults, func(f Fault) bool { return f.From == found.to })
	switch {
	case found.final:
		return append(lines, s.line(found.to, "the run ends"))
	case i >= 0:
		return append(lines, s.faultLine(s.Faults[i]))
	case slices.ContainsFunc(s.unhindered, func(free span) bool { return free.to == found.to }):
		return append(lines, s.line(found.to, "a process or a broker goes down, which ends the count"))
	}
	return append(lines, s.line(found.to, found.seen.Of.Process+" goes on"))
}

const unlessQuiet = "; a program that pauses on purpose needs a longer quiet time"

// Causes of standstills.
var (
	idleAmidWork = cause{
		"standstill: the process had input, but wrote and committed nothing",
		"look for a call without a timeout, or a client that keeps asking a broker that is down" + unlessQuiet,
	}
	forgottenPartition = cause{
		"stalled partition: the process finished much newer records of the topic's other partitions",
		"look for a partition that stays paused, or whose handler hangs or has ended",
	}
	silentProducer = cause{
		"stalled producer: its writes ceased at a fault, although it was not done",
		idleAmidWork.fix,
	}
)
