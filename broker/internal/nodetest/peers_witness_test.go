package nodetest

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

func everyFile(string) bool { return true }

// expectFailure waits until a node's process ends, and checks why.
func (c *cluster) expectFailure(name env.Endpoint, want error) {
	c.t.Helper()
	c.waitFor("end of "+string(name), func() bool { return c.Failed[name] != nil })
	if err := c.Failed[name]; !errors.Is(err, want) {
		c.t.Errorf("%s ends with %v, want %v", name, err, want)
	}
	delete(c.Failed, name)
}

// restoredAfterABlackout returns a cluster without power, in which node 2 has gone back to a snapshot. Node 1 has all
// of the partition's records, which end at the returned offset. Node 3 has left before or after the snapshot.
func restoredAfterABlackout(t *testing.T, thirdLeftFirst bool) (*cluster, int64) {
	c := newCluster(t, 1, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.fill(3, three...)
	c.Run(env.Second)
	if thirdLeftFirst {
		c.Hosts["n3:1"].Kill()
	}
	snapshot := c.Hosts["n2:1"].Disk.Snapshot()
	c.fill(1, three[:2]...)
	c.Run(env.Second)
	c.Hosts["n3:1"].Kill()
	c.fill(3, three[:2]...)
	c.Run(env.Second)
	end := c.selfReport("n1:1").GetGroups()[0].GetLogEnd()

	c.StopOracle("a disk goes back")
	for _, name := range three {
		c.Hosts[name].Crash(disk.Crash{Lose: 100})
	}
	c.Hosts["n2:1"].Disk.GoBack(snapshot, everyFile)
	return c, end
}

// The old disk counts on in each of its starts, far beyond what node 3 remembers. It is noticed all the same, and
// stays refused when node 3 is away.
func TestOldDiskElectsNobody(t *testing.T) {
	for _, startsAlone := range []int{0, 20} {
		c, end := restoredAfterABlackout(t, false)
		for range startsAlone {
			c.startAgain("n2:1")
			c.Run(2 * env.Second)
			c.Hosts["n2:1"].Kill()
		}
		c.startAgain("n2:1")
		c.startAgain("n3:1")
		c.expectFailure("n2:1", broker.ErrOutOfDate)

		c.Hosts["n3:1"].Kill()
		c.startAgain("n2:1")
		c.expectFailure("n2:1", broker.ErrOutOfDate)

		c.startAgain("n1:1")
		c.startAgain("n3:1")
		c.expectEnd(end, "n1:1", "n3:1")
		c.expectFine()
	}
}

// Node 3 knows nothing of what node 2 has lost, so the two go on without those records. Node 1 keeps them.
func TestLastCopyOfLostRecordsIsKept(t *testing.T) {
	c, _ := restoredAfterABlackout(t, true)
	c.startAgain("n2:1")
	c.startAgain("n3:1")
	c.fill(10, three[1:]...)
	before := c.segments("n1:1", 1)

	c.startAgain("n1:1")
	c.expectFailure("n1:1", broker.ErrDiverged)
	for name, now := range c.segments("n1:1", 1) {
		if len(now) < len(before[name]) {
			t.Errorf("%s has shrunk from %d to %d bytes", name, len(before[name]), len(now))
		}
	}
}

// Snapshots of a stopped cluster belong together, whenever they are restored.
func TestWholeClusterGoesBack(t *testing.T) {
	c := newCluster(t, 1, three...)
	c.prepareTopic(three...)
	c.StopOracle("all disks go back")
	c.fill(3, three...)
	snapshots := make(map[env.Endpoint]disk.Snapshot)
	for _, restore := range []bool{false, true} {
		for _, name := range three {
			c.Hosts[name].Kill()
		}
		for _, name := range three {
			if restore {
				c.Hosts[name].Disk.GoBack(snapshots[name], everyFile)
			}
			snapshots[name] = c.Hosts[name].Disk.Snapshot()
			c.startAgain(name)
		}
		c.fill(3, three...)
		c.Run(2 * env.Second)
	}
	c.expectFine()
}

// One disk goes back within a run of the node. However often the node is started on it, the other disk stays as it is.
func TestOldHalfOfANodeIsRefused(t *testing.T) {
	inJournal := func(name string) bool { return strings.HasPrefix(name, bootstrap.JournalFolder) }
	inData := func(name string) bool { return !inJournal(name) }
	for _, old := range []struct {
		paired bool
		files  func(string) bool
		want   error
	}{
		{false, inJournal, bootstrap.ErrOldJournal},
		{true, inJournal, bootstrap.ErrOldJournal},
		{true, inData, bootstrap.ErrOldData},
	} {
		c := newCluster(t, 1)
		c.ChangeWorld = func(w *broker.World) { w.Paired = old.paired }
		c.runAlone(lone)
		c.prepareTopic(lone)
		c.Run(env.Second)
		d := c.Hosts[lone].Disk
		snapshot := d.Snapshot()
		c.fill(1, lone)
		c.Run(300 * env.Millisecond)
		end := c.selfReport(lone).GetGroups()[0].GetLogEnd()

		c.StopOracle("a disk goes back")
		c.Hosts[lone].Crash(disk.Crash{})
		current := d.Snapshot()
		d.GoBack(snapshot, old.files)
		mixed := d.Snapshot()
		for range 10 {
			c.startAgain(lone)
			c.expectFailure(lone, old.want)
		}
		if !reflect.DeepEqual(d.Snapshot(), mixed) {
			t.Errorf("the starts that ended with %q have changed the files", old.want)
		}

		d.GoBack(current, old.files)
		c.startAgain(lone)
		c.expectEnd(end, lone)
		c.expectFine()
	}
}
