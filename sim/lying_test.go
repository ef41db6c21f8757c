package sim_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/story"
)

// Lying disks make the unchanged broker lose records, and are the only reason: with honest disks, the same
// plans pass.
func TestLyingDisksLoseRecords(t *testing.T) {
	t.Parallel()
	const seeds = 6
	losses := 0
	for seed := range uint64(seeds) {
		p, err := plan.Recipe{LyingDisks: true}.Plan(seed)
		if err != nil {
			t.Fatal(err)
		}
		r := sim.Run(p, sim.Options{Record: true})
		if slices.ContainsFunc(r.Findings(), func(f sim.Finding) bool { return f.Name == string(checker.LostWrite) }) {
			losses++
		}
		if caveat := story.Tell(p, r).Caveat; !strings.Contains(caveat, "outside the fault model") {
			t.Errorf("seed %d: the story's caveat is %q", seed, caveat)
		}

		p.LyingDisks = false
		if r := sim.Run(p, sim.Options{}); r.Verdict != checker.Pass {
			t.Errorf("seed %d with honest disks: %s: %v %v", seed, r.Verdict, r.Findings(), r.Reasons)
		}
	}
	if losses < seeds/2 {
		t.Errorf("only %d of %d seeds lose a record", losses, seeds)
	}
}

func TestLyingDisksRefuseOtherRecipes(t *testing.T) {
	for _, r := range []plan.Recipe{{Workload: "group"}, {Scenario: "dense"}, {Unrestricted: true}} {
		r.LyingDisks = true
		if _, err := r.Plan(1); err == nil {
			t.Errorf("%+v is accepted", r)
		}
	}
}
