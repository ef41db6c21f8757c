package nodetest

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

// renewedRecords is the length of t/0 in beforeRenewal. The records fill several segments, and the last ones are
// only in the journal.
const renewedRecords = 41

// beforeRenewal returns a cluster with t/0 on nodes 1 to 3, in which no copy of a log makes progress.
func beforeRenewal(t *testing.T, size int) (*cluster, []env.Endpoint) {
	c, nodes := growing(t, 1, 3, size)
	c.fill(renewedRecords-1, nodes...)
	c.Intercept = dropCopies
	return c, nodes
}

func dropCopies(a *testcluster.Answer) {
	if a.Response.GetCopySegment() != nil {
		a.Response = nil
	}
}

// setAside renews the replica of node 1, and waits until its log is set aside.
func (c *cluster) setAside(nodes ...env.Endpoint) {
	c.t.Helper()
	before := c.logsAside("n1:1")
	c.ok(moving(1, 1), nodes...)
	c.waitFor("log that is set aside", func() bool { return c.logsAside("n1:1") > before })
	c.Run(env.Second)
}

func (c *cluster) logsAside(node env.Endpoint) (count int) {
	for _, p := range c.Nodes[node].Partitions() {
		count += p.SetAside
	}
	return count
}

func (c *cluster) hasTold(node env.Endpoint, name string) bool {
	return slices.ContainsFunc(c.Told[node], func(e trace.Event) bool { return e.Name == name })
}

func (c *cluster) expectEnd(want int64, nodes ...env.Endpoint) {
	c.t.Helper()
	r := c.ok(func() *api.Request { return fetching(fetch("t", 0)) }, nodes...).GetFetch()
	if r.GetHighWatermark() != want || len(r.GetBatches()) == 0 {
		c.t.Errorf("the partition ends at %d, and a fetch has %d bytes; want the end %d",
			r.GetHighWatermark(), len(r.GetBatches()), want)
	}
}

// expectRenewed lets copies go on, and waits until only complete replicas are left.
func (c *cluster) expectRenewed(homes []uint64, nodes ...env.Endpoint) {
	c.t.Helper()
	c.Intercept = nil
	c.awaitHomes(homes, nodes...)
	c.waitFor("removal of the old logs", func() bool { return c.Oracle.Leftover("n1:1") == "" })
	c.expectEnd(renewedRecords, nodes...)
	c.expectFine()
}

func TestOldLogStaysUntilItsSuccessorIsComplete(t *testing.T) {
	c, nodes := beforeRenewal(t, 3)
	files := c.syncedSegments("n1:1", "1")
	c.setAside(nodes...)
	c.loseUnsynced("n1:1")
	c.Run(20 * env.Second)
	if c.logsAside("n1:1") != 1 || !slices.Contains(c.Hosts["n1:1"].Disk.Names(), files[0]) {
		t.Fatalf("%d logs are set aside, and the files are %v", c.logsAside("n1:1"), c.Hosts["n1:1"].Disk.Names())
	}

	c.expectRenewed([]uint64{1, 2, 3}, nodes...)
	if !c.hasTold("n1:1", "set-aside log removed") {
		t.Error("the node has not logged the removal")
	}
}

// The power fails at each step: around the setting aside, the return and the removal.
func TestPowerFailsDuringARenewal(t *testing.T) {
	for _, event := range []string{"log set aside", "log brought back", "set-aside log removed"} {
		for delay := env.Time(0); delay < 6*env.Millisecond; delay += env.Millisecond / 2 {
			c, nodes := beforeRenewal(t, 3)
			c.post("n1:1", moving(1, 1)())
			switch event {
			case "log brought back":
				c.Run(2 * env.Second)
				c.Hosts["n2:1"].Kill()
			case "set-aside log removed":
				c.Intercept = nil
			}
			c.World.Run(c.World.Agenda.Now()+30*env.Second, func() bool { return c.hasTold("n1:1", event) })
			if !c.hasTold("n1:1", event) {
				t.Fatalf("no %q", event)
			}
			c.Run(delay)
			c.loseUnsynced("n1:1")
			if event == "log brought back" {
				c.Run(10 * env.Second)
				c.expectEnd(renewedRecords, "n1:1", "n3:1")
				c.startAgain("n2:1")
			}
			c.expectRenewed([]uint64{1, 2, 3}, nodes...)
		}
	}
}

