package sim

import (
	"bytes"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
)

// smallPlan generates a plan and shortens it to a number of seconds.
func smallPlan(seed uint64, seconds int) *plan.Plan {
	p, err := plan.GenerateWorkload("log", seed)
	if err != nil {
		panic(err)
	}
	p.Small = true
	p.Safety = plan.Milliseconds(seconds) * 1000
	p.Faults = slices.DeleteFunc(p.Faults, func(f plan.Fault) bool { return f.At >= p.Safety })
	for i := range p.Faults {
		f := &p.Faults[i]
		f.Length = min(f.Length, p.Safety-f.At)
	}
	p.Operations = slices.DeleteFunc(p.Operations, func(o workloads.Op) bool { return int(o.At/1_000_000_000) >= seconds })
	return p
}

// report fails the test if the run failed.
func report(t *testing.T, r *Result) {
	t.Helper()
	if r.Verdict == checker.Fail {
		t.Errorf("seed %d: %+v %+v; again: reprise-sim run --seed %d", r.Seed, r.Violation, r.Report.Anomalies, r.Seed)
	}
}

// The standard plans of the first six seeds pass. None is inconclusive for having too few
// operations, faults or leader changes.
func TestSeeds(t *testing.T) {
	for seed := uint64(1); seed <= 6; seed++ {
		p := plan.Generate(seed)
		r := Run(p, Options{})
		report(t, r)
		if r.Verdict != checker.Pass {
			t.Errorf("seed %d is %s: %v", seed, r.Verdict, r.Reasons)
		}
		// Promises are between nodes, so a single one makes none.
		if c := r.Counts.Checked; p.Nodes > 1 && c.Promises < p.Scale(1000) || c.Acks < p.Scale(300) || c.Frames < p.Scale(3000) || c.States < p.Scale(300) {
			t.Errorf("seed %d: the oracles checked too little: %+v", seed, c)
		}
	}
}

// The same plan gives the same run. The garbage collector, the number of threads and earlier runs
// change nothing, and a plan that was encoded and decoded is still the same.
func TestSamePlanSameTrace(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	traces := make(map[string]bool)
	for seed := uint64(1); seed <= 4; seed++ {
		p := smallPlan(seed, 15)
		written := plan.Encode(p)
		first := Run(p, Options{})
		report(t, first)
		debug.SetGCPercent(20)
		runtime.GOMAXPROCS(1)
		read, err := plan.Decode(written)
		if err != nil {
			t.Fatal(err)
		}
		var text bytes.Buffer
		second := Run(read, Options{Text: &text})
		if first.Trace != second.Trace {
			t.Errorf("seed %d: trace %s, then %s", seed, first.Trace, second.Trace)
		}
		if lines := strings.Count(text.String(), "\n"); lines < 10_000 {
			t.Errorf("seed %d: a trace of %d lines", seed, lines)
		}
		debug.SetGCPercent(400)
		runtime.GOMAXPROCS(2)
		traces[first.Trace] = true
	}
	if len(traces) != 4 {
		t.Errorf("4 seeds have %d traces", len(traces))
	}
}

// A small change of a plan changes the run: one operation or fault less, or a little more latency.
func TestThePlanCounts(t *testing.T) {
	base := Run(smallPlan(3, 8), Options{}).Trace
	p := smallPlan(3, 8)
	p.Operations = p.Operations[:len(p.Operations)-1]
	if Run(p, Options{}).Trace == base {
		t.Error("one operation less made no difference")
	}
	p = smallPlan(3, 8)
	first := slices.IndexFunc(p.Faults, func(f plan.Fault) bool { return f.Moment == plan.AtOnce })
	p.Faults = slices.Delete(p.Faults, first, first+1)
	if Run(p, Options{}).Trace == base {
		t.Error("one fault less made no difference")
	}
	p = smallPlan(3, 8)
	p.Config.Network.Latency++
	if Run(p, Options{}).Trace == base {
		t.Error("a nanosecond of latency made no difference")
	}
}

// In black-box mode only the clients' history is judged. Clients still write, and all partitions
// are still read at the end.
func TestBlackBox(t *testing.T) {
	r := Run(smallPlan(2, 10), Options{BlackBox: true})
	report(t, r)
	if r.Report.Counts.Acknowledged < 100 || !r.Counts.FinalRead {
		t.Errorf("%d operations acknowledged, final read %v", r.Report.Counts.Acknowledged, r.Counts.FinalRead)
	}
}

// The event log of a run names the main events: the cluster is ready, there is a leader, faults
// begin, everything heals, and the cluster has recovered.
func TestEvents(t *testing.T) {
	r := Run(smallPlan(3, 12), Options{})
	text := ""
	for _, e := range r.Events {
		text += e.Who + " " + e.What + "\n"
	}
	for _, want := range []string{"ready", "became leader", "fault: ", "everything heals", "all is well again"} {
		if !strings.Contains(text, want) {
			t.Errorf("the account does not say %q:\n%s", want, text)
		}
	}
	if _, err := r.History.Operations(); err != nil {
		t.Error(err)
	}
}
