package cli_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// stubbornVariable names an environment variable. If it is set, this test binary runs as a program
// that ignores requests to stop.
const stubbornVariable = "CLI_TEST_STUBBORN"

func TestMain(m *testing.M) {
	if os.Getenv(stubbornVariable) == "" {
		os.Exit(m.Run())
	}
	cli.Main(&cobra.Command{Use: "stubborn", RunE: func(cmd *cobra.Command, _ []string) error {
		fmt.Println("ready")
		input := make(chan error)
		go func() {
			lines := bufio.NewScanner(os.Stdin)
			for lines.Scan() {
				if cmd.Context().Err() == nil {
					fmt.Println("yes")
				}
			}
			input <- lines.Err()
		}()
		<-cmd.Context().Done()
		fmt.Println("asked")
		return <-input
	}})
}

// The first signal asks a program to stop, and the second ends it. This also holds for a program
// that was started with these signals ignored.
func TestSecondSignal(t *testing.T) {
	state := interruptTwice(t, exec.Command(os.Args[0]))
	if status, ok := state.Sys().(syscall.WaitStatus); !ok || status.Signal() != syscall.SIGINT {
		t.Errorf("it ended with %v, want the second signal to end it", state)
	}
	if state := interruptTwice(t, exec.Command("sh", "-c", "trap '' INT; exec "+os.Args[0])); state.ExitCode() != 130 {
		t.Errorf("in the background it ended with %v", state)
	}
}

// SIGHUP asks a program to stop. Repeated SIGHUPs do not kill the program, unlike a second SIGINT.
// Under nohup, a program ignores SIGHUP.
func TestHangUp(t *testing.T) {
	// Under nohup, the child would inherit an ignored SIGHUP from this process. Installing a
	// handler here prevents that, because exec resets a handled signal to its default action.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	program := exec.Command(os.Args[0])
	in, said := startStubborn(t, program)
	wantSaid(t, said, "ready")
	for range 3 {
		_ = program.Process.Signal(syscall.SIGHUP) // wantSaid below checks that it arrived
	}
	wantSaid(t, said, "asked")
	_ = program.Process.Signal(syscall.SIGHUP)
	_ = program.Process.Signal(syscall.SIGTERM)
	in.Close()
	if err := program.Wait(); err != nil {
		t.Errorf("it ended with %v", err)
	}

	program = exec.Command("sh", "-c", "trap '' HUP; exec "+os.Args[0])
	in, said = startStubborn(t, program)
	wantSaid(t, said, "ready")
	_ = program.Process.Signal(syscall.SIGHUP)
	fmt.Fprintln(in, "are you there?")
	wantSaid(t, said, "yes")
	_ = program.Process.Signal(syscall.SIGTERM)
	wantSaid(t, said, "asked")
	in.Close()
	if err := program.Wait(); err != nil {
		t.Errorf("with nohup it ended with %v", err)
	}
}

func startStubborn(t *testing.T, program *exec.Cmd) (in io.WriteCloser, said *bufio.Scanner) {
	t.Helper()
	program.Env = append(os.Environ(), stubbornVariable+"=yes")
	in, err := program.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := program.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = program.Process.Kill() }) // it may have ended
	return in, bufio.NewScanner(out)
}

func wantSaid(t *testing.T, said *bufio.Scanner, want string) {
	t.Helper()
	if !said.Scan() || said.Text() != want {
		t.Fatalf("it says %q, want %q", said.Text(), want)
	}
}

func interruptTwice(t *testing.T, program *exec.Cmd) *os.ProcessState {
	in, said := startStubborn(t, program)
	wantSaid(t, said, "ready")
	_ = program.Process.Signal(os.Interrupt) // wantSaid below checks that it arrived
	wantSaid(t, said, "asked")
	// Two signals that arrive together count as one, so the second one is sent repeatedly.
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = program.Wait() // ProcessState has the exit status
	}()
	const tries = 200
	for range tries {
		_ = program.Process.Signal(os.Interrupt) // it may have ended
		select {
		case <-ended:
		case <-time.After(10 * time.Millisecond):
			continue
		}
		break
	}
	in.Close()
	<-ended
	return program.ProcessState
}

// A flag with an empty value is a usage error, whichever way it is written. Only the default of a
// flag may be empty.
func TestEmptyValues(t *testing.T) {
	for _, args := range [][]string{
		{"sub", "--name", ""}, {"sub", "--name="}, {"sub", "-n", ""}, {"sub", "--list", ""}, {"sub", "--list", "a,"},
		{"sub", "--list="}, {"sub", "--all", ""}, {"sub", "--all", "a", "--all", ""}, {"sub", "--name", "a", "--list", ""},
	} {
		if code, says := runEmpty(args); code != cli.Usage || !strings.Contains(says, "was given with an empty value") {
			t.Errorf("%q: exit code %d, %s", args, code, says)
		}
	}
	for _, args := range [][]string{{"sub"}, {"sub", "--name", "a", "--list", "b,c", "--all", "d", "--count", "0"}} {
		if code, says := runEmpty(args); code != 0 {
			t.Errorf("%q: exit code %d, %s", args, code, says)
		}
	}
}

func runEmpty(args []string) (code int, says string) {
	sub := &cobra.Command{Use: "sub", RunE: func(*cobra.Command, []string) error { return nil }}
	sub.Flags().StringP("name", "n", "", "")
	sub.Flags().StringSlice("list", nil, "")
	sub.Flags().StringArray("all", nil, "")
	sub.Flags().Int("count", 0, "")
	root := &cobra.Command{Use: "test"}
	root.AddCommand(sub)
	var errs bytes.Buffer
	root.SetErr(&errs)
	code = cli.Run(context.Background(), root, args)
	return code, errs.String()
}
