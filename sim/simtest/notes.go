package simtest

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// attendance says that a process has been a member of a group.
type attendance struct {
	process *process
	group   string
	// seenAt is the last patrol at which it was one.
	seenAt env.Time
}

func (w *watch) noteMembers(r *run) {
	for _, m := range r.faults.members {
		if m.isDead() || m.in.process.name == bodyName {
			continue
		}
		i := slices.IndexFunc(w.attendances, func(a attendance) bool { return a.process == m.in.process && a.group == m.group })
		if i < 0 {
			i, w.attendances = len(w.attendances), append(w.attendances, attendance{process: m.in.process, group: m.group})
		}
		w.attendances[i].seenAt = r.worldTime()
	}
}

// absentees returns the processes that are missing from a group which goes on without them. They run, or have
// finished unasked.
func (r *run) absentees() []attendance {
	return slices.DeleteFunc(slices.Clone(r.watch.attendances), func(a attendance) bool {
		p := a.process
		return p.current == nil && !p.stopping || p.latest.account.Stopping != nil || r.since(a.seenAt) <= patrolEvery ||
			!slices.ContainsFunc(r.faults.members, func(m member) bool { return m.group == a.group && !m.isDead() })
	})
}

// warnOfAbsentees is called at the end of Settle, which has given them the time to come back.
func (r *run) warnOfAbsentees() {
	r.watch.gone = nil
	for _, a := range r.absentees() {
		in := a.process.latest.account
		finished := in.End != nil && in.End.Kind == applog.Exited && !in.Failed
		if finished || in.End == nil && r.since(max(a.seenAt, a.process.hitAt)) >= quietTime {
			r.watch.gone = append(r.watch.gone, appjudge.Gone(in, a.group))
		}
	}
}

// remarks returns the findings that come from watching the run, and the notes if it has passed.
func (r *run) remarks() []appjudge.Finding {
	found, all := r.watch.gone, r.watch.attendances
	found = append(found, r.standstillsAndExits()...)
	if r.Violation() != nil {
		return found
	}
	for _, a := range all {
		isPeer := func(b attendance) bool { return b.group == a.group && b.process != a.process }
		if r.faults.tally.planned != 0 && !slices.ContainsFunc(all, isPeer) {
			found = append(found, appjudge.Alone(a.process.name, a.group)...)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(r.startedEarliest)) {
		found = append(found, appjudge.StartedEarliest(group)...)
	}
	return append(found, appjudge.Notes(r.judge.account, r.judge.rules)...)
}

// notes returns what a run that has passed has not shown, each after its name.
func (o *outcome) notes() (texts []string) {
	for _, f := range o.findings {
		if f.Note && o.name == "" {
			texts = append(texts, f.Name+": "+f.String())
		}
	}
	return texts
}
