package shrink_test

import (
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/shrink"
	"github.com/reprise-mq/reprise/workloads"
)

// laboratory stands in for the simulator: a function decides whether a plan fails.
type laboratory struct {
	fails func(*plan.Plan) bool
	at    plan.Milliseconds
	tries int
	most  int
}

func (l *laboratory) shrink(p *plan.Plan) *plan.Plan {
	return shrink.Shrink(p, l.at, shrink.Options{
		Try: func(p *plan.Plan) shrink.Outcome {
			l.tries++
			return shrink.Outcome{Fails: l.fails(p), At: l.at}
		},
		Over: func() bool { return l.most > 0 && l.tries >= l.most },
		Tell: func(shrink.Progress) {},
	})
}

func hasOp(p *plan.Plan, want workloads.Op) bool {
	return slices.ContainsFunc(p.Operations, func(o workloads.Op) bool { return o.Client == want.Client && o.Number == want.Number })
}

func hasKind(p *plan.Plan, kind plan.Kind) bool {
	return slices.ContainsFunc(p.Faults, func(f plan.Fault) bool { return f.Kind == kind })
}

// planWithFaults is the first plan of the standard workload with faults of all given kinds.
func planWithFaults(t *testing.T, kinds ...plan.Kind) *plan.Plan {
	t.Helper()
	for seed := uint64(1); seed < 200; seed++ {
		p, err := plan.GenerateWorkload("log", seed)
		if err == nil && !slices.ContainsFunc(kinds, func(k plan.Kind) bool { return !hasKind(p, k) }) {
			return p
		}
	}
	t.Fatalf("no plan has %v", kinds)
	return nil
}

// A failure that needs two faults and two operations shrinks to exactly these.
func TestExactly(t *testing.T) {
	p := planWithFaults(t, plan.Crash, plan.Isolate)
	before := plan.Encode(p)
	first, second := p.Operations[700], p.Operations[2100]
	l := &laboratory{fails: func(p *plan.Plan) bool {
		return hasKind(p, plan.Crash) && hasKind(p, plan.Isolate) && hasOp(p, first) && hasOp(p, second)
	}}
	small := l.shrink(p)
	if len(small.Faults) != 2 || len(small.Operations) != 2 || !l.fails(small) {
		t.Errorf("%d faults and %d operations are left: %s", len(small.Faults), len(small.Operations), plan.Encode(small))
	}
	if small.Nodes != 1 || small.Safety > 5_000 || small.Blackout || !small.Small || !small.Minimal || small.Seed != p.Seed {
		t.Errorf("not plain: %s", plan.Encode(small))
	}
	if hurried := (&laboratory{fails: l.fails, most: 3}).shrink(p); hurried.Minimal {
		t.Error("a plan is called minimal, though shrinking ran out of time")
	}
	if string(plan.Encode(p)) != string(before) {
		t.Error("the plan given was changed")
	}
	if _, err := plan.Decode(plan.Encode(small)); err != nil {
		t.Error(err)
	}
	t.Logf("%d tries", l.tries)
}

// If the same plan is shrunk twice, the result and the number of tries are the same.
func TestSameWay(t *testing.T) {
	p := planWithFaults(t, plan.Crash)
	l := func() *laboratory {
		return &laboratory{fails: func(p *plan.Plan) bool { return hasKind(p, plan.Crash) && len(p.Operations) > 6 }}
	}
	a, b := l(), l()
	if !reflect.DeepEqual(a.shrink(p), b.shrink(p)) || a.tries != b.tries {
		t.Errorf("%d tries, then %d", a.tries, b.tries)
	}
}

// If the time of the failure is known, everything later is removed in one try.
func TestCut(t *testing.T) {
	p := planWithFaults(t, plan.Crash)
	l := &laboratory{at: 10_000, most: 1, fails: func(*plan.Plan) bool { return true }}
	small := l.shrink(p)
	for _, f := range small.Faults {
		if f.At > l.at {
			t.Errorf("a fault at %d is left", f.At)
		}
	}
	if len(small.Operations) == 0 || len(small.Operations) >= len(p.Operations)/2 {
		t.Errorf("%d operations of %d are left", len(small.Operations), len(p.Operations))
	}
}

// If time runs out, Shrink returns the smallest failing plan that it has found so far.
func TestOver(t *testing.T) {
	p := planWithFaults(t, plan.Crash)
	l := &laboratory{most: 5, fails: func(p *plan.Plan) bool { return hasKind(p, plan.Crash) }}
	if small := l.shrink(p); !l.fails(small) || l.tries != 5 {
		t.Errorf("after %d tries", l.tries)
	}
}

// Whatever makes a plan fail, the shrunk plan fails too. Without any one of its faults or
// operations, it would no longer fail.
func TestMinimal(t *testing.T) {
	base := planWithFaults(t, plan.Crash, plan.Isolate)
	base.Operations = base.Operations[:200]
	rapid.Check(t, func(t *rapid.T) {
		ops := rapid.SliceOfNDistinct(rapid.IntRange(0, len(base.Operations)-1), 0, 6, rapid.ID).Draw(t, "operations")
		need := rapid.SliceOfNDistinct(rapid.IntRange(0, len(base.Faults)-1), 0, 3, rapid.ID).Draw(t, "faults")
		l := &laboratory{fails: func(p *plan.Plan) bool {
			for _, i := range need {
				want := base.Faults[i].Number
				if !slices.ContainsFunc(p.Faults, func(f plan.Fault) bool { return f.Number == want }) {
					return false
				}
			}
			return !slices.ContainsFunc(ops, func(i int) bool { return !hasOp(p, base.Operations[i]) })
		}}
		small := l.shrink(base)
		if len(small.Faults) != len(need) || len(small.Operations) != len(ops) || !l.fails(small) {
			t.Fatalf("%d faults and %d operations are left of %d and %d", len(small.Faults), len(small.Operations), len(need), len(ops))
		}
	})
}

// A failure that needs aborts in the second step keeps two steps, and nothing else of the pipeline.
func TestPipeline(t *testing.T) {
	p := plan.New(1)
	busy := plan.Step{Workers: 2, Rivals: 2, Kafka: 1, Aborts: 10, Stalls: 5, Quits: 5}
	p.Pipeline = plan.Pipeline{Steps: []plan.Step{busy, busy, busy}, Partitions: 3, Readers: 1, KafkaReaders: 1, Bystander: true}
	l := &laboratory{fails: func(p *plan.Plan) bool { return len(p.Pipeline.Steps) > 1 && p.Pipeline.Steps[1].Aborts > 0 }}
	want := plan.Pipeline{Steps: []plan.Step{{Workers: 1}, {Workers: 1, Aborts: 10}}}
	if got := l.shrink(p).Pipeline; !reflect.DeepEqual(got, want) || p.Pipeline.Steps[0] != busy {
		t.Errorf("%+v shrinks to %+v, want %+v", p.Pipeline, got, want)
	}
}
