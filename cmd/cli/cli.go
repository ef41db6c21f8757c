// Package cli has what the commands share: usage errors, exit codes, signals, settings, output and logs.
//
// This package is not a stable API.
package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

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
// stop. A second SIGINT or SIGTERM ends it immediately, unless it follows the first within a moment.
// Under nohup, the program ignores SIGHUP.
func Main(root *cobra.Command) {
	ctx := untilSignal()
	root.SetOut(newOutput(ctx, os.Stdout))
	root.SetErr(newOutput(ctx, os.Stderr))
	os.Exit(Run(ctx, root, os.Args[1:]))
}

// Run runs a command line and returns the exit code. All output goes through Escaping.
func Run(ctx context.Context, root *cobra.Command, args []string) int {
	root.SetOut(Escaping(root.OutOrStdout()))
	root.SetErr(Escaping(root.ErrOrStderr()))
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
	interpretAll(root)
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	var usage usageError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &usage):
		fmt.Fprintf(root.ErrOrStderr(), "%s: %v\nSee '%s help', or add --help to the command.\n", root.Name(), err, root.Name())
		return Usage
	case errors.Is(err, ErrUnread):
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
