package proptest

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/saved"
	"github.com/reprise-mq/reprise/workloads"
)

// Each check is a whole cluster, and many tests here fail on purpose. A flag of the command line overrides these.
func TestMain(m *testing.M) {
	for name, value := range map[string]string{"rapid.checks": "4", "rapid.nofailfile": "true", "rapid.shrinktime": "1ms"} {
		if err := flag.Set(name, value); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

// spy is a test that keeps its failure and its output to itself.
type spy struct {
	testing.TB
	output strings.Builder
	failed bool
}

func (s *spy) Output() io.Writer                 { return &s.output }
func (s *spy) Log(args ...any)                   { fmt.Fprintln(&s.output, args...) }
func (s *spy) Logf(format string, args ...any)   { s.Log(fmt.Sprintf(format, args...)) }
func (s *spy) Error(args ...any)                 { s.Log(args...); s.Fail() }
func (s *spy) Errorf(format string, args ...any) { s.Logf(format, args...); s.Fail() }
func (s *spy) Fatal(args ...any)                 { s.Log(args...); s.FailNow() }
func (s *spy) Fatalf(format string, args ...any) { s.Logf(format, args...); s.FailNow() }
func (s *spy) Fail()                             { s.failed = true }
func (s *spy) FailNow()                          { s.Fail(); runtime.Goexit() }
func (s *spy) Failed() bool                      { return s.failed }

// watch calls test with a check whose files go to the folder out.
func watch(t *testing.T, out string, property Property, test func(*check)) *spy {
	s := &spy{TB: t}
	done := make(chan struct{})
	go func() {
		defer close(done)
		test(&check{t: s, property: property, out: out})
	}()
	<-done
	return s
}

func (s *spy) want(t *testing.T, failed bool, texts ...string) {
	t.Helper()
	if s.failed != failed {
		t.Errorf("the test has failed: %t, want %t. Its output:\n%s", s.failed, failed, &s.output)
	}
	for _, text := range texts {
		if !strings.Contains(s.output.String(), text) {
			t.Errorf("the output lacks %q:\n%s", text, &s.output)
		}
	}
}

// plansWith draws short plans in which writes never pause, with exactly the given faults.
func plansWith(faults ...plan.Fault) *rapid.Generator[*plan.Plan] {
	plans := Plans(rapid.Just(Workload{Clients: 1, Length: 2 * time.Second}), rapid.Just(faults))
	return rapid.Map(plans, func(p *plan.Plan) *plan.Plan {
		for i := range p.Operations {
			p.Operations[i] = workloads.Op{Number: i, At: histories.Time(time.Duration(i) * 100 * time.Millisecond), Action: workloads.Produce, Topic: Topic, Count: 1, Size: 100}
		}
		return p
	})
}

func hitting(role plan.Role, kind plan.Kind) plan.Fault {
	return plan.Fault{Kind: kind, At: 500, Length: 2_500, Lose: 100, Target: plan.Target{Role: role, Topic: Topic}}
}

func writesAreQuick(run *Run) error {
	for _, write := range run.Operations(histories.Produce) {
		if Duration(write) > 200*time.Millisecond {
			return Blame(write, "a write was slow")
		}
	}
	return nil
}

func TestBrokenPropertyIsToldSavedAndReplayed(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	s := watch(t, out, writesAreQuick, func(c *check) { c.search(plansWith(hitting(plan.Leader, plan.Isolate)), nil) })
	files, _ := filepath.Glob(filepath.Join(out, "*"))
	if len(files) != 2 {
		t.Fatalf("saved %q, want a page and a run. The output:\n%s", files, &s.output)
	}
	pageFile, runFile := files[0], files[1]
	s.want(t, true, "fail: property", "a write was slow", "isolate for 2500 ms", "became leader of log/0", "\n>",
		"-run '^"+t.Name()+"$' -proptest.replay="+runFile, pageFile)

	f, err := os.Open(runFile)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	_, result, err := saved.Read(f)
	if err != nil || result.Verdict != checker.Fail || result.Violation.Name != sim.PropertyBroken {
		t.Fatalf("the saved run: %v, %+v", err, result)
	}

	var trace string
	again := func(run *Run) error {
		trace = run.Trace
		return writesAreQuick(run)
	}
	watch(t, t.TempDir(), again, func(c *check) { c.replay(runFile) }).want(t, true, "fail: property")
	if trace != result.Trace {
		t.Errorf("the replay has the trace %s, and the saved run %s", trace, result.Trace)
	}
	watch(t, out, nil, func(c *check) { c.replay(runFile) }).want(t, false, "does not fail")
	watch(t, out, nil, func(c *check) { c.replay(pageFile) }).want(t, true, "-proptest.replay: not a plan")
}

func TestVerdicts(t *testing.T) {
	t.Parallel()
	edited := func(plans *rapid.Generator[*plan.Plan], edit func(*plan.Plan)) *rapid.Generator[*plan.Plan] {
		return rapid.Map(plans, func(p *plan.Plan) *plan.Plan {
			edit(p)
			return p
		})
	}
	leaderIsolated := plansWith(hitting(plan.Leader, plan.Isolate))
	for name, c := range map[string]struct {
		plans    *rapid.Generator[*plan.Plan]
		property Property
		demands  []Situation
		fails    bool
		says     string
	}{
		"a property holds":    {plans: plansWith(), property: writesAreQuick, says: "OK, passed"},
		"a plain error":       {plans: plansWith(), property: func(*Run) error { return errors.New("too dull") }, fails: true, says: "does not hold.\ntoo dull"},
		"a panic":             {plans: plansWith(), property: func(*Run) error { panic("boom") }, fails: true, says: "proptest_test.go"},
		"the leader changes":  {plans: leaderIsolated, demands: []Situation{LeaderChangeDuringWrite, Fired(plan.Isolate)}, says: "a leader changed"},
		"too few changes":     {plans: leaderIsolated, demands: []Situation{LeaderChangeDuringWrite.AtLeast(1e6)}, fails: true, says: "demands at least 1000000"},
		"another fault fires": {plans: leaderIsolated, demands: []Situation{Fired(plan.Pause)}, fails: true, says: "untested: In 0 of"},
		"only a follower crashes": {
			plans: plansWith(hitting(plan.Follower, plan.Crash)), demands: []Situation{LeaderChangeDuringWrite}, fails: true, says: "untested: In 0 of",
		},
		"the same node leads again": {
			plans: edited(plansWith(hitting(plan.Leader, plan.Crash)), func(p *plan.Plan) { p.Nodes = 1 }), demands: []Situation{LeaderChangeDuringWrite}, fails: true, says: "untested: In 0 of",
		},
		"no write is in flight": {
			plans:   edited(leaderIsolated, func(p *plan.Plan) { p.Operations = p.Operations[:2] }),
			demands: []Situation{LeaderChangeDuringWrite}, fails: true, says: "untested: In 0 of",
		},
		"every run is weak": {plans: edited(plansWith(), func(p *plan.Plan) { p.Small = false }), fails: true, says: "had the verdict pass"},
		"records are lost": {
			plans: edited(plansWith(plan.Fault{Kind: plan.CrashAll, At: 1_500, Length: 100}), func(p *plan.Plan) { p.LyingDisks = true }),
			fails: true, says: "outside the fault model",
		},
		"an invalid plan":      {plans: plansWith(plan.Fault{Kind: "boom"}), fails: true, says: `there is no kind "boom"`},
		"an invalid workload":  {plans: Plans(rapid.Just(Workload{Kind: "boom"}), rapid.Just([]plan.Fault{})), fails: true, says: "boom"},
		"an invalid situation": {plans: plansWith(), demands: []Situation{{Name: "nothing"}}, fails: true, says: "needs a Name, a function Arose"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			watch(t, t.TempDir(), c.property, func(check *check) { check.search(c.plans, c.demands) }).want(t, c.fails, c.says)
		})
	}
}

// The broker passes whatever the generators draw.
func TestDrawnPlansPass(t *testing.T) {
	t.Parallel()
	var drawable []plan.Kind
	for _, kind := range plan.Kinds {
		if _, err := defaultsOf(kind); err == nil {
			drawable = append(drawable, kind)
		}
	}
	for _, kind := range workloadKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			Check(t, Plans(Workloads(kind), rapid.SliceOfN(Faults(drawable...), 1, 4)), nil)
		})
	}
}

func TestGeneratorsRefuseWhatTheyCannotDraw(t *testing.T) {
	for want, build := range map[string]func(){
		`no workload "boom"`:    func() { Workloads("boom") },
		`the kind "boom"`:       func() { Faults("boom") },
		`the kind "set-config"`: func() { Faults(plan.SetConfig) },
		"needs an earlier join": func() { Faults(plan.Leave) },
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("the panic is %q, want %q", got, want)
				}
			}()
			build()
		}()
	}
}
