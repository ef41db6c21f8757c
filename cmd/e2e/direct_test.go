package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// largeLines produces and checks records that are large enough to be written directly.
type largeLines struct {
	c       *cluster
	written strings.Builder
	count   int
}

func (l *largeLines) produce(r *release) {
	l.c.t.Helper()
	var lines strings.Builder
	for range 10 {
		fmt.Fprintf(&lines, "%d %s\n", l.count, strings.Repeat("x", 200<<10))
		l.count++
	}
	l.c.feed(lines.String(), r, "produce", "--topic", "large")
	l.written.WriteString(lines.String())
}

func (l *largeLines) check(r *release) {
	l.c.t.Helper()
	got := l.c.run(r, "consume", "--topic", "large", "--partition", "0", "--from", "earliest", "--max", fmt.Sprint(l.count))
	if got != l.written.String() {
		l.c.t.Errorf("the %s release reads %d bytes that are not the %d written", r, len(got), l.written.Len())
	}
}

// While the cluster level is low, a node that has stored large records can still be downgraded.
// After the level rises, large records are written directly to segments. The first release then
// refuses the journal, says why, and changes no segment.
func TestDirectWrites(t *testing.T) {
	need(t, first, today)
	c := newCluster(t, first, setup{})
	c.run(first, "topic", "create", "large")
	lines, n := &largeLines{c: c}, c.nodes[0]
	for _, r := range []*release{today, first, today} {
		c.replace(n, r, syscall.SIGKILL)
		lines.produce(r)
	}
	for _, other := range c.nodes[1:] {
		c.replace(other, today, syscall.SIGTERM)
	}
	c.awaitLevel(today.level)
	c.await("a converted journal", func() error {
		lines.produce(first)
		if _, err := os.Stat(filepath.Join(n.data, "journal", "00")); err == nil {
			return errors.New("the journal still has its first file")
		}
		return nil
	})
	for range 5 {
		lines.produce(today)
	}
	c.awaitCaughtUp(n)
	n.process.end(syscall.SIGKILL)

	before := segments(t, n.data)
	c.serve(n, first)
	if code := n.process.wait(); code == 0 || !strings.Contains(n.process.lastLines(1), "another version") {
		t.Errorf("the first release ends with exit code %d and says\n%s", code, n.process.lastLines(5))
	}
	if !maps.EqualFunc(before, segments(t, n.data), maps.Equal) {
		t.Error("the first release has changed segments")
	}
	for _, other := range c.nodes[1:] {
		other.process.end(syscall.SIGKILL)
	}
	for _, n := range c.nodes {
		c.serve(n, today)
	}
	c.awaitVoters()
	lines.check(first)
	lines.check(today)
	c.sameBytes()
}
