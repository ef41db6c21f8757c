//go:build linux

package main_test

import (
	"errors"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// This is a new user's first minute. "reprise dev" starts a cluster, and the commands that it
// prints work unchanged. This is so even if the default address is taken.
func TestRealDev(t *testing.T) {
	tryDev(t, false)
	other, err := net.Listen("tcp", processtest.DefaultAddress)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	tryDev(t, true)
}

// A script starts "reprise dev" in the background, and creates a topic as soon as the port is open.
func TestRealDevAnswersOnceWhole(t *testing.T) {
	reprise.Start(t, filepath.Join(t.TempDir(), "dev.log"), "dev")
	processtest.Await(t, "the port", func() error {
		conn, err := net.Dial("tcp", processtest.DefaultAddress)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if out := reprise.Run(t, "", "topic", "create", "early", "--replicas", "3", "--timeout", processtest.Patience.String()); out.Code != 0 {
		t.Errorf("exit code %d:\n%s", out.Code, out.Errors)
	}
}

// tryDev runs "reprise dev", and then the example commands that it prints. Pass named = true if the
// default address is taken; the examples must then export REPRISE_BOOTSTRAP.
func tryDev(t *testing.T, named bool) {
	t.Helper()
	cluster := reprise.Start(t, filepath.Join(t.TempDir(), "dev.log"), "dev")
	var commands string
	processtest.Await(t, "the commands", func() error {
		_, printed, _ := strings.Cut(cluster.Printed(), "In another terminal:\n")
		if !strings.HasSuffix(printed, "cluster status\n") {
			return errors.New(cluster.Printed())
		}
		commands = printed
		return nil
	})
	if strings.Contains(commands, "export REPRISE_BOOTSTRAP=") != named || strings.Contains(commands, "--bootstrap") {
		t.Errorf("the commands are\n%s", commands)
	}
	out := processtest.Run(t, exec.Command("sh", "-ec", commands), "")
	if out.Code != 0 || !strings.Contains(out.Output, "\n1000\n") || !strings.Contains(out.Output, "orders") {
		t.Errorf("exit code %d:\n%s%s", out.Code, out.Output, out.Errors)
	}
	if code := cluster.Terminate(); code != 0 {
		t.Errorf("it ends with exit code %d:\n%s", code, cluster.Printed())
	}
}
