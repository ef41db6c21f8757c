package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/faults"
	"github.com/reprise-mq/reprise/cmd/internal/localcluster"
	"github.com/reprise-mq/reprise/cmd/internal/verify"
	"github.com/reprise-mq/reprise/cmd/reprise-sim/internal/trial"
)

const (
	// verifyMemory is the soft limit that keeps a full history under 1 GiB.
	verifyMemory = 950 << 20
	// hurriedCleanUp is how long deleting the topics may take after a second signal. Sessions and transactions must expire first.
	hurriedCleanUp = 30 * time.Second
)

// verifier runs the seeds of one verify command.
type verifier struct {
	*verifyFlags
	console *console
	// news has the lines that background work wants printed. Its buffer keeps a slow reader from delaying an undo.
	news chan string
	// hurried ends at the second signal.
	hurried  context.Context
	given    []string
	outcomes []*trial.Outcome
}

func (f *verifyFlags) run(cmd *cobra.Command, _ []string) error {
	first, last, err := f.chosenSeeds(cmd, f.seeds)
	if err == nil { // a file may be a pipe that nobody writes to
		_, err = cli.Await(cmd.Context(), func() (struct{}, error) { return struct{}{}, f.prepare(cmd) })
	}
	if err != nil {
		return err
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(verifyMemory))
	}
	return f.report(cmd, func(c *console) *trial.Summary {
		v := &verifier{verifyFlags: f, console: c, news: make(chan string, 1024), hurried: cli.OutliveSignals(), given: trial.GivenFlags(cmd.Flags(), "out")}
		count := last - first + 1
		err := v.runSeeds(cli.WhileRead(cmd), first, count)
		summary := trial.Summarize("verify", f.clusterName(), int(count), v.outcomes)
		if err != nil {
			summary.Err = errors.New(printable(err.Error()))
		}
		return summary
	})
}

// runSeeds returns an error if not all happened that was asked for. A failed seed is no such error.
func (v *verifier) runSeeds(ctx context.Context, first, count uint64) (err error) {
	if v.out != "" {
		err = os.MkdirAll(v.out, 0o777)
	} else if v.out, err = os.MkdirTemp("", "reprise-verify-"); err == nil {
		defer func() { _ = os.Remove(v.out) }() // only if it is empty
	}
	if err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	for i := range count {
		if ctx.Err() != nil {
			return fmt.Errorf("interrupted after %d of %d seeds", i, count)
		}
		begun := time.Now()
		o := &verifyOutcome{Seed: first + i, Command: trial.CommandLine("verify", first+i, v.given)}
		failed := v.runSeed(ctx, o)
		if o.WallMs = time.Since(begun).Milliseconds(); failed != nil {
			o.Error = failed.Error()
		}
		if o.Verdict != "" {
			v.outcomes = append(v.outcomes, new(o.Outcome))
			recordJSON(v.console, o)
		}
		if failed != nil {
			return failed
		}
		if o.Verdict == checker.Weak && err == nil {
			err = fmt.Errorf("seed %d proves too little: %s", o.Seed, strings.Join(o.Missed, "; "))
		}
		if o.Verdict != checker.Pass && !v.keepGoing {
			break
		}
	}
	return err
}

// runSeed fills in o. After an error the cluster may be unfit for another seed.
func (v *verifier) runSeed(ctx context.Context, o *verifyOutcome) error {
	if v.local == 0 {
		return v.test(ctx, o, subject{v.config, v.plan, func() error { return nil }})
	}
	folder, err := os.MkdirTemp(v.out, fmt.Sprintf("seed-%d-", o.Seed))
	if err != nil {
		return err
	}
	nodes, err := localcluster.Start(ctx, localcluster.Config{
		Nodes: v.local, Binary: v.reprise, Folder: folder, Seed: o.Seed, Disks: v.disks, JournalDisks: v.journalDisks,
	})
	if err != nil {
		_ = os.Remove(folder) // only if it has no logs
		return err
	}
	s := subject{v.config, nodes.Faults(), func() error {
		o.Disks = nodes.Disks()
		return nodes.Stop()
	}}
	s.plan.Warmup = min(v.length/5, 4*time.Second) // groups form first, because these faults leave little calm
	s.config.Bootstrap, s.config.Options, o.LeftOut = nodes.Bootstrap(), []kgo.Opt{kgo.Dialer(nodes.Dial)}, nodes.Lacks()
	if v.lyingDisks {
		o.knownCause = "disks that ignore flushes, as --lying-disks has asked for"
	}
	err = v.test(ctx, o, s)
	if err != nil || o.Verdict != checker.Pass {
		v.await(o, saying("saving the nodes' data"), func() { err = errors.Join(err, nodes.SaveData()) })
	}
	err = errors.Join(err, nodes.Close())
	if err == nil && o.Verdict == checker.Pass {
		return os.RemoveAll(folder)
	}
	o.Output = folder
	v.print("The nodes' logs and data: " + folder + "\n")
	return err
}

// subject is a cluster under test.
type subject struct {
	config verify.Config
	plan   *faults.Plan
	// stop ends local nodes. It returns an error if one has ended by itself.
	stop func() error
}

