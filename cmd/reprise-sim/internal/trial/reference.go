package trial

import (
	"context"
	"os"
	"path/filepath"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// needsReference reports whether a rule compares with runs without faults, or nothing else would judge the faults.
func (t *Trial) needsReference() bool {
	return t.compares || !t.isJudged() && (t.config.Faults != 0 || len(t.config.Schedule) > 0)
}

// runWithoutFaults gives all seeds their reference, or aborts the trial.
func (r *runner) runWithoutFaults(ctx context.Context) {
	scratch := filepath.Join(r.scratch, "reference")
	defer func() { _ = os.RemoveAll(scratch) }()
	var err error
	var printed outputs
	r.await("running without faults", func() {
		r.config.Reference, err = simtest.NewReference(ctx, r.config, r.jobs, func(c *simtest.Cluster) {
			r.live.add("a run", c)
			if err := r.play(c, scratch, printed.ofFirstRun()); err != nil {
				r.abort(err)
			}
		})
	})
	if err != nil {
		r.keepUnfinished(ctx, "without-faults", &printed)
		r.abort(err)
		return
	}
	for _, line := range r.config.Reference.Lines {
		r.console.Print(line + "\n")
	}
	r.summary.suggested = r.config.Reference.Suggested
}

// advice says how to turn the warnings of a trial without rules into failures.
func (s *Summary) advice() string {
	if len(s.suggested) == 0 {
		return ""
	}
	text := "Differences from the runs without faults are only warnings. To fail on them, add:\n"
	for _, rule := range s.suggested {
		text += indented("--expect " + cli.ShellWord(rule))
	}
	return text
}
