package checker

import "slices"

// The names of the promises.
const (
	PromiseIntact       = "intact"
	PromiseDurable      = "durable"
	PromiseUnique       = "unique"
	PromiseOrdered      = "ordered"
	PromiseCommitted    = "committed"
	PromiseExclusive    = "exclusive"
	PromiseFenced       = "fenced"
	PromiseAtomic       = "atomic"
	PromiseQueued       = "queued"
	PromiseCounted      = "counted"
	PromiseCompacted    = "compacted"
	PromiseSearchable   = "searchable"
	PromiseLinearizable = "linearizable"
	// PromiseRegistered is not among Promises, because a schema registry is no part of a broker's protocol.
	PromiseRegistered = "registered"
)

// Promise is a guarantee of a cluster. Each anomaly breaks one promise.
type Promise struct {
	Name string `json:"name"`
	Says string `json:"says"`
	// Anomalies are those that break the promise. PromiseIntact also has all that no other promise lists.
	// PromiseCompacted has those that are marked as Compacted.
	Anomalies []Name `json:"-"`
}

var promises = []Promise{{
	Name: PromiseIntact, Says: "readers get only records that were written, unchanged",
}, {
	Name: PromiseDurable, Says: "an acknowledged record stays, at its offset",
	Anomalies: []Name{LostWrite, Unseen, InconsistentOffsets, Moved, PollSkip, IntPollSkip, UnexplainedLogStart},
}, {
	Name: PromiseUnique, Says: "a record is stored once",
	Anomalies: []Name{Duplicate},
}, {
	Name: PromiseOrdered, Says: "a record follows those that were acknowledged before it was sent",
	Anomalies: []Name{
		Swapped, MisorderedSend, NonmonotonicSend, BrokenSequence, FutureEnd, NonmonotonicPoll, IntNonmonotonicPoll,
	},
}, {
	Name: PromiseCommitted, Says: "a group keeps its offsets, and skips nothing",
	Anomalies: []Name{
		CommitAhead, CommitRegress, CommitPhantom, StartBehind, StartAhead, Unprocessed, NotOwner,
	},
}, {
	Name: PromiseExclusive, Says: "a partition gets its next owner only after the last one has given it up",
	Anomalies: []Name{TwoOwners},
}, {
	Name: PromiseFenced, Says: "a former member or a replaced producer can neither commit nor write",
	Anomalies: []Name{ZombieCommit, Unfenced},
}, {
	Name: PromiseAtomic, Says: "a transaction ends, and is read whole or not at all",
	Anomalies: []Name{G1a, G1c, PrecommittedRead, TornTransaction, Stuck},
}, {
	Name: PromiseQueued, Says: "a share group delivers each record to one consumer at a time, until it is settled",
	Anomalies: []Name{Redelivered, TwoHolders, Unsettled},
}, {
	Name: PromiseCounted, Says: "deliveries stay within their limit, and come from the current leader",
	Anomalies: []Name{OverDelivered, StaleDelivery},
}, {
	Name: PromiseCompacted, Says: "compaction keeps the last record of each key, and tombstones for their time",
}, {
	Name: PromiseSearchable, Says: "a search by timestamp finds the right record",
	Anomalies: []Name{WrongTimeOffset},
}, {
	Name: PromiseLinearizable, Says: "the end of a log includes all that was acknowledged before",
	Anomalies: []Name{
		StaleRead, EndOffsetRegress, LogStartRegress, OffsetGap, Nonlinearizable,
		UncommittedRead, // Kafka takes the high watermark of an answer before it reads the records
	},
}}

var registered = Promise{
	Name: PromiseRegistered, Says: "a schema id stands for one schema, and each node serves what was acknowledged",
	Anomalies: []Name{SchemaIDReused, LostSchema, WrongRegistryAnswer},
}

// Promises lists the promises, in the order of a report. The caller must not change their Anomalies.
func Promises() []Promise { return slices.Clone(promises) }

// PromiseOf returns the promise that an anomaly breaks.
func PromiseOf(a *Anomaly) Promise {
	if slices.Contains(registered.Anomalies, a.Name) {
		return registered
	}
	name := a.Name
	if name == Duplicate && a.Txn != 0 { // two outputs for one input
		name = TornTransaction
	}
	for _, p := range promises {
		if a.Compacted && p.Name == PromiseCompacted || !a.Compacted && slices.Contains(p.Anomalies, name) {
			return p
		}
	}
	return promises[0]
}

// State says what became of a promise.
type State string

// States of a promise.
const (
	// Kept: the promise had occasions, and no anomaly.
	Kept State = "kept"
	// Untested: the history has no occasion on which the promise could have been broken.
	Untested State = "untested"
	// Unproven: the promise had occasions and no anomaly, but a part of the history could not be judged.
	Unproven State = "unproven"
	// NotPromised: the history allows anomalies of the promise, in some topics or in all.
	NotPromised State = "not promised"
	// Broken: the promise has an anomaly that is not allowed.
	Broken State = "broken"
)

// Standing is the result of a promise.
type Standing struct {
	State State `json:"state"`
	// Occasions counts the times at which the promise could have been broken. Tallies has them by kind.
	Occasions int     `json:"occasions"`
	Tallies   []Tally `json:"tallies,omitempty"`
	// Broken counts the anomalies that fail the history, and Allowed those in Report.Allowed.
	Broken  int `json:"broken"`
	Allowed int `json:"allowed"`
}

// PromiseReport is a promise with its result.
type PromiseReport struct {
	Promise
	Standing
}

// judgePromises follows the sorting of the anomalies. It leaves no promise Unproven.
func (r *run) judgePromises(report *Report, all occasions) (judged []PromiseReport) {
	made := Promises()
	if r.registry != nil {
		made = append(made, registered)
	}
	for _, p := range made {
		s := Standing{Tallies: all[p.Name], Broken: p.count(report.Anomalies), Allowed: p.count(report.Allowed)}
		if s.Tallies == nil && s.Broken > 0 {
			s.Tallies = []Tally{{"violations", s.Broken}}
		}
		for _, t := range s.Tallies {
			s.Occasions += t.Count
		}
		switch {
		case s.Broken > 0:
			s.State = Broken
		case r.waives(p), p.Name == PromiseCompacted && s.Allowed > 0:
			s.State = NotPromised
		case s.Occasions == 0:
			s.State = Untested
		default:
			s.State = Kept
		}
		judged = append(judged, PromiseReport{p, s})
	}
	return judged
}

func (p *Promise) count(anomalies []Anomaly) (n int) {
	for i := range anomalies {
		if PromiseOf(&anomalies[i]).Name == p.Name {
			n += 1 + anomalies[i].More
		}
	}
	return n
}

// waives reports whether the history allows an anomaly of a promise in one of its topics. StaleRead does not
// count, because no cluster with Kafka's protocol rules it out.
func (r *run) waives(p Promise) bool {
	for _, name := range p.Anomalies {
		allows := func(of *partition) bool { return r.allowed.has(name, of.key.Topic) }
		if name != StaleRead && slices.ContainsFunc(r.partitions, allows) {
			return true
		}
	}
	return false
}

// Weaken adds a reason for which a part of the history could not be judged, so that no promise counts as kept.
func (r *Report) Weaken(reason string) {
	r.Reasons = append(r.Reasons, reason)
	if r.Verdict == Pass {
		r.Verdict = Weak
	}
	r.doubtPromises()
}

func (r *Report) doubtPromises() {
	for i := range r.Promises {
		if r.Promises[i].State == Kept {
			r.Promises[i].State = Unproven
		}
	}
}
