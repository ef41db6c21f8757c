package nodetest

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/disk"
)

// diskCluster has a topic "t" with a replica of each partition on every node, and producers that keep the
// journals busy. Each node leads a partition, and the first one leads meta.
type diskCluster struct {
	*cluster
	// nodes are those that run.
	nodes []env.Endpoint
	// idle stops the producers.
	idle bool
	// sentAt has the time of each produce that has no answer yet, by its id.
	sentAt map[uint64]sentProduce
	// ackedFrom has, by partition, the time at which the latest acknowledged produce was sent.
	ackedFrom []env.Time
}

type sentProduce struct {
	partition int32
	at        env.Time
}

// producePause is the time between two produces to a partition.
const producePause = 100 * env.Millisecond

func newDiskCluster(t *testing.T, seed uint64, size int, change func(*broker.Config)) *diskCluster {
	c := &diskCluster{cluster: newCluster(t, seed), sentAt: make(map[uint64]sentProduce), ackedFrom: make([]env.Time, size)}
	for i := range size {
		name := env.Endpoint(fmt.Sprintf("n%d:1", i+1))
		c.nodes = append(c.nodes, name)
		if i > 0 {
			c.join(name, change)
			continue
		}
		c.Start(name, func(cfg *broker.Config) {
			cfg.Init = true
			change(cfg)
		})
	}
	c.ok(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: int32(size), ReplicationFactor: int32(size)})
	}, c.nodes...)
	c.work(2 * env.Second)
	for _, node := range c.nodes {
		if len(c.terms(node)) != 1 {
			t.Fatalf("%s leads %v at the start", node, c.terms(node))
		}
	}
	return c
}

func (c *diskCluster) now() env.Time { return c.World.Agenda.Now() }

// delay slows disks down for a time.
func (c *diskCluster) delay(lag disk.Lag, length env.Time, nodes ...env.Endpoint) {
	lag.Until = c.now() + length
	for _, node := range nodes {
		c.Hosts[node].Disk.Delay(lag)
	}
}

func (c *diskCluster) kill(name env.Endpoint) {
	c.Hosts[name].Kill()
	c.nodes = slices.DeleteFunc(c.nodes, func(n env.Endpoint) bool { return n == name })
}

// work lets time pass while the producers write.
func (c *diskCluster) work(length env.Time) {
	c.workUntil(length, func() bool { return false })
}

// workUntil is like work, but ends once done returns true. It reports whether that happened.
func (c *diskCluster) workUntil(length env.Time, done func() bool) bool {
	for end := c.now() + length; c.now() < end && !done(); {
		if !c.idle {
			c.produceToAll()
		}
		c.Run(producePause)
		for id, sent := range c.sentAt {
			r := c.client.answers[id]
			if r.GetProduce() != nil {
				c.ackedFrom[sent.partition] = max(c.ackedFrom[sent.partition], sent.at)
			}
			if r != nil {
				delete(c.sentAt, id)
			}
		}
	}
	return done()
}

func (c *diskCluster) produceToAll() {
	for _, node := range c.nodes {
		for _, group := range slices.Sorted(maps.Keys(c.terms(node))) {
			partition := int32(group - 1)
			c.post(node, produce("t", partition, records(c.t, batch.NoProducer, "x")))
			c.sentAt[c.client.last] = sentProduce{partition, c.now()}
		}
	}
}

// expectRecordsWithin checks that every partition acknowledges a record that is sent from now on.
func (c *diskCluster) expectRecordsWithin(bound env.Time) {
	c.t.Helper()
	begun := c.now()
	if !c.workUntil(bound, func() bool { return slices.Min(c.ackedFrom) >= begun }) {
		c.t.Fatalf("a partition takes no record within %d ms", bound/env.Millisecond)
	}
	c.t.Logf("all partitions take records after %d ms", (c.now()-begun)/env.Millisecond)
}

// highestTerms returns the term of each group, meta included.
func (c *diskCluster) highestTerms() map[api.GroupID]api.Term {
	terms := make(map[api.GroupID]api.Term)
	for _, node := range c.nodes {
		for _, g := range c.Nodes[node].Inspect() {
			terms[g.Group] = max(terms[g.Group], g.Term)
		}
	}
	return terms
}

// expectElections checks that no group has had more than so many elections since it had the given terms.
func (c *diskCluster) expectElections(most api.Term, before map[api.GroupID]api.Term) {
	c.t.Helper()
	for group, term := range c.highestTerms() {
		if term > before[group]+most {
			c.t.Errorf("group %d has had %d elections, want at most %d", group, term-before[group], most)
		}
	}
	c.expectFine()
}

func (c *diskCluster) leadsNothing(node env.Endpoint) func() bool {
	return func() bool { return len(c.terms(node)) == 0 && !c.leadsMeta(node) }
}

