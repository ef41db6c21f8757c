// Command properties runs the broker's property tests with fresh cases, and the fuzzers, for much longer
// than go test does. It finds both in the source, so a new one needs no entry in a list.
//
// A failure is kept under its package's testdata, where go test repeats it.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/planted/internal/lab"
)

func main() { cli.Main(newCommand()) }

type search struct {
	root          string
	out           io.Writer
	jobs, fuzzers int
	rapidTime     time.Duration
	fuzzTime      string
}

func newCommand() *cobra.Command {
	var s search
	cmd := &cobra.Command{
		Use: "properties", Args: cli.NoArguments,
		Short: "Runs the broker's property tests with fresh cases, and the fuzzers",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if s.jobs < 1 || s.rapidTime < 0 {
				return cli.Usagef("--jobs is at least 1, and --rapid-time at least 0")
			}
			if s.root, err = lab.Root(cmd.Context()); err != nil {
				return err
			}
			s.out = cmd.OutOrStdout()
			return s.run(cmd.Context())
		},
	}
	flags := cmd.Flags()
	flags.DurationVar(&s.rapidTime, "rapid-time", time.Minute, "the `time` for all property tests together, without their builds; 0 for none")
	flags.IntVar(&s.fuzzers, "fuzzers", -1, "how many fuzzers to draw; -1 for all")
	flags.StringVar(&s.fuzzTime, "fuzz-time", "5s", "go test's -fuzztime for each fuzzer")
	flags.IntVar(&s.jobs, "jobs", 1, "how many cores to use")
	return cmd
}

func (s *search) run(ctx context.Context) error {
	properties, fuzzers, err := findTargets(os.DirFS(s.root))
	if err == nil && s.rapidTime > 0 {
		err = s.checkAll(ctx, properties)
	}
	if err != nil {
		return err
	}
	if 0 <= s.fuzzers && s.fuzzers < len(fuzzers) {
		rand.Shuffle(len(fuzzers), func(i, j int) { fuzzers[i], fuzzers[j] = fuzzers[j], fuzzers[i] })
		fuzzers = fuzzers[:s.fuzzers]
	}
	for _, t := range fuzzers {
		fmt.Fprintf(s.out, "%8s fuzzing  %s %s\n", s.fuzzTime, t.pkg, t.name)
		// Without the bound on minimizing, most of the time would go into making large inputs smaller.
		err := s.execute(ctx, t.pkg, "go", "test", "-vet=off", "-run=^$", "-fuzz=^"+t.name+"$", "-fuzztime="+s.fuzzTime,
			"-fuzzminimizetime=100x", fmt.Sprint("-parallel=", s.jobs))
		if err != nil {
			return err
		}
	}
	return nil
}

type result struct {
	cases int
	err   error
}

func (s *search) checkAll(ctx context.Context, properties []target) (err error) {
	folder, err := os.MkdirTemp("", "properties-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	binaries, shares := make(map[string]string), 0
	for _, t := range properties {
		if shares += t.share; binaries[t.pkg] == "" {
			binaries[t.pkg] = filepath.Join(folder, fmt.Sprint(len(binaries), ".test"))
			if err := s.execute(ctx, t.pkg, "go", "test", "-c", "-vet=off", "-o", binaries[t.pkg]); err != nil {
				return err
			}
		}
	}
	var failures []error
	err = lab.Each(ctx, properties, s.jobs, func(t *target) result {
		return s.check(ctx, binaries[t.pkg], t, s.rapidTime/time.Duration(shares)*time.Duration(s.jobs*t.share))
	}, func(t *target, r result) {
		fmt.Fprintf(s.out, "%8d cases    %s %s\n", r.cases, t.pkg, t.name)
		failures = append(failures, r.err)
	})
	return errors.Join(append(failures, err)...)
}

// leastCases is enough for a test that asks its cases to reach some rare paths.
const leastCases = 150

// check runs a property test in growing batches of cases, until its time is used.
func (s *search) check(ctx context.Context, binary string, t *target, budget time.Duration) (r result) {
	for began, batch := time.Now(), leastCases; batch >= leastCases && r.err == nil; {
		r.cases += batch
		r.err = s.execute(ctx, t.pkg, binary, "-test.run=^"+t.name+"$", "-test.timeout="+(budget+10*time.Minute).String(),
			"-rapid.seed=0", fmt.Sprint("-rapid.checks=", batch))
		batch = int(float64(r.cases) * min(float64(budget)/float64(time.Since(began))-1, 10))
	}
	return r
}

// execute runs a command in a package's folder. An error has the command's output.
func (s *search) execute(ctx context.Context, pkg, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = filepath.Join(s.root, pkg)
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %s: %w\n%.8000s", pkg, strings.Join(args, " "), err, text)
	}
	return nil
}
