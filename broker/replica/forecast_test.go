package replica_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/sim/disk"
)

// newDeposedLeader returns a cluster whose n1 is cut off, and has three uncommitted entries with forecasts. One of
// them is wrong. With checkpoint, the first of these entries is the journal's first extent.
func newDeposedLeader(t *testing.T, checkpoint bool) *cluster {
	c := newCluster(t)
	c.run("direct", "cluster n1 n2 n3", "append warm", "append up", "append first", "cut n1", "append lost1 refused lost2 to n1")
	if checkpoint {
		c.run("checkpoint")
	}
	c.run("elect n2", "append second")
	return c
}

// The deposed leader loses power after each event of the disks and the network, while it starts or while its entries
// are replaced. It must never take them for applied.
func TestForecastsAreNeverApplied(t *testing.T) {
	begins := map[string]func(*cluster){
		"start": func(c *cluster) {
			c.run("crash n1")
			c.nodes[0].restart()
		},
		"replacement": func(c *cluster) {
			c.nodes[0].cut = false
			c.leader().propose("third")
			for range heartbeat {
				c.leader().do(func(r *replica.Replica) { r.Tick(1) })
			}
		},
	}
	losses := []disk.Crash{{Lose: 100}, {Mix: 100, Tear: 50}, {}}
	for name, begin := range begins {
		for _, checkpoint := range []bool{false, true} {
			for _, loss := range losses {
				for events, more := 0, true; more; events++ {
					c := newDeposedLeader(t, checkpoint)
					c.loss = loss
					begin(c)
					for range events {
						more = c.agenda.Next(c.agenda.Now() + longRest)
					}
					c.run("crash n1", "cut n1", "start n1", "crash n1", "start n1")

					n1 := c.nodes[0]
					if !n1.hasOpenReplica() {
						t.Fatalf("%s, after %d events: n1 does not start:\n%s", name, events, c.story.tell(true))
					}
					if applied, _, _ := strings.Cut(n1.log(), "("); strings.Contains(applied, "lost") {
						t.Fatalf("%s, after %d events: n1 has %s", name, events, n1.log())
					}
					c.run("heal", "append last")
					if log := n1.log(); log != c.leader().log() {
						t.Fatalf("%s, after %d events: n1 has %s", name, events, log)
					}
					c.checkAfterPowerLoss()
				}
			}
		}
	}
}

// An entry goes through the journal between direct ones. A checkpoint then drops the extents before it.
func TestEntryWithoutAnExtentGetsNoForecast(t *testing.T) {
	c := newCluster(t)
	c.directBytes = 100
	large := strings.Repeat("x", 100)
	c.run("direct", "cluster n1 n2 n3", "append "+large, "append "+large, "append "+large, "append a", "cut n1")
	n1 := c.nodes[0]
	applied := n1.replica.Applied()
	c.run("append small to n1")
	if ahead := n1.replica.Store().LastAhead(); ahead != 0 {
		t.Fatalf("entry %d is written ahead", ahead)
	}
	c.run("append "+large+" to n1", "checkpoint")
	if ahead := n1.replica.Store().LastAhead(); ahead != applied+2 {
		t.Fatalf("the entries up to %d are written ahead, want %d", ahead, applied+2)
	}

	c.run("crash n1", "start n1")
	if got := n1.replica.Applied(); got != applied {
		t.Errorf("n1 has applied entry %d, and %d is committed", got, applied)
	}
}

// Callers that wait for their records fill every other round. A round with one small record must not cost a sync
// of the segment, however full the earlier rounds were.
func TestNearlyEmptyRoundGoesThroughTheJournal(t *testing.T) {
	c := newCluster(t)
	c.directBytes = 1000
	c.run("direct", "cluster n1 n2 n3")
	for range 5 {
		c.run("append " + strings.Repeat("x", 2000))
	}
	c.run("cut n1", "append small to n1")
	store := c.nodes[0].replica.Store()
	if ahead := store.LastAhead(); ahead != 0 {
		t.Errorf("the small entry %d is written ahead", ahead)
	}
	c.run("append " + strings.Repeat("x", 100) + " to n1")
	if store.LastAhead() == 0 {
		t.Error("the earlier rounds do not count for a larger entry")
	}
}

// The journal is put back from a copy. It has an extent, so a start would end the log there.
func TestOldJournalErasesNothing(t *testing.T) {
	c := newCluster(t)
	c.run("direct", "cluster n1 n2 n3", "append warm", "append up", "append first", "backup n3")
	c.run("elect n2", "append second", "checkpoint", "crash n3")
	n3 := c.nodes[2]
	for _, name := range n3.segments() {
		n3.backup[name] = slices.Clone(n3.disk.Contents(name))
	}
	c.run("restore n3", "start n3")

	c.expectLine("n3 stops: group 7: 6 is applied, and the journal ends with 5")
	for _, name := range n3.segments() {
		if !slices.Equal(n3.disk.Contents(name), n3.backup[name]) {
			t.Errorf("%s has changed", name)
		}
	}
}

// The disk loses the synced correction of a refused entry's header, so the replay counts other offsets than the frame.
func TestLostCorrectionDoesNotStopAStart(t *testing.T) {
	for _, after := range []struct{ commands, want string }{
		{"append later", "n1 repairs its log"},
		// No later frame shows the scan which file is damaged, so the node asks for a new replica.
		{"checkpoint", "n1 finds its log nowhere"},
	} {
		c := newCluster(t)
		c.segmentBytes = 1 << 20
		c.run("direct", "cluster n1 n2 n3", "append warm", "append up", "append first", "cut n1", "append refused to n1")
		n1 := c.nodes[0]
		name := n1.segments()[0]
		stale := slices.Clone(n1.disk.Contents(name))
		c.run("heal", after.commands, "checkpoint")
		n1.files.WriteAt(name, 0, stale)
		n1.files.Sync(name, func(error) {})
		c.workUntilIdle()

		c.run("crash n1", "start n1")
		c.expectLine(after.want)
		if n1.dying {
			t.Fatalf("n1 has stopped:\n%s", c.story.tell(false))
		}
		if after.commands != "checkpoint" {
			c.checkAfterPowerLoss()
		}
	}
}
