package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// ledger holds the statistics of 'reprise-sim audit', which checks that every kind of fault has an
// effect and that the runs reach every rare code path.
type ledger struct {
	seeds    map[uint64]*outcome
	entries  []*entry
	marks    map[string]int
	windows  windowHits
	variants int
	stages   int // scenarios run
	late     int // runs that recovered late
	// excused counts the runs that have used each excuse.
	excused map[string]int
	// finds has a line for each run that failed.
	finds []string
	// weak has a line for each run that neither passed nor failed.
	weak []string
	// passed says of each scenario that was played whether a run of it has passed.
	passed map[string]bool
	unmet  []featurePair
	// interrupted says that a signal has ended the audit early.
	interrupted bool
}

// entry counts how often one kind of fault, operation or setting was planned, occurred, and had an
// effect.
type entry struct {
	knob
	planned, fired int
	// seeds lists the seeds whose runs had this fault, operation or setting, and did not fail.
	seeds []uint64
	// tried counts the reruns with one occurrence removed.
	// effective counts the reruns that differed from the original run.
	tried, effective int
}

// variant is a plan with one fault, operation or setting removed, to see whether that changes the
// run.
type variant struct {
	entry *entry
	plan  *plan.Plan
}

func newLedger() *ledger {
	l := &ledger{seeds: make(map[uint64]*outcome), marks: make(map[string]int), excused: make(map[string]int), windows: windowHits{}, passed: make(map[string]bool)}
	for _, k := range knobs() {
		l.entries = append(l.entries, &entry{knob: k})
	}
	return l
}

// add counts the outcome of a seed.
func (l *ledger) add(p *plan.Plan, o *outcome) {
	l.seeds[o.Seed] = o
	l.windows.add(o)
	if p.Scenario != nil && o.Verdict == checker.Pass {
		l.passed[p.Scenario.Name] = true
	}
	for _, a := range l.entries {
		planned := a.count(p)
		fired := planned
		if a.told {
			fired = o.Faults[a.name]
		}
		a.planned += planned
		a.fired += fired
		if fired > 0 && planned > 0 && isComparable(o) {
			a.seeds = append(a.seeds, o.Seed)
		}
	}
	l.count(task{Seed: o.Seed}, o)
}

// count notes a run's marks and excuses, and any verdict but a pass.
func (l *ledger) count(t task, o *outcome) {
	for name, n := range o.Marks {
		l.marks[name] += n
	}
	if o.isLate() {
		l.late++
	}
	if o.Counts != nil {
		for name := range o.Counts.Excuses {
			l.excused[name]++
		}
	}
	if o.Verdict == checker.Fail {
		l.finds = append(l.finds, fmt.Sprintf("%s: %s", commandToRepeat(t), strings.Join(o.Anomalies, ", ")))
	} else if o.Verdict != checker.Pass {
		l.weak = append(l.weak, fmt.Sprintf("%s: %s: %s\n", o.Verdict, commandToRepeat(t), strings.Join(o.Reasons, "; ")))
	}
}

// countScenario counts the outcome of a scenario.
func (l *ledger) countScenario(t task, o *outcome) {
	l.stages++
	l.count(t, o)
	l.passed[t.Scenario] = l.passed[t.Scenario] || o.Verdict == checker.Pass
}

// inconclusive returns the scenarios that were played, but have not passed yet.
func (l *ledger) inconclusive() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.passed)), func(name string) bool { return l.passed[name] })
}

// variant returns a seed's plan with one occurrence of the entry's fault, operation or setting
// removed, or false if a.seeds is empty. Successive rounds cycle through a.seeds, the shortest run
// first. The first pass removes each plan's first occurrence, the next pass its second, and so on.
func (l *ledger) variant(a *entry, round int) (variant, bool) {
	if len(a.seeds) == 0 {
		return variant{}, false
	}
	slices.SortFunc(a.seeds, func(x, y uint64) int {
		return cmp.Or(cmp.Compare(l.seeds[x].Events, l.seeds[y].Events), cmp.Compare(x, y))
	})
	p := plan.Generate(a.seeds[round%len(a.seeds)])
	a.without(p, round/len(a.seeds)%a.count(p))
	return variant{entry: a, plan: p}, true
}

