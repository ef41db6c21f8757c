package appjudge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/sim/internal/applog"
)

type (
	event  = applog.Event
	record = applog.Record
)

// gravity orders the broken rules: harm that was done comes before harm that a crash would do.
var gravity = []string{AbortedResult, LostResult, OutOfDeliveries, RejectedInput, WrongResult, DoubleResult, ReorderedResult, NotProcessed, NothingMatches, EarlyCommit}

// Judge returns the findings on a run that has ended: the broken rules, the gravest first, and then the
// warnings. Each rule has at most one finding of a name.
func Judge(log *applog.Log, rules []Rule) []Finding {
	given := slices.DeleteFunc(slices.Clone(rules), func(r Rule) bool { return r.Suggested })
	if log.Truncated {
		return []Finding{{
			Name: TooLarge, Warning: len(given) == 0, Message: "the run is too large to judge",
			Cause: fmt.Sprintf("it has over %d requests, writes and deliveries, or %d MiB of records", applog.MaxEntries, applog.MaxBytes>>20),
			Fix:   "use a smaller input",
		}}
	}
	var unjudged []Finding
	v := gather(log)
	broken, remarks := v.judgeComparisons(rules)
	for _, rule := range rules {
		if rule.Compares {
			continue
		}
		m := v.match(rule)
		for _, f := range m.findings() {
			f.Rule = rule.String()
			broken = append(broken, f)
		}
		unjudged = append(unjudged, m.unjudged()...)
	}
	slices.SortStableFunc(broken, func(a, b Finding) int { return slices.Index(gravity, a.Name) - slices.Index(gravity, b.Name) })
	warnings := slices.DeleteFunc(append(v.warnings(given), unjudged...), func(w Finding) bool {
		return len(broken) > 0 && w.Fix == broken[0].Fix // it would repeat the failure
	})
	for i := range warnings {
		warnings[i].Warning = true
	}
	return slices.Concat(broken, warnings, remarks)
}

// evidence is an account with indexes. All lists of events are in the order of time.
type evidence struct {
	*applog.Log
	partitions []applog.Partition
	// advances has the Committed events that went beyond all earlier ones.
	advances map[groupPartition][]*event
	// standing has the Assigned and Expelled events.
	standing map[*applog.Instance][]*event
	revoked  map[instancePartition][]*event
	jumps    map[applog.Partition][]*event
	// lastStored has the latest Sent event whose batch is stored.
	lastStored map[instancePartition]*event
	// firstOpen has the first record of a transaction that has not ended.
	firstOpen map[applog.Partition]*record
	topics    topics
	owners    ownership
}

type groupPartition struct {
	group *applog.Group
	applog.Partition
}

type instancePartition struct {
	instance *applog.Instance
	applog.Partition
}

func gather(log *applog.Log) *evidence {
	v := &evidence{
		Log: log, partitions: slices.SortedFunc(maps.Keys(log.Stored), applog.Partition.Compare),
		advances: map[groupPartition][]*event{}, standing: map[*applog.Instance][]*event{},
		revoked: map[instancePartition][]*event{}, jumps: map[applog.Partition][]*event{}, lastStored: map[instancePartition]*event{},
		firstOpen: map[applog.Partition]*record{},
	}
	for _, e := range log.Events {
		switch own := (instancePartition{e.By, e.Partition}); e.Kind {
		case applog.Committed:
			if key := (groupPartition{e.Group, e.Partition}); last(v.advances[key]) == nil || last(v.advances[key]).Offset < e.Offset {
				v.advances[key] = append(v.advances[key], e)
			}
		case applog.Assigned, applog.Expelled:
			v.standing[e.By] = append(v.standing[e.By], e)
		case applog.Revoked:
			v.revoked[own] = append(v.revoked[own], e)
		case applog.SoughtEnd:
			v.jumps[e.Partition] = append(v.jumps[e.Partition], e)
		case applog.Stored:
			v.lastStored[own] = e.Request
			if e.Transaction != nil && e.Transaction.End == nil {
				v.firstOpen[e.Partition] = cmp.Or(v.firstOpen[e.Partition], e.Records[0])
			}
		}
	}
	v.topics = topicsOf(log)
	v.findOwners()
	return v
}

// passing returns the first Committed event with which a group went past a record, or nil.
func (v *evidence) passing(g *applog.Group, r *record) *event {
	if g.Share {
		return endIn(g, r)
	}
	list := v.advances[groupPartition{g, r.Partition}]
	return first(list[sort.Search(len(list), func(i int) bool { return list[i].Offset > r.Offset }):])
}

// jumpOver returns the first SoughtEnd event that went past a record, or nil.
func (v *evidence) jumpOver(r *record) *event {
	list := v.jumps[r.Partition]
	return first(list[sort.Search(len(list), func(i int) bool { return list[i].Offset > r.Offset }):])
}

// expulsion returns the Expelled event from which the author of e had not returned by then, or nil. It
// ignores share groups, whose members own no partitions.
func (v *evidence) expulsion(e *event) *event {
	if latest := last(until(v.standing[e.By], e)); latest != nil && latest.Kind == applog.Expelled && !isShared(latest) && latest.Before(e.By.End) {
		return latest
	}
	return nil
}

// revokedBetween reports whether the receiver of a delivery lost the partition between it and e.
func (v *evidence) revokedBetween(delivery, e *event) bool {
	if delivery == nil {
		return false
	}
	latest := last(until(v.revoked[instancePartition{delivery.By, delivery.Partition}], e))
	return latest != nil && delivery.Before(latest) && latest.Before(delivery.By.End)
}

// expected returns the visible records of a partition, except those that compaction may have hidden.
func (v *evidence) expected(p applog.Partition) (records []*record) {
	superseded := map[string]bool{}
	for _, r := range slices.Backward(v.Stored[p]) {
		if !r.Visible() || len(r.Deliveries) == 0 && superseded[string(r.Key)] {
			continue
		}
		if records = append(records, r); v.Compacted[p] {
			superseded[string(r.Key)] = true
		}
	}
	slices.Reverse(records)
	return records
}

// maxRedeliveries is how far back a diagnosis looks, because a program may fetch one record without end.
const maxRedeliveries = 100

// received returns the recent deliveries of a record to the author of e before e.
func received(r *record, e *event) []*event {
	all := until(r.Deliveries, e)
	return slices.DeleteFunc(slices.Clone(all[max(len(all)-maxRedeliveries, 0):]), func(d *event) bool { return d.By != e.By })
}

// secured returns the event from which on a visible record would outlive its writer.
func secured(r *record) *event {
	if t := r.Batch.Transaction; t != nil {
		return t.End
	}
	return r.Batch.Stored
}

// decided returns the event with which a process made a Committed event inevitable.
func decided(commit *event) *event {
	if commit.Transaction != nil {
		return commit
	}
	return commit.Request
}

func writer(r *record) *applog.Instance { return r.Batch.Sent.By }

// until returns the events before e.
func until(list []*event, e *event) []*event {
	return list[:sort.Search(len(list), func(i int) bool { return !list[i].Before(e) })]
}

// sortedBy returns records in the order of an event of each. It leaves out those for which that is nil.
func sortedBy(records []*record, when func(*record) *event) []*record {
	records = slices.DeleteFunc(slices.Clone(records), func(r *record) bool { return when(r) == nil })
	slices.SortStableFunc(records, func(a, b *record) int { return cmp.Compare(when(a).Index, when(b).Index) })
	return records
}

func first[E any](list []*E) *E {
	if len(list) == 0 {
		return nil
	}
	return list[0]
}

func last[E any](list []*E) *E { return first(list[max(len(list)-1, 0):]) }
