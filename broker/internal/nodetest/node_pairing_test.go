package nodetest

import (
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

// newPairedCluster returns a cluster without nodes. Each node that starts ties its journal to its data folder.
func newPairedCluster(t *testing.T, seed uint64) *cluster {
	c := newCluster(t, seed)
	c.ChangeWorld = func(w *broker.World) { w.Paired = true }
	return c
}

func founds(cfg *broker.Config) { cfg.Init = true }

// runAlone starts a node that may found a cluster, and waits until it serves or fails.
func (c *cluster) runAlone(name env.Endpoint) {
	c.t.Helper()
	c.Start(name, founds)
	c.waitFor("start", func() bool { return c.Nodes[name].Serves() || c.Failed[name] != nil })
}

// interruptStart starts the lone node, and ends it after so many events. It reports whether the node served by then.
func (c *cluster) interruptStart(events int, power bool) (served bool) {
	c.Start(lone, founds)
	host := c.Hosts[lone]
	after := host.After
	host.After = func() {
		after()
		events--
	}
	c.World.Run(c.World.Agenda.Now()+10*env.Second, func() bool { return events <= 0 })
	served = c.Nodes[lone].Serves()
	switch {
	case !host.Up():
	case power:
		host.Crash(disk.Crash{Lose: 50, Mix: 40, Tear: 50})
	default:
		host.Kill()
	}
	return served
}

// A start ends after each of its events in turn, by a kill or a power failure. The next start loses power early,
// which takes back what a killed process had not synced. The start after that must succeed.
func TestNoCrashSplitsAPair(t *testing.T) {
	for _, first := range []bool{true, false} {
		served := false
		for events := 1; !served; events++ {
			for again := 0; again <= 12; again++ {
				c := newPairedCluster(t, uint64(events*100+again))
				if !first {
					c.runAlone(lone)
					c.Hosts[lone].Kill()
				}
				served = c.interruptStart(events, again == 0)
				if again > 0 {
					c.interruptStart(again+events/2, true)
				}
				c.runAlone(lone)
				if err := c.Failed[lone]; err != nil {
					t.Fatalf("first start %t, ended after %d events, and then after %d: %v", first, events, again, err)
				}
			}
		}
	}
}

// filesOf returns the contents of the files whose names have, or lack, the journal's folder.
func filesOf(d *disk.Disk, inJournal bool) map[string]string {
	files := make(map[string]string)
	for _, name := range d.Names() {
		if strings.HasPrefix(name, bootstrap.JournalFolder) == inJournal {
			files[name] = string(d.Contents(name))
		}
	}
	return files
}

// mountDisks returns a machine with the files of a data disk and a journal disk.
func (c *cluster) mountDisks(name env.Endpoint, data, journal map[string]string) *disk.Disk {
	d := c.Host(name).Disk
	d.Wipe()
	calls := d.Open(func(func(env.Process)) {})
	for _, files := range []map[string]string{data, journal} {
		for _, file := range slices.Sorted(maps.Keys(files)) {
			calls.Create(file, 0)
			calls.Append(file, []byte(files[file]))
		}
	}
	return d
}

func TestOnlyAPairStarts(t *testing.T) {
	c := newPairedCluster(t, 1)
	c.StopOracle("disks are swapped, and restored from copies")
	life := func(name env.Endpoint) (data, journal map[string]string) {
		c.runAlone(name)
		c.Run(env.Second)
		c.Hosts[name].Kill()
		return filesOf(c.Hosts[name].Disk, false), filesOf(c.Hosts[name].Disk, true)
	}
	// Both are node 1, so the ids of their replicas do not tell them apart.
	_, otherJournal := life("other:1")
	oldData, oldJournal := life(lone)
	data, journal := life(lone)
	c.expectFine()
	without := func(files map[string]string, name string) map[string]string {
		files = maps.Clone(files)
		delete(files, name)
		return files
	}
	unpaired := without(journal, "journal/pairing")

	for _, disks := range []struct {
		what          string
		data, journal map[string]string
		want          error
	}{
		{"no journal", data, nil, bootstrap.ErrNoJournal},
		{"neither a journal nor an identity", without(data, "identity"), nil, bootstrap.ErrNoJournal},
		{"no data", nil, journal, bootstrap.ErrNoData},
		{"no data, and a journal from a data folder", nil, unpaired, bootstrap.ErrNoData},
		{"another journal", data, otherJournal, bootstrap.ErrOtherJournal},
		{"a journal from a data folder", data, unpaired, bootstrap.ErrOtherJournal},
		{"data that never had a pairing", without(data, "pairing"), otherJournal, bootstrap.ErrOtherJournal},
		{"no pairing", without(data, "pairing"), unpaired, bootstrap.ErrUnpaired},
		{"an old journal", data, oldJournal, bootstrap.ErrOldJournal},
		{"old data", oldData, journal, bootstrap.ErrOldData},
	} {
		for _, mode := range []broker.EmptyFolder{broker.EmptyFolderReplace, broker.EmptyFolderRefuse} {
			c.mountDisks(lone, disks.data, disks.journal)
			c.called = func(op disk.Operation) { t.Errorf("with %s: %v of %s", disks.what, op.Kind, op.Name) }
			c.Start(lone, func(cfg *broker.Config) {
				cfg.Init = true
				cfg.EmptyFolder = mode
			})
			c.Run(env.Second)
			c.called = nil
			if err := c.Failed[lone]; !errors.Is(err, disks.want) {
				t.Fatalf("with %s: %v, want %v", disks.what, err, disks.want)
			}
			delete(c.Failed, lone)
		}
	}

	c.mountDisks(lone, data, journal)
	c.runAlone(lone)
	c.expectFine()
}

// The journal grows by the space on its own disk, and records are refused by the space on the data's.
func TestEachDiskHasItsOwnSpace(t *testing.T) {
	journalFiles := func(journalFree int64) (*cluster, int) {
		c := newCluster(t, 25)
		c.ChangeWorld = func(w *broker.World) { w.JournalFree = func() int64 { return journalFree } }
		c.runAlone(lone)
		c.prepareTopic(lone)
		c.fill(300, lone)
		c.expectFine()
		return c, len(filesOf(c.Hosts[lone].Disk, true))
	}
	if _, files := journalFiles(0); files != 3 {
		t.Errorf("on a full disk the journal has %d files, want 3", files)
	}
	// That is far less than the reserve.
	if _, files := journalFiles(1 << 20); files != 4 {
		t.Errorf("with 1 MiB free the journal has %d files, want 4", files)
	}
	c, _ := journalFiles(math.MaxInt64)
	c.fillDisk(lone, broker.DefaultConfig().ReserveBytes-1)
	c.refusedAsFull(lone, c.record())
}

// The journal's disk is quick, and a sync on the data's disk does not return.
func TestLeadershipLeavesAHangingDataDisk(t *testing.T) {
	c := newCluster(t, 3)
	var hangsSince env.Time
	c.ChangeWorld = func(w *broker.World) {
		w.JournalFree = func() int64 { return math.MaxInt64 }
		w.OldestCall = func() broker.DiskCall {
			if hangsSince == 0 {
				return broker.DiskCall{}
			}
			return broker.DiskCall{Kind: "sync", File: "groups/1/1-1/1.seg", Wait: c.World.Agenda.Now() - hangsSince}
		}
	}
	c.runAlone(three[0])
	c.ChangeWorld = nil
	for _, name := range three[1:] {
		c.Start(name, func(cfg *broker.Config) { cfg.Join = three[:1] })
	}
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.fill(1, three...)
	leads := func() bool { return c.partition(three[1:]...).GetLeader() == 1 }

	hangsSince = c.World.Agenda.Now()
	c.Run(8 * env.Second)
	if !leads() {
		t.Error("a long sync of a segment has cost the leadership")
	}
	c.Run(3 * env.Second)
	for range 20 {
		if leads() {
			t.Fatal("the node leads although its data disk hangs")
		}
		c.fill(1, three...)
		c.Run(env.Second)
	}
	hangsSince = 0
	c.waitFor("the leadership's return", leads)
	c.expectFine()
}

// A start copies the direct writes into the journal, whose disk need not be larger than the journal's files.
func TestDirectWritesFitIntoAJournalOnItsOwnDisk(t *testing.T) {
	const fileBytes, files = 256 << 10, 4
	if longest := longestJournalFile(t, fileBytes, files, math.MaxInt64, 30); longest > fileBytes*files {
		t.Errorf("a file has grown to %d KiB, more than the whole journal may have", longest>>10)
	}
}

// On a full disk, that copy has to fit into one file, however long ago the last checkpoint was.
func TestDirectWritesFitIntoAJournalOnAFullDisk(t *testing.T) {
	const fileBytes, files = 2 << 20, 8
	for count := 30; count < 36; count++ {
		if longest := longestJournalFile(t, fileBytes, files, 0, count); longest > fileBytes {
			t.Errorf("after %d records, a file has grown to %d KiB", count, longest>>10)
		}
	}
}

// longestJournalFile writes large records, restarts the node, and returns the size of the journal's longest file.
func longestJournalFile(t *testing.T, fileBytes int64, files int, free int64, count int) (longest int) {
	c := newCluster(t, 4)
	c.ChangeWorld = func(w *broker.World) { w.JournalFree = func() int64 { return free } }
	start := func() {
		c.Start(lone, func(cfg *broker.Config) {
			cfg.Init = true
			cfg.JournalFileBytes = fileBytes
			cfg.JournalFiles = files
			cfg.CheckpointBytes = 16 << 20
			cfg.MemoryBytes = 1 << 30
		})
		c.waitFor("start", func() bool { return c.Nodes[lone].Serves() })
	}
	start()
	c.prepareTopic(lone)
	c.setConfig("segment.bytes", "16777216")
	value := strings.Repeat("x", 130<<10)
	for range count {
		c.ok(func() *api.Request { return produce("t", 0, records(t, batch.NoProducer, value)) }, lone)
	}
	c.Hosts[lone].Kill()
	start()

	for _, data := range filesOf(c.Hosts[lone].Disk, true) {
		longest = max(longest, len(data))
	}
	c.expectFine()
	return longest
}
