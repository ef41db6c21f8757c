package trial

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/reprise-sim/internal/load"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// halfTested returns seeds that pass, and never test their second rule.
func halfTested(seeds int, drawsFaults bool) *Summary {
	s := &Summary{asked: seeds, judged: true, drawsFaults: drawsFaults}
	for i := range seeds {
		s.outcomes = append(s.outcomes, &Outcome{
			Seed: uint64(i + 1), Verdict: checker.Pass, Struck: 3, Idle: 1, Rules: []simtest.RuleResult{
				{Rule: "a: once by key", State: checker.Kept, Occasions: 2},
				{Rule: "b: once by key", State: checker.Untested},
			},
		})
	}
	s.conclude(nil, time.Minute)
	return s
}

func TestAnUntestedRuleIsNeverCalledKept(t *testing.T) {
	s := halfTested(10, true)
	equal(t, "seed", s.outcomes[0].String(), "seed 1: pass (3 faults struck)\n  untested: b: once by key\n")
	equal(t, "summary", s.String(), `
Rules:
  kept      20 occasions  a: once by key
  untested   0 occasions  b: once by key
  An occasion is a fault that struck while the rule's records were under way. 10 faults struck no work.

10 of 10 seeds in 1m0s: 10 pass, 0 weak, 0 fail; 30 faults struck
`)
	var junit bytes.Buffer
	equal(t, "writing", s.WriteJUnit(&junit), nil)
	equal(t, "in JUnit", strings.Count(junit.String(), "untested, 0 occasions"), 10)
}

func TestOnlyAWholeSearchMustTestEachRule(t *testing.T) {
	err := halfTested(10, true).Err
	if err == nil || !strings.Contains(err.Error(), "'b: once by key' had no occasion") {
		t.Errorf("ten seeds with random faults: %v", err)
	}
	equal(t, "a few seeds", halfTested(9, true).Err, nil)
	equal(t, "aimed faults", halfTested(10, false).Err, nil)
}

func TestJobsFollowTheLoad(t *testing.T) {
	p := pool{jobs: 6, least: 6}
	after := func(measures int, cpu, memory float64) int {
		for range measures {
			p.adjust(p.jobs, cpu, memory)
		}
		return p.jobs
	}
	equal(t, "heavy programs", after(20, 0.9, 0), 6)
	equal(t, "large programs", after(20, 0.1, 0.3), 6)
	equal(t, "a short lull", after(2, 0.1, 0), 6)
	equal(t, "a calm machine", after(4, 0.1, 0), 10)
	equal(t, "a working machine", after(20, 0.7, 0), 10)
	equal(t, "the bound", after(100, 0.1, 0), maxGrownJobs)
	equal(t, "a crowded machine", after(100, 1, 0), 6)
}

func TestTheLongestSeedsStartFirst(t *testing.T) {
	trial := &Trial{config: simtest.Config{RealTime: true, Faults: simtest.AnyFaults}}
	trial.jobs = 1
	ascending := trial.order(1, 30)
	equal(t, "one job keeps the order", slices.IsSorted(ascending), true)
	trial.jobs = 6
	seeds := trial.order(1, 30)
	equal(t, "the seed with the outage of 130 s", seeds[0], uint64(7))
	equal(t, "each seed once", slices.Sorted(slices.Values(seeds)), ascending)
}

func TestOnlyTheDefaultJobsGrow(t *testing.T) {
	trial := &Trial{}
	trial.jobs = 6
	equal(t, "a seventh of six fixed jobs", trial.newGovernor().admits(6), false)
	trial.addsJobs = true
	g := trial.newGovernor()
	if g.first == nil {
		t.Skip("this system does not tell its load")
	}
	// The earlier readings are forged, so that the real machine looks calm.
	g.first = &load.Reading{}
	var admitted []bool
	for range calmMeasures {
		g.latest = &load.Reading{}
		admitted = append(admitted, g.admits(6))
	}
	equal(t, "a seventh job after each measure", admitted, []bool{false, false, true})
}
