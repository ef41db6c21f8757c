package e2e

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// All nodes are upgraded with the level held, and then rolled back. At last the upgrade is finished.
// Clients of both releases run throughout.
func TestRollbackWithAHeldLevel(t *testing.T) {
	t.Parallel()
	need(t, latest)
	const topic, partitions = "orders", 3
	c := newCluster(t, latest, processtest.Setup{Founder: []string{"--segment-bytes", "65536"}})
	c.run(latest, "topic", "create", topic, "--partitions", fmt.Sprint(partitions))
	l := newLoad(c, topic, partitions)
	l.begin(latest)
	l.begin(today)
	roll := func(to *release, flags ...string) {
		for _, n := range c.Nodes {
			n.Process.End(syscall.SIGTERM)
			n.Program = to.reprise
			c.Serve(n, flags...)
			c.AwaitCaughtUp(n)
		}
		l.goesOn()
	}
	roll(today, "--max-level", fmt.Sprint(latest.level))
	if level := c.level(); level != latest.level {
		t.Fatalf("the held cluster has level %d", level)
	}
	roll(latest)
	roll(today)
	c.awaitLevel(today.level)
	l.goesOn()
	l.stop()
	c.sameBytes()
}
