//go:build linux

package main_test

import (
	"strings"
	"testing"
)

func TestRealClusterConfig(t *testing.T) {
	t.Parallel()
	c, other, folder := oneNode(t), oneNode(t), t.TempDir()
	want := func(out, words string) {
		t.Helper()
		if !strings.Contains(strings.Join(strings.Fields(out), " "), words) {
			t.Errorf("the output lacks %q:\n%s", words, out)
		}
	}
	want(c.Command("cluster", "config", "--set", "num.partitions=9", "--dry-run"), "num.partitions 1 default")
	want(c.Command("cluster", "config", "--set", "log.retention.hours=1", "--set", "num.partitions=3"), "log.retention.hours 1 ")
	wantRefused(t, c.Attempt("cluster", "config", "--set", "retention.ms=1"), "a topic's config", failed, "log.retention.ms")
	want(c.Command("topic", "config", "t", "--unset", "retention.ms"), "retention.ms 3600000 default of the cluster")
	c.Command("topic", "create", "wide")
	if m, err := c.Client.Metadata(t.Context(), "wide"); err != nil || len(m.Topics[0].Partitions) != 3 {
		t.Errorf("the new topic: %v, %v", m, err)
	}

	c.Command("backup", folder)
	other.Command("topic", "delete", "t")
	other.Command("restore", folder)
	want(other.Command("topic", "config", "wide"), "retention.ms 3600000 default of the cluster")
	want(other.Command("cluster", "config", "--unset", "log.retention.hours"), "log.retention.ms -1 default")
}
