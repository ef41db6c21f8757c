package main_test

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A member leaves its group whatever becomes of its output, and commits only what it has written.
func TestRealMemberAndItsOutput(t *testing.T) {
	const unread = 141
	c := newCluster(t, 1)
	for topic, lines := range map[string]int{"few": 3, "many": 500} { // many is more than a pipe holds
		c.command("topic", "create", topic)
		if out := run(t, strings.Repeat(strings.Repeat("x", 5000)+"\n", lines), "produce", "--topic", topic, "--bootstrap", c.bootstrap()); out.code != 0 {
			t.Fatal(out.errors)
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
		p, pipe := startPiped(t, test.redirect, "consume", "--topic", test.topic, "--group", test.group, "--from", "earliest", "--bootstrap", c.bootstrap())
		out := bufio.NewReader(pipe)
		for line, err := "", error(nil); !strings.HasPrefix(line, "x"); {
			if line, err = out.ReadString('\n'); err != nil {
				t.Fatalf("%s: %v\n%s", test.group, err, p.printed())
			}
		}
		if test.closes {
			pipe.Close()
			if code := p.wait(); code != unread {
				t.Errorf("%s: exit code %d\n%s", test.group, code, p.printed())
			}
			c.committedAfterLeaving(test.group)
			continue
		}
		if code := p.terminate(); code != 0 {
			t.Errorf("%s: exit code %d\n%s", test.group, code, p.printed())
		}
		rest, _ := io.ReadAll(out) // an error shows in the count
		if written, committed := 1+strings.Count(string(rest), "x\n"), c.committedAfterLeaving(test.group); committed != written {
			t.Errorf("%s: %d records are written, and %d committed", test.group, written, committed)
		}
	}
}

// A command that waits for its standard input ends at the first signal.
func TestRealSignalWhileInputWaits(t *testing.T) {
	for _, command := range []*exec.Cmd{
		exec.Command(binary(t, product), "user", "create", "ann"),
		exec.Command(binary(t, laboratory), "check", "-"),
	} {
		in, err := command.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		p := launch(t, filepath.Join(t.TempDir(), "log"), command)
		// This is more than a pipe holds, so the command is reading when the write returns.
		if _, err := io.WriteString(in, strings.Repeat(" ", 128<<10)); err != nil {
			t.Fatal(err, p.printed())
		}
		if code := p.terminate(); code != failed || !strings.Contains(p.printed(), "stopped by a signal") {
			t.Errorf("%s: exit code %d\n%s", command, code, p.printed())
		}
	}
}

// startPiped starts the reprise binary with a pipe as its standard output, and returns the pipe's
// reading end. redirect is a further redirection, as in a shell.
func startPiped(t *testing.T, redirect string, args ...string) (*process, *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	t.Cleanup(func() { r.Close() })
	shell := exec.Command("sh", append([]string{"-c", `exec "$0" "$@" >&3 ` + redirect, binary(t, product)}, args...)...)
	shell.ExtraFiles = []*os.File{w}
	return launch(t, filepath.Join(t.TempDir(), "log"), shell), r
}

// committedAfterLeaving checks that a group has no members, and returns the sum of its offsets.
func (c *cluster) committedAfterLeaving(group string) (sum int) {
	c.t.Helper()
	var view struct {
		Members    []struct{}
		Partitions []struct{ Offset int }
	}
	if err := json.Unmarshal([]byte(c.command("group", "describe", group, "--json")), &view); err != nil || len(view.Members) > 0 {
		c.t.Errorf("group %s has %d members (%v)", group, len(view.Members), err)
	}
	for _, p := range view.Partitions {
		sum += p.Offset
	}
	return sum
}
