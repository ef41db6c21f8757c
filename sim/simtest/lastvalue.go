package simtest

import (
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
)

// finale is the part of a feed that is kept for the last fault. A rule 'last value' sees only each key's last
// update, so it is not put to the test if the records after the faults write each key again.
type finale struct {
	// records is how many come just before the feed's reserve. It is 0 if the feed keeps none back.
	records int
	// at is when the last fault begins, from when the program is at work.
	at env.Time
	// askedAt is when that fault first asked for records, or 0. begun: it has got them.
	askedAt env.Time
	begun   bool
	// inLongFault: the seed has a long fault, which needs records throughout. The finale is then at its end.
	inLongFault bool
}

// planFinale shortens the reserve of a feed, so that at least half of the keys have their last update before it.
// The other keys still show whether the program has lost state in the last fault.
func (f *feed) planFinale(r *run) {
	keys := 0
	for _, rule := range r.judge.rules {
		if n := rule.LastValues(); n > 0 && (keys == 0 || n < keys) {
			keys = n
		}
	}
	const earliest, longest = time.Second, 15 * time.Second
	var begin, end, lastSevere time.Duration
	for _, fault := range r.planned {
		if !fault.FromWork {
			continue
		}
		begin = max(begin, fault.At)
		end = max(end, fault.At+fault.For)
		if fault.Kind&requestFaults == 0 {
			lastSevere = max(lastSevere, fault.At)
		}
	}
	// Seeds end with short errors of requests, which most clients retry. So some prefer the fault before those.
	at := begin
	if r.Plan.Seed%2 == 0 && lastSevere >= earliest {
		at = lastSevere
	}
	isLong := end-begin > longest
	if keys == 0 || !isLong && at < earliest { // an early fault leaves no time for the records before the finale
		return
	}
	var records int
	records, f.reserve = f.splitEnd(keys, r.Plan.Seed)
	if isLong {
		f.finale = finale{inLongFault: true}
	} else {
		f.finale = finale{records: records, at: env.Time(at)}
	}
}

// splitEnd returns how many records form the finale, and how many follow it. The results have so many keys.
func (f *feed) splitEnd(keys int, seed uint64) (records, reserve int) {
	// A single key takes turns: its last update comes amid the faults in even seeds, and after them in odd ones.
	later := (keys + int(seed%2)) / 2
	// ends has the distance of each key's last record from the end of the feed, in ascending order.
	var ends []int
	seen := map[string]bool{}
	for i, record := range slices.Backward(f.left) {
		if record.Key != nil && !seen[string(record.Key)] {
			seen[string(record.Key)] = true
			ends = append(ends, len(f.left)-1-i)
		}
	}
	if len(ends) != keys || later == keys {
		// The results have other keys than the feed. Each record is taken to update one of them.
		return min(f.reserve, keys-keys/2), min(f.reserve, later)
	}
	// The finale has only last updates, because a fault may hit no more than its first record.
	for later > 0 && ends[later] > f.reserve {
		later--
	}
	records = 1
	for records < f.reserve && later+records < keys && ends[later+records] == ends[later]+records {
		records++
	}
	return records, ends[later]
}

// towardsFinale replaces amidFaults. It writes all but the finale until shortly before the last fault, and then
// only what faults ask for.
func (f *feed) towardsFinale(j *injector) int {
	const catchUp, burstShare = 700 * env.Millisecond, 10
	spare := max(len(f.left)-f.reserve, 0)
	lead := max(spare-f.finale.records, 0)
	wanted := f.wanted
	f.wanted = false
	// The burst for a fault is asked for one tick ahead of it.
	untilLast := j.workAt + f.finale.at - feedTick - j.run.worldTime()
	switch {
	case untilLast > 0:
		f.credit += float64(lead) * float64(feedTick) / float64(max(untilLast-catchUp, feedTick))
		if wanted || j.expectsAutoCommit() {
			f.credit += float64(lead/burstShare + 1)
		}
		n := min(int(f.credit), lead)
		f.credit -= float64(n)
		return n
	case !f.finale.begun:
		wanted = f.beginFinale(j, wanted)
	case j.expectsAutoCommit() && !wanted:
		return min(lead+1, spare)
	}
	if wanted {
		return min(lead+(spare-lead)/2+1, spare)
	}
	return lead
}

// beginFinale reports whether the finale begins now. For a fault that waits for a moment, it first lets the program
// catch up. Otherwise that moment would come with an earlier record.
func (f *feed) beginFinale(j *injector, wanted bool) bool {
	const rest, patience = 200 * env.Millisecond, 3 * env.Second
	r, finale := j.run, &f.finale
	if wanted && finale.askedAt == 0 {
		finale.askedAt = r.worldTime()
	}
	if finale.askedAt == 0 {
		return false
	}
	isHeld := func(a aim) bool { return finale.holds(a.Fault) }
	if slices.ContainsFunc(j.waiting, isHeld) && r.since(finale.askedAt) < patience {
		if r.since(r.busyAt) < rest {
			return false
		}
		if progress, _ := r.progress(false); progress == unread {
			return false
		}
	}
	for i, a := range j.waiting {
		if isHeld(a) {
			j.waiting[i].chance = patrolEvery // it has had none so far
			j.waiting[i].since = r.worldTime()
		}
	}
	finale.begun = true
	return true
}

// holds reports whether a fault has to wait for the first records of the finale.
func (e *finale) holds(f Fault) bool {
	return e.records > 0 && !e.begun && f.FromWork && env.Time(f.At) == e.at
}

func (j *injector) awaitsFinale(f Fault) bool {
	return slices.ContainsFunc(j.feeds, func(d *feed) bool { return !d.done && d.closingAt == 0 && d.finale.holds(f) })
}
