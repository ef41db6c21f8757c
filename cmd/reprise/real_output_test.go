//go:build linux

package main_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// A member leaves its group whatever becomes of its output, and commits only what it has written.
func TestRealMemberAndItsOutput(t *testing.T) {
	t.Parallel()
	const unread = 141
	c := processtest.NewCluster(t, 1, processtest.Setup{})
	for topic, lines := range map[string]int{"few": 3, "many": 500} { // many is more than a pipe holds
		c.Command("topic", "create", topic)
		if out := reprise.Run(t, strings.Repeat(strings.Repeat("x", 5000)+"\n", lines), "produce", "--topic", topic, "--bootstrap", c.Bootstrap()); out.Code != 0 {
			t.Fatal(out.Errors)
		}
	}
	for _, test := range []struct {
		group, topic, redirect string
		// closes: the reader ends after one line. Otherwise it stalls, and the member gets SIGTERM.
		closes bool
	}{
		{group: "blocked", topic: "many"},
		{group: "both-blocked", topic: "many", redirect: "2>&1"},
		{group: "closed", topic: "many", closes: true},
		{group: "both-closed", topic: "many", redirect: "2>&1", closes: true},
		{group: "closed-while-idle", topic: "few", closes: true},
	} {
		p, pipe := startPiped(t, test.redirect, "consume", "--topic", test.topic, "--group", test.group, "--from", "earliest", "--bootstrap", c.Bootstrap())
		out := bufio.NewReader(pipe)
		for line, err := "", error(nil); !strings.HasPrefix(line, "x"); {
			if line, err = out.ReadString('\n'); err != nil {
				t.Fatalf("%s: %v\n%s", test.group, err, p.Printed())
			}
		}
		if test.closes {
			pipe.Close()
			if code := p.Wait(); code != unread {
				t.Errorf("%s: exit code %d\n%s", test.group, code, p.Printed())
			}
			committedAfterLeaving(c, test.group)
			continue
		}
		if code := p.Terminate(); code != 0 {
			t.Errorf("%s: exit code %d\n%s", test.group, code, p.Printed())
		}
		rest, _ := io.ReadAll(out) // an error shows in the count
		if written, committed := 1+strings.Count(string(rest), "x\n"), committedAfterLeaving(c, test.group); committed != written {
			t.Errorf("%s: %d records are written, and %d committed", test.group, written, committed)
		}
	}
}

// A command that waits for its standard input ends at the first signal.
func TestRealSignalWhileInputWaits(t *testing.T) {
	t.Parallel()
	for _, command := range []*exec.Cmd{
		reprise.Command(t, "user", "create", "ann"),
		processtest.Simulator.Command(t, "check", "-"),
	} {
		in, err := command.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		p := processtest.Launch(t, filepath.Join(t.TempDir(), "log"), command)
		// This is more than a pipe holds, so the command is reading when the write returns.
		if _, err := io.WriteString(in, strings.Repeat(" ", 128<<10)); err != nil {
			t.Fatal(err, p.Printed())
		}
		if code := p.Terminate(); code != failed || !strings.Contains(p.Printed(), "stopped by a signal") {
			t.Errorf("%s: exit code %d\n%s", command, code, p.Printed())
		}
	}
}

// startPiped starts the reprise binary with a pipe as its standard output, and returns the pipe's
// reading end. redirect is a further redirection, as in a shell.
func startPiped(t *testing.T, redirect string, args ...string) (*processtest.Process, *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	t.Cleanup(func() { r.Close() })
	shell := exec.Command("sh", append([]string{"-c", `exec "$0" "$@" >&3 ` + redirect, reprise.Path(t)}, args...)...)
	shell.ExtraFiles = []*os.File{w}
	return processtest.Launch(t, filepath.Join(t.TempDir(), "log"), shell), r
}

// committedAfterLeaving checks that a group has no members, and returns the sum of its offsets.
func committedAfterLeaving(c *processtest.Cluster, group string) (sum int) {
	c.T.Helper()
	var view struct {
		Members    []struct{}
		Partitions []struct{ Offset int }
	}
	if err := json.Unmarshal([]byte(c.Command("group", "describe", group, "--json")), &view); err != nil || len(view.Members) > 0 {
		c.T.Errorf("group %s has %d members (%v)", group, len(view.Members), err)
	}
	for _, p := range view.Partitions {
		sum += p.Offset
	}
	return sum
}

// 'consume --group' shares partitions with another process. It reports when it gets partitions,
// commits, and gives partitions up.
func TestRealConsumeGroup(t *testing.T) {
	t.Parallel()
	c := processtest.NewCluster(t, 1, processtest.Setup{})
	c.Command("topic", "create", "t", "--partitions", "2")
	for i := range 2 {
		out := reprise.Run(t, "one\ntwo\nthree\n", "produce", "--topic", "t", "--partition", fmt.Sprint(i), "--bootstrap", c.Bootstrap())
		if out.Code != 0 {
			t.Fatal(out.Errors)
		}
	}
	consume := func(name string, more ...string) *processtest.Process {
		args := []string{"consume", "--topic", "t", "--group", "g", "--from", "earliest", "--bootstrap", c.Bootstrap()}
		return reprise.Start(t, t.TempDir()+"/"+name, append(args, more...)...)
	}
	says := func(p *processtest.Process, parts ...string) {
		t.Helper()
		processtest.Await(t, fmt.Sprintf("that it says %q", parts), func() error {
			for _, part := range parts {
				if !strings.Contains(p.Printed(), part+"\n") {
					return fmt.Errorf("it says\n%s", p.Printed())
				}
			}
			return nil
		})
	}
	first := consume("first")
	says(first, "assigned t/0 from offset 0", "assigned t/1 from offset 0", "three", "committed t/0 at offset 3", "committed t/1 at offset 3")
	second := consume("second")
	says(second, "from offset 3")
	moved := "t/0"
	if strings.Contains(second.Printed(), "assigned t/1") {
		moved = "t/1"
	}
	says(first, "revoked "+moved)
	for i := range 2 {
		c.Command("produce", "--topic", "t", "--partition", fmt.Sprint(i), "four")
	}
	says(first, "four")
	says(second, "four")
	if code := second.Terminate(); code != 0 {
		t.Errorf("exit code %d:\n%s", code, second.Printed())
	}
	says(second, "committed "+moved+" at offset 4", "revoked "+moved)
	says(first, "assigned "+moved+" from offset 4")
	if code := first.Terminate(); code != 0 {
		t.Errorf("exit code %d:\n%s", code, first.Printed())
	}
	third := consume("third", "--max", "1")
	c.Command("produce", "--topic", "t", "--partition", moved[2:], "five")
	if code := third.Wait(); code != 0 || !strings.Contains(third.Printed(), "assigned ") || !strings.Contains(third.Printed(), "committed ") {
		t.Errorf("exit code %d:\n%s", code, third.Printed())
	}
}
