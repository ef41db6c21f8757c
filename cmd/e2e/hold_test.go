package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// ofLevel9 has changes that only format 10 can store.
var ofLevel9 = []struct{ command, query, shows string }{
	{"cluster config --set log.retention.ms=123456789", "topic config orders", "123456789"},
	{"quota set --for-user limited --producer-byte-rate 1000", "quota list", "limited"},
	{"topic config orders --set message.timestamp.type=LogAppendTime", "topic config orders", "LogAppendTime"},
}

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
	for _, change := range ofLevel9 {
		if out := c.Attempt(strings.Fields(change.command)...); out.Code == 0 || !strings.Contains(out.Errors, "level 9") {
			t.Errorf("%s at the held level: %+v", change.command, out)
		}
	}
	roll(latest)
	roll(today)
	c.awaitLevel(today.level)
	for _, change := range ofLevel9 {
		c.run(today, strings.Fields(change.command)...)
	}
	roll(today)
	for _, change := range ofLevel9 {
		if out := c.run(today, strings.Fields(change.query)...); !strings.Contains(out, change.shows) {
			t.Errorf("after a restart, %s prints\n%s", change.query, out)
		}
	}
	l.stop()
	c.sameBytes()
}