const frozen = "journal sync stalled, group frozen"

func (c *diskCluster) expectNoWarning(name string) {
	c.t.Helper()
	for _, node := range c.nodes {
		if len(c.says(node, name, 0)) > 0 {
			c.t.Errorf("%s logs %q", node, name)
		}
	}
}

// asOldRelease leaves the speed of the disk out of the batches of some nodes.
func (c *diskCluster) asOldRelease(nodes ...env.Endpoint) {
	c.ChangeBatch = func(from env.Endpoint, b *api.PeerBatch) {
		if slices.Contains(nodes, from) {
			b.Disk = nil
		}
	}
}

func quiescing(cfg *broker.Config) { cfg.QuiesceFrom = 1 }

const (
	hang     = 3600 * env.Second
	slowSync = 500 * env.Millisecond
)

// No leader changes if all disks have the same trouble, neither when it begins nor when it ends.
func TestEqualDisksChangeNoLeader(t *testing.T) {
	for name, lag := range map[string]disk.Lag{
		"syncs of 200 ms": {Syncs: 200 * env.Millisecond},
		"syncs of 1 s":    {Syncs: env.Second},
		"syncs of 4 s":    {Syncs: 4 * env.Second},
		"syncs hang":      {Syncs: hang},
		"reads of 2 s":    {Reads: 2 * env.Second},
		"reads hang":      {Reads: hang},
	} {
		t.Run(name, func(t *testing.T) {
			c := newDiskCluster(t, 1, 3, unchanged)
			before := c.highestTerms()
			c.delay(lag, 20*env.Second, c.nodes...)
			c.work(30 * env.Second)
			c.expectRecordsWithin(env.Second)
			c.expectElections(0, before)
			c.expectNoWarning(frozen)
		})
	}
}

// Only one node writes. The others must find out that their disks are no better.
func TestIdleDisksAreNotTakenForQuick(t *testing.T) {
	c := newDiskCluster(t, 2, 3, unchanged)
	c.idle = true
	c.ok(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: "alone", Partitions: 1, ReplicationFactor: 1})
	}, c.nodes...)
	c.work(5 * env.Second)
	before := c.highestTerms()
	c.delay(disk.Lag{Syncs: 3 * env.Second}, 20*env.Second, c.nodes...)
	for range 30 {
		for _, node := range c.nodes {
			c.post(node, produce("alone", 0, records(t, batch.NoProducer, "x")))
		}
		c.work(env.Second)
	}
	c.expectElections(0, before)
}

// The bound is that of docs/reference/guarantees.md.
func TestFailoverOnSlowDisks(t *testing.T) {
	for _, size := range []int{3, 5} {
		for _, sync := range []env.Time{200, 1000, 4000} {
			for _, fault := range []string{"kill", "pause"} {
				t.Run(fmt.Sprintf("%d nodes, %d ms, %s", size, sync, fault), func(t *testing.T) {
					c := newDiskCluster(t, uint64(sync), size, unchanged)
					before := c.highestTerms()
					c.delay(disk.Lag{Syncs: sync * env.Millisecond}, hang, c.nodes...)
					c.work(3 * env.Second)
					if fault == "pause" {
						c.Hosts[c.nodes[0]].Pause()
						c.nodes = c.nodes[1:]
					} else {
						c.kill(c.nodes[0])
					}
					c.expectRecordsWithin(2*env.Second + 10*sync*env.Millisecond)
					c.expectElections(1, before)
					c.expectNoWarning("partitions have no majority")
				})
			}
		}
	}
}

// The disks get slow in the moment in which a leader dies, so no earlier sync has warned anybody.
func TestFailoverOnDisksThatHaveJustGotSlow(t *testing.T) {
	c := newDiskCluster(t, 3, 3, quiescing)
	c.idle = true
	c.work(5 * env.Second)
	before := c.highestTerms()
	c.delay(disk.Lag{Syncs: 2 * env.Second}, hang, c.nodes...)
	c.kill(c.nodes[0])
	c.idle = false
	c.expectRecordsWithin(22 * env.Second)
	c.expectElections(1, before)
}

// The first follower's pre-vote comes so late that the second one calls an election, too.
func TestCrossingPreVotesSplitNoVote(t *testing.T) {
	c := newDiskCluster(t, 14, 3, unchanged)
	c.delay(disk.Lag{Syncs: env.Second}, hang, c.nodes...)
	c.World.StartFault(0, netsim.Fault{
		Sides: netsim.Isolate("n2:1", []string{"n3:1"}),
		Worse: netsim.Profile{Latency: netsim.Time(80 * env.Millisecond)},
	})
	c.work(3 * env.Second)
	before := c.highestTerms()
	c.kill("n1:1")
	c.expectRecordsWithin(12 * env.Second)
	c.expectElections(1, before)
}

