package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/reprise-sim/internal/overlay"
)

func newTest() *cobra.Command {
	return &cobra.Command{
		Use:   "test [ARGUMENTS OF GO TEST]",
		Short: "Run go test so that your simtest tests repeat exactly, with any Kafka client",
		Long: `Run go test so that tests that use the package sim/simtest repeat exactly, whichever Kafka client
for Go they use. docs/guides/testing.md shows how to write such a test.

The tests are built with an edited copy of a few files of Go's standard library. Inside a simulated
run, the seed then determines random numbers and the order of goroutines, select cases, timers and
map iteration. Simulated time also passes while a goroutine waits for a mutex.

The arguments, the output and the exit code are those of go test. Your Go installation is not
changed. The first call compiles all packages again, and later calls use Go's build cache.`,
		Example: `  # In your own module, where the package billing has a test that uses simtest.
  reprise-sim test ./...
  reprise-sim test -race ./billing -run TestBilling -simtest.seeds=200`,
		DisableFlagParsing: true,
		RunE:               runGoTest,
	}
}

func runGoTest(cmd *cobra.Command, args []string) error {
	if len(args) > 0 && slices.Contains([]string{"-h", "-help", "--help"}, args[0]) {
		return cmd.Help()
	}
	goTest, err := overlay.Command(cmd.Context(), []string{nameInShell(), cmd.Name()}, args)
	if errors.Is(err, overlay.ErrNoValue) {
		return cli.Usagef("%v", err)
	}
	if err = errors.Join(err, cmd.Context().Err()); err != nil {
		return err
	}
	return become(goTest)
}

// nameInShell returns the word with which a shell finds this program from any folder.
func nameInShell() string {
	name := os.Args[0]
	if path, err := filepath.Abs(name); err == nil && filepath.Base(name) != name {
		return path
	}
	return name
}

// become replaces this process with a command, which thus gets its signals and sets its exit code.
// Windows cannot do that, but its console sends Ctrl-C to a child as well.
func become(c *exec.Cmd) error {
	if runtime.GOOS != "windows" {
		return fmt.Errorf("run %s: %w", c.Path, syscall.Exec(c.Path, c.Args, c.Environ()))
	}
	c.Stdin, c.Stdout, c.Stderr = os.Stdin, os.Stdout, os.Stderr
	err := c.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return cli.Exit(exit.ExitCode(), cli.ErrSilent)
	}
	return err
}
