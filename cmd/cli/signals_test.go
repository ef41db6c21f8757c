package cli

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
)

// Signals within a moment of the first only ask the program to stop. The next one ends it.
func TestSignalsWithinAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, second := make(chan os.Signal), make(chan os.Signal, 1)
		go func() { second <- awaitSecondSignal(asked, func() {}) }()
		for range 3 {
			asked <- syscall.SIGTERM
			time.Sleep(moment * 2 / 5)
		}
		asked <- os.Interrupt
		if s := <-second; s != os.Interrupt {
			t.Errorf("%v ended the program", s)
		}
	})
}

// A command that waits for its input ends when it is asked to stop.
func TestAbandonable(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	cmd := Abandonable(&cobra.Command{SilenceErrors: true, SilenceUsage: true, RunE: func(*cobra.Command, []string) error {
		stop()
		<-t.Context().Done()
		return nil
	}})
	cmd.SetArgs([]string{})
	if err := cmd.ExecuteContext(ctx); !errors.Is(err, errStopped) {
		t.Error(err)
	}
}