// test runs a seed on a cluster, and stops that.
func (v *verifier) test(ctx context.Context, o *verifyOutcome, s subject) (err error) {
	var run *verify.Run
	s.config.Seed = o.Seed
	v.await(o, saying("connecting, and creating topics"), func() { run, err = verify.Start(ctx, s.config) })
	if err != nil && ctx.Err() != nil {
		return errors.Join(fmt.Errorf("interrupted: %w", err), s.stop())
	} else if err != nil {
		return errors.Join(withAdvice(err), s.stop())
	}
	v.print(fmt.Sprintf("seed %d: up to %d records a second for %v, in the topics %s\n", o.Seed, s.config.Rate, v.length, run.Topics()))
	shortfalls := v.load(ctx, o, run, s.plan)
	var result *verify.Result
	v.await(o, saying("the final read, and the check"), func() { result = run.Finish(v.hurried) })
	for _, reason := range shortfalls {
		result.Weaken(reason)
	}
	for _, reason := range result.LeftOut {
		if name, _, _ := strings.Cut(reason, ":"); v.local > 0 || slices.Contains(v.workloads, name) {
			result.Weaken("asked for, but left out: " + name)
		}
	}
	for _, name := range v.workloads {
		result.RequireTested(verify.Workload(name))
	}
	if len(o.Injected.Struck) > 0 && result.Report.Counts.Faults == 0 {
		result.Weaken("no fault struck while clients were at work")
	}
	told := o.judge(result, v.clusterName(), s.stop())
	v.print("\n" + o.Report)
	return errors.Join(o.Injected.Err, v.save(o, result, told), v.cleanUp(o, run))
}

// load injects faults while the clients run, and undoes them. It returns what did not happen as asked.
func (v *verifier) load(interrupted context.Context, o *verifyOutcome, run *verify.Run, plan *faults.Plan) (shortfalls []string) {
	ctx, cancel := context.WithTimeout(interrupted, v.length)
	defer cancel()
	begun := time.Now()
	defer context.AfterFunc(interrupted, func() { v.say("Stopping: faults are undone first. A second Ctrl-C skips the final read.") })()
	v.await(o, func() string {
		if run.Operations() >= v.config.MaxOperations() {
			cancel()
		}
		return fmt.Sprintf("%v of %v, %d operations, %d errors", time.Since(begun).Round(time.Second), v.length, run.Operations(), run.Errors())
	}, func() {
		if plan != nil {
			o.Injected = plan.Inject(ctx, run, o.Seed, v.say)
		}
		if o.Injected.Err == nil {
			<-ctx.Done()
		}
	})
	switch {
	case o.Injected.Err != nil:
		v.print(o.Injected.Err.Error() + "\n") // now, because the final read may take long
		shortfalls = append(shortfalls, "a fault was not undone")
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
	case interrupted.Err() != nil:
		shortfalls = append(shortfalls, "the load was interrupted")
	default:
		shortfalls = append(shortfalls, fmt.Sprintf("the load ended early, at the limit of %d operations; lower --rate, or use more and shorter --seeds", v.config.MaxOperations()))
	}
	if len(o.Injected.Failed) > 0 {
		shortfalls = append(shortfalls, "a fault could not be injected")
	} else if plan != nil && len(o.Injected.Struck) == 0 {
		shortfalls = append(shortfalls, "no fault struck")
	}
	return shortfalls
}

// cleanUp closes the run, and deletes its topics unless they are evidence. Those of local nodes go with the nodes.
func (v *verifier) cleanUp(o *verifyOutcome, run *verify.Run) (err error) {
	if v.local > 0 {
		return run.Close(false)
	}
	if o.Verdict == checker.Fail || len(o.Losses) > 0 {
		o.Kept = run.Prefix() + "-*"
		what := "topics and groups"
		if len(v.config.Topics) > 0 {
			what = "groups"
		}
		v.print(fmt.Sprintf("The %s %s are kept. Delete them when you have looked.\n", what, o.Kept))
		return run.Close(false)
	}
	ctx, giveUp := context.WithCancel(context.Background())
	defer giveUp()
	defer context.AfterFunc(v.hurried, func() { time.AfterFunc(hurriedCleanUp, giveUp) })()
	v.await(o, saying("deleting topics and groups"), func() {
		_, err = cli.Await(ctx, func() (struct{}, error) { return struct{}{}, run.Close(true) })
	})
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("topics or groups named %s-* are left: %w", run.Prefix(), err)
	}
	if run.Undeletable() {
		o.Kept = run.Prefix() + "-*"
		v.print(fmt.Sprintf("Topics or groups named %s stay, because the cluster cannot delete them.\n", o.Kept))
	}
	return err
}

// await does work in the background, and shows news and progress meanwhile.
func (v *verifier) await(o *verifyOutcome, progress func() string, work func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	for tick := time.Tick(livePause); done != nil || len(v.news) > 0; {
		select {
		case line := <-v.news:
			v.print(item(line))
		case <-tick:
			v.console.Progress(fmt.Sprintf("seed %d: %s", o.Seed, progress()))
		case <-done:
			done = nil
		}
	}
}

func saying(text string) func() string { return func() string { return text } }

func (v *verifier) say(line string) { v.news <- line }

func (v *verifier) print(text string) { v.console.Print(printable(text)) }
