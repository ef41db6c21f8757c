package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// outcome is the JSON line of one seed.
type outcome struct {
	Seed    uint64          `json:"seed"`
	Verdict checker.Verdict `json:"verdict"`
	// Scenario, Workload and Unrestricted are the flags of 'run' that give the seed's plan.
	Scenario     string `json:"scenario,omitempty"`
	Workload     string `json:"workload,omitempty"`
	Unrestricted bool   `json:"unrestricted,omitempty"`
	// LyingDisks: the run was outside the fault model; see plan.Plan.LyingDisks.
	LyingDisks bool `json:"lying_disks,omitempty"`
	// FromFile: the plan was read, and not drawn.
	FromFile bool `json:"from_file,omitempty"`
	// Anomalies are the names of the problems found by oracles and checker, in the order of
	// sim.Result.Findings.
	Anomalies []string `json:"anomalies"`
	// Violation is the first broken invariant that an oracle found inside the nodes, if any.
	Violation *oracle.Violation `json:"violation,omitempty"`
	// Witness describes Anomalies[0] for the user.
	Witness string   `json:"witness,omitempty"`
	Reasons []string `json:"reasons,omitempty"`
	Trace   string   `json:"trace"`
	// Received is the digest of the messages that nodes and clients received, if requested.
	Received  string         `json:"received,omitempty"`
	Ops       int            `json:"ops"`
	Acked     int            `json:"acked"`
	Unknown   int            `json:"unknown"`
	Events    uint64         `json:"events"`
	Faults    map[string]int `json:"faults"`
	Marks     map[string]int `json:"marks"`
	VirtualMs int64          `json:"virtual_ms"`
	WallMs    int64          `json:"wall_ms"`
	// CPUMs is the CPU time of the run. Unlike WallMs, it does not grow on a busy machine.
	CPUMs int64 `json:"cpu_ms,omitempty"`
	// GapMs is the longest time that a client waited while it reached a healthy majority.
	GapMs int64 `json:"gap_ms"`
	// FailedMs is when the problem became visible, in simulated milliseconds since the cluster was
	// ready. A run without a problem has 0. So has a problem whose time is unknown.
	FailedMs int64           `json:"failed_ms,omitempty"`
	Counts   *testbed.Counts `json:"counts,omitempty"`
}

// newOutcome summarizes a run.
func newOutcome(r *sim.Result, wall time.Duration) *outcome {
	o := &outcome{
		Seed: r.Seed, Verdict: r.Verdict, Violation: r.Violation, Reasons: r.Reasons, Trace: r.Trace, Received: r.Received,
		Ops: r.Report.Counts.Operations, Acked: r.Report.Counts.Acknowledged, Unknown: r.Report.Counts.Unknown,
		Events: r.Counts.Events, Faults: r.Counts.Faults, Marks: r.Counts.Marks,
		VirtualMs: r.VirtualMillis, WallMs: wall.Milliseconds(), GapMs: r.Counts.GapMillis, Counts: &r.Counts, Anomalies: []string{},
	}
	for i, f := range r.Findings() {
		if i == 0 {
			o.setFirst(f)
		}
		if !slices.Contains(o.Anomalies, f.Name) {
			o.Anomalies = append(o.Anomalies, f.Name)
		}
	}
	return o
}

// task returns the task that repeats the run, unless its plan came from a file.
func (o *outcome) task() task {
	return task{Seed: o.Seed, Scenario: o.Scenario, Workload: o.Workload, Unrestricted: o.Unrestricted, LyingDisks: o.LyingDisks && !o.FromFile}
}

// isLate reports whether the run has recovered only after its plan's time.
func (o *outcome) isLate() bool { return o.Counts != nil && o.Counts.LateMillis > 0 }

// maxLatePercent bounds the share of late runs among drawn plans. A broker that is slow in many of them has a
// bug, even if it always makes progress.
const maxLatePercent = 3

func tooManyLate(late, runs int) bool { return late*100 > maxLatePercent*max(runs, 100) }

