// Package simtest tests your program against a simulated cluster: in virtual time, under faults, and
// repeatably. The nodes and the client are the real ones; clock, disks and network are simulated.
//
//	simtest.Run(t, simtest.Config{Topics: topics, Faults: simtest.AnyFaults}, func(c *simtest.Cluster) {
//		ledger := NewLedger()
//		c.Go("till", till)
//		c.Go("ledger", ledger.Run)
//		c.Sleep(5 * time.Second)
//		c.Isolate(c.Leader("payments", 0), 10*time.Second)
//		c.Settle()
//		if got := ledger.Total(); got != want {
//			c.Errorf("the total is %d, want %d", got, want)
//		}
//	})
//
// The body runs once for each seed, and again to repeat and shrink a failure. So it must create all the
// state that it changes, and report failures to the [Cluster], not to t.
//
// # Virtual time
//
// The body runs in a bubble of [testing/synctest]. Sleeps, timers and deadlines take no real time. The
// clock moves only while every goroutine is blocked on a channel, timer, WaitGroup or Cond of the
// bubble. So use no real sockets, and take [Cluster.Context] instead of t.Context.
//
// # Real time
//
// With Config.RealTime there is no bubble, and [Cluster.Exec] runs programs in any language. A seed then
// repeats its faults, but not its trace. [Try] runs one seed without a test.
//
// # Repeating
//
// Run the tests with "reprise-sim test" in place of "go test". A wait for a mutex then lets the clock move
// too, which Kafka clients need, and goroutines, selects, timers, maps and random numbers follow the seed.
// Under plain go test, a seed repeats only if the program depends on none of those. The report of a
// failure says whether it repeated.
//
// # Flags
//
// Flags of the test binary, or environment variables, override the [Config]:
//
//	-simtest.seed=7     SIMTEST_SEED   run this seed only, or begin with it if seeds is set too
//	-simtest.seeds=500  SIMTEST_SEEDS  run this many seeds
//	-simtest.out=DIR    SIMTEST_OUT    write the pages of failures here, not to a temporary folder
//
// # With rapid
//
// Run accepts a *rapid.T. Draw Config.Seed, Config.Schedule and your inputs before the call, not in the
// body. Run then runs one seed, ignores the flags for seeds, and leaves shrinking to rapid.
package simtest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
)

