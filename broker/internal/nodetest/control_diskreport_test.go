package nodetest

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

// wantDisk checks what a node says of its disk in the answer that 'cluster status' reads.
func (c *cluster) wantDisk(name env.Endpoint, state api.DiskHealth_State, trouble string) *api.DiskHealth {
	c.t.Helper()
	got := c.ask(name, api.NewRequest(&api.DescribeNodeRequest{})).GetDescribeNode().GetDisk()
	if got == nil || got.State != state || !strings.Contains(got.Trouble, trouble) {
		c.t.Errorf("%s says {%v} of its disk, want %v and %q", name, got, state, trouble)
	}
	return got
}

// A node names its disk while a sync hangs, and after the hang it says that the disk is well again.
func TestHangingDiskIsReported(t *testing.T) {
	c := newCluster(t, 41, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.Hosts["n3:1"].Disk.Stall(c.World.Agenda.Now() + 20*env.Second)
	c.fill(1, "n1:1")
	c.Run(6 * env.Second)
	if c.wantDisk("n3:1", api.DiskHealth_SLOW, "has not returned for").GetBlocksWrites() {
		t.Error("writes count as blocked after 6 s")
	}
	c.Run(6 * env.Second)
	if !c.wantDisk("n3:1", api.DiskHealth_HANGS, "the sync of the journal has not returned").GetBlocksWrites() {
		t.Error("writes do not count as blocked after 12 s")
	}
	c.wantDisk("n1:1", api.DiskHealth_WELL, "")
	c.Run(20 * env.Second)
	c.wantDisk("n3:1", api.DiskHealth_WELL, "")

	want := []string{"disk is slow", "disk hangs", "disk is no longer slow"}
	var logged []string
	for _, e := range c.Told["n3:1"] {
		if slices.Contains(want, e.Name) {
			logged = append(logged, e.Name)
		}
	}
	if !slices.Equal(logged, want) {
		t.Errorf("the log has %q, want %q", logged, want)
	}
	c.expectFine()
}

// Disks that all take 2 s for a sync are slow throughout, and never hang. No client needs to write for
// the nodes to notice the end.
func TestSlowDisksAreReported(t *testing.T) {
	c := newCluster(t, 42, three...)
	c.prepareTopic(three...)
	for _, name := range three {
		c.Hosts[name].Disk.Delay(disk.Lag{Syncs: 2 * env.Second, Until: c.World.Agenda.Now() + 40*env.Second})
	}
	c.post("n1:1", createTopic("u", 1))
	c.Run(10 * env.Second)
	for range 25 {
		for _, name := range three {
			c.wantDisk(name, api.DiskHealth_SLOW, "sync")
		}
		c.Run(env.Second)
	}
	c.Run(20 * env.Second)
	for _, name := range three {
		c.wantDisk(name, api.DiskHealth_WELL, "")
	}
	c.expectFine()
}

func TestOneLateSyncIsNotReported(t *testing.T) {
	c := newCluster(t, 43, "n1:1")
	c.prepareTopic("n1:1")
	c.Hosts["n1:1"].Disk.Stall(c.World.Agenda.Now() + env.Second)
	c.post("n1:1", c.record())
	for range 50 {
		c.wantDisk("n1:1", api.DiskHealth_WELL, "")
		c.Run(200 * env.Millisecond)
	}
	c.expectFine()
}

// Reads are slow, and then hang, while syncs work. The scrub is the only reader.
func TestSlowReadsAreReported(t *testing.T) {
	c := newCluster(t, 44, "n1:1")
	c.prepareTopic("n1:1")
	c.fill(40, "n1:1")
	only := c.Hosts["n1:1"].Disk
	only.Delay(disk.Lag{Reads: env.Second, Until: c.World.Agenda.Now() + 20*env.Second})
	c.Run(20 * env.Second)
	c.wantDisk("n1:1", api.DiskHealth_SLOW, "reads take")
	only.Delay(disk.Lag{Reads: 60 * env.Second, Until: c.World.Agenda.Now() + 25*env.Second})
	c.Run(20 * env.Second)
	if c.wantDisk("n1:1", api.DiskHealth_HANGS, "the read of a file has not returned").GetBlocksWrites() {
		t.Error("a read counts as blocking writes")
	}
	c.Run(20 * env.Second)
	c.wantDisk("n1:1", api.DiskHealth_WELL, "")
	c.expectFine()
}