// setFirst stores the description and the time of the run's main finding. The time is rounded up to
// the next millisecond, so it is 0 only if unknown.
func (o *outcome) setFirst(f sim.Finding) {
	o.Witness = f.Message
	if a := f.Anomaly; a != nil {
		o.Witness = fmt.Sprintf("%s/%d: %s", a.Topic, a.Partition, a.Message)
	}
	if f.At > 0 {
		o.FailedMs = int64(f.At/env.Millisecond) + 1
	}
}

// Names of the failures of runs that gave no result.
const (
	// hung: the run did not end in time.
	hung oracle.Name = "hang"
	// crashed: the process of the run ended early, or its answer was unreadable.
	crashed oracle.Name = "crash"
)

// lostOutcome is the outcome of a seed whose process crashed or hung.
func lostOutcome(seed uint64, name oracle.Name, witness string, wall time.Duration) *outcome {
	return &outcome{
		Seed: seed, Verdict: checker.Fail, Anomalies: []string{string(name)}, Witness: witness,
		Faults: map[string]int{}, Marks: map[string]int{}, WallMs: wall.Milliseconds(),
	}
}

// describe explains why a seed did not pass. again is the command that runs the seed again.
func (o *outcome) describe(again string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %s", o.Seed, o.Verdict)
	if len(o.Anomalies) > 0 {
		fmt.Fprintf(&b, ": %s", strings.Join(o.Anomalies, ", "))
	}
	b.WriteByte('\n')
	for _, line := range append(firstLines(recording.RenameRecords(o.Witness), witnessLines), o.Reasons...) {
		fmt.Fprintf(&b, "    %s\n", line)
	}
	fmt.Fprintf(&b, "    again: %s\n", again)
	return b.String()
}

// witnessLines limits how many lines of a failure's description are shown.
const witnessLines = 26

// firstLines returns at most the given number of lines of a text.
func firstLines(text string, most int) []string {
	if text == "" {
		return nil
	}
	lines := strings.Split(text, "\n")
	return lines[:min(len(lines), most)]
}

// tally sums up outcomes.
type tally struct {
	began time.Time
	// took is the sum of the runs' wall times; only the merge command sets it. If it is 0, the
	// summary shows time.Since(began) instead.
	took              time.Duration
	verdicts          map[checker.Verdict]int
	seeds, ops, acked int
	late              int
	lying             int // runs with lying disks
	events            uint64
	virtual           time.Duration
	fired, firedSeeds map[string]int
	fromFile          bool
	marks             map[string]int
	// gap is the longest testbed.Counts.GapMillis, and gapSeed the lowest seed that has it.
	gap     int64
	gapSeed uint64
	// linkWaits and unjudgedLinkWaits are sums of testbed.Counts.
	linkWaits, unjudgedLinkWaits int
	// letters sums testbed.Counts.DeadLetters, and untestedLetters counts the runs with a topic for them and none.
	letters, untestedLetters int
}

func newTally() *tally {
	return &tally{
		began: time.Now(), verdicts: make(map[checker.Verdict]int),
		fired: make(map[string]int), firedSeeds: make(map[string]int), marks: make(map[string]int),
	}
}

func (t *tally) add(o *outcome) {
	t.seeds++
	t.fromFile = t.fromFile || o.FromFile
	t.verdicts[o.Verdict]++
	t.ops += o.Ops
	t.acked += o.Acked
	t.events += o.Events
	t.virtual += time.Duration(o.VirtualMs) * time.Millisecond
	if o.GapMs > t.gap || o.GapMs == t.gap && o.Seed < t.gapSeed {
		t.gap, t.gapSeed = o.GapMs, o.Seed
	}
	if o.LyingDisks {
		t.lying++
	}
	if o.isLate() {
		t.late++
	}
	if o.Counts != nil {
		t.linkWaits += o.Counts.LinkWaits
		t.unjudgedLinkWaits += o.Counts.UnjudgedLinkWaits
		t.letters += o.Counts.DeadLetters
		if o.Counts.LettersUntested {
			t.untestedLetters++
		}
	}
	for kind, n := range o.Faults {
		t.fired[kind] += n
		t.firedSeeds[kind]++
	}
	for mark, n := range o.Marks {
		t.marks[mark] += n
	}
}

