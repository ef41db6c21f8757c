package checker

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Facts are the parts of a simulation's state that no client saw.
type Facts struct {
	Logs []Log
}

// Log is the committed log of a partition as it stood at the end of the run.
type Log struct {
	Topic     string
	Partition api.Partition
	// Records has all records that were ever committed, even if they were trimmed later, by
	// ascending offset from 0. The checker ignores their field Corrupt. Records of open and aborted
	// transactions are included, and markers are not.
	Records []histories.Record
}

// Run counts the faults that had an effect in a simulation. Thresholds sets a minimum for each
// count.
type Run struct {
	// ProcessFaults and NetworkFaults say whether the plan had faults of processes and of the
	// network.
	ProcessFaults bool `json:"process_faults"`
	NetworkFaults bool `json:"network_faults"`
	// LeaderChanges counts the changes of leader in which the old leader had uncommitted entries.
	LeaderChanges int `json:"leader_changes"`
	// LossyCrashes counts the crashes that lost unsynced bytes.
	LossyCrashes int `json:"lossy_crashes"`
	// Cuts counts the network cuts that had an effect while a client's operation was under way.
	Cuts int `json:"cuts"`
}

// Thresholds are the minimums that a run must reach to pass. Below them the run has tested too
// little, and the verdict is Weak. A zero field requires nothing.
type Thresholds struct {
	Operations   int
	Acknowledged int
	// LeaderChanges and LossyCrashes apply to runs with process faults, Cuts to runs with network
	// faults.
	LeaderChanges int
	LossyCrashes  int
	Cuts          int
	// FinalRead: the final read must cover every partition from its log start to its end.
	FinalRead bool
	// Read: a client must have read every acknowledged value. A complete final read is enough,
	// unless values were acknowledged after it.
	Read bool
	// AllowUnjudged: a run may pass although records were trimmed before a client read them, or
	// before a member of a group processed them.
	AllowUnjudged bool
	// Delivered: a drained share group must have got each record. Lost answers excuse a record that the group has
	// dropped only if members saw at least half of its deliveries.
	Delivered bool
	// Tested: at least one promise must have had an occasion to break.
	Tested bool
}

// Standard are the thresholds for the simulator's standard plan: 3 nodes, 4 partitions, 5 clients,
// 60 virtual seconds.
func Standard() Thresholds {
	return Thresholds{
		Operations: 1500, Acknowledged: 500,
		LeaderChanges: 2, LossyCrashes: 1, Cuts: 1,
		FinalRead: true,
	}
}

// Recorded are the thresholds for a history from any source: at least one acknowledged operation,
// every acknowledged value read and delivered, and a promise tested.
func Recorded() Thresholds {
	return Thresholds{Acknowledged: 1, Read: true, Delivered: true, Tested: true}
}

// Options say how to judge a history.
type Options struct {
	Thresholds Thresholds
	// Run counts the faults that had an effect in a simulation. If it is nil, the thresholds on
	// these counts do not apply.
	Run *Run
	// Retention says that the broker may delete old records of any topic without a DeleteRecords.
	// To allow that for only one topic, put a histories.Retention note into the history.
	Retention bool
	// OpenTransactions has the effect of a histories.OpenTransactions note in the history.
	OpenTransactions bool
	// Each runs the per-partition checks, for example in parallel. By default the checks run in
	// sequence. The report is the same either way.
	Each histories.Each
}

// shortfalls returns a message for each threshold that the run missed.
func (t *Thresholds) shortfalls(r *Report, run *Run) []string {
	var reasons []string
	ask := func(what string, have, want int) {
		if have < want {
			reasons = append(reasons, fmt.Sprintf("%s: %d, and at least %d are asked for", what, have, want))
		}
	}
	ask("operations", r.Counts.Operations, t.Operations)
	ask("operations acknowledged", r.Counts.Acknowledged, t.Acknowledged)
	if run != nil && run.ProcessFaults {
		ask("leader changes with an unacknowledged suffix", run.LeaderChanges, t.LeaderChanges)
		ask("crashes that lost unsynced bytes", run.LossyCrashes, t.LossyCrashes)
	}
	if run != nil && run.NetworkFaults {
		ask("cuts that hit an operation under way", run.Cuts, t.Cuts)
	}
	for _, p := range r.Partitions {
		key := Key{p.Topic, p.Partition}
		if t.FinalRead && !p.FinalRead {
			reasons = append(reasons, fmt.Sprintf("%v: the final read did not go through from the log start to the end", key))
		}
		if t.Read && !p.FinalRead && p.Unread > 0 {
			reasons = append(reasons, fmt.Sprintf("%v: nobody read %d acknowledged values, and no final read went through from the log start to the end", key, p.Unread))
		}
		if t.Read && p.FinalRead && p.late > 0 {
			reasons = append(reasons, fmt.Sprintf("%v: nobody read %d values that were acknowledged after the final read", key, p.late))
		}
		if p.HeldBack > 0 {
			reasons = append(reasons, fmt.Sprintf("%v: a stuck stable offset holds back %d records", key, p.HeldBack))
		}
		if !t.AllowUnjudged && p.Unjudged > 0 {
			reasons = append(reasons, fmt.Sprintf("%v: %d acknowledged values were trimmed before anyone read them", key, p.Unjudged))
		}
	}
	for _, g := range r.Groups {
		if !t.AllowUnjudged && g.Unjudged > 0 {
			reasons = append(reasons, fmt.Sprintf("group %q in %v: %d records that nobody was done with may have been deleted", g.Group, Key{g.Topic, g.Partition}, g.Unjudged))
		}
	}
	switch shares := r.ShareTotals(); {
	case !t.Delivered:
	case shares.Undelivered > 0:
		const text = "a share group never got %d records, which lost answers, a reset or a deletion may explain"
		reasons = append(reasons, fmt.Sprintf(text, shares.Undelivered))
	case shares.Suspect > 0:
		const text = "a share group dropped %d unfinished records, unless most of their deliveries were in lost answers"
		reasons = append(reasons, fmt.Sprintf(text, shares.Suspect))
	}
	return reasons
}
