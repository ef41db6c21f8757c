// Package proptest tests properties of the broker under "go test". The library [rapid] draws workloads and
// faults, the simulator runs each of them on a whole cluster, and your function judges what the clients saw:
//
//	func TestWritesAreQuick(t *testing.T) {
//		faults := rapid.SliceOfN(proptest.Faults(plan.Crash, plan.Isolate), 1, 3)
//		plans := proptest.Plans(proptest.Workloads(), faults)
//
//		proptest.Check(t, plans, func(run *proptest.Run) error {
//			for _, write := range run.Operations(histories.Produce) {
//				if took := proptest.Duration(write); took > 10*time.Second {
//					return proptest.Blame(write, "a write took %v", took)
//				}
//			}
//			return nil
//		}, proptest.LeaderChangeDuringWrite)
//	}
//
// A plan always gives the same run, so rapid can shrink a failure. The test then prints the story of the
// smallest failing run and the command that replays it, and saves the run and its page.
//
// Besides rapid's flags, such as -rapid.checks and -rapid.seed, a test takes these:
//
//	-proptest.out=FOLDER    save failing runs here, and not in a temporary folder; also PROPTEST_OUT
//	-proptest.replay=FILE   check only this saved run or plan
//
// To test a program of your own against a simulated cluster, use package simtest.
package proptest

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

var (
	outFlag    = flag.String("proptest.out", "", "save the failing runs of property tests in this `folder`")
	replayFlag = flag.String("proptest.replay", "", "check properties only with the run or plan in this `file`")
)

// Property judges one run. It returns nil if the property holds, and otherwise an error that says why not.
// An error from [Blame] also points the story at an operation. A Property must not change the run, and must
// give the same result for the same run.
type Property func(run *Run) error

// Check runs the plans that rapid draws, by default 100. It fails the test in these cases:
//
//   - the simulator's own checks fail, for example because an acknowledged record is lost;
//   - the property returns an error or panics;
//   - one of the demanded situations has arisen in too few runs;
//   - no run had the verdict pass, because all were too weak to prove anything.
//
// The property may be nil, which leaves only the simulator's checks. Parallel tests may call Check.
func Check(t testing.TB, plans *rapid.Generator[*plan.Plan], property Property, demands ...Situation) {
	t.Helper()
	c := &check{t: t, property: property, out: cmp.Or(*outFlag, os.Getenv("PROPTEST_OUT"))}
	if *replayFlag != "" {
		c.replay(*replayFlag)
		return
	}
	c.search(plans, demands)
}

// check is one call of Check.
type check struct {
	t        testing.TB
	property Property
	// out is the folder for the files of a failure, or "" for a temporary one.
	out string
}

// search lets rapid look for a plan that fails. If there is none, it checks the demands.
func (c *check) search(plans *rapid.Generator[*plan.Plan], demands []Situation) {
	c.t.Helper()
	seen, err := newCoverage(demands)
	if err != nil {
		c.t.Fatal(err)
	}

	// After shrinking, rapid runs the smallest failing plan once more, and then ends the test's goroutine.
	var smallest *plan.Plan
	defer func() {
		if smallest != nil {
			c.print(smallest)
		}
	}()
	summarized := rapid.Map(plans, func(p *plan.Plan) drawnPlan { return drawnPlan{p} })
	rapid.Check(c.t, func(t *rapid.T) {
		t.Helper()
		p := summarized.Draw(t, "plan").Plan
		run, err := c.try(p, sim.Options{})
		if err != nil {
			smallest = p
			t.Fatal(err)
		}
		seen.add(run)
	})
	seen.report(c.t)
}

// replay checks the plan in a file. One run cannot meet the demands on a whole search, so they are not checked.
func (c *check) replay(file string) {
	c.t.Helper()
	p, err := readPlan(file)
	if err != nil {
		c.t.Fatalf("-proptest.replay: %v", err)
	}
	if _, err := c.try(p, sim.Options{}); err != nil {
		c.t.Error(err)
		c.print(p)
		c.t.FailNow()
	}
	c.t.Logf("the plan in %s does not fail", file)
}

// try runs a plan. It returns an error if the simulator or the property finds the run wrong.
func (c *check) try(p *plan.Plan, o sim.Options) (*Run, error) {
	run := &Run{Plan: p, Result: sim.Run(p, o)}
	if run.Verdict == checker.Fail {
		first := run.Findings()[0]
		// A call stack has addresses, and rapid shrinks only a failure whose text repeats.
		message, _ := recording.SplitStack(first.Message)
		return run, fmt.Errorf("%s: %s", first.Name, recording.RenameRecords(message))
	}
	operations, err := run.History.Operations()
	if err != nil {
		return run, errors.Join(errors.New("the simulator has recorded an invalid history"), err)
	}
	run.operations = operations
	return run, c.property.judge(run)
}

// judge calls the property. It turns a panic into an error, so that the run is shrunk and saved like any other.
func (p Property) judge(run *Run) (err error) {
	if p == nil {
		return nil
	}
	defer func() {
		if what := recover(); what != nil {
			err = &panicked{what: fmt.Sprint(what), stack: debug.Stack()}
		}
	}()
	return p(run)
}

// panicked is the error of a property that has panicked. Its text leaves the stack out, so that it repeats.
type panicked struct {
	what  string
	stack []byte
}

func (p *panicked) Error() string { return "the property panicked: " + p.what }
