package main_test

import (
	"errors"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// This is a new user's first minute. "reprise dev" starts a cluster, and the commands that it
// prints work unchanged. This is so even if the default address is taken.
func TestRealDev(t *testing.T) {
	tryDev(t, false)
	other, err := net.Listen("tcp", defaultOfTests)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	tryDev(t, true)
}

// A script starts "reprise dev" in the background, and creates a topic as soon as the port is open.
func TestRealDevAnswersOnceWhole(t *testing.T) {
	start(t, filepath.Join(t.TempDir(), "dev.log"), "dev")
	await(t, settleTime, "the port", func() error {
		conn, err := net.Dial("tcp", defaultOfTests)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if out := run(t, "", "topic", "create", "early", "--replicas", "3", "--timeout", settleTime.String()); out.code != 0 {
		t.Errorf("exit code %d:\n%s", out.code, out.errors)
	}
}

// tryDev runs "reprise dev", and then the example commands that it prints. Pass named = true if the
// default address is taken; the examples must then export REPRISE_BOOTSTRAP.
func tryDev(t *testing.T, named bool) {
	t.Helper()
	cluster := start(t, filepath.Join(t.TempDir(), "dev.log"), "dev")
	var commands string
	await(t, settleTime, "the commands", func() error {
		_, printed, _ := strings.Cut(cluster.printed(), "In another terminal:\n")
		if !strings.HasSuffix(printed, "cluster status\n") {
			return errors.New(cluster.printed())
		}
		commands = printed
		return nil
	})
	if strings.Contains(commands, "export REPRISE_BOOTSTRAP=") != named || strings.Contains(commands, "--bootstrap") {
		t.Errorf("the commands are\n%s", commands)
	}
	out := runTo(t, exec.Command("sh", "-ec", commands), "")
	if out.code != 0 || !strings.Contains(out.output, "\n1000\n") || !strings.Contains(out.output, "orders") {
		t.Errorf("exit code %d:\n%s%s", out.code, out.output, out.errors)
	}
	if code := cluster.terminate(); code != 0 {
		t.Errorf("it ends with exit code %d:\n%s", code, cluster.printed())
	}
}
