package disk

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/eventqueue"
)

// killed is a process that is about to be killed.
type killed struct {
	*Handle
	clock *eventqueue.Agenda
}

// wait lets the disk answer.
func (k killed) wait() {
	for k.clock.Next(k.clock.Now() + env.Second) {
	}
}

// afterKill returns a disk on which a process has made some calls and was killed. Before the calls,
// the disk has the durable files a/x and a/y of one byte.
func afterKill(seed uint64, calls func(killed)) *Disk {
	clock := eventqueue.New()
	d := New(clock, seed, Normal, unwatched{})
	k := killed{d.Open(func(func(env.Process)) {}), clock}
	for _, name := range []string{"a/x", "a/y"} {
		k.Create(name, 1)
		k.Sync(0, name)
	}
	k.Sync(0, "a/")
	k.wait()
	calls(k)
	d.Kill()
	return d
}

// sizes describes a disk by its folders and the sizes of its files.
func sizes(d *Disk) string {
	parts := d.Folders()
	for _, name := range d.Names() {
		parts = append(parts, fmt.Sprintf("%s%d", strings.TrimPrefix(name, "a/"), len(d.Contents(name))))
	}
	return strings.Join(parts, " ")
}

var one = []byte{1}

// Each story lists all that a kill may leave, and each outcome must occur.
var killStories = map[string]struct {
	calls func(killed)
	want  string
}{
	"a file loses its last calls": {func(k killed) {
		k.Append("a/x", one)
		k.Truncate("a/x", 7)
		k.wait()
	}, "a/ x1 y1, a/ x2 y1, a/ x7 y1"},
	"files are independent": {func(k killed) {
		k.Append("a/x", one)
		k.Remove("a/y")
	}, "a/ x1, a/ x1 y1, a/ x2, a/ x2 y1"},
	"a write stops halfway": {func(k killed) {
		k.Append("a/x", make([]byte, 1100))
	}, "a/ x1 y1, a/ x1024 y1, a/ x1101 y1, a/ x512 y1"},
	"a creation stops halfway": {func(k killed) {
		k.Remove("a/x")
		k.Create("a/x", 600)
	}, "a/ x0 y1, a/ x1 y1, a/ x512 y1, a/ x600 y1, a/ y1"},
	"a folder goes after its files": {func(k killed) {
		k.Remove("a/x")
		k.Remove("a/y")
		k.Remove("a/")
	}, ", a/, a/ x1, a/ x1 y1, a/ y1"},
	"a sync without an answer proves nothing": {func(k killed) {
		k.Append("a/x", one)
		k.Sync(0, "a/x")
	}, "a/ x1 y1, a/ x2 y1"},
	"a load covers the earlier calls on its file": {func(k killed) {
		k.Append("a/x", one)
		k.Load(0, "a/x", 0, 1)
		k.Append("a/x", one)
		k.wait()
	}, "a/ x2 y1, a/ x3 y1"},
	"a listing covers the calls below its folder": {func(k killed) {
		k.Append("a/x", one)
		k.Remove("a/y")
		k.List(0, "")
		k.wait()
	}, "a/ x2"},
	"the sync of a folder covers creations, but not writes": {func(k killed) {
		k.Create("a/z", 600)
		k.Append("a/z", one)
		k.Sync(0, "a/")
		k.wait()
	}, "a/ x1 y1 z600, a/ x1 y1 z601"},
}

func TestKillLosesQueuedCalls(t *testing.T) {
	for name, story := range killStories {
		outcomes := make(map[string]bool)
		for seed := range uint64(300) {
			d := afterKill(seed, story.calls)
			left := sizes(d)
			outcomes[left] = true
			d.Open(func(func(env.Process)) {})
			if d.Kill(); sizes(d) != left {
				t.Fatalf("%s: the kill of the next process changes %q to %q", name, left, sizes(d))
			}
		}
		if got := strings.Join(slices.Sorted(maps.Keys(outcomes)), ", "); got != story.want {
			t.Errorf("%s: a kill leaves %q, want %q", name, got, story.want)
		}
	}
}

// The changes that survive a kill are still not durable.
func TestKillLeavesDirtyPages(t *testing.T) {
	var ghost env.Disk
	d := afterKill(1, func(k killed) {
		ghost = k
		k.WriteAt("a/x", 0, []byte("dirty"))
		k.Load(0, "a/x", 0, 1)
		k.wait()
	})
	ghost.Append("a/x", []byte("ghost"))
	if got := string(d.Contents("a/x")); got != "dirty" {
		t.Fatalf("after a kill: %q", got)
	}
	d.PowerOff(Crash{Lose: 100})
	if got := d.Contents("a/x"); !bytes.Equal(got, []byte{0}) {
		t.Fatalf("after a power failure that loses everything: %q", got)
	}
}