// countVariant counts the outcome of a plan with one fault removed. The fault was effective if nodes
// and clients received something other than in the original run.
func (l *ledger) countVariant(t variant, o *outcome) {
	l.variants++
	if !isComparable(o) {
		l.finds = append(l.finds, fmt.Sprintf("the plan of seed %d fails without one %s: %s", o.Seed, t.entry.name, strings.Join(o.Anomalies, ", ")))
		return
	}
	t.entry.tried++
	if before := l.seeds[o.Seed]; before.Received != o.Received {
		t.entry.effective++
	}
}

// hasSeenAll reports whether every kind of fault has shown an effect, every mark and window was hit, and every
// scenario has passed.
func (l *ledger) hasSeenAll() bool {
	return len(l.missingMarks())+len(l.windows.missing())+len(l.inconclusive()) == 0 && !slices.ContainsFunc(l.entries, func(a *entry) bool { return a.effective == 0 })
}

func (l *ledger) missingMarks() []string {
	return slices.DeleteFunc(marks(), func(m string) bool { return l.marks[m] > 0 })
}

// zeros lists the reasons why 'reprise-sim audit' fails: faults that never occurred or had no
// effect, rare code paths (marks) that were never taken, and failed runs. After an interrupt only
// the failed runs count, because the audit might still have seen the rest.
func (l *ledger) zeros() (found []string) {
	if l.interrupted {
		return l.finds
	}
	for _, a := range l.entries {
		switch {
		case a.planned == 0:
			found = append(found, a.name+" was never planned")
		case a.fired == 0:
			found = append(found, a.name+" has never fired")
		case a.tried == 0:
			found = append(found, a.name+" was never tried without: there was no time")
		case a.effective == 0:
			found = append(found, fmt.Sprintf("%s has no effect, in %d plans run again without one", a.name, a.tried))
		}
	}
	for _, m := range l.missingMarks() {
		found = append(found, fmt.Sprintf("mark %q was never hit", m))
	}
	for _, window := range l.windows.missing() {
		found = append(found, "no second event fell into the window "+window)
	}
	for _, name := range l.inconclusive() {
		found = append(found, fmt.Sprintf("no run of the scenario %s has passed", name))
	}
	if weak, runs := len(l.weak), len(l.seeds)+l.stages; weak > 1 && weak*100 >= runs {
		found = append(found, fmt.Sprintf("%d of %d runs are weak or unknown", weak, runs))
	}
	if tooManyLate(l.late, len(l.seeds)+l.stages) {
		found = append(found, fmt.Sprintf("more than %d %% of the runs were late", maxLatePercent))
	}
	for _, pair := range l.unmet {
		if pair.lacksReason() {
			found = append(found, fmt.Sprintf("%s and %s never meet, and have no reason", pair[0], pair[1]))
		}
	}
	return append(found, l.finds...)
}

// report formats all counts as a table, followed by the verdict of 'reprise-sim audit'.
func (l *ledger) report() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d seeds, %d scenarios, %d plans run again\n", len(l.seeds), l.stages, l.variants)
	fmt.Fprintf(&b, "%-22s %9s %9s %7s  %s\n", "", "planned", "fired", "seeds", "effective")
	for _, a := range l.entries {
		fmt.Fprintf(&b, "%-22s %9d %9d %7d  %d of %d\n", a.name, a.planned, a.fired, len(a.seeds), a.effective, a.tried)
	}
	b.WriteString("marks\n")
	for _, m := range marks() {
		fmt.Fprintf(&b, "%9d  %s\n", l.marks[m], m)
	}
	b.WriteString("runs in which a judge has used an excuse\n")
	for _, name := range testbed.ExcuseNames() {
		fmt.Fprintf(&b, "%9d  %s\n", l.excused[name], name)
	}
	b.WriteString(l.windows.report())
	b.WriteString("features that never meet\n" + describeApart(l.unmet))
	fmt.Fprintf(&b, "late runs: %d\n", l.late)
	b.WriteString(strings.Join(l.weak, ""))
	zeros := l.zeros()
	for _, z := range zeros {
		fmt.Fprintf(&b, "FAIL: %s\n", z)
	}
	if len(zeros) == 0 && !l.interrupted {
		b.WriteString("every kind of fault has an effect, and every mark was hit\n")
	}
	return b.String()
}