// T is the part of a test that Run needs. *testing.T, *testing.B and *rapid.T implement it.
type T interface {
	Helper()
	Name() string
	Failed() bool
	Logf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Failure describes a seed that has failed.
type Failure struct {
	Seed uint64
	// Name is the kind of failure. The program's are "assertion", "process-error", "program-panic",
	// "time-limit", "ignored-context", "goroutine-leak", "frozen", "check-failed", and "test-failed" if t itself
	// failed. The findings of Config.Expect have names of their own. Other names are failures of the broker.
	Name    string
	Message string
	// Trace is a digest of all that happened in the seed's first run.
	Trace string
	// Repeated: a second run of the seed failed in the same way, and had the same trace.
	Repeated bool
	// Faults are the drawn and scheduled faults that are left after shrinking. They can serve as
	// Config.Schedule. The faults that the body injects are not among them.
	Faults []Fault
	// Page is the path of an HTML page of the run, or "" if there is none. The file outlives the test.
	Page string
	// Report is the text that Run prints.
	Report string
}

// Run calls body with a new cluster for each seed. At the first seed that fails, it prints a report and
// ends the test. Tests may call Run in parallel.
//
// When body returns, all faults end and all processes are stopped. Then the simulator's oracles and the
// checker finish judging the broker.
func Run(t T, config Config, body func(*Cluster)) {
	t.Helper()
	if f := Find(t, config, body); f != nil {
		t.Logf("%s", f.Report)
		t.Fatalf("simtest: seed %d failed: %s", f.Seed, f.Name)
	}
}

// Find is like Run, but returns the first failure, or nil if all seeds pass. It serves to show that a
// test finds a known bug. A wrong use of this package still ends the test.
func Find(t T, config Config, body func(*Cluster)) *Failure {
	t.Helper()
	tb, standard := t.(testing.TB)
	if standard {
		// A body may use this context by mistake. If its channel were made in the bubble, the end of the
		// test would crash the binary.
		tb.Context().Done()
	}
	s := search{t: t, config: config, body: body, underRapid: !standard}
	if err := s.config.complete(s.underRapid); err != nil {
		t.Fatalf("simtest: %v", err)
	}
	var passed tally
	var rules []RuleResult
	for i := range s.config.Seeds {
		s.seed = s.config.Seed + uint64(i)
		if s.label.Name = t.Name(); !s.underRapid { // rapid prints its own command
			s.label.Command = s.command()
		}
		r, err := s.try(context.Background())
		if err != nil {
			t.Fatalf("simtest: seed %d: %v", s.seed, err)
		}
		if r.first.name != "" {
			return s.investigate(context.Background(), r)
		}
		s.remark(r)
		passed.add(r.first.tally)
		rules = addOccasions(rules, r.Rules)
	}
	s.conclude(passed, rules)
	return nil
}

// search is one call of Find or Try.
type search struct {
	// t is nil for Try.
	t          T
	label      Label
	config     Config
	body       func(*Cluster)
	underRapid bool
	// seed is the current seed.
	seed uint64
	// referenceFor is 0, except in a run without faults. There it is the seed that the body sees.
	referenceFor uint64
	// avoided has the shortcuts that further runs of the current seed do not take.
	avoided shortcut
	// detailed: the broker has failed, so further runs in real time record what its nodes do.
	detailed bool
	// remarks counts the weak seeds and the warnings.
	remarks int
	// noted has the names of the notes that the test has logged.
	noted []string
}

// maxRemarks is how many weak seeds and warnings a test logs.
const maxRemarks = 10

// remark logs the warnings and new notes of a seed that has passed, and whether it is weak.
func (s *search) remark(r *Result) {
	s.t.Helper()
	log := func(format, text string) {
		s.t.Helper()
		if s.remarks++; s.remarks <= maxRemarks {
			s.t.Logf(format, r.Seed, text)
		}
	}
	if r.Weak {
		log("simtest: seed %d is weak: %s", strings.Join(slices.Concat(r.Reasons, r.Missed), "; "))
	}
	if r.Shortcut != "" {
		log("simtest: seed %d: %s", r.Shortcut)
	}
	for _, warning := range r.Warnings {
		log("simtest: seed %d: warning: %s", warning)
	}
	for _, note := range r.Notes {
		if name, _, _ := strings.Cut(note, ":"); !slices.Contains(s.noted, name) {
			s.noted = append(s.noted, name)
			s.t.Logf("simtest: seed %d: note: %s", r.Seed, note)
		}
	}
}

// conclude reports what the seeds that passed have tested. If many seeds were to have faults and none had
// any, or none gave any rule an occasion, the test proves nothing and fails.
func (s *search) conclude(t tally, rules []RuleResult) {
	const manySeeds = 10
	s.t.Helper()
	if s.config.Faults != 0 && t.count == 0 && s.config.Seeds >= manySeeds {
		s.t.Fatalf("simtest: no fault struck in %d seeds; call Settle, and keep the processes busy for Config.FaultTime (%v)", s.config.Seeds, s.config.FaultTime)
	}
	isTested := func(r RuleResult) bool { return r.State == checker.Kept }
	if s.config.Faults != 0 && len(rules) > 0 && !slices.ContainsFunc(rules, isTested) && s.config.Seeds >= manySeeds {
		s.t.Fatalf("simtest: no rule had an occasion to break in %d seeds, because the faults struck no work; "+
			"keep the processes busy for Config.FaultTime (%v), as Cluster.Feed does", s.config.Seeds, s.config.FaultTime)
	}
	text := fmt.Sprintf("simtest: seeds that passed: %d; faults that struck: %d", s.config.Seeds, t.count)
	if missed := t.planned &^ t.struck; missed != 0 {
		text += fmt.Sprintf("; planned but never struck: %v", missed)
	}
	if s.remarks > maxRemarks {
		text += fmt.Sprintf("; further weak seeds and warnings: %d", s.remarks-maxRemarks)
	}
	for _, r := range rules {
		text += "\n" + r.String()
	}
	s.t.Logf("%s", text)
}
