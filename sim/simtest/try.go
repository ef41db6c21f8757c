package simtest

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/reprise-mq/reprise/sim/internal/appjudge"
)

// Label is what the report of Try says in the place of a test's name and command.
type Label struct {
	// Name appears in the report, and in the file name of the page.
	Name string
	// Folder is where the page goes (a temporary folder).
	Folder string
	// Command is the shell command that runs the seed again (none).
	Command string
}

// Result is what Try has found in one seed.
type Result struct {
	Seed uint64
	// Failure is nil if the run has passed. It describes the first run, with all its faults.
	Failure *Failure
	// Weak: the run has passed, but none of its planned faults struck, or none of its rules had an occasion to
	// break. Reasons says which.
	Weak    bool
	Reasons []string
	// Rules has the verdict on each rule of Config.Expect. It is empty if the run broke down.
	Rules []RuleResult
	// Struck is the number of faults that struck. Idle of them struck no work of any rule.
	Struck, Idle int
	// Missed says which planned faults never struck.
	Missed []string
	// Warnings describe risky behavior of the program that has broken no rule.
	Warnings []string
	// Notes say what a run that has passed has not shown. A correct program may get them.
	Notes []string
	// Shortcut is "" unless the first run failed after a shortcut that could explain that, such as an early abort of a
	// transaction. It then says how the seed was repeated. The other fields describe the run that decided.
	Shortcut string

	search search
	first  *outcome
}

// Try runs body with Config.Seed: once, unless a shortcut could explain a failure. It serves tools that have no
// test. It needs Config.RealTime, and ignores the flags for seeds. Calls may run side by side.
//
// An error means that there is no verdict: this package was used wrongly, a command could not start or
// never connected, the program is too irregular for a rule, or ctx has ended.
func Try(ctx context.Context, config Config, label Label, body func(*Cluster)) (*Result, error) {
	s, err := newRealTimeSearch(config, label, body)
	if err != nil {
		return nil, err
	}
	r, err := s.try(ctx)
	if err != nil {
		return nil, err
	}
	if r.first.name != "" {
		r.Failure = s.report(r.first, r.first, "")
	}
	r.first = r.first.summary()
	return r, nil
}

func newRealTimeSearch(config Config, label Label, body func(*Cluster)) (*search, error) {
	if !config.RealTime {
		return nil, errors.New("virtual time needs a test; set Config.RealTime, or call Find")
	}
	err := config.complete(true)
	return &search{config: config, label: label, body: body, seed: config.Seed}, err
}

// try runs the current seed for the first time. A test in virtual time records only when it repeats a failure.
func (s *search) try(ctx context.Context) (*Result, error) {
	if err := s.ensureReference(ctx); err != nil {
		return nil, err
	}
	s.avoided = 0
	o := s.run(ctx, slices.Concat(s.config.Schedule, s.config.drawFaults(s.seed)), s.config.RealTime)
	o = s.crossCheck(ctx, o)
	switch o.name {
	case interrupted:
		return nil, ctx.Err()
	case misuse:
		return nil, errors.New(o.message)
	case "":
		if ref := s.config.Reference; ref != nil && ref.failure != nil {
			return nil, ref.failure
		}
	}
	s.detailed = o.blamesBroker()
	reasons := o.weakness()
	return &Result{
		Seed: s.seed, Weak: reasons != nil, Reasons: reasons, Rules: o.rules, Idle: o.idle,
		Struck: o.tally.count, Missed: o.missed, Warnings: o.warnings, Notes: o.notes(), search: *s, first: o,
		Shortcut: o.shortcut,
	}, nil
}

func (o *outcome) blamesBroker() bool {
	judged := slices.ContainsFunc(o.findings, func(f appjudge.Finding) bool { return string(f.Name) == o.name })
	return o.name != "" && headlines[o.name] == "" && !judged
}

// Repeat runs a failed seed so many more times with the same faults, up to jobs at a time. It returns how
// many runs have failed in the same way, and how many came to a verdict before ctx ended. Both numbers
// include the first run.
func (r *Result) Repeat(ctx context.Context, times, jobs int) (failed, runs int) {
	if r.first.name == "" {
		return 0, 1
	}
	failed, runs = 1, 1
	if !r.first.final {
		r.search.runEach(ctx, slices.Repeat([][]Fault{r.first.faults}, max(times, 0)), jobs, func(o *outcome) {
			if runs++; o.failsLike(r.first) {
				failed++
			}
		})
	}
	return failed, runs
}

// Shrink looks for fewer faults with which the seed fails in the same way, in up to jobs runs at a time,
// until ctx ends. It returns the failure with the fewest, whose page replaces that of r.Failure. If it
// finds none, it returns r.Failure.
func (r *Result) Shrink(ctx context.Context, jobs int) *Failure {
	if r.Failure == nil || r.first.final {
		return r.Failure
	}
	if least := r.search.shrinkRecorded(ctx, r.first, jobs); least != r.first {
		return r.search.report(r.first, least, "")
	}
	return r.Failure
}

// runEach records a run for each list of faults, up to jobs at a time. It calls ended with each run that
// has a verdict, one call at a time.
func (s *search) runEach(ctx context.Context, lists [][]Fault, jobs int, ended func(*outcome)) {
	var (
		mu      sync.Mutex
		running sync.WaitGroup
	)
	slots := make(chan struct{}, max(jobs, 1))
	for _, faults := range lists {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			if o := s.run(ctx, faults, true); o.name != interrupted && o.name != misuse {
				mu.Lock()
				defer mu.Unlock()
				ended(o)
			}
		})
	}
	running.Wait()
}
