package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// Three nodes of an earlier release are upgraded one by one, downgraded, and upgraded again. Some
// are stopped by SIGTERM, others by kill -9. Clients of both releases run throughout. In the end
// the cluster's feature level rises, which allows new kinds of log entries. No record is lost,
// duplicated or out of order, and every replica has the same bytes.
func TestRollingUpgrade(t *testing.T) { withEachEarlier(t, rollingUpgrade, latest) }

func rollingUpgrade(t *testing.T, old *release) {
	const topic, partitions = "orders", 3
	c := newCluster(t, old, processtest.Setup{Founder: []string{"--segment-bytes", "65536"}})
	c.run(old, "topic", "create", topic, "--partitions", fmt.Sprint(partitions))
	c.run(old, "topic", "create", "lines")
	features := prepareFeatures(c, old, topic)
	l := newLoad(c, topic, partitions)
	for _, r := range []*release{old, today, old, today} {
		l.begin(r)
	}
	l.goesOn()
	lines := &lineUsers{c: c, releases: []*release{old, today}}
	lines.use()
	steps := []struct {
		node int
		to   *release
		how  syscall.Signal
	}{
		// As long as one node runs the old release, the cluster's level is not raised.
		{1, today, syscall.SIGTERM}, {2, today, syscall.SIGKILL}, {1, old, syscall.SIGKILL},
		{3, today, syscall.SIGTERM}, {2, old, syscall.SIGTERM}, {3, old, syscall.SIGKILL},
		// The last three steps upgrade every node. Then the cluster level (the log format version)
		// rises, which rules out a downgrade.
		{3, today, syscall.SIGTERM}, {1, today, syscall.SIGKILL}, {2, today, syscall.SIGTERM},
	}
	for i, step := range steps {
		if level := c.level(); level != old.level {
			t.Errorf("before step %d the cluster's level is %d", i+1, level)
		}
		features.expectHeldBack()
		if i == len(steps)-1 {
			features.awaitExpiry()
		}
		c.replace(c.Nodes[step.node-1], step.to, step.how)
		l.goesOn()
		lines.use()
	}
	c.awaitLevel(today.level)
	features.expectWorking()
	l.goesOn()
	lines.use()
	c.refusesOld(old)
	l.goesOn()
	l.stop()
	c.sameBytes()
}

// level returns the highest cluster level that a node reports.
func (c *cluster) level() (level api.Level) {
	c.T.Helper()
	for _, n := range c.Nodes {
		d, err := c.Describe(n)
		if err != nil {
			c.T.Error(err)
		}
		level = max(level, api.Level(d.GetLevel()))
	}
	return level
}

// awaitLevel waits until every node reports a cluster level.
func (c *cluster) awaitLevel(want api.Level) {
	c.T.Helper()
	for _, n := range c.Nodes {
		c.Await(fmt.Sprintf("level %d on %v", want, n), func() error {
			if d, err := c.Describe(n); api.Level(d.GetLevel()) != want {
				return fmt.Errorf("it is %d, %v", d.GetLevel(), err)
			}
			return nil
		})
	}
}

// refusesOld checks that an old release no longer works once the cluster has switched to a newer
// log format. If it is started on the data of a member, it must fail, because it cannot read this
// data. If it is started as a new node, the other nodes must reject it.
func (c *cluster) refusesOld(old *release) {
	c.T.Helper()
	member := c.Nodes[2]
	if code := member.Process.End(syscall.SIGTERM); code != 0 {
		c.T.Errorf("%v ends with exit code %d", member, code)
	}
	c.restart(member, old)
	if code := member.Process.Wait(); code == 0 || !old.refusal.MatchString(member.Process.LastLines(1)) {
		c.T.Errorf("the old release on newer data ends with exit code %d and says\n%s", code, member.Process.LastLines(5))
	}
	c.restart(member, today)
	c.AwaitCaughtUp(member)

	folder := c.T.TempDir()
	fresh := old.reprise.Start(c.T, filepath.Join(folder, "log"),
		"serve", "--data", filepath.Join(folder, "data"), "--listen", processtest.FreeAddress(c.T), "--join", c.Nodes[0].Address)
	processtest.Await(c.T, "the old release is told why it cannot join", func() error {
		if said := fresh.Printed(); !strings.Contains(said, "start a newer release") {
			return fmt.Errorf("it says\n%s", said)
		}
		return nil
	})
	fresh.Kill()
	if m, err := c.Look(); err != nil || len(m.Nodes) != len(c.Nodes) {
		c.T.Errorf("the members are %v, %v", m.GetNodes(), err)
	}
}

// lineUsers produces and consumes lines of text with the command-line tools of several releases.
type lineUsers struct {
	c        *cluster
	releases []*release
	// written holds all lines in the topic.
	written []string
	// read counts the lines that the consumer group has read.
	read int
}

// use appends one line with each release. Then each release reads all lines. Each release also
// reads one line as a member of a consumer group: the first line that the group has not read.
func (u *lineUsers) use() {
	t := u.c.T
	t.Helper()
	for _, r := range u.releases {
		line := fmt.Sprintf("line %d of the %s release", len(u.written), r)
		codec := "none"
		if r == today {
			codec = "snappy" // old nodes refuse it, so the client has to wait for the cluster level
		}
		u.c.run(r, "produce", "--topic", "lines", "--compression", codec, line)
		u.written = append(u.written, line)
	}
	for _, r := range u.releases {
		all := u.c.run(r, "consume", "--topic", "lines", "--partition", "0", "--from", "earliest", "--max", fmt.Sprint(len(u.written)))
		if want := strings.Join(u.written, "\n") + "\n"; all != want {
			t.Errorf("the %s release reads\n%s\nwant\n%s", r, all, want)
		}
		next := u.c.run(r, "consume", "--topic", "lines", "--group", "readers", "--from", "earliest", "--max", "1")
		if want := u.written[u.read] + "\n"; next != want {
			t.Errorf("the group's member of the %s release is handed %q, want %q", r, next, want)
		}
		u.read++
		if out := u.c.run(r, "cluster", "status"); strings.Count(out, "127.0.0.1:") < len(u.c.Nodes) {
			t.Errorf("the %s release shows the cluster as\n%s", r, out)
		}
	}
}
