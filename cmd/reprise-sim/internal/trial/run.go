package trial

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// stagger is the time between the starts of two seeds, because a program needs most CPU as it starts.
const stagger = 500 * time.Millisecond

// Console shows a trial as it runs. Only the goroutine of Run calls it.
type Console interface {
	// Print shows whole lines.
	Print(text string)
	// Progress shows a line that the next one replaces.
	Progress(text string)
	// Record gets each seed's outcome once it is complete.
	Record(*Outcome)
}

// runner is one call of Run.
type runner struct {
	*Trial
	console Console
	summary *Summary
	begun   time.Time
	// folder has what is kept of the seeds, and scratch what is removed.
	folder, scratch string
	// abort ends all runs, for a reason that is no finding.
	abort context.CancelCauseFunc
	live  liveRuns
	// keptOutput: folder has the output of a run that was cut short.
	keptOutput atomic.Bool
}

// errOtherFailed ends the runs beside a failure. Their output is of no interest.
var errOtherFailed = errors.New("another seed has failed")

// Run runs the seeds from first to last, and then repeats and shrinks the first failure. When it returns,
// all processes have ended.
func (t *Trial) Run(ctx context.Context, first, last uint64, console Console) *Summary {
	s := &Summary{command: "exec", name: t.name(), asked: int(last-first) + 1, judged: t.isJudged()}
	s.drawsFaults = t.config.Faults != 0
	s.faultless = !s.drawsFaults && len(t.config.Schedule) == 0
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	r := &runner{Trial: t, console: console, summary: s, begun: time.Now(), abort: abort}
	defer r.removeFolders()
	if err := r.createFolders(); err != nil {
		abort(err)
	} else if failed := r.runSeeds(ctx, first); failed != nil {
		r.study(ctx, failed)
		console.Record(failed)
	}
	if r.keptOutput.Load() {
		console.Print("What the processes of unfinished runs printed: " + r.folder + "\n")
	}
	s.conclude(context.Cause(ctx), time.Since(r.begun))
	return s
}

func (r *runner) createFolders() (err error) {
	if r.scratch, err = os.MkdirTemp("", "reprise-runs-"); err != nil {
		return err
	}
	if r.folder = r.out; r.out != "" {
		return os.MkdirAll(r.folder, 0o777)
	}
	r.folder, err = os.MkdirTemp("", "reprise-exec-")
	return err
}

func (r *runner) removeFolders() {
	_ = os.RemoveAll(r.scratch)
	if r.out == "" {
		_ = os.Remove(r.folder) // it stays unless it is empty
	}
}

// runSeeds returns the first failure, which it has printed but not recorded, or nil.
func (r *runner) runSeeds(ctx context.Context, first uint64) (failed *Outcome) {
	if r.needsReference() {
		r.runWithoutFaults(ctx)
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	ended, tick := make(chan *Outcome), time.After(0)
	started, running := 0, 0
	seeds, governor := r.order(first, r.summary.asked), r.newGovernor()
	more := func() bool { return started < r.summary.asked && ctx.Err() == nil }
	for running > 0 || more() {
		select {
		case <-tick:
			tick = time.After(stagger)
			if more() && governor.admits(running) {
				seed := seeds[started]
				go func() { ended <- r.runSeed(ctx, seed) }()
				started, running = started+1, running+1
			}
			r.progress(fmt.Sprintf("%d of %s done, %d running", len(r.summary.outcomes), count(r.summary.asked, "seed"), running))
		case o := <-ended:
			if running--; o == nil {
				continue
			}
			r.summary.outcomes = append(r.summary.outcomes, o)
			if o.Verdict != checker.Fail || failed != nil {
				o.result = nil
				r.console.Print(o.String())
				r.console.Record(o)
				continue
			}
			if failed = o; !r.keepGoing {
				stop(errOtherFailed)
			}
			r.console.Print(o.Story() + "\n")
		}
	}
	return failed
}

func (r *runner) progress(text string) {
	if wait := r.live.longestWait(); wait != "" {
		text = wait + "; " + text
	}
	r.console.Progress(fmt.Sprintf("%v: %s", time.Since(r.begun).Round(time.Second), text))
}

// runSeed returns nil if the seed has no verdict. Calls run side by side.
func (r *runner) runSeed(ctx context.Context, seed uint64) *Outcome {
	config, name, begun := r.config, fmt.Sprint("seed-", seed), time.Now()
	config.Seed = seed
	scratch := filepath.Join(r.scratch, name)
	defer func() { _ = os.RemoveAll(scratch) }()
	// The body runs again to repeat and shrink a failure. The output of those runs is not kept.
	var printed outputs
	label := simtest.Label{Name: r.name(), Folder: r.folder, Command: r.commandFor(seed)}
	result, err := simtest.Try(ctx, config, label, func(c *simtest.Cluster) {
		r.live.add(fmt.Sprint("seed ", seed), c)
		if err := r.play(c, scratch, printed.ofSeed()); err != nil {
			r.abort(err)
		}
	})
	printed.decide()
	if ctx.Err() != nil {
		r.keepUnfinished(ctx, name, &printed)
		return nil
	}
	if err != nil {
		r.abort(fmt.Errorf("seed %d: %w", seed, err))
		return nil
	}
	o := newOutcome(result, label.Command, time.Since(begun))
	if o.Verdict != checker.Pass || len(o.Warnings) > 0 && r.out != "" {
		o.Output = filepath.Join(r.folder, name)
		if err := printed.save(o.Output); err != nil {
			o.Output = ""
			r.abort(fmt.Errorf("cannot keep the output of seed %d: %w", seed, err))
		}
	}
	return o
}

// keepUnfinished saves the output of a run that was cut short, as by Ctrl-C.
func (r *runner) keepUnfinished(ctx context.Context, name string, printed *outputs) {
	if !errors.Is(context.Cause(ctx), errOtherFailed) && !printed.isEmpty() && printed.save(filepath.Join(r.folder, name)) == nil {
		r.keptOutput.Store(true)
	}
}

// study repeats and shrinks a failure.
func (r *runner) study(ctx context.Context, o *Outcome) {
	if r.repeats > 1 && ctx.Err() == nil {
		r.await(fmt.Sprint("repeating seed ", o.Seed), func() { o.Failed, o.Runs = o.result.Repeat(ctx, r.repeats-1, r.jobs) })
		r.console.Print(o.repetition())
	}
	// If a failure is rare, a run that passes says nothing about the faults that it lacked.
	if rare := o.Runs > 1 && o.Failed == 1; rare || r.noShrink || len(o.Faults) == 0 || ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, r.shrinkTime)
	defer cancel()
	var least *simtest.Failure
	r.await(fmt.Sprintf("shrinking %s, for %v at most", count(len(o.Faults), "fault"), r.shrinkTime), func() { least = o.result.Shrink(ctx, r.jobs) })
	if len(least.Faults) == len(o.Faults) {
		r.console.Print("Shrinking has removed no fault.\n")
		return
	}
	o.Shrunk = &Shrunk{Faults: faultTexts(least.Faults), Command: r.commandWith(o.Seed, least.Faults), Report: least.Report}
	r.console.Print(o.shrinking())
}

// await shows progress until work has returned.
func (r *runner) await(what string, work func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	for {
		r.progress(what)
		select {
		case <-done:
			return
		case <-time.After(time.Second):
		}
	}
}
