//go:build linux

package main_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/launch"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// A node starts without its volume in each mode of --empty-folder. Once it is ready, the next node may stop.
func TestRealLostVolume(t *testing.T) {
	t.Parallel()
	c := processtest.NewCluster(t, 3, processtest.Setup{})
	c.Command("topic", "create", "orders")
	c.Command("produce", "--topic", "orders", "first")
	n, monitor := c.Nodes[2], processtest.FreeAddress(t)
	n.Process.Kill()
	if err := os.RemoveAll(n.Data); err != nil {
		t.Fatal(err)
	}
	flags := []string{"--join", c.Bootstrap(), "--monitor", monitor}

	c.Serve(n, flags...)
	if code := n.Process.Wait(); code != 1 || !strings.Contains(n.Process.Printed(), "Is its volume mounted?") || len(c.Metadata().Nodes) != 3 {
		t.Fatalf("exit code %d, and the nodes are %v:\n%s", code, c.Metadata().Nodes, n.Process.Printed())
	}

	c.Serve(n, append(flags, "--empty-folder", "replace")...)
	c.Await("a ready node", func() error { return processtest.Probe(monitor, "/readyz", "ok") })
	c.Nodes[1].Process.Kill()
	c.Command("produce", "--topic", "orders", "second")
	c.Await("the old node's removal", func() error {
		if nodes := c.Metadata().Nodes; len(nodes) != 3 {
			return fmt.Errorf("the nodes are %v", nodes)
		}
		return nil
	})
}

// The first of two nodes boots without its volume, with --init alone, while the other is down.
func TestRealForgottenInit(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	first, second := processtest.FreeAddress(t), processtest.FreeAddress(t)
	start := func(name, address string, flags ...string) *processtest.Process {
		command := reprise.Command(t, launch.ServeArgs(filepath.Join(folder, name), address, flags...)...)
		command.Env = append(command.Env, "XDG_STATE_HOME="+folder)
		return processtest.Launch(t, filepath.Join(t.TempDir(), "log"), command)
	}
	awaitPrinted := func(p *processtest.Process, part string) {
		t.Helper()
		processtest.Await(t, part, func() error {
			if !strings.Contains(p.Printed(), part) {
				return fmt.Errorf("the log is:\n%s", p.Printed())
			}
			return nil
		})
	}
	wipe := func(name string) {
		if err := os.RemoveAll(filepath.Join(folder, name)); err != nil {
			t.Fatal(err)
		}
	}

	n1 := start("n1", first, "--init")
	n2 := start("n2", second, "--join", first)
	processtest.Await(t, "both notes", func() error {
		notes, _ := filepath.Glob(filepath.Join(folder, "reprise", "*.json"))
		whole := 0
		for _, note := range notes {
			text, _ := os.ReadFile(note)
			whole += strings.Count(string(text), second)
		}
		if whole != 2 {
			return fmt.Errorf("%d of %v name the second node", whole, notes)
		}
		return nil
	})
	n1.Kill()
	n2.Kill()
	wipe("n1")

	n1 = start("n1", first, "--init")
	awaitPrinted(n1, "founds a cluster only when")
	n2 = start("n2", second)
	if code := n1.Wait(); code != 1 || !strings.Contains(n1.Printed(), "would create a second cluster") {
		t.Fatalf("exit code %d:\n%s", code, n1.Printed())
	}

	// With all folders deleted, a new beginning is meant.
	n2.Kill()
	wipe("n2")
	awaitPrinted(start("n1", first, "--init"), "node serves")
}
