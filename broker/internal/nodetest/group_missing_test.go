package nodetest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/disk"
)

// startAgain starts a node again, with what is on its disk.
func (c *cluster) startAgain(name env.Endpoint) { c.Start(name, func(*broker.Config) {}) }

// longLog returns a cluster with a partition that the first node leads, and whose log is mostly on
// disk. It also returns the names of that node's synced segments.
func longLog(t *testing.T, seed uint64) (*cluster, []string) {
	c := newCluster(t, seed, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.fill(1200, three...)
	c.Run(2 * env.Second)
	return c, c.syncedSegments("n1:1", "1")
}

// The oldest segments of the leader's log are missing. The node still leads. It refuses to read
// these segments, and copies them from the other nodes.
func TestOldestSegmentsAreMissing(t *testing.T) {
	c, files := longLog(t, 41)
	c.Hosts["n1:1"].Kill()
	for _, file := range files[:2] {
		c.Hosts["n1:1"].Disk.LoseFile(file)
	}
	for _, peer := range three[1:] {
		c.Hosts[peer].Disk.Slow(3000) // so that copying segments from the peers takes a while
	}
	c.startAgain("n1:1")
	c.waitFor("start", c.Nodes["n1:1"].Serves)
	for _, peer := range three[1:] {
		c.Hosts[peer].Disk.Slow(1)
	}
	c.elect(1, three...)
	c.waitFor("whole log", func() bool { return c.sameFile(files[0], "n1:1", "n2:1") && c.sameFile(files[1], "n1:1", "n2:1") })
	c.ok(func() *api.Request { return fetching(fetch("t", 0)) }, "n1:1")
	c.expectFine()
}

// The oldest segment is missing on every node that is up. A client that fetches its records is told
// to retry. No new replica copies the incomplete log, and no node believes that retention has
// deleted the segment.
func TestMissingSegmentDoesNotSpread(t *testing.T) {
	c, files := longLog(t, 42)
	for _, name := range three {
		c.Hosts[name].Kill()
	}
	for _, name := range three[:2] {
		file := files[0]
		if name != three[0] {
			file = c.syncedSegments(name, "1")[0]
		}
		if !c.Hosts[name].Disk.LoseFile(file) {
			t.Fatalf("%s has no %s", name, file)
		}
		c.startAgain(name)
	}
	c.elect(1, three[:2]...)
	at := c.Nodes["n1:1"]
	if r := c.ask("n1:1", fetching(fetch("t", 0))); r.GetError().GetCode() != api.Code_LOG_DAMAGED {
		t.Errorf("a fetch of what is missing is answered %v", r)
	}
	lost := api.NewRequest(&api.CopySegmentRequest{Group: 1, Segment: 1, Length: 1})
	if r := c.ask("n1:1", lost); r.GetError().GetCode() != api.Code_LOG_DAMAGED {
		t.Errorf("whoever mends its log is told %v", r)
	}
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"n2:1"} })
	c.waitFor("fourth node", func() bool { return len(c.metadata("n1:1", "n2:1").GetNodes()) == 4 })
	from, to := c.nodeAt("n3:1", "n1:1", "n2:1"), c.nodeAt("n4:1", "n1:1", "n2:1")
	c.ok(func() *api.Request {
		return api.NewRequest(&api.MoveReplicaRequest{Topic: topic("t"), From: from, To: to})
	}, "n1:1", "n2:1")
	c.Run(5 * env.Second)
	if len(c.segments("n4:1", 1)) > 0 {
		t.Error("a replica is made from a log that lacks its oldest segment")
	}
	c.startAgain("n3:1")
	base := files[0][strings.LastIndexByte(files[0], '/')+1:]
	c.waitFor("whole logs", func() bool {
		return c.segments("n1:1", 1)[base] != nil && c.segments("n2:1", 1)[base] != nil && c.segments("n4:1", 1)[base] != nil
	})
	if c.Nodes["n1:1"] != at {
		t.Error("the node did not live on")
	}
	c.expectFine()
}

// A missing segment need not be restored once its records are deleted.
func TestMissingSegmentThatIsGivenUp(t *testing.T) {
	c, files := longLog(t, 43)
	for _, name := range three {
		c.Hosts[name].Kill()
		c.Hosts[name].Disk.LoseFile(c.syncedSegments(name, "1")[0])
	}
	for _, name := range three {
		c.startAgain(name)
	}
	c.elect(1, three...)
	c.ok(func() *api.Request { return trim("t", 100) }, three...)
	c.fill(60, three...)
	c.ok(func() *api.Request { return fetching(fetch("t", 100)) }, "n1:1")
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"n2:1"} })
	c.waitFor("fourth node", func() bool { return len(c.metadata(three...).GetNodes()) == 4 })
	c.move(c.nodeAt("n3:1", three...), c.nodeAt("n4:1", three...), three...)
	if base := files[0][strings.LastIndexByte(files[0], '/')+1:]; c.segments("n1:1", 1)[base] != nil {
		t.Errorf("%s is there again", base)
	}
	c.expectFine()
}