// The only other voter is slow, and does not say so. The candidate learns it from votes that come too late.
func TestElectionsBackOff(t *testing.T) {
	c := newDiskCluster(t, 4, 3, func(cfg *broker.Config) {
		if cfg.Address == "n3:1" {
			cfg.ElectionTicks = 1200 // this node leaves the elections to the other one
		}
	})
	c.asOldRelease("n3:1")
	c.delay(disk.Lag{Syncs: 1200 * env.Millisecond}, hang, "n3:1")
	c.kill("n1:1")
	c.expectRecordsWithin(30 * env.Second)
}

// One disk is worse than the others. Its node hands over once, and leads again only when the disk is well.
func TestLeadersLeaveAWorseDisk(t *testing.T) {
	for name, test := range map[string]struct {
		lag    disk.Lag
		within env.Time
	}{
		"syncs of 100 ms": {disk.Lag{Syncs: 100 * env.Millisecond}, 4 * env.Second},
		"syncs of 1.5 s":  {disk.Lag{Syncs: 1500 * env.Millisecond}, 4 * env.Second},
		"syncs hang":      {disk.Lag{Syncs: hang}, 3 * env.Second},
		"reads of 1 s":    {disk.Lag{Reads: env.Second}, 5 * env.Second},
		"reads hang":      {disk.Lag{Reads: hang}, 3 * env.Second},
	} {
		t.Run(name, func(t *testing.T) {
			c := newDiskCluster(t, 5, 3, quiescing)
			before := c.highestTerms()
			slow := c.nodes[0]
			healsAt := c.now() + 40*env.Second
			c.delay(test.lag, healsAt-c.now(), slow)
			if !c.workUntil(test.within, c.leadsNothing(slow)) {
				t.Fatalf("the node still leads %v", c.terms(slow))
			}
			c.expectRecordsWithin(slowSync)

			// An idle node is caught up, and has no work that shows how slow it is.
			c.idle = true
			c.work(healsAt - c.now())
			c.expectElections(1, before)

			if !c.workUntil(15*env.Second, func() bool { return len(c.terms(slow)) == 1 }) {
				t.Error("the node does not lead again")
			}
			c.expectElections(2, before)
			c.expectNoWarning(frozen)
		})
	}
}

func TestQuiescentGroupsLeaveAWorseDisk(t *testing.T) {
	c := newDiskCluster(t, 6, 3, quiescing)
	c.idle = true
	c.work(5 * env.Second)
	c.delay(disk.Lag{Syncs: slowSync}, hang, "n1:1")
	c.post("n1:1", api.NewRequest(&api.InitProducerRequest{}))
	if !c.workUntil(5*env.Second, c.leadsNothing("n1:1")) {
		t.Errorf("the node still leads %v", c.terms("n1:1"))
	}
}

func TestOutliersMoveNoLeader(t *testing.T) {
	c := newDiskCluster(t, 7, 3, unchanged)
	before := c.highestTerms()
	for range 4 {
		c.delay(disk.Lag{Syncs: hang}, 1800*env.Millisecond, "n1:1")
		c.work(6 * env.Second)
	}
	c.expectElections(0, before)
}

// Two disks of three are slow, so every commit waits for one of them, whoever leads.
func TestNoHandoverWithoutAQuickMajority(t *testing.T) {
	for _, sync := range []env.Time{slowSync, hang} {
		c := newDiskCluster(t, 8, 3, unchanged)
		before := c.highestTerms()
		c.delay(disk.Lag{Syncs: sync}, hang, "n1:1", "n2:1")
		c.work(15 * env.Second)
		c.expectElections(0, before)
		c.expectNoWarning(frozen)
	}
}

