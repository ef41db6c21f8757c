// Command coverage lists the statements of the deterministic broker and client that standard seeds
// never reach, and prints the share that they do reach.
//
// Two kinds of statements are counted apart: panics, to which only a broken invariant leads, and
// the functions in sim/planted/internal/source/outside.txt, which only the real world calls.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/planted/internal/lab"
	"github.com/reprise-mq/reprise/sim/planted/internal/source"
)

func main() { cli.Main(newCommand()) }

func newCommand() *cobra.Command {
	var m measurement
	cmd := &cobra.Command{
		Use: "coverage", Args: cli.NoArguments,
		Short: "Lists the statements of the broker and the client that seeds never reach",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if m.seeds < 1 || m.jobs < 1 {
				return cli.Usagef("--seeds and --jobs are at least 1")
			}
			m.progress = cmd.ErrOrStderr()
			return m.run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&m.seeds, "seeds", 200, "run the seeds from 1 to this `number`")
	flags.IntVar(&m.jobs, "jobs", 1, "how many seeds to run at the same time")
	flags.StringVar(&m.profile, "profile", "out/coverage.profile", "keep the profile in this `file`, for 'go tool cover -html'")
	return cmd
}

// measurement runs seeds in a simulator that counts statements.
type measurement struct {
	seeds, jobs int
	profile     string
	progress    io.Writer
}

func (m *measurement) run(ctx context.Context, out io.Writer) error {
	root, err := lab.Root(ctx)
	if err != nil {
		return err
	}
	tree, err := source.Load(ctx, root, "./sim")
	if err != nil {
		return err
	}
	files, err := tree.Files()
	if err != nil {
		return err
	}
	if err := m.writeProfile(ctx, root, files); err != nil {
		return err
	}
	profile, err := os.ReadFile(m.profile)
	if err != nil {
		return err
	}
	return report(out, files, string(profile))
}

// writeProfile builds the simulator and runs the seeds. A seed that fails counts like any other.
func (m *measurement) writeProfile(ctx context.Context, root string, files []*source.File) (err error) {
	folder, err := os.MkdirTemp("", "coverage-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	run := func(program string, args ...string) error {
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "GOCOVERDIR="+folder), m.progress, m.progress
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%s %s: %w", filepath.Base(program), args[0], err)
		}
		return nil
	}
	const command = "./cmd/reprise-sim"
	packages := []string{command} // a program writes its counts only if its main package is counted
	for _, f := range files {
		packages = append(packages, "./"+path.Dir(f.Path))
	}
	simulator := filepath.Join(folder, "reprise-sim")
	if err := run("go", "build", "-C", root, "-pgo=off", "-coverpkg", strings.Join(slices.Compact(packages), ","), "-o", simulator, command); err != nil {
		return err
	}
	err = run(simulator, "run", "--seeds", fmt.Sprint("1..", m.seeds), "--jobs", fmt.Sprint(m.jobs))
	if exited := (*exec.ExitError)(nil); err != nil && (!errors.As(err, &exited) || exited.ExitCode() != cli.Failed) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(m.profile), 0o755); err != nil {
		return err
	}
	return run("go", "tool", "covdata", "textfmt", "-i", folder, "-o", m.profile)
}