// Exactly the records of a missing segment are deleted, so no other segment goes with them.
func TestGivenUpSegmentIsNotMissedAfterARestart(t *testing.T) {
	c, files := longLog(t, 43)
	lost := bytes.Count(c.Hosts["n1:1"].Disk.Contents(files[0]), bytes.Repeat([]byte("x"), 1024))
	restart := func(lose bool) (alarms int) {
		since := len(c.Told["n1:1"])
		for _, name := range three {
			if c.Hosts[name].Crash(disk.Crash{Lose: 100}); lose {
				c.Hosts[name].Disk.LoseFile(c.syncedSegments(name, "1")[0])
			}
		}
		for _, name := range three {
			c.startAgain(name)
		}
		c.elect(1, three...)
		return len(c.says("n1:1", "damaged segment found", since))
	}
	if restart(true) == 0 {
		t.Fatal("the segment is not missed: the test shows nothing")
	}
	c.ok(func() *api.Request { return trim("t", int64(lost)) }, three...)
	c.Run(10 * env.Second)
	if alarms := restart(false); alarms > 0 {
		t.Errorf("the node reports %d damaged segments, although it needs none of them", alarms)
	}
	c.expectFine()
}

// A segment in the middle of a log is deleted, truncated or extended, while the node is down or
// running. The node must restore the segment from a peer, and then stop copying.
func TestOlderSegmentIsMissingOrOfAnotherLength(t *testing.T) {
	for _, down := range []bool{true, false} {
		for _, what := range []string{"gone", "cut", "cut at a frame's end", "longer"} {
			if !down && what == "longer" {
				continue // a running node does not read beyond the end that it knows
			}
			t.Run(what, func(t *testing.T) {
				c, files := longLog(t, 44)
				d, file := c.Hosts["n1:1"].Disk, files[2]
				if down {
					c.Hosts["n1:1"].Kill()
				}
				size := int64(len(d.Contents(file)))
				switch what {
				case "gone":
					d.LoseFile(file)
				case "cut":
					d.Cut(file, size/2)
				case "cut at a frame's end":
					d.Cut(file, lastFrame(d.Contents(file)))
				case "longer":
					d.Cut(file, size+100)
				}
				if down {
					c.startAgain("n1:1")
				}
				c.waitFor("whole "+file, func() bool { return c.sameFile(file, "n1:1", "n2:1") })
				c.Run(2 * env.Second)
				copied := 0
				c.sent = func(_, _ env.Endpoint, m *api.Message) {
					copied += len(m.GetResponse().GetCopySegment().GetData())
				}
				c.Run(20 * env.Second)
				if copied > 0 {
					t.Errorf("%d bytes were copied after it was whole", copied)
				}
				c.elect(1, three...)
				c.ok(func() *api.Request { return fetching(fetch("t", 40)) }, "n1:1")
				c.expectFine()
			})
		}
	}
}

// lastFrame returns the position of a segment's last frame.
func lastFrame(data []byte) int64 {
	for rest := data; ; {
		_, next, err := segment.DecodeFrame(1, rest)
		if err != nil || len(next) == 0 {
			return int64(len(data) - len(rest))
		}
		rest = next
	}
}

// loseLog stops a node and deletes every file of its first partition's log.
func (c *cluster) loseLog(name env.Endpoint) { c.loseLogOf(name, 1) }

// loseLogOf stops a node and deletes every file of a raft group's log.
func (c *cluster) loseLogOf(name env.Endpoint, group api.GroupID) {
	host := c.Hosts[name]
	host.Kill()
	for _, file := range slices.Clone(host.Disk.Names()) {
		if strings.HasPrefix(file, fmt.Sprintf("groups/%d/", group)) {
			host.Disk.LoseFile(file)
		}
	}
}

// A node that has lost every file of a log gets the whole log from the other nodes.
func TestAllSegmentsAreMissing(t *testing.T) {
	c, files := longLog(t, 45)
	c.loseLog("n1:1")
	c.startAgain("n1:1")
	c.waitFor("whole log", func() bool { return c.sameFile(files[0], "n1:1", "n2:1") })
	c.elect(1, three...)
	c.ok(func() *api.Request { return fetching(fetch("t", 0)) }, "n1:1")
	c.expectFine()
}

