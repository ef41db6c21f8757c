package proptest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Situation is something that can happen in a run. A test demands the situations in which its property could
// break, so that it cannot pass without having tested anything.
type Situation struct {
	// Name completes the sentence "In 12 of 100 runs, ...".
	Name string
	// Arose reports whether the situation arose in a run.
	Arose func(run *Run) bool
	// Runs is the least number of runs in which the situation must arise. 0 stands for 1.
	Runs int
}

// AtLeast returns the situation with another least number of runs.
func (s Situation) AtLeast(runs int) Situation {
	s.Runs = runs
	return s
}

var (
	// LeaderChangeDuringWrite: another node became a partition's leader while a write to that partition was
	// waiting for its acknowledgement.
	LeaderChangeDuringWrite = Situation{Name: "a leader changed while a write was in flight", Arose: leaderChangedDuringWrite}

	// UnsyncedDataLost: a power failure destroyed data that a node had written, but not yet synced.
	UnsyncedDataLost = Situation{
		Name:  "a power failure destroyed unsynced data",
		Arose: func(run *Run) bool { return run.Counts.LossyCrashes > 0 },
	}
)

// Fired is the situation that a fault of the given kind took place. A planned fault does not if, for
// example, its node is down already.
func Fired(kind plan.Kind) Situation {
	return Situation{
		Name:  fmt.Sprintf("a fault of the kind %s fired", kind),
		Arose: func(run *Run) bool { return run.Counts.Faults[string(kind)] > 0 },
	}
}

func leaderChangedDuringWrite(run *Run) bool {
	writes := run.Operations(histories.Produce)
	return slices.ContainsFunc(run.LeaderChanges, func(change histories.Index) bool {
		leader := run.History.Events[change].Note
		return slices.ContainsFunc(writes, func(w histories.Operation) bool {
			samePartition := w.Call.Topic == leader.Topic && w.Call.Partition == leader.Partition
			return samePartition && w.Invoked < change && change < w.Completed
		})
	})
}

// coverage counts the runs of a search, and those in which each demanded situation arose.
type coverage struct {
	demands []Situation
	// arose[i] counts the runs with demands[i].
	arose        []int
	runs, passed int
	// doubts are the reasons why the latest inconclusive run was no pass.
	doubts []string
}

func newCoverage(demands []Situation) (*coverage, error) {
	for _, s := range demands {
		if s.Name == "" || s.Arose == nil || s.Runs < 0 {
			return nil, fmt.Errorf("the situation %q needs a Name, a function Arose, and Runs of 0 or more", s.Name)
		}
	}
	return &coverage{demands: demands, arose: make([]int, len(demands))}, nil
}

func (c *coverage) add(run *Run) {
	c.runs++
	if run.Verdict == checker.Pass {
		c.passed++
	} else {
		c.doubts = run.Reasons
	}
	for i, s := range c.demands {
		if s.Arose(run) {
			c.arose[i]++
		}
	}
}

// report logs the counts, and fails the test if the search has tested too little.
func (c *coverage) report(t testing.TB) {
	t.Helper()
	for i, s := range c.demands {
		count := fmt.Sprintf("In %d of %d runs, %s", c.arose[i], c.runs, s.Name)
		if least := max(s.Runs, 1); c.arose[i] < least {
			t.Errorf("untested: %s, and the test demands at least %d.\nDraw faults that cause this situation, or raise -rapid.checks.", count, least)
		} else {
			t.Logf("%s.", count)
		}
	}
	switch {
	case c.passed == 0:
		t.Errorf("untested: none of the %d runs had the verdict pass. The last one proved too little: %q", c.runs, c.doubts)
	case c.passed < c.runs:
		t.Logf("In %d of %d runs, the simulator's own checks were inconclusive, for example: %q", c.runs-c.passed, c.runs, c.doubts)
	}
}
