//go:build linux

package main_test

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// A transaction's input is read as a whole or not at all, however the command ends.
func TestRealTransactions(t *testing.T) {
	t.Parallel()
	c := oneNode(t)
	args := []string{"produce", "--topic", "t", "--transactional-id", "a\tb", "--format", "%k=%v"}
	processtest.Must(t, c.CommandOf(reprise, args...), "k=1\nk=2\n")
	wantRefused(t, processtest.Run(t, c.CommandOf(reprise, args...), "k=3\nno key\n"), "a bad line", failed, "line 2")
	wantRefused(t, processtest.Run(t, c.CommandOf(reprise, args...), "k=4\nk="+strings.Repeat("x", 2<<20)), "a long line", failed, "BATCH_TOO_LARGE")

	p, _ := openTransaction(t, c, args)
	if code := p.End(syscall.SIGINT); code == 0 || !strings.Contains(p.Printed(), "aborted") {
		t.Errorf("after a signal: exit code %d, %s", code, p.Printed())
	}
	c.Command(append(args, "k=5")...)

	p, input := openTransaction(t, c, args)
	for _, text := range []string{c.Command("transaction", "list", "--open"), c.Command("transaction", "describe", "a\tb", "--json")} {
		if !strings.Contains(text, `"a\tb"`) || !strings.Contains(text, "Ongoing") {
			t.Errorf("the transaction is missing in\n%s", text)
		}
	}
	wantRefused(t, c.Attempt("transaction", "abort", "a\tb", "--number", "99"), "another number", failed, "nothing was aborted")
	c.Command("transaction", "abort", "a\tb")
	if input.Close(); p.Wait() != failed || !strings.Contains(p.Printed(), "TRANSACTION_ABORTED") {
		t.Errorf("after an operator's abort: %s", p.Printed())
	}
	if !strings.Contains(p.Printed(), "run the command again") {
		t.Errorf("no advice after an operator's abort: %s", p.Printed())
	}
	if got := c.Command("consume", "--topic", "t", "--until-end"); got != "1\n2\n5\n" {
		t.Errorf("consumed %q", got)
	}
}

// openTransaction starts a producer, and waits until its first record holds the stable offset back.
func openTransaction(t *testing.T, c *processtest.Cluster, args []string) (*processtest.Process, io.Closer) {
	command := c.CommandOf(reprise, args...)
	input, err := command.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	p := processtest.Launch(t, filepath.Join(t.TempDir(), "log"), command)
	fmt.Fprintln(input, "k=open")
	processtest.Await(t, "an open transaction", func() error {
		if text := c.Command("transaction", "blocking", "--topic", "t"); !strings.Contains(text, `"a\tb"`) {
			return fmt.Errorf("got %q", text)
		}
		return nil
	})
	return p, input
}