// A node has lost its log, and the other replicas have deleted those records by now. So the node
// gives up the log and gets a new replica. It does so even if one of the other replicas does not
// answer.
func TestLogThatIsGoneBesideASilentPeer(t *testing.T) {
	c, _ := longLog(t, 48)
	c.loseLog("n1:1")
	rest := three[1:]
	c.fill(2000, rest...)
	c.ok(func() *api.Request { return trim("t", 3000) }, rest...)
	c.fill(100, rest...)
	c.Run(5 * env.Second)
	c.Limits = limits.DefaultNode()
	c.Limits.DetourTicks = 1 << 30 // or the peer would answer after all
	c.startAgain("n1:1")
	c.World.StartFault(1, netsim.Fault{Sides: [][]string{{"n1:1"}, {"n3:1"}}, Cut: true})
	for range 120 {
		c.Run(env.Second)
		if slices.ContainsFunc(c.partition(rest...).GetReplicas(), func(r *api.ReplicaInfo) bool {
			return r.Node == 1 && r.Replica > uint64(len(three))
		}) {
			c.World.HealFault(1)
			c.Run(10 * env.Second)
			c.elect(1, three...)
			c.ok(func() *api.Request { return fetching(fetch("t", 3000)) }, "n1:1")
			c.expectFine()
			return
		}
	}
	t.Error("after 120 s the log is not given up")
}

// An extra, empty segment file keeps a log from opening, although none of the real files is
// damaged. The node must give up the log and get a new replica.
func TestLogThatIsNotTheOneThatWasWritten(t *testing.T) {
	c, files := longLog(t, 46)
	host := c.Hosts["n1:1"]
	host.Kill()
	stray := host.Disk.Open(func(func(env.Process)) {})
	stray.Create(files[1][:len(files[1])-len("0.seg")]+"9.seg", 0)
	c.startAgain("n1:1")
	c.waitFor("new replica", func() bool {
		return slices.ContainsFunc(c.partition(three...).GetReplicas(), func(r *api.ReplicaInfo) bool {
			return r.Node == 1 && !r.Adding && r.Replica > uint64(len(three))
		})
	})
	c.elect(1, three...)
	c.ok(func() *api.Request { return fetching(fetch("t", 0)) }, "n1:1")
	c.expectFine()
}

// Two partitions have segments with the same index and length, and these two files were swapped.
// The node finds the damage and repairs both.
func TestSegmentsOfTwoPartitionsChangePlaces(t *testing.T) {
	c := newCluster(t, 47, three...)
	c.prepareTopic(three...)
	c.ok(func() *api.Request { return createTopic("u", 1) }, three...)
	a, b := records(t, batch.NoProducer, strings.Repeat("a", 1024)), records(t, batch.NoProducer, strings.Repeat("b", 1024))
	for range 1200 {
		c.ok(func() *api.Request { return produce("t", 0, a) }, three...)
		c.ok(func() *api.Request { return produce("u", 0, b) }, three...)
	}
	c.Run(2 * env.Second)
	d := c.Hosts["n1:1"].Disk
	mine, other := c.syncedSegments("n1:1", "1")[0], c.syncedSegments("n1:1", "2")[0]
	c.Hosts["n1:1"].Kill()
	d.Swap(mine, other)
	c.startAgain("n1:1")
	c.elect(1, three...)
	c.waitFor("its own records", func() bool {
		r := c.ask("n1:1", fetching(fetch("t", 0)))
		if bytes.Contains(r.GetFetch().GetBatches(), []byte("bbbb")) {
			t.Fatal("a fetch is answered with another topic's records")
		}
		return r.GetFetch() != nil && c.sameFile(mine, "n1:1", "n2:1")
	})
	c.expectFine()
}

// Two of three nodes are slowly repairing their oldest segment when DeleteRecords removes its
// records and those of later segments. Then all nodes are killed. The two must reopen their logs
// and serve a fetch without the third node.
func TestCrashWhileWhatIsRestoredIsGivenUp(t *testing.T) {
	c, files := longLog(t, 43)
	base := func(i int) string { return files[i][len(files[i])-24:] }
	two := three[:2]
	for _, n := range two {
		c.Hosts[n].Kill()
		file := files[0]
		if n != "n1:1" {
			file = c.syncedSegments(n, "1")[0]
		}
		c.Hosts[n].Disk.LoseFile(file)
	}
	for _, n := range two {
		c.Start(n, func(cfg *broker.Config) { cfg.CopyBytes, cfg.CopyRate = 2<<10, 500 })
	}
	c.waitFor("first piece", func() bool { return c.segments("n1:1", 1)[base(0)] != nil && c.segments("n2:1", 1)[base(0)] != nil })
	c.ok(func() *api.Request { return trim("t", 300) }, three...)
	hole := func(n env.Endpoint) bool { s := c.segments(n, 1); return s[base(0)] != nil && s[base(1)] == nil }
	for range 100 {
		c.fill(1, three...)
		if hole("n1:1") && hole("n2:1") {
			break
		}
	}
	c.Run(5 * env.Millisecond)
	for _, n := range three {
		c.Hosts[n].Kill()
	}
	for _, n := range two {
		c.startAgain(n)
	}
	c.Run(60 * env.Second)
	for _, n := range two {
		if r := c.ask(n, fetching(fetch("t", 400))); r.GetFetch() != nil {
			return
		}
	}
	t.Error("after 60 s nobody leads, though two of three are there, with all that is kept")
}

