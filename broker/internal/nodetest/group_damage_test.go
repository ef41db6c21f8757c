package nodetest

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/disk"
)

// syncedSegments returns the names of a raft group's segment files on a node, oldest first. It
// lists only files with synced bytes, which Disk.Platter returns. A partition's file must have at
// least 2100 synced bytes, because tests damage positions up to 2000.
func (c *cluster) syncedSegments(name env.Endpoint, group string) []string {
	c.t.Helper()
	d := c.Hosts[name].Disk
	all := slices.DeleteFunc(d.Names(), func(f string) bool {
		return !strings.HasPrefix(f, "groups/"+group+"/") || len(d.Platter(f)) < 2100 && group != "0" || len(d.Platter(f)) == 0
	})
	if len(all) == 0 {
		c.t.Fatalf("%s has no synced segment of group %s", name, group)
	}
	return all
}

func newest(files []string) string { return files[len(files)-1] }

// filled returns a cluster with a topic of several segments. Almost all of their data is synced.
func filled(t *testing.T, seed uint64) *cluster {
	c := newCluster(t, seed, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.fill(60, three...)
	c.Run(env.Second)
	return c
}

// sameFile reports whether two nodes have the same bytes in a segment.
func (c *cluster) sameFile(file string, a, b env.Endpoint) bool {
	base := file[strings.LastIndexByte(file, '/')+1:]
	mine, theirs := c.segments(a, 1)[base], c.segments(b, 1)[base]
	return len(mine) > 0 && bytes.Equal(mine, theirs)
}

// The scrub finds and repairs damage in data that no client reads. The damage is a changed bit or a
// lost sector, in an old segment or in the newest one.
func TestScrubRestores(t *testing.T) {
	c := filled(t, 31)
	files := c.syncedSegments("n2:1", "1")
	for _, file := range []string{files[0], files[1], newest(files)} {
		for _, position := range []int64{3, 60, 2000} {
			for _, lose := range []bool{false, true} {
				d := c.Hosts["n2:1"].Disk
				done := d.Flip(file, position, 5)
				if lose {
					done = d.BreakSector(file, position)
				}
				if !done {
					t.Fatalf("%s has no synced byte %d", file, position)
				}
				c.waitFor("whole "+file, func() bool { return d.DamagedFile() == "" && c.sameFile(file, "n2:1", "n3:1") })
			}
		}
	}
	c.expectFine()
}

// A client that fetches damaged records is told to retry. It gets them when they are repaired, and
// never gets a damaged byte.
func TestFetchMeetsDamage(t *testing.T) {
	c := newCluster(t, 32, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.fill(1200, three...) // more than is kept in memory
	d := c.Hosts["n1:1"].Disk
	for _, file := range c.syncedSegments("n1:1", "1")[:3] {
		d.Flip(file, 1000, 1)
	}
	told := false
	c.waitFor("the records", func() bool {
		r := c.ask("n1:1", fetching(fetch("t", 0)))
		told = told || r.GetError().GetCode() == api.Code_LOG_DAMAGED
		if r.GetFetch() != nil && bytes.Count(r.GetFetch().GetBatches(), []byte("x")) == 0 {
			t.Error("a fetch is answered with other records")
		}
		return r.GetFetch() != nil
	})
	if !told {
		t.Error("the damage met no fetch: the test shows nothing")
	}
	c.expectFine()
}

// While a node is down, its newest segment is damaged. The node repairs the segment and takes part
// again. This must also work for the meta group's log (group 0), although that log holds the list
// of the nodes to repair it from.
func TestDamageFoundAtTheStart(t *testing.T) {
	for _, group := range []string{"0", "1"} {
		for _, name := range three[:2] {
			for part := range int64(5) {
				t.Run(fmt.Sprintf("group %s of %s, part %d", group, name, part), func(t *testing.T) {
					c := filled(t, 33)
					c.fill(1200, three...) // so much that the meta group has synced segments, too
					c.Run(20 * env.Second)
					c.Hosts[name].Kill()
					file, d := newest(c.syncedSegments(name, group)), c.Hosts[name].Disk
					d.Flip(file, max(20, int64(len(d.Platter(file)))*part/5), 3)
					c.startAgain(name)
					c.waitFor("whole "+file, func() bool { return d.DamagedFile() == "" })
					c.elect(c.nodeAt(name, three...), three...)
					c.fill(1, name)
					c.expectFine()
				})
			}
		}
	}
}

// While a node is down, its log is damaged, and the other nodes delete the records in it. So no
// node can repair the log, and the node gets a new replica.
func TestLogThatIsGoneEverywhere(t *testing.T) {
	c := filled(t, 34)
	c.Hosts["n2:1"].Kill()
	c.fill(60, "n1:1", "n3:1")
	c.ok(func() *api.Request { return trim("t", 120) }, "n1:1", "n3:1")
	c.fill(60, "n1:1", "n3:1")
	file, d := newest(c.syncedSegments("n2:1", "1")), c.Hosts["n2:1"].Disk
	if c.segments("n1:1", 1)[file[strings.LastIndexByte(file, '/')+1:]] != nil {
		t.Fatal("the others have it still: the test shows nothing")
	}
	d.Flip(file, 20, 3)
	c.Start("n2:1", func(*broker.Config) {})
	c.waitFor("new replica", func() bool {
		return slices.ContainsFunc(c.partition("n1:1", "n3:1").GetReplicas(), func(r *api.ReplicaInfo) bool {
			return !r.Adding && r.Replica > uint64(len(three))
		})
	})
	c.elect(c.nodeAt("n2:1", three...), three...)
	c.fill(1, "n2:1")
	c.expectFine()
}

// outrunMeta stops n2, and lets the other nodes delete the newest segment that it has of meta's log.
func outrunMeta(t *testing.T) *cluster {
	c := newCluster(t, 34, three...)
	c.prepareTopic(three...)
	c.Hosts["n2:1"].Kill()
	lost := path.Base(newest(c.syncedSegments("n2:1", "0")))
	c.waitFor("deletion of "+lost, func() bool {
		for range 50 {
			c.ok(func() *api.Request { return api.NewRequest(&api.InitProducerRequest{}) }, "n1:1", "n3:1")
		}
		return c.segments("n1:1", 0)[lost] == nil && c.segments("n3:1", 0)[lost] == nil
	})
	return c
}

// A node cannot get a new replica of the meta group. So if no node can repair that log, it stops.
func TestMetaLogThatIsGoneEverywhere(t *testing.T) {
	c := outrunMeta(t)
	c.loseLogOf("n2:1", api.MetaGroup)
	c.startAgain("n2:1")
	c.waitFor("end of the node", func() bool { return c.Failed["n2:1"] != nil })
	if err := c.Failed["n2:1"]; !errors.Is(err, broker.ErrMetaLost) {
		t.Errorf("the node ends with %v", err)
	}
}

// A node that is behind lacks a segment, too. That does not show that the one which is down has deleted it.
func TestMetaLogWaitsBesideAPeerThatIsBehind(t *testing.T) {
	c := outrunMeta(t)
	c.Hosts["n3:1"].Kill()
	file := newest(c.syncedSegments("n1:1", "0"))
	c.loseLogOf("n1:1", api.MetaGroup)
	c.startAgain("n1:1")
	c.startAgain("n2:1")
	c.Run(60 * env.Second)
	c.expectFine()
	c.startAgain("n3:1")
	c.waitFor("whole log", func() bool { return c.segments("n1:1", 0)[path.Base(file)] != nil })
	c.Hosts["n3:1"].Kill()
	c.ok(func() *api.Request { return api.NewRequest(&api.InitProducerRequest{}) }, "n1:1", "n2:1")
	c.expectFine()
}

// Each node removes meta's old segments at its own checkpoints. So the last copy of one may be damaged.
func TestLastCopyOfAnOldMetaSegment(t *testing.T) {
	c := newCluster(t, 34, three...)
	c.prepareTopic(three...)
	write := func() {
		for range 10 {
			c.ok(func() *api.Request { return api.NewRequest(&api.InitProducerRequest{}) }, three...)
		}
	}
	// The node syncs the beginning of the segment, and then makes no more checkpoints.
	for _, limit := range []int{1, 1 << 20} {
		c.Hosts["n2:1"].Kill()
		c.Start("n2:1", func(cfg *broker.Config) { cfg.CheckpointBytes, cfg.JournalFileBytes = limit, 4<<20 })
		c.Run(2 * env.Second)
		write()
	}
	file, d := c.syncedSegments("n2:1", "0")[0], c.Hosts["n2:1"].Disk
	c.waitFor("deletion of the other copies", func() bool {
		write()
		return c.segments("n1:1", 0)[path.Base(file)] == nil && c.segments("n3:1", 0)[path.Base(file)] == nil
	})
	if !d.Flip(file, 20, 3) {
		t.Fatalf("%s has no synced data; the files are %v", file, d.Names())
	}
	c.waitFor("end of the damage", func() bool { return d.DamagedFile() == "" })
	c.expectFine()
}

// A topic is deleted while a replica's damaged log is being repaired. The replica is removed. The
// node does not take the missing files for a failure of the disk.
func TestGivenUpWhileRestored(t *testing.T) {
	for _, hurt := range []func(*disk.Disk, string){
		func(d *disk.Disk, file string) { d.Flip(file, 20, 3) },
		func(d *disk.Disk, _ string) { d.ReadStale() },
	} {
		for _, factor := range []int64{1, 20, 50, 100, 200} {
			c := filled(t, 35)
			c.fill(1200, three...) // so that checking the log for damage takes a while
			c.Hosts["n2:1"].Kill()
			d := c.Hosts["n2:1"].Disk
			hurt(d, newest(c.syncedSegments("n2:1", "1")))
			c.ok(func() *api.Request {
				return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")})
			}, "n1:1", "n3:1")
			d.Slow(factor)
			c.Start("n2:1", func(*broker.Config) {})
			c.waitFor("end of the replica", func() bool {
				return !slices.ContainsFunc(d.Names(), func(f string) bool { return strings.HasPrefix(f, "groups/1/") })
			})
			c.Run(5 * env.Second)
			c.expectFine()
		}
	}
}

// A node restarts on a disk that returns outdated data for 0 to 5 reads. The node must reread its
// log until the log opens, and then be able to lead.
func TestStaleReadAtTheStart(t *testing.T) {
	for times := range 6 {
		c := filled(t, 36)
		c.Hosts["n2:1"].Kill()
		for range times {
			c.Hosts["n2:1"].Disk.ReadStale()
		}
		c.Start("n2:1", func(*broker.Config) {})
		c.elect(c.nodeAt("n2:1", three...), three...)
		c.fill(1, "n2:1")
		c.expectFine()
	}
}

// startWithReadErrors restarts a sole node on a disk whose reads fail for some seconds. It must serve
// its partition grace seconds after the last error.
func startWithReadErrors(t *testing.T, seed uint64, percent int64, seconds, grace int) {
	const node = "n1:1"
	c := newCluster(t, seed, node)
	c.prepareTopic(node)
	c.fill(3, node)
	host := c.Hosts[node]
	host.Kill()
	host.Disk.FailReads(percent)
	for second := range seconds + grace {
		if second == seconds {
			host.Disk.FailReads(0)
		}
		if err := c.Failed[node]; errors.Is(err, segment.ErrDamaged) {
			t.Fatalf("seed %d: the node takes its intact log for damaged: %v", seed, err)
		}
		if !host.Up() { // a failed read of the journal stops a node
			c.Start(node, func(*broker.Config) {})
		}
		c.Run(env.Second)
	}
	if r := c.ask(node, fetching(fetch("t", 0))); len(r.GetFetch().GetBatches()) == 0 {
		t.Fatalf("seed %d: %d s after errors of %d s, a fetch gets %v", seed, grace, seconds, r)
	}
}

func TestReadErrorsCostNoLog(t *testing.T) {
	for seed := range uint64(120) {
		startWithReadErrors(t, seed, 35, 20, 25)
	}
}

func TestSoleReplicaReturnsSoonAfterReadErrors(t *testing.T) { startWithReadErrors(t, 1, 100, 120, 25) }

// A sole replica has no peer to ask, so it waits only for the pause of its repair: under 3 s here.
func TestSoleReplicaRereadsAfterEveryPause(t *testing.T) {
	for seconds := 1; seconds <= 16; seconds++ {
		startWithReadErrors(t, 1, 100, seconds, 4)
	}
}

// The node cannot tell passing errors from a lost log. It must not send the operator to discard an intact folder.
func TestUnreadableMetaLogIsWorthARestart(t *testing.T) {
	const node = "n2:1"
	c := outrunMeta(t)
	c.Hosts[node].Disk.FailReads(100)
	c.waitFor("end of the node", func() bool {
		lost := errors.Is(c.Failed[node], broker.ErrMetaLost)
		if !lost && !c.Hosts[node].Up() { // a failed read of the journal stops it, too
			c.Start(node, func(*broker.Config) {})
		}
		return lost
	})
	if first, _, _ := strings.Cut(c.Failed[node].Error(), "move this folder aside"); !strings.Contains(first, "start the node again") {
		t.Errorf("the node ends with: %v", c.Failed[node])
	}
	c.Hosts[node].Disk.FailReads(0)
	c.startAgain(node)
	c.Hosts["n1:1"].Kill()
	c.fill(1, node, "n3:1")
}

// longSegment gives t/0 an active segment of about 450 KB.
func longSegment(t *testing.T) *cluster {
	c := newCluster(t, 63, three...)
	c.prepareTopic(three...)
	c.setConfig("segment.bytes", "1073741824")
	c.Run(env.Second)
	c.fill(400, three...)
	return c
}

// A start after a kill skips the damage, so the scrub has to find it.
func TestDamageBelowASummaryIsRepaired(t *testing.T) {
	c := longSegment(t)
	const node = "n2:1"
	c.Hosts[node].Kill()
	file, d := c.syncedSegments(node, "1")[0], c.Hosts[node].Disk
	if !d.Flip(file, 100_000, 0) {
		t.Fatal("nothing is damaged")
	}
	c.startAgain(node)
	c.waitFor("start", c.Nodes[node].Serves)
	if len(c.Nodes[node].Inspect()) != 2 || d.Undamaged(file) {
		t.Fatal("the start has read the whole segment")
	}
	c.waitFor("repair", func() bool { return d.Undamaged(file) })
	c.elect(c.nodeAt(node, three...), three...)
	c.ok(func() *api.Request { return fetching(fetch("t", 80)) }, node)
	c.expectFine()
}
