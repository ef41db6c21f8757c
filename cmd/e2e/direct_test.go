package e2e

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// largeLines produces and checks records that are large enough to be written directly.
type largeLines struct {
	c       *cluster
	written strings.Builder
	count   int
}

func (l *largeLines) produce(r *release) {
	l.c.T.Helper()
	var lines strings.Builder
	for range 10 {
		fmt.Fprintf(&lines, "%d %s\n", l.count, strings.Repeat("x", 200<<10))
		l.count++
	}
	l.c.feed(lines.String(), r, "produce", "--topic", "large")
	l.written.WriteString(lines.String())
}

func (l *largeLines) check(r *release) {
	l.c.T.Helper()
	got := l.c.run(r, "consume", "--topic", "large", "--partition", "0", "--from", "earliest", "--max", fmt.Sprint(l.count))
	if got != l.written.String() {
		l.c.T.Errorf("the %s release reads %d bytes that are not the %d written", r, len(got), l.written.Len())
	}
}

// journalConverted returns an error while any file of the node's journal has a batch of version 2.
func journalConverted(n *processtest.Node) error {
	folder := filepath.Join(n.Data, "journal")
	files, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	for _, f := range files {
		data, err := os.ReadFile(filepath.Join(folder, f.Name()))
		if err != nil {
			return err
		}
		if bytes.Contains(data, []byte("Jrpj2")) {
			return fmt.Errorf("the journal's file %s has a batch of version 2", f.Name())
		}
	}
	return nil
}

// While the cluster level is low, a node that has stored large records can still be downgraded.
// After the level rises, large records are written directly to segments. The first release then
// refuses the journal, says why, and changes no segment.
func TestDirectWrites(t *testing.T) {
	t.Parallel()
	need(t, first)
	c := newCluster(t, first, processtest.Setup{})
	c.run(first, "topic", "create", "large")
	lines, n := &largeLines{c: c}, c.Nodes[0]
	for _, r := range []*release{today, first, today} {
		c.replace(n, r, syscall.SIGKILL)
		lines.produce(r)
	}
	for _, other := range c.Nodes[1:] {
		c.replace(other, today, syscall.SIGTERM)
	}
	c.awaitLevel(today.level)
	c.Await("a converted journal", func() error {
		lines.produce(first)
		return journalConverted(n)
	})
	for range 5 {
		lines.produce(today)
	}
	c.AwaitCaughtUp(n)
	n.Process.End(syscall.SIGKILL)

	before := segments(t, n.Data)
	c.restart(n, first)
	if code := n.Process.Wait(); code == 0 || !strings.Contains(n.Process.LastLines(1), "another version") {
		t.Errorf("the first release ends with exit code %d and says\n%s", code, n.Process.LastLines(5))
	}
	if !maps.EqualFunc(before, segments(t, n.Data), maps.Equal) {
		t.Error("the first release has changed segments")
	}
	for _, other := range c.Nodes[1:] {
		other.Process.End(syscall.SIGKILL)
	}
	for _, n := range c.Nodes {
		c.restart(n, today)
	}
	c.AwaitMetaVoters(3)
	lines.check(first)
	lines.check(today)
	c.sameBytes()
}
