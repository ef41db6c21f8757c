//go:build linux

package main_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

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
	start := func(mode string) { c.Serve(n, "--join", c.Bootstrap(), "--monitor", monitor, "--empty-folder", mode) }

	start("refuse")
	if code := n.Process.Wait(); code != 1 || !strings.Contains(n.Process.Printed(), "Is its volume mounted?") || len(c.Metadata().Nodes) != 3 {
		t.Fatalf("exit code %d, and the nodes are %v:\n%s", code, c.Metadata().Nodes, n.Process.Printed())
	}

	start("join")
	c.Await("the metric", func() error {
		return processtest.Probe(monitor, "/metrics", "\nreprise_replacement_replicas_stuck 2\n")
	})
	if processtest.Probe(monitor, "/readyz", "") == nil {
		t.Error("the node is ready without its replica")
	}
	if status := c.Attempt("cluster", "status").Output; !strings.Contains(status, "probably not mounted") {
		t.Errorf("the status does not name the cause:\n%s", status)
	}
	n.Process.Kill()

	start("replace")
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
