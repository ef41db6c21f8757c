// Command mutants measures the simulator with bugs that nobody chose. It draws small mechanical
// changes of the deterministic broker and client from a seed: a statement dropped, a condition
// negated, a bound off by one. It prints which of them the standard seeds find within a budget.
//
// For each survivor it prints whether the trace of any seed has changed, and whether the tests of
// its package find it. Survivors do not change the exit code, because many are harmless.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/planted"
	"github.com/reprise-mq/reprise/sim/planted/internal/lab"
	"github.com/reprise-mq/reprise/sim/planted/internal/source"
)

// maxCount limits the mutants of one draw.
const maxCount = 1000

func main() { cli.Main(newCommand()) }

func newCommand() *cobra.Command {
	var t table
	cmd := &cobra.Command{
		Use: "mutants", Args: cli.NoArguments,
		Short: "Draws small changes of the broker and the client, and prints which ones the seeds find",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if t.count < 1 || t.count > maxCount || t.budget < 1 || t.jobs < 1 {
				return cli.Usagef("--count is 1 to %d; --budget and --jobs are at least 1", maxCount)
			}
			t.out = cmd.OutOrStdout()
			return t.run(cmd.Context())
		},
	}
	flags := cmd.Flags()
	flags.Uint64Var(&t.seed, "seed", 1, "the seed of the draw")
	flags.IntVar(&t.count, "count", 40, "how many mutants to draw")
	flags.Uint32Var(&t.budget, "budget", 30, "begin no further seed for a mutant after so many CPU `seconds`")
	flags.IntVar(&t.jobs, "jobs", 1, "how many mutants to look for at the same time")
	flags.BoolVar(&t.tests, "tests", true, "run the tests of each survivor's package")
	flags.StringVar(&t.save, "survivors", "", "write the mutants that no seed found to this `file`, for 'killsheet --list'")
	return cmd
}

// table is the printed table.
type table struct {
	out         io.Writer
	seed        uint64
	count, jobs int
	budget      uint32
	tests       bool
	save        string
	lab         *lab.Lab

	// found counts the mutants that seeds found. changed and tested count the survivors that changed
	// a trace, and those that tests found.
	found, changed, tested int
	survivors              []string // as entries of a list
	errs                   []error
}

// row is what became of one mutant.
type row struct {
	hunt *lab.Hunt
	// changed: some seed's trace differs from the one without the mutant. tested: the package's tests
	// find it. Both are set only for survivors.
	changed, tested bool
	err             error
}

func (t *table) run(ctx context.Context) (err error) {
	root, err := lab.Root(ctx)
	if err != nil {
		return err
	}
	tree, err := source.Load(ctx, root, "./sim")
	if err != nil {
		return err
	}
	mutants, err := draw(tree, t.seed, t.count)
	if err != nil {
		return err
	}
	if t.lab, err = lab.Open(ctx, root, mutants); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.lab.Close()) }()
	fmt.Fprintf(t.out, "%-16s %s\n", "mutant", lab.Columns)
	err = lab.Each(ctx, mutants, t.jobs, func(b *planted.Bug) *row {
		r := &row{}
		r.err = t.lab.With(ctx, b, func(s *lab.Simulator) error { return t.hunt(ctx, s, b, r) })
		return r
	}, t.print)
	if err == nil {
		t.summarize()
	}
	return errors.Join(err, t.saveSurvivors(), errors.Join(t.errs...))
}

// hunt fills the row of a mutant.
func (t *table) hunt(ctx context.Context, s *lab.Simulator, b *planted.Bug, r *row) (err error) {
	search := lab.Search{First: 1, Last: math.MaxUint32, Budget: time.Duration(t.budget) * time.Second}
	if r.hunt, err = t.lab.Hunt(ctx, s, b, search); err != nil || r.hunt.Found() {
		return err
	}
	for _, seed := range slices.Sorted(maps.Keys(r.hunt.Tried)) {
		control, err := t.lab.Control(ctx, lab.Trial{Seed: seed})
		if err != nil {
			return err
		}
		if r.changed = control.Trace != r.hunt.Tried[seed].Trace; r.changed {
			break
		}
	}
	if !t.tests {
		return nil
	}
	failure, err := t.lab.Test(ctx, b)
	r.tested = failure != nil
	return err
}

func (t *table) print(b *planted.Bug, r *row) {
	if r.err != nil {
		t.errs = append(t.errs, fmt.Errorf("%s, %s: %w", b.Name, b.Why, r.err))
	}
	if r.hunt == nil {
		return
	}
	notes := ""
	if r.hunt.Found() {
		t.found++
	} else {
		t.survivors = append(t.survivors, b.String())
		notes = t.survived(r)
	}
	fmt.Fprintf(t.out, "%-16s %v%s\n    %s\n", b.Name, r.hunt, notes, b.Why)
}

// survived counts a survivor, and says what is known of it.
func (t *table) survived(r *row) string {
	traces, tests := "; no trace changed", ""
	if r.changed {
		t.changed++
		traces = "; traces changed"
	}
	if r.tested {
		t.tested++
		tests = "; its package's tests find it"
	} else if t.tests && r.err == nil {
		tests = "; its package's tests pass"
	}
	return traces + tests
}

func (t *table) summarize() {
	all := t.found + len(t.survivors)
	fmt.Fprintf(t.out, "\nseeds found %d of %d mutants with %d CPU s for each\n", t.found, all, t.budget)
	if seen := t.found + t.changed; seen > 0 {
		fmt.Fprintf(t.out, "that is %d %% of the %d that were found or changed a trace; %d changed no trace\n", 100*t.found/seen, seen, all-seen)
	}
	if t.tests {
		fmt.Fprintf(t.out, "their packages' tests found %d more, and %d were found by neither\n", t.tested, len(t.survivors)-t.tested)
	}
}

func (t *table) saveSurvivors() error {
	if t.save == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(t.save), 0o755); err != nil {
		return err
	}
	return os.WriteFile(t.save, []byte(strings.Join(t.survivors, "\n")), 0o644)
}