// failed reports whether the command as a whole fails: if any seed failed, or if at least 100 seeds
// ran and 1 % or more of them were inconclusive (verdict weak or unknown).
func (t *tally) failed() bool {
	weak := t.verdicts[checker.Weak] + t.verdicts[checker.Unknown]
	return t.verdicts[checker.Fail] > 0 || t.seeds >= 100 && weak*100 >= t.seeds
}

// checkLate returns an error if too many runs were late. A plan from a file may ask for any backlog.
func (t *tally) checkLate() error {
	if !t.fromFile && tooManyLate(t.late, t.seeds) {
		return fmt.Errorf("more than %d %% of the runs were late; with --json, these have counts.late_ms", maxLatePercent)
	}
	return nil
}

// progress returns the text of the progress line.
func (t *tally) progress(of string) string {
	minutes := time.Since(t.began).Minutes()
	return fmt.Sprintf("%d%s seeds, %.0f a minute: %d pass, %d weak, %d unknown, %d fail",
		t.seeds, of, float64(t.seeds)/max(minutes, 1e-9), t.verdicts[checker.Pass], t.verdicts[checker.Weak],
		t.verdicts[checker.Unknown], t.verdicts[checker.Fail])
}

// faultCountsUsage describes the flag --fault-counts.
const faultCountsUsage = "also print how often each kind of fault was injected"

// summary returns the text that is printed after the last seed. It ends with the verdicts.
func (t *tally) summary(faultCounts bool) string {
	var b strings.Builder
	wall := t.took
	if wall == 0 {
		wall = time.Since(t.began)
	}
	if faultCounts {
		b.WriteString("faults fired (in so many seeds)\n")
		for _, kind := range slices.Sorted(maps.Keys(t.fired)) {
			fmt.Fprintf(&b, "    %-16s %6d  (%d)\n", kind, t.fired[kind], t.firedSeeds[kind])
		}
	}
	fmt.Fprintf(&b, "seeds        %d\n", t.seeds)
	fmt.Fprintf(&b, "virtual time %s\n", t.virtual.Round(time.Second))
	fmt.Fprintf(&b, "real time    %s, %.0f seeds a minute, %.0f times as fast as the clock\n", wall.Round(100*time.Millisecond),
		float64(t.seeds)/max(wall.Minutes(), 1e-9), t.virtual.Seconds()/max(wall.Seconds(), 1e-9))
	fmt.Fprintf(&b, "events       %d\n", t.events)
	fmt.Fprintf(&b, "operations   %d, of which %d acknowledged\n", t.ops, t.acked)
	if t.gap > 0 {
		fmt.Fprintf(&b, "longest gap  %d ms without an answer from a healthy majority, in seed %d\n", t.gap, t.gapSeed)
	}
	if t.late > 0 {
		fmt.Fprintf(&b, "late         %d of the runs worked off a backlog beyond the time for recovery\n", t.late)
	}
	if t.linkWaits > 0 {
		fmt.Fprintf(&b, "dead links   %d waits of clients, of which %d not judged in full\n", t.linkWaits, t.unjudgedLinkWaits)
	}
	if t.letters > 0 {
		fmt.Fprintf(&b, "dead letters %d judged; untested in %d of the runs with a topic for them\n", t.letters, t.untestedLetters)
	} else if t.untestedLetters > 0 {
		b.WriteString("dead letters untested, because none was written and judged\n")
	}
	if t.lying > 0 {
		fmt.Fprintf(&b, "lying disks  in %d of the runs, which are outside the fault model\n", t.lying)
	}
	fmt.Fprintf(&b, "verdicts     %d pass, %d weak, %d unknown, %d fail\n", t.verdicts[checker.Pass],
		t.verdicts[checker.Weak], t.verdicts[checker.Unknown], t.verdicts[checker.Fail])
	return b.String()
}