// A missing segment that no node can provide does not delay the repair of other segments.
func TestMissingSegmentHoldsNoOtherUp(t *testing.T) {
	c, files := longLog(t, 42)
	for _, name := range three {
		c.Hosts[name].Kill()
	}
	for _, name := range three[:2] {
		file := files[0]
		if name != three[0] {
			file = c.syncedSegments(name, "1")[0]
		}
		c.Hosts[name].Disk.LoseFile(file)
		c.startAgain(name)
	}
	c.elect(1, three[:2]...)
	d, file := c.Hosts["n1:1"].Disk, files[3]
	if !d.Flip(file, 1000, 5) {
		t.Fatal("no such byte")
	}
	if c.sameFile(file, "n1:1", "n2:1") {
		t.Fatal("not damaged")
	}
	c.Run(300 * env.Second)
	if !c.sameFile(file, "n1:1", "n2:1") {
		t.Errorf("after 300 s %s is not restored from n2, which has it whole", file)
	}
}

// An old segment is truncated right after its first frame (the saved state, plus 42 bytes of
// framing). No client reads this segment, but the node must still find the damage and repair it, so
// that a new replica can copy the log.
func TestSegmentOfItsStateAlone(t *testing.T) {
	c, files := longLog(t, 44)
	d, file := c.Hosts["n1:1"].Disk, files[1]
	c.Hosts["n1:1"].Kill()
	fr, _, err := segment.DecodeFrame(1, d.Contents(file))
	if err != nil {
		t.Fatal(err)
	}
	d.Cut(file, int64(42+len(fr.Data)))
	c.startAgain("n1:1")
	c.elect(1, three...)
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"n2:1"} })
	c.waitFor("fourth node", func() bool { return len(c.metadata(three...).GetNodes()) == 4 })
	from, to := c.nodeAt("n3:1", three...), c.nodeAt("n4:1", three...)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.MoveReplicaRequest{Topic: topic("t"), From: from, To: to})
	}, three...)
	c.Run(120 * env.Second)
	if !c.sameFile(file, "n1:1", "n2:1") {
		t.Errorf("after 120 s %s is not restored on n1", file)
	}
	if c.segments("n4:1", 1)[file[len(file)-24:]] == nil {
		t.Errorf("after 120 s the move has not copied the log: %s", c.partition(three...))
	}
}

// A node starts with a partition log that cannot be opened or repaired, and with a damaged meta
// log. It gives up the partition log while the meta log is still being repaired. It must get a new
// replica of the partition all the same.
func TestLogIsLostBeforeMetaIsOpen(t *testing.T) {
	c, _ := longLog(t, 46)
	for n := range 10 {
		c.ok(func() *api.Request { return createTopic(fmt.Sprint("u", n), 1) }, three...)
	}
	c.fill(1200, three...) // so that the meta group's log has synced segments, too
	c.Run(20 * env.Second)
	files := c.syncedSegments("n1:1", "1")
	host := c.Hosts["n1:1"]
	host.Kill()
	stray := host.Disk.Open(func(func(env.Process)) {})
	// An extra, empty segment file keeps the partition's log from opening.
	stray.Create(files[1][:len(files[1])-len("0.seg")]+"9.seg", 0)
	meta := newest(c.syncedSegments("n1:1", "0"))
	size := int64(len(host.Disk.Platter(meta)))
	if !host.Disk.Flip(meta, size*9/10, 3) { // damage after the entry that creates topic t
		t.Fatal("no such byte")
	}
	for _, peer := range three[1:] {
		c.Hosts[peer].Disk.Slow(3000) // so that copying segments from the peers takes a while
	}
	c.startAgain("n1:1")
	c.Run(3 * env.Second)
	for _, peer := range three[1:] {
		c.Hosts[peer].Disk.Slow(1)
	}
	c.waitFor("new replica", func() bool {
		return slices.ContainsFunc(c.partition(three...).GetReplicas(), func(r *api.ReplicaInfo) bool {
			return r.Node == 1 && !r.Adding && r.Replica > uint64(len(three))
		})
	})
	c.expectFine()
}