// Without the old replica, the one other survivor would be no majority.
func TestSetAsideLogComesBackForAMajority(t *testing.T) {
	c, nodes := beforeRenewal(t, 3)
	c.setAside(nodes...)
	c.Hosts["n2:1"].Kill()
	c.Run(10 * env.Second)
	c.expectEnd(renewedRecords, "n1:1", "n3:1")
	c.startAgain("n2:1")
	c.expectRenewed([]uint64{1, 2, 3}, nodes...)
}

// The operator asks for a plan at once, before the log has come back.
func TestSetAsideLogIsTheLastSurvivor(t *testing.T) {
	c, nodes := beforeRenewal(t, 5)
	c.setAside(nodes...)
	c.Hosts["n2:1"].Kill()
	c.Hosts["n3:1"].Kill()
	c.Run(2 * env.Second)
	live := []env.Endpoint{"n1:1", "n4:1", "n5:1"}
	plan := c.planOfRecovery(live...)
	if plan.GetNode() != 1 || plan.GetLogEnd() != renewedRecords {
		t.Fatalf("the plan is %v, want all records from node 1", plan)
	}
	c.ok(recovering(plan), live...)
	c.expectRenewed([]uint64{1, 4, 5}, live...)
}

// The old log is unreadable when it is set aside, and the fault has passed when the others are lost.
func TestSetAsideLogIsReadableAgain(t *testing.T) {
	c, nodes := beforeRenewal(t, 5)
	c.Hosts["n1:1"].Kill()
	files := c.syncedSegments("n1:1", "1")
	swap := func() { c.Hosts["n1:1"].Disk.Swap(files[0], newest(files)) }
	swap()
	c.startAgain("n1:1")
	c.Run(2 * env.Second)
	if !c.Nodes["n1:1"].Partitions()[0].Restoring {
		t.Fatal("the log opens: the test shows nothing")
	}
	c.setAside(nodes...)
	swap()

	c.Hosts["n2:1"].Kill()
	c.Hosts["n3:1"].Kill()
	c.Run(2 * env.Second)
	live := []env.Endpoint{"n1:1", "n4:1", "n5:1"}
	c.takeOver(live...)
	c.expectRenewed([]uint64{1, 4, 5}, live...)
}

func TestSetAsideLogCountsInARecoveryOfTheCluster(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		c, nodes := beforeRenewal(t, 3)
		files := c.syncedSegments("n1:1", "1")
		c.setAside(nodes...)
		c.Intercept = nil
		if damaged {
			// The log is then rebuilt. The damage is in a state frame, so it costs no record.
			c.Hosts["n1:1"].Disk.Flip(files[1], 60, 1)
		}
		c.recoverFrom("n1:1")
		c.expectRegrown(0, renewedRecords)
	}
}

