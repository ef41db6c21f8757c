package e2e

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// sameBytes shuts the nodes down after all have caught up, and compares their logs. All replicas of
// a raft group must have the same segment files.
func (c *cluster) sameBytes() {
	c.T.Helper()
	for _, n := range c.Nodes {
		c.AwaitCaughtUp(n)
	}
	logs := map[string][]map[string]string{} // by raft group: each replica's file contents by name
	for _, n := range c.Nodes {
		if code := n.Process.End(syscall.SIGTERM); code != 0 {
			c.T.Errorf("%v ends with exit code %d", n, code)
		}
	}
	for _, n := range c.Nodes {
		for group, files := range segments(c.T, n.Data) {
			logs[group] = append(logs[group], files)
		}
	}
	compared := 0
	for _, group := range slices.Sorted(maps.Keys(logs)) {
		replicas := logs[group]
		for _, other := range replicas[1:] {
			compared += compare(c.T, group, replicas[0], other)
		}
	}
	c.T.Logf("%d groups, %d segment files compared", len(logs), compared)
}

// segments reads the segment files in a node's data folder, by raft group and name.
func segments(t *testing.T, data string) map[string]map[string]string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(data, "groups", "*", "*", "*.seg"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("%s has no segment files: %v", data, err)
	}
	groups := map[string]map[string]string{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		group := filepath.Base(filepath.Dir(filepath.Dir(path)))
		if groups[group] == nil {
			groups[group] = map[string]string{}
		}
		groups[group][filepath.Base(path)] = string(text)
	}
	return groups
}

// compare compares the files that both replicas have, and returns the number of these files. Only
// the last file of a replica may be shorter, because a node that stops earlier misses the last
// writes.
func compare(t *testing.T, group string, a, b map[string]string) (shared int) {
	t.Helper()
	lastA, lastB := slices.Max(slices.Collect(maps.Keys(a))), slices.Max(slices.Collect(maps.Keys(b)))
	for _, name := range slices.Sorted(maps.Keys(a)) {
		there, ok := b[name]
		if !ok {
			continue
		}
		shared++
		here := a[name]
		same := here == there || name == lastA && strings.HasPrefix(there, here) || name == lastB && strings.HasPrefix(here, there)
		if !same {
			t.Errorf("group %s: %s has %d and %d bytes, and they differ", group, name, len(here), len(there))
		}
	}
	if shared == 0 {
		t.Errorf("group %s: two replicas share no file", group)
	}
	return shared
}

// Small appends wait for further ones. A stop that dropped them could leave a short segment before the last.
func TestOrderlyStopWritesDelayedAppends(t *testing.T) {
	c := newCluster(t, today, processtest.Setup{})
	c.run(today, "topic", "create", "orders", "--partitions", "1")
	const value = "the last record before the stop"
	c.run(today, "produce", "--topic", "orders", value)
	written := false
	for _, n := range c.Nodes {
		n.Process.End(syscall.SIGTERM)
		for _, files := range segments(t, n.Data) {
			for _, text := range files {
				written = written || strings.Contains(text, value)
			}
		}
	}
	if !written {
		t.Error("no node has the acknowledged record in a segment")
	}
}
