package appjudge

import (
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// lane is a partition as one group works through it. The readers outside any group share a lane without one.
type lane struct {
	groupPartition
	// turns has the events with which the partition came to another instance. It is never empty.
	turns []*event
	// byCommits: a record counts as finished when it is committed. Otherwise its delivery has to do, because a
	// program that commits once a minute may have finished a record long before.
	byCommits bool
	// waits do not overlap, and are in the order of time.
	waits []wait
}

// wait is the time for which a record was the oldest unfinished one of its lane.
type wait struct {
	span
	record *record
	// done has finished the record, or is nil. newestAt is when the last record that it finished became readable.
	done     *event
	newestAt env.Time
}

// lanes returns those of the program's input. It leaves out the topics that the program keeps for itself, because
// the consumer of a retry topic pauses on purpose.
func (v *evidence) lanes() (all []*lane) {
	known := map[groupPartition]*lane{}
	for _, e := range v.Events {
		if e.Kind != applog.Assigned && e.Kind != applog.Delivered {
			continue
		}
		key := groupPartition{e.Group, e.Partition}
		l := known[key]
		if l == nil {
			l = &lane{groupPartition: key}
			known[key] = l
			all = append(all, l)
		}
		if len(l.turns) == 0 || last(l.turns).By != e.By {
			l.turns = append(l.turns, e)
		}
	}
	all = slices.DeleteFunc(all, func(l *lane) bool { return v.topics.isOwn(l.Topic) || v.topics.isChangelog(l.Topic) })
	prompt := map[*applog.Group]bool{}
	for _, l := range all {
		prompt[l.group] = prompt[l.group] || v.commitsPromptly(l)
	}
	for _, l := range all {
		l.byCommits = prompt[l.group]
		l.waits = v.waitsIn(l)
	}
	return all
}

// commitsPromptly reports whether two commits have followed each other more closely than those of a slow timer
// can. It ignores the commits with which clients give a partition up.
func (v *evidence) commitsPromptly(l *lane) bool {
	const interval = 10 * env.Second
	if l.group == nil || l.group.Share {
		return false
	}
	isRegular := func(commit *event) bool {
		revoked := v.revoked[instancePartition{commit.By, commit.Partition}]
		next := first(revoked[len(until(revoked, commit)):])
		return commit.Before(commit.By.Stopping) && (next == nil || next.At-commit.At > interval)
	}
	commits := v.advances[l.groupPartition]
	for i := 1; i < len(commits); i++ {
		a, b := commits[i-1], commits[i]
		if a.By == b.By && b.At-a.At <= interval && isRegular(a) && isRegular(b) {
			return true
		}
	}
	return false
}

func (v *evidence) waitsIn(l *lane) (waits []wait) {
	var end env.Time
	for _, turn := range l.turns {
		end = max(end, v.workedUntil(turn.By))
	}
	records := v.Stored[l.Partition]
	// A record that was skipped or compacted away is finished with the next one.
	done := make([]*event, len(records)+1)
	for i, r := range slices.Backward(records) {
		done[i] = sooner(v.finishing(l, r), done[i+1])
	}
	from := l.turns[0].At
	var readyAt env.Time
	for i, r := range records {
		if secured(r) == nil {
			break // a reader of committed records cannot get past an open transaction
		}
		readyAt = max(readyAt, secured(r).At)
		switch {
		case !r.Visible():
		case len(waits) > 0 && waits[len(waits)-1].done == done[i]:
			waits[len(waits)-1].newestAt = readyAt
		default:
			w := wait{span{max(from, readyAt), end}, r, done[i], readyAt}
			if w.done != nil {
				w.to = min(w.done.At, end)
			}
			from = max(from, w.to)
			waits = append(waits, w)
		}
	}
	return waits
}

// finishing returns the first event from which on a record of a lane counts as finished, or nil.
func (v *evidence) finishing(l *lane, r *record) *event {
	jump := v.jumpOver(r)
	if jump != nil && jump.Group != l.group {
		jump = nil
	}
	if l.byCommits {
		// Some programs commit the offset of the last record that they have finished, and not the next one.
		commits := v.advances[l.groupPartition]
		i := sort.Search(len(commits), func(i int) bool { return commits[i].Offset >= r.Offset })
		return sooner(jump, first(commits[i:]))
	}
	// A fetch does not name its group, so the account may give the delivery to another group of the instance.
	i := slices.IndexFunc(r.Deliveries, func(d *event) bool { return d.Group == l.group || d.By == l.turnAt(d.At).By })
	if i >= 0 {
		return r.Deliveries[i]
	}
	if l.group != nil {
		return sooner(jump, v.passing(l.group, r))
	}
	return jump
}

// turnIndex returns the turn that lasts at a time, or the first.
func (l *lane) turnIndex(at env.Time) int {
	return max(sort.Search(len(l.turns), func(i int) bool { return l.turns[i].At > at })-1, 0)
}

func (l *lane) turnAt(at env.Time) *event { return l.turns[l.turnIndex(at)] }

// holders returns the processes that had the partition in a span, in that order. There is at least one.
func (l *lane) holders(within span) (processes []string) {
	for _, turn := range l.turns[l.turnIndex(within.from) : l.turnIndex(within.to-1)+1] {
		processes = append(processes, turn.By.Process)
	}
	return processes
}

// isOvertaken reports whether steps have finished records of the lane's topic that arrived after a time.
func (l *lane) isOvertaken(steps []step, after env.Time) bool {
	// A client that works through its buffer slowly still fetches once from a partition that has run empty.
	needed := 5
	if l.byCommits {
		needed = 1
	}
	for _, st := range steps {
		if st.topic == l.Topic && st.readyAt >= after {
			needed--
		}
	}
	return needed <= 0
}

// sooner returns the event that has happened first. Nil means never.
func sooner(a, b *event) *event {
	if a.Before(b) {
		return a
	}
	return b
}
