package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// gatedChange is a change that only the format of some cluster level can store.
type gatedChange struct {
	level                 api.Level
	command, query, shows string
}

var gatedChanges = []gatedChange{
	{9, "cluster config --set log.retention.ms=123456789", "topic config orders", "123456789"},
	{9, "quota set --for-user limited --producer-byte-rate 1000", "quota list", "limited"},
	{9, "topic config orders --set message.timestamp.type=LogAppendTime", "topic config orders", "LogAppendTime"},
	{10, "cluster demote --node 2", "cluster status", "node 2 is demoted"},
	{11, "group config workers --set share.auto.offset.reset=earliest", "group config workers", "earliest"},
	{12, "group config workers --set errors.deadletterqueue.topic.name=dlq.jobs", "group config workers", "dlq.jobs"},
	{12, "cluster config --set group.share.max.size=777", "cluster config", "777"},
}

// lacks returns the level that the refusal of a change names at a lower level. A cluster that has no settings or no
// configs of groups at all names the level that brings those.
func (g gatedChange) lacks(held api.Level) api.Level {
	switch {
	case strings.HasPrefix(g.command, "cluster config") && held < 9:
		return 9
	case strings.HasPrefix(g.command, "group config") && held < 11:
		return 11
	}
	return g.level
}

// All nodes are upgraded with the level held, and then rolled back. At last the upgrade is finished.
// Clients of both releases run throughout.
func TestRollbackWithAHeldLevel(t *testing.T) {
	t.Parallel()
	for _, old := range []*release{third, fourth, latest} {
		t.Run(old.name, func(t *testing.T) { rollBackWithAHeldLevel(t, old) })
	}
}

func rollBackWithAHeldLevel(t *testing.T, old *release) {
	t.Parallel()
	need(t, old)
	const topic, partitions = "orders", 3
	c := newCluster(t, old, processtest.Setup{Founder: []string{"--segment-bytes", "65536"}})
	c.run(old, "topic", "create", topic, "--partitions", fmt.Sprint(partitions))
	l := newLoad(c, topic, partitions)
	l.begin(old)
	l.begin(today)
	roll := func(to *release, flags ...string) {
		for _, n := range c.Nodes {
			n.Process.End(syscall.SIGTERM)
			n.Program = to.reprise
			c.Serve(n, flags...)
			c.AwaitCaughtUp(n)
			l.goesOn()
		}
	}
	roll(today, "--max-level", fmt.Sprint(old.level))
	if level := c.level(); level != old.level {
		t.Fatalf("the held cluster has level %d", level)
	}
	for _, change := range gatedChanges {
		if change.level <= old.level {
			c.run(today, strings.Fields(change.command)...)
			continue
		}
		out := c.Attempt(strings.Fields(change.command)...)
		if out.Code == 0 || !strings.Contains(out.Errors, fmt.Sprint("level ", change.lacks(old.level))) {
			t.Errorf("%s at the held level: %+v", change.command, out)
		}
	}
	roll(old)
	roll(today)
	c.awaitLevel(today.level)
	for _, change := range gatedChanges {
		if change.level > old.level {
			c.run(today, strings.Fields(change.command)...)
		}
	}
	roll(today)
	for _, change := range gatedChanges {
		if out := c.run(today, strings.Fields(change.query)...); !strings.Contains(out, change.shows) {
			t.Errorf("after a restart, %s prints\n%s", change.query, out)
		}
	}
	c.refusesOld(old)
	l.stop()
	c.sameBytes()
}
