package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

// moment is the time within which signals count as one. timeout(1) sends its signal to the program
// and then to the program's process group, and wrappers forward a Ctrl-C that the program also got.
const moment = 250 * time.Millisecond

// errStopped is the result of work that a signal has cut short.
var errStopped = errors.New("stopped by a signal")

// untilSignal returns a context that ends when a signal asks the program to stop.
func untilSignal() context.Context {
	ctx, stop := context.WithCancel(context.Background())
	asked := make(chan os.Signal, 4)
	signal.Notify(asked, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(asked, syscall.SIGHUP)
	}
	go func() {
		second := awaitSecondSignal(asked, stop)
		if hurry := atSecondSignal.Load(); hurry != nil {
			(*hurry)()
		} else {
			end(second)
		}
	}()
	return ctx
}

// atSecondSignal, if set, is called instead of ending the program.
var atSecondSignal atomic.Pointer[context.CancelFunc]

// OutliveSignals is for a command that must undo what it has done. From now on, neither repeated signals
// nor a closed pipe end the program. The context ends at the second signal, and the command should then hurry.
func OutliveSignals() context.Context {
	ctx, hurry := context.WithCancel(context.Background())
	atSecondSignal.Store(&hurry)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // child processes would inherit an ignored signal
	return ctx
}

// awaitSecondSignal calls stop at the first signal, and returns the second. SIGHUP counts as
// neither, although it calls stop, because a closing terminal sends it several times, and a session
// manager sends it together with SIGTERM.
func awaitSecondSignal(asked <-chan os.Signal, stop func()) os.Signal {
	var first time.Time
	for {
		s := <-asked
		switch {
		case s == syscall.SIGHUP:
		case first.IsZero():
			first = time.Now()
		case time.Since(first) > moment:
			return s
		}
		stop()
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

// Await returns the result of work that cannot be interrupted, such as a read from a terminal. If
// ctx ends first, Await returns an error, and the work stays behind until the program exits.
func Await[T any](ctx context.Context, work func() (T, error)) (T, error) {
	var result, none T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = work()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, errStopped
	}
}

// Abandonable makes a command end at the first signal, whatever it is doing. It is for commands
// that have nothing to clean up.
func Abandonable(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		_, err := Await(cmd.Context(), func() (struct{}, error) { return struct{}{}, run(cmd, args) })
		return err
	}
	return cmd
}
