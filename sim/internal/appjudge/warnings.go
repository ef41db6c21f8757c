package appjudge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// stallTime is how long a running process may leave a record unread, or a transaction open.
const stallTime = 30 * env.Second

// warnings needs no rules. They only tell in which topics the user accepts duplicates.
func (v *evidence) warnings(rules []Rule) []Finding {
	var t tally
	for _, p := range v.partitions {
		if !v.acceptsDuplicates(rules, p.Topic) {
			v.warnOfDuplicates(&t, p)
		}
		for _, r := range v.Stored[p] {
			if d := first(r.Deliveries); d != nil && r.Aborted() {
				t.add(AbortedRead, blame{uncommittedRead, d.By, d}, func() string { return describe(r) + " was aborted, but delivered" }, r)
			}
		}
	}
	idle := v.idleTimes()
	for _, g := range v.Groups {
		for _, p := range slices.SortedFunc(maps.Keys(g.Committed), applog.Partition.Compare) {
			if !v.topics.isChangelog(p.Topic) {
				v.warnOfUnread(&t, groupPartition{g, p}, idle[g])
			}
		}
	}
	for _, tx := range v.Transactions {
		if v.isLeftOpen(tx) {
			t.add(OpenTransaction, whyOpen(tx.Begin), func() string { return describeOpen(tx) }, first(tx.Begin.Records))
		}
	}
	return t.findings()
}

func (v *evidence) warnOfDuplicates(t *tally, p applog.Partition) {
	copies := map[*record]*record{} // the stored copy of each first attempt
	for _, r := range v.Stored[p] {
		if !r.Visible() || writer(r).Harness {
			continue
		}
		if earlier := copies[cmp.Or(r.RetryOf, r)]; earlier != nil {
			t.add(StoredTwice, blameWrite(retry, r), func() string { return describe(earlier) + " is stored again at " + place(r) }, earlier, r)
		}
		copies[cmp.Or(r.RetryOf, r)] = r
		if e := v.expulsion(r.Batch.Sent); v.owners.unowned[r.Batch.Sent] && !holdsOffsets(r.Batch.Transaction, e) {
			t.add(ZombieWrite, blameWrite(whyUnfenced(r), r), func() string {
				return fmt.Sprintf("%s was written after an expulsion from group %s", describe(r), quote([]byte(e.Group.Name)))
			}, r)
		}
	}
}

// holdsOffsets reports whether a transaction had offsets before its writer's expulsion. It may then finish,
// because the successor waits for those offsets. Java's producer sends them ahead of buffered records.
func holdsOffsets(t *applog.Transaction, expelled *event) bool {
	return t != nil && first(t.Offsets).Before(expelled)
}

// span is a stretch of time. It is empty unless from is below to.
type span struct{ from, to env.Time }

func (s span) length() env.Time { return max(s.to-s.from, 0) }

func (s span) intersect(other span) span { return span{max(s.from, other.from), min(s.to, other.to)} }

// idleTimes returns the time from each group's last progress until the last of its processes had to stop.
func (v *evidence) idleTimes() map[*applog.Group]span {
	idle := map[*applog.Group]span{}
	for _, e := range v.Events {
		if e.Group == nil {
			continue
		}
		s := idle[e.Group]
		if s.from == 0 || e.Kind == applog.Delivered || e.Kind == applog.Committed {
			s.from = e.At
		}
		idle[e.Group] = span{s.from, max(s.to, v.workedUntil(e.By))}
	}
	return idle
}

func (v *evidence) workedUntil(in *applog.Instance) env.Time {
	if e := cmp.Or(in.Stopping, in.End); e != nil {
		return e.At
	}
	return v.Now
}

func (v *evidence) warnOfUnread(t *tally, p groupPartition, idle span) {
	// A fetch does not name its group, so a delivery to any instance that has been in the group counts.
	toGroup := func(d *event) bool {
		return d.Group == nil || slices.ContainsFunc(v.standing[d.By], func(e *event) bool { return e.Group == p.group })
	}
	records := v.expected(p.Partition)
	for _, r := range records {
		if slices.ContainsFunc(r.Deliveries, toGroup) {
			if v.topics.isOwn(p.Topic) && v.passing(p.group, r) == nil {
				return // the consumer of a retry topic pauses until this record is due
			}
			continue
		}
		message := func() string {
			return fmt.Sprintf("group %s never fetched %s", quote([]byte(p.group.Name)), describe(r))
		}
		switch commit, jump := v.passing(p.group, r), v.jumpOver(r); {
		case jump.Before(commit) && toGroup(jump):
			t.add(OffsetsSkipped, blame{startAtLatest, jump.By, jump}, message, r)
		case commit != nil:
			t.add(OffsetsSkipped, blameCommit(commitUnread, commit), message, r)
		case idle.to-max(idle.from, secured(r).At) >= stallTime:
			t.add(StalledGroup, v.whyStalled([]*applog.Group{p.group}, r), message, r)
		}
	}
}

// isLeftOpen reports whether a process could have ended a transaction, and has not.
func (v *evidence) isLeftOpen(t *applog.Transaction) bool {
	in := t.Begin.By
	if in.Harness || t.Committed || crashed(in) {
		return false
	}
	return in.End.Before(t.End) || t.End == nil && v.Now-t.Begin.At >= stallTime
}

func describeOpen(t *applog.Transaction) string {
	text := fmt.Sprintf("a transaction of %s was left open", quote([]byte(t.ID)))
	if r := first(t.Begin.Records); r != nil {
		text += ", from " + describe(r) + " on"
	}
	return text
}
