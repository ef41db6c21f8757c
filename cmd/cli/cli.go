// Package cli has what the commands share: usage errors, exit codes, signals, settings and logs.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Exit codes.
const (
	// Failed: the operation failed, or the checker found an anomaly, or had too little data to judge.
	Failed = 1
	// Usage: the command line is invalid.
	Usage = 2
	// killed is the exit code after a second SIGINT or SIGTERM, if re-raising the signal fails to
	// kill the program (see end). 130 is the code that shells report for SIGINT.
	killed = 130
	// unread is the exit code if the reader of the program's output has ended. 141 is the code that
	// shells report for SIGPIPE.
	unread = 141
)

// usageError is an error in the command line.
type usageError struct{ error }

// Usagef returns an error that says what is wrong with the command line.
func Usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// ErrSilent is a failure that the command has already reported.
var ErrSilent = errors.New("failed")

// Main runs the program's command line and exits. SIGINT, SIGTERM and SIGHUP ask the program to
// stop. A second SIGINT or SIGTERM ends it immediately. Under nohup, the program ignores SIGHUP.
func Main(root *cobra.Command) {
	ctx, stop := context.WithCancel(context.Background())
	asked := make(chan os.Signal, 4)
	signal.Notify(asked, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(asked, syscall.SIGHUP)
	}
	go stopOnSignals(asked, stop)
	os.Exit(Run(ctx, root, os.Args[1:]))
}

// stopOnSignals asks the program to stop at the first signal, and ends it at the second. SIGHUP
// does not count as a second signal, because a closing terminal sends it several times, and a
// session manager sends it together with SIGTERM.
func stopOnSignals(asked <-chan os.Signal, stop func()) {
	for times := 0; ; {
		s := <-asked
		stop()
		if s == syscall.SIGHUP {
			continue
		}
		if times++; times > 1 {
			end(s)
		}
	}
}

// end kills the program with the signal, so that a shell sees the cause. If the program survives
// the signal, end exits with code 130. That happens if the program was started with the signal
// ignored, as a shell's background jobs are.
func end(s os.Signal) {
	signal.Reset(s)
	if self, err := os.FindProcess(os.Getpid()); err == nil && self.Signal(s) == nil {
		time.Sleep(100 * time.Millisecond)
	}
	os.Exit(killed)
}

// OutliveReaders ignores SIGPIPE, so that the program keeps running when its output pipe is closed.
// Commands that do more than print, such as serve, call it. The others exit on a closed pipe, as
// when their output goes to head.
func OutliveReaders() { signal.Ignore(syscall.SIGPIPE) }

// readerEnded reports whether a command failed because the reader of its output has ended.
func readerEnded(err error) bool {
	var e *fs.PathError
	return errors.As(err, &e) && e.Path == os.Stdout.Name() && errors.Is(e, syscall.EPIPE)
}

// Run runs a command line and returns the exit code.
func Run(ctx context.Context, root *cobra.Command, args []string) int {
	root.SilenceUsage, root.SilenceErrors = true, true
	root.SetUsageFunc(printUsage)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if words := cmd.Flags().Args(); cmd.HasSubCommands() && len(words) > 0 {
			// A mistyped subcommand makes its flags unknown. Report the subcommand instead.
			return unknownCommand(cmd, words[0])
		}
		return usageError{err}
	})
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if err := cmd.ValidateFlagGroups(); err != nil {
			return usageError{err}
		}
		return errors.Join(refuseEmpty(cmd.Flags()), TakeVariables(cmd.Flags()))
	}
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	var usage usageError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &usage):
		fmt.Fprintf(root.ErrOrStderr(), "%s: %v\nSee '%s help', or add --help to the command.\n", root.Name(), err, root.Name())
		return Usage
	case readerEnded(err):
		return unread
	case !errors.Is(err, ErrSilent):
		fmt.Fprintf(root.ErrOrStderr(), "%s: %v\n", root.Name(), err)
	}
	if own := (exit{}); errors.As(err, &own) {
		return own.code
	}
	return Failed
}

// refuseEmpty returns an error for a flag with an empty value, such as --topic "$TOPIC" when TOPIC
// is unset. Otherwise the command would apply to all topics.
func refuseEmpty(flags *pflag.FlagSet) error {
	var errs []error
	flags.Visit(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		if len(values) == 0 || slices.Contains(values, "") {
			errs = append(errs, Usagef("--%s was given with an empty value; give it one, or leave the flag out", f.Name))
		}
	})
	return errors.Join(errs...)
}

// NoArguments returns a usage error if a command was given arguments.
func NoArguments(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) == 0:
		return nil
	case cmd.HasSubCommands():
		return unknownCommand(cmd, args[0])
	}
	return Usagef("%s takes no argument, but has %q", cmd.CommandPath(), args[0])
}

// Arguments returns a check that a command was given the right number of arguments. The parameters
// are the smallest and the largest number, and a text for the error that says what is expected.
func Arguments(least, most int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return Usagef("%s takes %s, but has %d arguments", cmd.CommandPath(), what, len(args))
		}
		return nil
	}
}
