// Command killsheet plants each bug of package planted, or of a list of one's own, in the
// simulator. For each bug it prints the first seed that finds it, the CPU time, and the verdict.
//
// It exits 0 if every bug makes a run fail with one of the verdicts that the bug lists. A bug that
// loses data must also be found by the clients' history alone. It exits 1 if a bug is not found,
// and 2 for invalid arguments or an invalid list.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/planted"
	"github.com/reprise-mq/reprise/sim/planted/internal/lab"
)

func main() { cli.Main(newCommand()) }

func newCommand() *cobra.Command {
	var (
		s                 sheet
		c                 choice
		seeds             string
		budget, hintAfter uint32
	)
	cmd := &cobra.Command{
		Use: "killsheet", Args: cli.NoArguments,
		Short: "Plants bugs in the broker, and prints which seed finds each",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Sscanf(seeds+"\n", "%d..%d\n", &s.search.First, &s.search.Last)
			if err != nil || s.search.Last < s.search.First || s.search.Last == math.MaxUint64 {
				return cli.Usagef("--seeds %s: give A..B, with A not above B", seeds)
			}
			if s.jobs < 1 {
				return cli.Usagef("--jobs %d: give at least 1", s.jobs)
			}
			s.out, s.search.Budget = cmd.OutOrStdout(), time.Duration(budget)*time.Second
			s.search.BlackBox = s.search.Assertions
			s.hintAfter = time.Duration(hintAfter) * time.Second
			return s.run(cmd.Context(), c)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&c.list, "list", "", "take the bugs from this `file`, or from the *.txt of this folder, instead of sim/planted/bugs")
	flags.StringVar(&c.only, "only", "", "plant only the bugs whose name matches this `regexp`")
	flags.StringVar(&c.since, "since", "", "plant only the bugs in source files that have changed since this `commit`")
	flags.StringVar(&seeds, "seeds", "1..2000", "look for each bug in the seeds `A..B`, both included")
	flags.Uint32Var(&budget, "budget", 0, "begin no further seed for a bug after so many CPU `seconds`; 0 for no limit")
	flags.Uint32Var(&hintAfter, "hint-after", 20, "use a bug's hint if standard seeds have not found it in so many CPU `seconds`")
	flags.Uint16Var(&s.sample, "sample", 0, "plant only this `number` of bugs, drawn by the first seed, and none that is listed as rare or missed")
	flags.BoolVar(&s.search.Assertions, "assertions", false, "turn the oracles off, and count a bug only if an assertion of the broker stops it before a client sees it")
	flags.IntVar(&s.jobs, "jobs", 1, "how many bugs to look for at the same time")
	flags.DurationVar(&s.shrink, "shrink", 0, "also shrink the plan that found each bug, for at most this `time`")
	flags.StringVar(&s.keep, "keep", "", "with --shrink: keep the run of each small plan in this `folder`, for 'reprise-sim inspect'")
	cmd.MarkFlagsMutuallyExclusive("assertions", "shrink")
	return cmd
}

// sheet is the printed table.
type sheet struct {
	out    io.Writer
	search lab.Search
	// hintAfter is the budget of standard seeds for a bug with a hint.
	hintAfter time.Duration
	sample    uint16
	jobs      int
	shrink    time.Duration
	keep      string
	lab       *lab.Lab
	// found has the rows of the bugs that were found as they must be, missed the names of the others.
	found  []*row
	missed []string
	// unhinted counts the bugs that standard seeds found.
	unhinted int
}

// row is what became of one bug.
type row struct {
	built time.Duration
	// all is the search with all judges. box is the one with the clients' history alone, nil unless
	// the bug loses data.
	all, box *lab.Hunt
	// hinted: the search with all judges needed the bug's hint.
	hinted bool
	small  *lab.Reduction // nil unless the plan was shrunk
	err    error
}

// rowFormat has the columns bug, class, build, judge, and those of a lab.Hunt.
const rowFormat = "%-38s %5v %7s  %-5s %v\n"

