// Command regressions undoes the fix of each real bug in sim/planted/fixed, and runs the bug's test.
//
// It exits 0 if each test fails without its fix, and passes with it.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/planted"
	"github.com/reprise-mq/reprise/sim/planted/internal/lab"
)

func main() { cli.Main(newCommand()) }

type options struct {
	only    string
	jobs    int
	verbose bool
}

func newCommand() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "regressions", Args: cli.NoArguments,
		Short: "Undoes the fix of each real bug, and shows that its test fails",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.jobs < 1 {
				return cli.Usagef("--jobs %d: give at least 1", o.jobs)
			}
			root, err := lab.Root(cmd.Context())
			if err != nil {
				return err
			}
			return o.run(cmd.Context(), root, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&o.only, "only", "", "undo only the fixes of the bugs whose name matches this `regexp`")
	flags.IntVar(&o.jobs, "jobs", 1, "how many tests to run at the same time")
	flags.BoolVar(&o.verbose, "verbose", false, "print how each test fails")
	return cmd
}

func (o options) bugs(root string) ([]planted.Bug, error) {
	names, err := regexp.Compile(o.only)
	if err != nil {
		return nil, fmt.Errorf("--only: %w", err)
	}
	bugs, err := planted.Read(filepath.Join(root, planted.Fixed))
	bugs = slices.DeleteFunc(bugs, func(b planted.Bug) bool { return !names.MatchString(b.Name) })
	if err == nil && len(bugs) == 0 {
		err = fmt.Errorf("%s has no bug whose name matches %q", planted.Fixed, o.only)
	}
	return bugs, err
}

type result struct {
	failure []byte
	err     error
}

func (o options) run(ctx context.Context, root string, out io.Writer) (err error) {
	bugs, err := o.bugs(root)
	if err != nil {
		return cli.Exit(cli.Usage, err)
	}
	l, err := lab.Open(ctx, root, bugs)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	var errs []error
	err = lab.Each(ctx, bugs, o.jobs, func(b *planted.Bug) (r result) {
		if r.failure, r.err = l.Test(ctx, b); r.failure == nil && r.err == nil {
			r.err = fmt.Errorf("%s passes without the fix", b.Test.Name)
		}
		return r
	}, func(b *planted.Bug, r result) {
		if r.err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", b.Name, r.err))
			return
		}
		if fmt.Fprintf(out, "%-44s is found by %s %s\n", b.Name, b.Test.Package, b.Test.Name); o.verbose {
			fmt.Fprintf(out, "%.2000s\n\n", r.failure)
		}
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%d of %d tests fail without their fix\n", len(bugs)-len(errs), len(bugs))
	return errors.Join(errs...)
}
