package checker

import "slices"

// The names of the promises.
const (
	PromiseIntact       = "intact"
	PromiseDurable      = "durable"
	PromiseUnique       = "unique"
	PromiseOrdered      = "ordered"
	PromiseCommitted    = "committed"
	PromiseFenced       = "fenced"
	PromiseAtomic       = "atomic"
	PromiseQueued       = "queued"
	PromiseCounted      = "counted"
	PromiseLinearizable = "linearizable"
)

// Promise is a guarantee of a cluster. Each anomaly breaks one promise.
type Promise struct {
	Name string `json:"name"`
	Says string `json:"says"`
	// Anomalies are those that break the promise. PromiseIntact also has all that no other promise lists.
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
	Anomalies: []Name{Swapped, MisorderedSend, NonmonotonicSend, FutureEnd, NonmonotonicPoll, IntNonmonotonicPoll},
}, {
	Name: PromiseCommitted, Says: "a group keeps its offsets, and skips nothing",
	Anomalies: []Name{
		CommitAhead, CommitRegress, CommitPhantom, StartBehind, StartAhead, Unprocessed, NotOwner, TwoOwners,
	},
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
	Name: PromiseLinearizable, Says: "the end of a log includes all that was acknowledged before",
	Anomalies: []Name{
		StaleRead, EndOffsetRegress, LogStartRegress, OffsetGap, Nonlinearizable,
		UncommittedRead, // Kafka takes the high watermark of an answer before it reads the records
	},
}}

// Promises lists the promises, in the order of a report. The caller must not change their Anomalies.
func Promises() []Promise { return slices.Clone(promises) }

// PromiseOf returns the promise that an anomaly breaks.
func PromiseOf(a *Anomaly) Promise {
	name := a.Name
	if name == Duplicate && a.Txn != 0 { // two outputs for one input
		name = TornTransaction
	}
	for _, p := range promises {
		if slices.Contains(p.Anomalies, name) {
			return p
		}
	}
	return promises[0]
}
