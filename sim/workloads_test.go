package sim

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
	"github.com/reprise-mq/reprise/workloads/runner"
)

func planOf(t *testing.T, kind string, seed uint64) *plan.Plan {
	t.Helper()
	p, err := plan.GenerateWorkload(kind, seed)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func operationsOf(t *testing.T, r *Result) []histories.Operation {
	t.Helper()
	all, err := r.History.Operations()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Runs of the membership workload pass. Each must include a node that joins, a node that leaves, a
// replica move and a requested leader election.
func TestMembershipSeeds(t *testing.T) {
	left := 0
	for seed := uint64(1); seed <= 3; seed++ {
		r := Run(planOf(t, workloads.Membership, seed), Options{})
		report(t, r)
		if r.Verdict != checker.Pass {
			t.Errorf("seed %d is %s: %v", seed, r.Verdict, r.Reasons)
		}
		for _, kind := range []plan.Kind{plan.Join, plan.Leave, plan.Move, plan.Elect} {
			if r.Counts.Faults[string(kind)] == 0 {
				t.Errorf("seed %d: no %s", seed, kind)
			}
		}
		left += r.Counts.Faults[string(plan.Leave)]
	}
	if left < 9 {
		t.Errorf("in three runs %d nodes left", left)
	}
}

// A run that combines all workloads passes. It adds partitions while it runs; clients write to
// them, and the consumer group reads them.
func TestMixedSeeds(t *testing.T) {
	for seed := uint64(1); seed <= 2; seed++ {
		p := planOf(t, workloads.Mixed, seed)
		r := Run(p, Options{})
		report(t, r)
		if r.Verdict != checker.Pass {
			t.Errorf("seed %d is %s: %v", seed, r.Verdict, r.Reasons)
		}
		added := api.Partition(p.Workload.Partitions)
		written, handed := 0, 0
		for _, o := range operationsOf(t, r) {
			switch {
			case o.Outcome != histories.Ok || o.Call.Topic != p.Workload.Topic || o.Call.Partition < added:
			case o.Call.Op == histories.Produce:
				written++
			case o.Call.Op == histories.Fetch && o.Call.Group != "":
				handed++
			}
		}
		if written < 20 || handed < 5 {
			t.Errorf("seed %d: to the partitions that were added, %d produces, and %d fetches of the group", seed, written, handed)
		}
	}
}

// During a rolling restart without other faults, no client sees an error. Clients retry by
// themselves.
func TestRollingRestartLosesNoRequest(t *testing.T) {
	for seed := uint64(1); seed <= 3; seed++ {
		p := plainScenario(t, "rolling-restart", seed)
		p.Operations = slices.DeleteFunc(p.Operations, runner.GivesUp)
		r := Run(p, Options{})
		report(t, r)
		// once is the set of produces that are never retried. Each is identified by the value of
		// its first record.
		once := make(map[histories.Value]bool)
		for i := range p.Operations {
			if o := &p.Operations[i]; o.Action == workloads.ProducePlain || o.Action == workloads.ProduceNone {
				once[o.Value(0)] = true
			}
		}
		operations := 0
		for _, o := range operationsOf(t, r) {
			operations++
			switch {
			case o.Outcome == histories.Ok, o.Code == api.Code_OFFSET_OUT_OF_RANGE, o.Call.Op == histories.InitProducer:
			case o.Call.Op == histories.CreateTopic && !o.Code.Definite(): // the client does not retry a creation of unknown outcome
			case o.Call.Topic != p.Workload.Topic && o.Code == api.Code_UNKNOWN_TOPIC_OR_PARTITION: // read after its deletion
			case len(o.Call.Values) == 0 || !once[o.Call.Values[0]]:
				t.Errorf("seed %d: %+v ended with %v", seed, o.Call, o.Code)
			}
		}
		if operations < 2500 || r.Counts.Faults[string(plan.RollingRestart)] == 0 {
			t.Errorf("seed %d: %d operations and %d restarts", seed, operations, r.Counts.Faults[string(plan.RollingRestart)])
		}
	}
}