// The successor needs longer for its syncs than raft gives a transfer.
func TestHandoverAmongSlowDisks(t *testing.T) {
	for name, begin := range map[string]func(*diskCluster){
		"a hang":     func(c *diskCluster) { c.delay(disk.Lag{Syncs: hang}, hang, "n1:1") },
		"a shutdown": func(c *diskCluster) { c.Hosts["n1:1"].Do(func(env.Process) { c.Nodes["n1:1"].Shutdown() }) },
		"a demotion": func(c *diskCluster) {
			c.post("n1:1", api.NewRequest(&api.DemoteNodeRequest{Node: 1}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newDiskCluster(t, 9, 3, unchanged)
			c.delay(disk.Lag{Syncs: env.Second}, hang, c.nodes...)
			c.work(5 * env.Second)
			before := c.highestTerms()
			begin(c)
			c.workUntil(15*env.Second, func() bool { return c.leadsNothing("n1:1")() || c.Nodes["n1:1"].Done() })
			if !c.leadsNothing("n1:1")() {
				t.Fatalf("the node still leads %v", c.terms("n1:1"))
			}
			c.expectRecordsWithin(6 * env.Second)
			c.expectElections(1, before)
			c.expectNoWarning(frozen)
		})
	}
}

// Nothing is known of the other disks. That is no reason to leave a slow disk, but enough if it hangs.
func TestHandoverToAnOlderRelease(t *testing.T) {
	c := newDiskCluster(t, 10, 3, unchanged)
	c.asOldRelease("n2:1", "n3:1")
	before := c.highestTerms()
	c.delay(disk.Lag{Syncs: slowSync}, 10*env.Second, "n1:1")
	c.work(12 * env.Second)
	c.expectElections(0, before)

	c.delay(disk.Lag{Syncs: hang}, hang, "n1:1")
	if !c.workUntil(3*env.Second, c.leadsNothing("n1:1")) {
		t.Errorf("the node still leads %v", c.terms("n1:1"))
	}
}

func TestElectionTimeoutStretchesTheStallLimit(t *testing.T) {
	c := newDiskCluster(t, 11, 3, func(cfg *broker.Config) { cfg.ElectionTicks = 30 })
	c.delay(disk.Lag{Syncs: hang}, hang, "n1:1")
	if c.workUntil(5*env.Second, c.leadsNothing("n1:1")) {
		t.Error("the node hands over before three times the usual limit")
	}
	if !c.workUntil(2*env.Second, c.leadsNothing("n1:1")) {
		t.Errorf("the node still leads %v", c.terms("n1:1"))
	}
}

// A follower's linearizable read waits until its own disk has what is committed.
func TestReadsOutlastSlowSyncs(t *testing.T) {
	c := newDiskCluster(t, 12, 3, unchanged)
	c.delay(disk.Lag{Syncs: 2 * env.Second}, hang, c.nodes...)
	c.work(5 * env.Second)
	var asked []uint64
	for range 100 {
		c.post("n1:1", api.NewRequest(&api.InitProducerRequest{}))
		c.post("n2:1", api.NewRequest(&api.MetadataRequest{Linearizable: true}))
		asked = append(asked, c.client.last)
		c.work(producePause)
	}
	c.work(10 * env.Second)
	for _, id := range asked {
		if r := c.client.answers[id]; r.GetMetadata() == nil {
			t.Fatalf("a linearizable read is answered with %v", r)
		}
	}
}

// A coordinator asks the meta group for a producer id, which takes longer than a call between nodes usually may.
func TestCallsOutlastSlowSyncs(t *testing.T) {
	c := newDiskCluster(t, 13, 3, unchanged)
	c.idle = true
	c.newTxWriter("first", c.nodes...)
	c.delay(disk.Lag{Syncs: 2500 * env.Millisecond}, hang, c.nodes...)
	first := c.client.last + 1
	for _, node := range c.nodes {
		c.post(node, takingID("second", 60_000))
	}
	c.work(20 * env.Second)
	for id := first; id <= c.client.last; id++ {
		if c.client.answers[id].GetInitTransactor() != nil {
			return
		}
	}
	t.Error("no node gives the transactional id a producer id")
}

func TestFollowerWithAWorseDiskTurnsReadersAway(t *testing.T) {
	c := newZonedCluster(t, api.HighestLevel)
	const follower = "n2:1"
	serves := func() bool { return c.ask(follower, fetchingAnywhere(0)).GetFetch() != nil }
	if !serves() {
		t.Fatal("the follower serves no readers: the test shows nothing")
	}
	c.Hosts[follower].Disk.Delay(disk.Lag{Reads: env.Second, Until: c.World.Agenda.Now() + 10*env.Second})
	c.Run(6 * env.Second)
	if serves() {
		t.Error("the follower serves readers from its slow disk")
	}
	c.Run(10 * env.Second)
	if !serves() {
		t.Error("the follower does not serve readers after its recovery")
	}
}

// A reader whose fetch hangs in the disk would wait for its own timeout, although other replicas have the records.
func TestFetchesLeaveAHangingDisk(t *testing.T) {
	for _, node := range []env.Endpoint{far, "n2:1"} {
		c := newZonedCluster(t, api.HighestLevel)
		c.Limits.CacheTicks = 20
		c.Run(7 * env.Second) // the records leave the memory
		c.Hosts[node].Disk.Delay(disk.Lag{Reads: hang, Until: disk.Forever})
		requests := []*api.Request{
			fetchingAnywhere(0),
			api.NewRequest(&api.ListOffsetsRequest{Topic: topic("t"), Spec: api.OffsetSpec_EARLIEST, WithTerm: true, AnyReplica: true}),
		}
		for _, q := range requests {
			c.post(node, q)
		}
		c.Run(3 * env.Second)
		for _, q := range requests {
			if r := c.client.answers[q.Id]; r.GetError().GetCode() != api.Code_NOT_LEADER {
				t.Errorf("%s answers %v with %.80v", node, q, r)
			}
		}
	}
}