// run prints a row for each chosen bug as soon as it has one, and then a summary.
func (s *sheet) run(ctx context.Context, c choice) (err error) {
	root, err := lab.Root(ctx)
	if err != nil {
		return err
	}
	bugs, err := c.bugs(ctx, root)
	if err != nil {
		return cli.Exit(cli.Usage, err)
	}
	if s.sample > 0 {
		bugs = sample(bugs, int(s.sample), s.search.First)
	}
	if s.lab, err = lab.Open(ctx, root, bugs); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.lab.Close()) }()
	fmt.Fprintf(s.out, rowFormat, "bug", "class", "build s", "judge", lab.Columns)
	err = lab.Each(ctx, bugs, s.jobs, func(b *planted.Bug) *row {
		r := &row{}
		r.err = s.lab.With(ctx, b, func(sim *lab.Simulator) error { return s.hunt(ctx, sim, b, r) })
		return r
	}, s.print)
	if err != nil {
		return err
	}
	return s.summarize()
}

// hunt fills the row of a bug.
func (s *sheet) hunt(ctx context.Context, sim *lab.Simulator, b *planted.Bug, r *row) (err error) {
	r.built = sim.Built
	sought, search := *b, s.search
	if b.Plans != nil && s.hintAfter > 0 {
		sought.Plans, search.Budget = nil, s.hintAfter
	}
	r.all, err = s.lab.Hunt(ctx, sim, &sought, search)
	if err == nil && !r.all.Found() && !slices.Equal(sought.Plans, b.Plans) {
		sought = *b
		r.all, err = s.lab.Hunt(ctx, sim, b, s.search)
	}
	if r.hinted = sought.Plans != nil; err != nil || !r.all.Found() {
		return err
	}
	if s.shrink > 0 {
		if r.small, err = s.reduce(ctx, sim, &sought, r.all.Seed); err != nil {
			return err
		}
	}
	if b.Loses && !s.search.Assertions {
		search := s.search
		if search.BlackBox = true; slices.Equal(sought.Plans, b.Plans) {
			search.Skip = r.all.Tried
		}
		r.box, err = s.lab.Hunt(ctx, sim, b, search)
	}
	return err
}

func (s *sheet) print(b *planted.Bug, r *row) {
	if r.all != nil {
		built := "-"
		if r.built > 0 {
			built = fmt.Sprintf("%.1f", r.built.Seconds())
		}
		judge := "all"
		if r.hinted {
			judge = "hint"
		} else if r.all.Found() {
			s.unhinted++
		}
		fmt.Fprintf(s.out, rowFormat, b.Name, b.Class, built, judge, r.all)
	}
	if b.Missed != "" {
		fmt.Fprintf(s.out, rowFormat, "", "", "", "", "listed as missed: "+b.Missed)
	}
	if r.small != nil {
		fmt.Fprintf(s.out, rowFormat, "", "", "", "", r.small)
	}
	if r.box != nil {
		fmt.Fprintf(s.out, rowFormat, "", "", "", "box", r.box)
	}
	if r.err != nil {
		fmt.Fprintf(s.out, "%s: %v\n", b.Name, r.err)
	}
	if r.err == nil && r.all.Found() && (r.box == nil || r.box.Found()) {
		s.found = append(s.found, r)
	} else {
		s.missed = append(s.missed, b.Name)
	}
}

func (s *sheet) summarize() error {
	fmt.Fprintf(s.out, "%d of %d bugs found in seeds %d to %d; medians to the find: %d seeds, %.1f CPU s\n",
		len(s.found), len(s.found)+len(s.missed), s.search.First, s.search.Last,
		middle(s.found, func(r *row) int64 { return int64(len(r.all.Tried)) }),
		time.Duration(middle(s.found, func(r *row) int64 { return int64(r.all.CPU) })).Seconds())
	fmt.Fprintf(s.out, "standard seeds found %d without a hint\n", s.unhinted)
	if s.shrink > 0 {
		fmt.Fprintln(s.out, medians(s.found))
	}
	if len(s.missed) > 0 {
		return fmt.Errorf("not found as they must be: %v", s.missed)
	}
	return nil
}
