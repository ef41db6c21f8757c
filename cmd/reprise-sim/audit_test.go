package main

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// For each knob (a kind of fault, operation or setting), some seed has a plan that uses the knob,
// and without() removes exactly one use.
func TestKnobs(t *testing.T) {
	for _, k := range knobs() {
		found := false
		for seed := uint64(1); seed <= 600 && !found; seed++ {
			p := plan.Generate(seed)
			n := k.count(p)
			if n == 0 {
				continue
			}
			found = true
			before := plan.Encode(p)
			k.without(p, n-1)
			if k.count(p) != n-1 || bytes.Equal(before, plan.Encode(p)) {
				t.Errorf("%s: %d in the plan, and %d when one is taken out", k.name, n, k.count(p))
			}
		}
		if !found {
			t.Errorf("no plan has %s", k.name)
		}
	}
}

// audited returns the counters of a successful 'reprise-sim audit', as a copy that the test may
// change.
func audited() *ledger {
	l := *good()
	l.seeds, l.marks, l.entries = maps.Clone(l.seeds), maps.Clone(l.marks), slices.Clone(l.entries)
	l.passed, l.windows = maps.Clone(l.passed), maps.Clone(l.windows)
	for i, e := range l.entries {
		own := *e
		l.entries[i] = &own
	}
	return &l
}

var good = sync.OnceValue(func() *ledger {
	l := newLedger()
	for seed := uint64(1); seed <= 600; seed++ {
		p := plan.Generate(seed)
		o := &outcome{Seed: seed, Verdict: checker.Pass, Received: "base", Faults: map[string]int{}, Marks: map[string]int{}}
		for _, e := range l.entries {
			if e.told {
				o.Faults[e.name] = e.count(p)
			}
		}
		for _, m := range marks() {
			o.Marks[m] = 1
		}
		o.Counts = &testbed.Counts{}
		for _, f := range p.Faults {
			if f.Moment == plan.Waiting {
				o.Counts.Hit(f.Event, f.Kind)
			}
		}
		for _, window := range plan.RecoveryWindows() {
			if p.RecoverySetbacks {
				o.Counts.Hit(window, plan.Crash)
			}
		}
		l.add(p, o)
	}
	for round := range 3 {
		for _, e := range l.entries {
			if try, ok := l.variant(e, round); ok {
				l.countVariant(try, &outcome{Seed: try.plan.Seed, Verdict: checker.Pass, Received: "changed"})
			}
		}
	}
	return l
})

// 'reprise-sim audit' fails if a run failed, if a kind of fault never occurred or had no effect, or
// if a rare code path (a mark) was never taken. Its report names the cause.
func TestZeros(t *testing.T) {
	if l := audited(); len(l.zeros()) != 0 || !strings.Contains(l.report(), "3 of 3") {
		t.Fatal(l.report())
	}
	for want, spoil := range map[string]func(*ledger){
		"crash was never planned":   func(l *ledger) { l.entries[0].planned = 0 },
		"crash has never fired":     func(l *ledger) { l.entries[0].fired = 0 },
		"crash was never tried":     func(l *ledger) { l.entries[0].tried = 0 },
		"crash has no effect, in 3": func(l *ledger) { l.entries[0].effective = 0 },
		"was never hit":             func(l *ledger) { l.marks[marks()[0]] = 0 },
		"into the window gate":      func(l *ledger) { delete(l.windows, "gate") },
		"run --seed 9999":           func(l *ledger) { l.add(plan.Generate(9999), &outcome{Seed: 9999, Verdict: checker.Fail}) },
		"no run of the scenario x":  func(l *ledger) { l.countScenario(task{Scenario: "x"}, &outcome{Verdict: checker.Weak}) },
		"racks and moves never":     func(l *ledger) { l.unmet = []featurePair{{"racks", "moves"}} },
		"seed 1 fails without one":  func(l *ledger) { l.countVariant(variant{l.entries[0], nil}, &outcome{Seed: 1, Verdict: checker.Fail}) },
		"runs are weak": func(l *ledger) {
			l.countScenario(task{Scenario: "x"}, &outcome{Verdict: checker.Pass})
			for range 2 + len(l.seeds)/99 {
				l.countScenario(task{Scenario: "x"}, &outcome{Verdict: checker.Weak})
			}
		},
	} {
		l := audited()
		spoil(l)
		if zeros := l.zeros(); len(zeros) != 1 || !strings.Contains(zeros[0], want) || !strings.Contains(l.report(), "FAIL: ") {
			t.Errorf("%s: %v", want, zeros)
		}
	}
}

func TestInterruptedAuditFailsOnlyForFailedRuns(t *testing.T) {
	l := newLedger()
	l.interrupted = true
	if report := l.report(); strings.Contains(report, "FAIL: ") || strings.Contains(report, "every mark was hit") {
		t.Error(report)
	}
	l.add(plan.Generate(9999), &outcome{Seed: 9999, Verdict: checker.Fail})
	if zeros := l.zeros(); len(zeros) != 1 || !strings.Contains(zeros[0], "run --seed 9999") {
		t.Error(zeros)
	}
}

// A quick audit goes on while a kind of fault has shown no effect, or a mark or a window is missing.
func TestSeenAll(t *testing.T) {
	window := audited()
	if delete(window.windows, "gate"); window.hasSeenAll() {
		t.Error("the audit ends without a hit of a window")
	}
	effect, mark := audited(), audited()
	effect.entries[0].effective, mark.marks[marks()[0]] = 0, 0
	if !audited().hasSeenAll() || effect.hasSeenAll() || mark.hasSeenAll() {
		t.Errorf("with all %t, without an effect %t, without a mark %t", audited().hasSeenAll(), effect.hasSeenAll(), mark.hasSeenAll())
	}
}

// A fault has no effect if a rerun without it reports the same hash of received messages as the
// original run (here the fake hash "base"). Such a rerun is counted in e.tried, but not in
// e.effective.
func TestNoEffect(t *testing.T) {
	l := audited()
	e := l.entries[0]
	before := e.effective
	try, _ := l.variant(e, 0)
	l.countVariant(try, &outcome{Seed: try.plan.Seed, Verdict: checker.Pass, Received: "base"})
	if e.effective != before || e.tried != 4 {
		t.Errorf("%d of %d", e.effective, e.tried)
	}
}

func TestAuditUsage(t *testing.T) {
	for _, args := range []string{"audit", "audit --seeds 5", "audit --seeds 1..2 --samples 0", "audit --seeds 1..2 --budget -1s", "audit x"} {
		if code, _, stderr := call(strings.Fields(args)...); code != cli.Usage {
			t.Errorf("%s: exit %d, %s", args, code, stderr)
		}
	}
}

func TestAuditCountsRunsWithAnExcuse(t *testing.T) {
	l := newLedger()
	for _, used := range []map[string]int{{"repairing": 5}, {"repairing": 1}, nil} {
		l.count(task{}, &outcome{Verdict: checker.Pass, Counts: &testbed.Counts{Excuses: used}})
	}
	if got := l.report(); !strings.Contains(got, " 2  repairing\n") || !strings.Contains(got, " 0  copying\n") {
		t.Error(got)
	}
}
