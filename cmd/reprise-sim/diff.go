package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
)

func newDiff() *cobra.Command {
	var build string
	var of chosen
	cmd := &cobra.Command{
		Use:   "diff {A B | --build OTHER FILE | --build OTHER --seed N}",
		Short: "Show the first event at which two builds, or two traces, differ",
		Long: `Show the first event at which two runs differ. Use diff when a seed behaves differently after a
change of Reprise's code.

With --build, diff runs one plan on this build and on another one. It prints what each build did at
the first event that differs, with the state of the replicas. OTHER is the path of another
reprise-sim, or a git commit. To build a commit, diff needs git and Go, and you must run it inside a
clone of Reprise. Name the plan by FILE or by --seed.

Without --build, diff compares the files A and B, which 'run --trace' has written. It prints the
first event that differs, with the events before and after it.

The exit code is 0 if the runs are equal, and 1 if they differ.`,
		Example: `  # In a clone of Reprise: do your uncommitted edits change the run of seed 7?
  go run ./cmd/reprise-sim diff --seed 7 --build HEAD

  # Two runs of one seed are equal.
  reprise-sim run --seed 7 --trace a.trace
  reprise-sim run --seed 7 --trace b.trace
  reprise-sim diff a.trace b.trace`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if build != "" {
				return diffBuilds(cmd, &of, args, build)
			}
			parting, events, err := compareFiles(args[0], args[1])
			switch {
			case err != nil:
				return err
			case parting == nil:
				fmt.Fprintf(cmd.OutOrStdout(), "the same: %d events\n", events)
				return nil
			}
			fmt.Fprint(cmd.OutOrStdout(), parting.describe(args[0], args[1]))
			return cli.ErrSilent
		},
	}
	cmd.Flags().StringVar(&build, "build", "", "compare with the build `OTHER`: the path of a reprise-sim, or a git commit")
	of.addPlanFlags(cmd, "with --build: compare the runs of this seed")
	onePlan := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if build != "" {
			return onePlan(cmd, args)
		}
		for _, name := range append([]string{"seed"}, kindsOfPlans...) {
			if cmd.Flags().Changed(name) {
				return cli.Usagef("--%s needs --build", name)
			}
		}
		if len(args) != 2 {
			return cli.Usagef("diff takes two traces, or one plan with --build, but has %d files", len(args))
		}
		return nil
	}
	return cmd
}

// eventsBefore is how many common events are shown before the first difference. eventsAfter is how
// many events of each trace are shown from there on.
const (
	eventsBefore = 8
	eventsAfter  = 6
)

// parting is the first difference of two traces.
type parting struct {
	event  int      // the first different event, from 1
	before []string // common events
	a, b   []string // from the first different event on; empty if the trace has ended
}

// describe explains the difference; a and b are the names of the traces.
func (p *parting) describe(a, b string) string {
	var w strings.Builder
	fmt.Fprintf(&w, "event %d is the first that differs\n", p.event)
	section := func(name string, lines []string) {
		fmt.Fprintf(&w, "%s\n", name)
		for _, line := range lines {
			fmt.Fprintf(&w, "    %s\n", line)
		}
		if len(lines) == 0 {
			w.WriteString("    (ends here)\n")
		}
	}
	if len(p.before) > 0 {
		section("both", p.before)
	}
	section(a, p.a)
	section(b, p.b)
	return w.String()
}

func compareFiles(a, b string) (*parting, int, error) {
	first, err := os.Open(a)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = first.Close() }()
	second, err := os.Open(b)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = second.Close() }()
	return compare(first, second)
}

// maxLine bounds a line of a trace.
const maxLine = 1 << 20

// compare finds the first difference of two traces; nil if they are equal. It also returns the
// number of equal events before the difference.
func compare(first, second io.Reader) (*parting, int, error) {
	a, b := bufio.NewScanner(first), bufio.NewScanner(second)
	a.Buffer(nil, maxLine)
	b.Buffer(nil, maxLine)
	var before []string
	for events := 0; ; events++ {
		moreA, moreB := a.Scan(), b.Scan()
		if err := errors.Join(a.Err(), b.Err()); err != nil {
			return nil, events, err
		}
		switch {
		case !moreA && !moreB:
			return nil, events, nil
		case !moreA || !moreB || a.Text() != b.Text():
			return &parting{event: events + 1, before: before, a: follow(a, moreA), b: follow(b, moreB)}, events, nil
		}
		if len(before) == eventsBefore {
			before = before[1:]
		}
		before = append(before, a.Text())
	}
}

// follow returns the next few lines of a trace, starting with the line that s has just scanned.
func follow(s *bufio.Scanner, more bool) (lines []string) {
	for ; more && len(lines) < eventsAfter; more = s.Scan() {
		lines = append(lines, s.Text())
	}
	return lines
}