func TestSetAsideLogGoesWithItsTopic(t *testing.T) {
	c, nodes := beforeRenewal(t, 3)
	c.setAside(nodes...)
	c.ok(func() *api.Request { return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")}) }, nodes...)
	c.waitFor("removal of the old log", func() bool { return c.Oracle.Leftover("n1:1") == "" })
	c.expectFine()
}

// The disk has no room for two logs. The node says so, and the way out that it names works.
func TestRenewalOnAFullDisk(t *testing.T) {
	for _, fillsFirst := range []bool{true, false} {
		c, nodes := beforeRenewal(t, 4)
		if !fillsFirst {
			c.setAside(nodes...)
		}
		c.fillDisk("n1:1", broker.DefaultConfig().ReserveBytes*3/4)
		if fillsFirst {
			c.ok(moving(1, 1), nodes...)
		}
		c.waitFor("warning", func() bool { return c.hasTold("n1:1", "replica cannot be rebuilt") })
		c.ok(moving(1, 4), nodes...)
		c.expectRenewed([]uint64{2, 3, 4}, nodes...)
	}
}

// A change waits for a node that is down. So each successor gets a log, and is renewed before it is complete.
func TestLogsThatAreSetAsideAreBounded(t *testing.T) {
	c, all := growing(t, 1, 5, 6)
	c.fill(renewedRecords-1, all...)
	c.Hosts["n6:1"].Kill()
	nodes := all[:5]
	c.Intercept = dropCopies
	c.setAside(nodes...)
	c.ok(func() *api.Request {
		target := &api.Assignment{Nodes: []uint64{2, 1, 3, 4, 5, 6}}
		return api.NewRequest(&api.ReassignRequest{Topic: topic("t"), Target: target})
	}, nodes...)
	c.Intercept = nil
	for range journal.MaxAside {
		c.Run(10 * env.Second)
		c.ok(moving(1, 1), nodes...)
	}
	c.waitFor("warning", func() bool { return c.hasTold("n1:1", "replica cannot be rebuilt") })
	if got := c.logsAside("n1:1"); got != journal.MaxAside {
		t.Errorf("%d logs are set aside, want %d", got, journal.MaxAside)
	}

	c.startAgain("n6:1")
	c.ok(moving(1, 0), nodes...)
	c.expectRenewed([]uint64{2, 3, 4, 5, 6}, all...)
}

// The disk is above its reserve, but would not be with a second log.
func TestRenewalBeginsOnlyIfBothLogsFit(t *testing.T) {
	c, nodes := beforeRenewal(t, 3)
	c.fillDisk("n1:1", broker.DefaultConfig().ReserveBytes+20<<10)
	c.ok(moving(1, 1), nodes...)
	c.Run(10 * env.Second)
	if c.logsAside("n1:1") != 0 || !c.hasTold("n1:1", "replica cannot be rebuilt") {
		t.Fatalf("%d logs are set aside, want none and a warning", c.logsAside("n1:1"))
	}
	c.fillDisk("n1:1", 2*broker.DefaultConfig().ReserveBytes)
	c.expectRenewed([]uint64{1, 2, 3}, nodes...)
}

func TestCopyGivesWayToAFullDisk(t *testing.T) {
	c, nodes := beforeRenewal(t, 4)
	c.ok(moving(1, 4), nodes...)
	copies := func() bool {
		_, of := c.copied()
		return of > 0
	}
	c.waitFor("copy", copies)
	c.fillDisk("n4:1", broker.DefaultConfig().ReserveBytes/4)
	if copies() {
		t.Fatal("the copy goes on below half of the reserve")
	}
	c.fillDisk("n4:1", 2*broker.DefaultConfig().ReserveBytes)
	c.expectRenewed([]uint64{2, 3, 4}, nodes...)
}

// The successor has a log, but cannot open it. A plan without any survivor would remove the intact old log.
func TestSetAsideLogIsNotOverlookedBehindItsSuccessor(t *testing.T) {
	c, all := growing(t, 1, 5, 6)
	c.fill(renewedRecords-1, all...)
	nodes := all[:5]
	old := c.syncedSegments("n1:1", "1")
	// The change also waits for a node that is down, so the old log is not released.
	c.Hosts["n6:1"].Kill()
	c.Intercept = dropCopies
	c.setAside(nodes...)
	c.ok(func() *api.Request {
		target := &api.Assignment{Nodes: []uint64{2, 1, 3, 4, 5, 6}}
		return api.NewRequest(&api.ReassignRequest{Topic: topic("t"), Target: target})
	}, nodes...)
	c.Intercept = nil
	c.Run(10 * env.Second)

	c.Hosts["n1:1"].Kill()
	files := slices.DeleteFunc(c.syncedSegments("n1:1", "1"), func(name string) bool { return slices.Contains(old, name) })
	c.Hosts["n1:1"].Disk.Swap(files[0], newest(files))
	c.Intercept = dropCopies
	c.startAgain("n1:1")
	c.Run(2 * env.Second)
	if !c.Nodes["n1:1"].Partitions()[0].Restoring || c.logsAside("n1:1") != 1 {
		t.Fatal("the new log opens, or the old one is gone: the test shows nothing")
	}
	answer := c.ask("n1:1", api.NewRequest(&api.DescribeNodeRequest{Group: 1}))
	if answer.GetError().GetCode() != api.Code_NOT_READY {
		t.Errorf("a recovery is told %v, and would count the node as lost", answer)
	}
}
