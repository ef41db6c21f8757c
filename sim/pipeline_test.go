package sim

import (
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
)

// Runs with transactions pass, and have commits, aborts, refused commits and outputs of inputs.
func TestTransactionSeeds(t *testing.T) {
	var committed, aborted, refused, outputs int
	// A refused commit is rare, so further seeds run until there has been one.
	for seed := uint64(1); seed <= 3 || refused == 0 && seed <= 10; seed++ {
		r := Run(planOf(t, workloads.Transactions, seed), Options{})
		if report(t, r); r.Verdict != checker.Pass {
			t.Errorf("seed %d is %s: %v", seed, r.Verdict, r.Reasons)
		}
		for _, o := range operationsOf(t, r) {
			switch {
			case o.Call.Op != histories.EndTxn:
				outputs += len(o.Call.From)
			case !o.Call.Commit:
				aborted++
			case o.Outcome == histories.Ok:
				committed++
			case o.Outcome == histories.Fail:
				refused++
			}
		}
	}
	if committed < 50 || aborted < 5 || refused == 0 || outputs < 50 {
		t.Errorf("%d commits, %d aborts, %d refused commits, %d outputs", committed, aborted, refused, outputs)
	}
}

// Runs with a compacted topic pass, and have many passes that drop tombstones.
func TestCompactionSeeds(t *testing.T) {
	var passes, tombstones int
	for seed := uint64(1); seed <= 3; seed++ {
		r := Run(planOf(t, workloads.Compaction, seed), Options{})
		if report(t, r); r.Verdict != checker.Pass {
			t.Errorf("seed %d is %s: %v", seed, r.Verdict, r.Reasons)
		}
		passes += r.Counts.Marks["compaction pass ended"]
		tombstones += r.Counts.Marks["compaction dropped a tombstone"]
	}
	if passes < 15 || tombstones == 0 {
		t.Errorf("%d passes, %d dropped tombstones", passes, tombstones)
	}
}

// With a map of one key and a low rate, a right pass takes longer than the time for recovery.
func TestSlowRoundsAreNotStuck(t *testing.T) {
	p := planOf(t, workloads.Compaction, 1)
	p.Faults, p.Thresholds = nil, plan.Thresholds{"node.CleanKeys": 1, "node.CleanRate": 64 << 10}
	p.Pipeline.Partitions, p.Pipeline.Bystander = 1, true
	p.Pipeline.Compaction = plan.Compaction{Keys: 400, Policy: "compact", MinLag: 4_000, MaxLag: 4_000}
	r := Run(p, Options{})
	if report(t, r); r.Counts.HealMillis <= int64(p.Liveness) || r.Counts.LateMillis == 0 {
		t.Errorf("the cluster recovered after %d ms, within the plan's %d", r.Counts.HealMillis, p.Liveness)
	}
}
