package nodetest

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/sim/disk"
)

// secret is a value that the tests look for on the disks. It is large enough to be written directly.
var secret = strings.Repeat("secret", 2000)

func configureRolls(cfg *broker.Config) { cfg.QuiesceFrom, cfg.DirectBytes = 1, len(secret) }

// newClusterWithSecret returns three nodes of a release that knows the given level. Their topic has
// one record, the secret, in a segment that is far from full.
func newClusterWithSecret(t *testing.T, level api.Level) *cluster {
	c := newCluster(t, 7)
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) {
			configureRolls(cfg)
			if cfg.Level, cfg.Init, cfg.SegmentBytes = level, i == 0, 1<<20; i > 0 {
				cfg.Join = three[:1]
			}
		})
	}
	c.prepareTopic(three...)
	c.ok(func() *api.Request { return produce("t", 0, records(t, batch.NoProducer, secret)) }, three...)
	return c
}

func (c *cluster) setConfig(name, value string) {
	c.ok(func() *api.Request {
		return api.NewRequest(&api.AlterTopicRequest{Topic: topic("t"), Set: []*api.TopicConfig{{Name: name, Value: value}}})
	}, three...)
}

func (c *cluster) deleteAll() { c.ok(func() *api.Request { return trim("t", -1) }, three...) }

// secretIsGone reports whether no segment on any node has the secret.
func (c *cluster) secretIsGone() bool {
	return !slices.ContainsFunc(three, func(name env.Endpoint) bool {
		return bytes.Contains(slices.Concat(slices.Collect(maps.Values(c.segments(name, 1)))...), []byte(secret))
	})
}

// Whatever has deleted a record, it leaves the disks of an idle partition. After that the replicas
// have the same files, and write nothing more.
func TestDeletedRecordsLeaveTheDisk(t *testing.T) {
	for name, remove := range map[string]func(*cluster){
		"delete-records": (*cluster).deleteAll,
		"retention.ms":   func(c *cluster) { c.setConfig("retention.ms", "8000") },
		"retention.bytes": func(c *cluster) {
			c.setConfig("segment.bytes", "4096")
			c.setConfig("retention.bytes", "0")
			c.Run(env.Second)
			c.fill(1, three...)
		},
		"another leader": func(c *cluster) {
			c.deleteAll()
			c.elect(c.partition(three...).GetLeader()%3+1, three...)
		},
		"power failure": func(c *cluster) {
			c.deleteAll()
			for _, name := range three {
				c.Hosts[name].Crash(disk.Crash{Lose: 100})
				c.Start(name, configureRolls)
			}
			c.Run(env.Second) // recovery removes the record for a moment
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClusterWithSecret(t, api.HighestLevel)
			remove(c)
			c.waitFor("end of the record", c.secretIsGone)
			c.Run(env.Second)
			files := c.segments(three[0], 1)
			c.Run(60 * env.Second)
			for _, name := range three {
				if !maps.EqualFunc(c.segments(name, 1), files, bytes.Equal) {
					t.Errorf("%s has other files than %s had a minute ago", name, three[0])
				}
			}
			c.expectFine()
		})
	}
}

// The active segment of a slow topic always has records that are not expired. The expired ones
// leave the disk all the same, and segments are begun only now and then.
func TestSlowTopicRollsNowAndThen(t *testing.T) {
	c := newClusterWithSecret(t, api.HighestLevel)
	c.setConfig("retention.ms", "2000")
	seen := make(map[string][]byte)
	for range 100 {
		c.fill(1, three...)
		c.Run(200 * env.Millisecond)
		maps.Copy(seen, c.segments(three[0], 1))
	}
	if !c.secretIsGone() || len(seen) > 6 {
		t.Errorf("after 20 s the first record is gone: %v; there were %d segments", c.secretIsGone(), len(seen))
	}
	c.expectFine()
}

// A node crashes after it has applied a roll, and the new segment, which was not synced, is lost.
// The node begins that segment again.
func TestRollIsRepeatedAfterACrash(t *testing.T) {
	c := newClusterWithSecret(t, api.HighestLevel)
	c.fill(1, three...)
	c.ok(func() *api.Request { return trim("t", 1) }, three...)
	node := three[c.partition(three...).GetLeader()%3]
	c.waitFor("roll", func() bool { return len(c.segments(node, 1)) == 2 })
	c.Run(env.Second)
	c.Hosts[node].Crash(disk.Crash{})
	files := slices.DeleteFunc(slices.Clone(c.Hosts[node].Disk.Names()), func(name string) bool { return !strings.HasPrefix(name, "groups/1/") })
	if !c.Hosts[node].Disk.LoseFile(slices.Max(files)) {
		t.Fatalf("the newest of %v cannot be lost", files)
	}
	c.Start(node, configureRolls)
	c.fill(1, three...)
	c.waitFor("equal files", func() bool {
		return maps.EqualFunc(c.segments(three[0], 1), c.segments(three[1], 1), bytes.Equal) &&
			maps.EqualFunc(c.segments(three[0], 1), c.segments(three[2], 1), bytes.Equal)
	})
	c.expectFine()
}

// Older releases do not know the roll entry. Records that were deleted before an upgrade leave the
// disks after it.
func TestRollWaitsForItsLevel(t *testing.T) {
	c := newClusterWithSecret(t, partition.RollLevel-1)
	c.deleteAll()
	c.Run(20 * env.Second)
	if files := len(c.segments(three[0], 1)); c.secretIsGone() || files != 1 {
		t.Fatalf("below the level the record is gone: %v; there are %d segments", c.secretIsGone(), files)
	}
	for _, name := range three {
		c.Hosts[name].Kill()
		c.Start(name, configureRolls)
	}
	c.waitFor("end of the record", c.secretIsGone)
	c.expectFine()
}

// A deleted topic leaves no file. A new topic of the same name has none of the old records, even
// after all nodes have lost power.
func TestTopicDeletedAndMadeAgain(t *testing.T) {
	c := newCluster(t, 12, three...)
	c.prepareTopic(three...)
	c.fill(20, three...)
	first := c.metadata(three...).GetTopics()[0].GetId()
	c.ok(func() *api.Request {
		return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")})
	}, three...)
	for _, name := range three {
		c.waitFor("end of the files", func() bool { return len(c.segments(name, 1)) == 0 })
		c.waitFor("end of the folder", func() bool { return !slices.Contains(c.Hosts[name].Disk.Folders(), "groups/1/") })
	}
	c.ok(func() *api.Request { return createTopic("t", 1) }, three...)
	c.fill(1, three...)
	for _, name := range three {
		c.Hosts[name].Crash(disk.Crash{Lose: 100})
	}
	for _, name := range three {
		c.Start(name, func(*broker.Config) {})
	}
	again := c.metadata(three...).GetTopics()
	if len(again) != 1 || again[0].GetId() == first {
		t.Fatalf("after the power failure there is %v; the first had id %d", again, first)
	}
	r := c.ok(func() *api.Request { return fetching(fetch("t", 0)) }, three...)
	if r.GetFetch().GetHighWatermark() != 1 {
		t.Errorf("the new topic ends at %d, want 1", r.GetFetch().GetHighWatermark())
	}
	old := fetch("t", 0)
	old.Topic = &api.TopicRef{Id: first}
	if r := c.askUntilFinal(func() *api.Request { return fetching(old) }, three...); r.GetError().GetCode() != api.Code_UNKNOWN_TOPIC_OR_PARTITION {
		t.Errorf("the old topic's id is answered %v", r)
	}
	c.expectFine()
}

// The journal keeps a mark for each deleted raft group, so that a restart does not recreate the
// group. These marks must not pile up: after 100 topics are created and deleted, each node has
// fewer than 100.
func TestMarksAreForgotten(t *testing.T) {
	c := newCluster(t, 16, three...)
	c.prepareTopic(three...)
	const topics = 100 // more than Limits.Tombstones
	for range topics {
		c.ok(func() *api.Request { return createTopic("u", 1) }, three...)
		c.ok(func() *api.Request {
			return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("u")})
		}, three...)
	}
	c.Run(5 * env.Second)
	for _, name := range three {
		if marks := c.Nodes[name].Memory().JournalGroups - 2; marks >= topics {
			t.Errorf("%s still has the marks of %d groups", name, marks)
		}
	}
	c.expectFine()
}

// Deleting a topic with many partitions does not block a node, because the node removes only a few
// replicas per tick. No removal syncs the folder of all groups, which takes time for each group.
func TestLargeTopicEndsBitByBit(t *testing.T) {
	partitions := 4*limits.DefaultNode().Removals + 1
	c := newCluster(t, 1, lone)
	c.askUntilFinal(func() *api.Request { return createTopic("t", int32(partitions)) }, lone)
	c.Run(env.Second)
	n := c.Nodes[lone]
	last, most, syncs := n.Memory().Groups, 0, 0
	c.called = func(op disk.Operation) {
		if op.Kind == disk.Sync && op.Name == "groups/" {
			syncs++
		}
	}
	c.ok(func() *api.Request {
		return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")})
	}, lone)
	most = last - n.Memory().Groups
	for range 2 * partitions / limits.DefaultNode().Removals {
		last = n.Memory().Groups
		c.Run(broker.DefaultConfig().Tick)
		most = max(most, last-n.Memory().Groups)
	}
	c.Run(env.Second)
	left := 0
	for group := range uint64(partitions) {
		left += len(c.segments(lone, group+1))
	}
	if n.Memory().Groups != 1 || left != 0 || most > limits.DefaultNode().Removals {
		t.Errorf("%d groups and %d files are left, and %d ended in a tick", n.Memory().Groups, left, most)
	}
	if folders := c.Hosts[lone].Disk.Folders(); syncs > 0 || slices.Contains(folders, "groups/1/") {
		t.Errorf("groups/ was synced %d times, and the folders are %v", syncs, folders)
	}
	c.expectFine()
}

// cleaningCluster has three nodes with slow passes and small pieces. Its idle groups quiesce.
type cleaningCluster struct{ *cluster }

func newCleaningCluster(t *testing.T) cleaningCluster {
	c := cleaningCluster{newCluster(t, 1)}
	c.Limits = limits.DefaultNode()
	c.Limits.CleanStepBytes, c.Limits.CleanPieceBytes, c.Limits.CleanRetryTicks = 256, 64, 20
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) {
			cfg.Init, cfg.Join, cfg.CleanRate, cfg.QuiesceFrom = i == 0, three[:i], 2<<10, 1
		})
	}
	c.prepareTopic(three...)
	c.setConfig("max.compaction.lag.ms", "1000")
	return c
}

// updating produces one batch. Each word is key=value, or only a key for a tombstone.
func (c cleaningCluster) updating(producer batch.Producer, words string) *api.Request {
	var list []batch.Record
	for word := range strings.FieldsSeq(words) {
		key, value, ok := strings.Cut(word, "=")
		if list = append(list, batch.Record{Key: []byte(key)}); ok {
			list[len(list)-1].Value = []byte(value)
		}
	}
	data, _ := batch.Encode(list, producer, batch.Plain{})
	return produce("t", 0, data)
}

func (c cleaningCluster) update(words string) {
	c.ok(func() *api.Request { return c.updating(batch.NoProducer, words) }, three...)
}

// expectLog lets some seconds pass, and compares the committed records, each as offset:word.
func (c cleaningCluster) expectLog(seconds env.Time, want string) {
	c.t.Helper()
	c.Run(seconds * env.Second)
	var got []string
	for at, before := int64(0), int64(-1); at > before; {
		before = at
		r := c.ok(func() *api.Request { return fetching(fetch("t", at)) }, three...).GetFetch()
		for data, rest, err := batch.Next(r.GetBatches()); err == nil; data, rest, err = batch.Next(rest) {
			list, _ := batch.Records(data, batch.NewCodecs())
			at = int64(batch.End(data))
			for i, r := range list {
				got = append(got, strings.TrimSuffix(fmt.Sprintf("%d:%s=%s", int(at)-len(list)+i, r.Key, r.Value), "="))
			}
		}
	}
	if !slices.Equal(got, strings.Fields(want)) {
		c.t.Fatalf("the log has %v, want %s", got, want)
	}
}

func (c cleaningCluster) status(node env.Endpoint) *api.CompactionStatus {
	return c.Nodes[node].Partitions()[0].Compaction
}

// reachMidPass returns the leader, and what its pass has to leave.
func (c cleaningCluster) reachMidPass() (leader env.Endpoint, want string) {
	for i := range 20 {
		c.update(fmt.Sprintf("k%d=old k%d=new", i, i))
		want += fmt.Sprintf(" %d:k%d=new", 2*i+1, i)
	}
	c.setConfig("cleanup.policy", "compact")
	leader = three[slices.IndexFunc(three, func(n env.Endpoint) bool { return c.Nodes[n].Partitions()[0].Leads })]
	c.waitFor("piece", func() bool { return c.status(leader).GetPassOffset() > 0 })
	return leader, want
}

func TestCleanerKeepsItsTimes(t *testing.T) {
	c := newCleaningCluster(t)
	c.setConfig("max.compaction.lag.ms", "10000")
	c.setConfig("min.compaction.lag.ms", "10000")
	c.setConfig("delete.retention.ms", "20000")
	c.setConfig("cleanup.policy", "compact")
	c.update("a=1 b=1 a=2 b c")
	c.expectLog(9, "0:a=1 1:b=1 2:a=2 3:b 4:c")
	c.expectLog(5, "2:a=2 3:b 4:c")
	c.expectLog(15, "2:a=2 3:b 4:c")
	c.expectLog(30, "2:a=2 4:c") // the last record always stays
}

func TestKeylessRecordsStayButNewOnesAreRefused(t *testing.T) {
	c := newCleaningCluster(t)
	c.ok(c.record, three...)
	c.update("a=1 a=2 =y =z")
	c.setConfig("cleanup.policy", "compact")
	c.expectLog(5, "0:=x 2:a=2 4:=z") // an empty key is a key
	if e := c.askUntilFinal(c.record, three...).GetError(); e.GetCode() != api.Code_INVALID_RECORD || !strings.Contains(e.GetMessage(), "no key") {
		t.Errorf("a record without a key gets %v", e)
	}
}

func TestOnlyCommittedRecordsReplaceOthers(t *testing.T) {
	c := newCleaningCluster(t)
	c.setConfig("cleanup.policy", "compact")
	c.update("a=1 b=1")
	w := c.newTxWriter("w", three...)
	write := func(words string) {
		q := c.updating(w.Producer, words)
		q.GetProduce().Transactor = w.transactor()
		w.ok(q)
	}
	write("a=2")
	w.end(false)
	write("b=2")
	c.expectLog(5, "0:a=1 1:b=1")
	w.end(true)
	c.expectLog(5, "0:a=1 4:b=2")
}

func TestAbortedRecordsLeaveAnIdleTable(t *testing.T) {
	c := newCleaningCluster(t)
	c.setConfig("cleanup.policy", "compact")
	c.update("a=1 b")
	c.setConfig("delete.retention.ms", "1000")
	c.Run(env.Second)
	w := c.newTxWriter("w", three...)
	value := strings.Repeat("x", 2000)
	for range 3 {
		q := c.updating(w.Producer, "a="+value)
		q.GetProduce().Transactor = w.transactor()
		w.ok(q)
		w.end(false)
	}
	c.expectLog(10, "0:a=1 1:b")
	for _, node := range three {
		for name, data := range c.segments(node, 1) {
			if strings.Contains(string(data), value) {
				t.Errorf("%s still has aborted records in %s", node, name)
			}
		}
	}
	for _, i := range []api.Isolation{api.Isolation_READ_COMMITTED, api.Isolation_READ_UNCOMMITTED} {
		q := &api.FetchRequest{Topic: topic("t"), Offset: 2, Isolation: i}
		data := c.ok(func() *api.Request { return fetching(q) }, three...).GetFetch().GetBatches()
		if len(data) == 0 || !batch.IsControl(data) || batch.End(data) != 8 {
			t.Errorf("%v: no marker takes the reader to the end: %x", i, data)
		}
	}
}

// An open transaction follows an aborted batch, so that the pass ends inside that batch.
func TestPassEndsInsideAnAbortedBatch(t *testing.T) {
	c := newCleaningCluster(t)
	c.setConfig("cleanup.policy", "compact")
	c.update("a=1")
	write := func(w *txWriter, records string) {
		q := c.updating(w.Producer, records)
		q.GetProduce().Transactor = w.transactor()
		w.ok(q)
	}
	aborts, commits := c.newTxWriter("aborts", three...), c.newTxWriter("commits", three...)
	write(aborts, "a=2 b=2 c=2")
	write(commits, "b=3")
	aborts.end(false)
	c.expectLog(5, "0:a=1")
	for offset := range int64(3) {
		q := &api.FetchRequest{Topic: topic("t"), Offset: 1 + offset, Isolation: api.Isolation_READ_UNCOMMITTED}
		if data := c.ok(func() *api.Request { return fetching(q) }, three...).GetFetch().GetBatches(); len(data) == 0 || batch.End(data) != 4 {
			t.Errorf("a reader at offset %d gets %x", q.Offset, data)
		}
	}
	commits.end(true)
	c.expectLog(5, "0:a=1 4:b=3")
}

func TestNewLeaderFinishesThePass(t *testing.T) {
	c := newCleaningCluster(t)
	leader, want := c.reachMidPass()
	c.Hosts[leader].Kill()
	c.expectLog(15, want)
}

func TestFullDisksStallThePass(t *testing.T) {
	c := newCleaningCluster(t)
	leader, want := c.reachMidPass()
	leave := func(free int64) {
		for _, name := range slices.DeleteFunc(slices.Clone(three), func(n env.Endpoint) bool { return n == leader }) {
			c.Hosts[name].Disk.LimitFree(free)
		}
	}
	leave(broker.DefaultConfig().ReserveBytes * 9 / 16)
	c.waitFor("stall", func() bool { return strings.Contains(c.status(leader).GetStalled(), "nearly full") })
	c.Run(10 * env.Second)
	leave(1 << 40)
	c.expectLog(15, want)
	c.expectOneEvent(leader, "compaction stalled", 0, "nearly full")
	if s := c.status(leader); s.GetStalled() != "" || s.GetCleanOffset() != 40 || s.GetDirtyBytes() != 0 {
		t.Errorf("the status is %v", s)
	}
}

// A follower with a full disk ignores the snapshots that it is offered, so no pass waits for its copy.
func TestFullFollowerDoesNotStopCompaction(t *testing.T) {
	c := newCleaningCluster(t)
	leader, want := c.reachMidPass()
	follower := three[(slices.Index(three, leader)+1)%3]
	c.fillDisk(follower, broker.DefaultConfig().ReserveBytes/4)
	for i := range 5 {
		c.update("a=1")
		c.expectLog(15, fmt.Sprintf("%s %d:a=1", want, 40+i))
	}
	c.fillDisk(follower, 1<<40)
	c.waitFor("snapshot", func() bool { return len(c.says(follower, "snapshot installed", 0)) > 0 })
}

const (
	tableKeys  = 50
	tableBytes = tableKeys * 8 << 10
)

// newTableCluster has fast passes, small segments, and a key map for a tenth of the table.
func newTableCluster(t *testing.T) cleaningCluster {
	c := cleaningCluster{newCluster(t, 1)}
	c.Limits = limits.DefaultNode()
	c.Limits.CleanKeys, c.Limits.CleanPieceBytes = tableKeys/10, 8<<10
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) { cfg.Init, cfg.Join = i == 0, three[:i] })
	}
	c.prepareTopic(three...)
	c.setConfig("segment.bytes", "32768")
	c.writeTable()
	return c
}

func (c cleaningCluster) writeTable() {
	for i := range tableKeys {
		c.update(fmt.Sprintf("k%d=%s", i, strings.Repeat("x", tableBytes/tableKeys)))
	}
}

// expectCopies fails if a replica's files take more than so many tables and two segments.
func (c cleaningCluster) expectCopies(copies int) {
	c.t.Helper()
	for _, node := range three {
		files, size := c.segments(node, 1), 0
		for _, name := range slices.Sorted(maps.Keys(files)) {
			size += len(files[name])
		}
		if size > copies*tableBytes+2*32768 {
			c.t.Fatalf("%s has %d bytes for a table of %d", node, size, tableBytes)
		}
	}
}

func TestYoungRecordsKeepFewCopiesOnDisk(t *testing.T) {
	c := newTableCluster(t)
	c.setConfig("min.compaction.lag.ms", "8000")
	c.setConfig("max.compaction.lag.ms", "9000")
	c.setConfig("cleanup.policy", "compact")
	for i := range 80 {
		c.update("counter=1")
		c.Run(env.Second / 2)
		c.expectCopies(3)
		if waiting := int64(tableKeys+i) - c.status(three[0]).GetCleanOffset(); i > 36 && waiting > 36 {
			t.Fatalf("the records of %d s are uncleaned", waiting/2)
		}
	}
}

func TestOpenTransactionsKeepFewCopiesOnDisk(t *testing.T) {
	c := newTableCluster(t)
	c.setConfig("max.compaction.lag.ms", "1")
	c.setConfig("cleanup.policy", "compact")
	var commits []func()
	for i := range 20 {
		w := c.newTxWriter(fmt.Sprint("w", i), three...)
		q := c.updating(w.Producer, "counter=1")
		q.GetProduce().Transactor = w.transactor()
		w.ok(q)
		if commits = append(commits, func() { w.end(true) }); i >= 6 {
			commits[i-6]()
		}
		c.Run(env.Second)
		c.expectCopies(3)
	}
}

func TestBacklogOfManyKeysDoesNotGrow(t *testing.T) {
	c := newTableCluster(t)
	c.writeTable()
	c.setConfig("cleanup.policy", "compact")
	for range 100 {
		c.Run(env.Second / 10)
		c.expectCopies(2)
	}
	c.expectCopies(1)
}

func TestPassFreesNearlyFullDisks(t *testing.T) {
	c := newTableCluster(t)
	c.writeTable()
	for _, node := range three {
		c.fillDisk(node, broker.DefaultConfig().ReserveBytes*3/4)
	}
	c.setConfig("cleanup.policy", "compact")
	c.Run(10 * env.Second)
	c.expectCopies(1)
}

func TestSparseBatchesGoOnlyToTheirReaders(t *testing.T) {
	c := newCleaningCluster(t)
	c.update("a=1 b=1 c=1 d=1 b=2 e=1 b=3")
	c.setConfig("cleanup.policy", "compact")
	c.expectLog(5, "0:a=1 2:c=1 3:d=1 5:e=1 6:b=3")
	for _, want := range []struct {
		sparse   bool
		from     int64
		maxBytes int32
		ranges   string
	}{{true, 1, 0, "0-7 "}, {false, 0, 0, "0-1 2-4 5-7 "}, {false, 1, 1, "2-4 "}, {false, 3, 0, "3-4 5-7 "}} {
		answer, got := c.ok(func() *api.Request {
			q := fetch("t", want.from)
			q.ReadsSparse, q.MaxBytes = want.sparse, want.maxBytes
			return fetching(q)
		}, three...).GetFetch(), ""
		for data, rest, err := batch.Next(answer.GetBatches()); err == nil; data, rest, err = batch.Next(rest) {
			base, _ := batch.Position(data)
			got += fmt.Sprintf("%d-%d ", base, batch.End(data))
		}
		if got != want.ranges || answer.GetNextOffset() != 0 {
			t.Errorf("%+v: got %s, and next offset %d", want, got, answer.GetNextOffset())
		}
	}
}

// A cluster that may still be rolled back gets no sparse batch, from a pass or from a restore.
func TestSparseBatchesWaitForTheirLevel(t *testing.T) {
	stored := func(c cleaningCluster) []byte {
		q := fetch("t", 0)
		q.ReadsSparse = true
		return c.ok(func() *api.Request { return fetching(q) }, three...).GetFetch().GetBatches()
	}
	source := newCleaningCluster(t)
	source.update("a=1 b=1 b=2 c=1 d=1")
	source.setConfig("cleanup.policy", "compact")
	source.Run(5 * env.Second)
	c := cleaningCluster{newCluster(t, 1)}
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) { cfg.Init, cfg.Join, cfg.Level = i == 0, three[:i], api.OperationsLevel })
	}
	c.prepareTopic(three...)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.RestoreRecordsRequest{Topic: topic("t"), To: 5, Batches: stored(source)})
	}, three...)
	c.update("c=2")
	c.setConfig("max.compaction.lag.ms", "1000")
	c.setConfig("cleanup.policy", "compact")
	c.expectLog(5, "0:a=1 2:b=2 4:d=1 5:c=2")
	for data, rest, err := batch.Next(stored(c)); err == nil; data, rest, err = batch.Next(rest) {
		if batch.IsSparse(data) {
			t.Errorf("the batch up to offset %d is sparse", batch.End(data))
		}
	}
}

// The lost file has no offset that the log needs, but it has the pieces.
func TestLostPiecesAreRepaired(t *testing.T) {
	c := newCleaningCluster(t)
	c.setConfig("segment.bytes", "4096")
	node, large := three[0], "a="+strings.Repeat("x", 5000)
	c.update("a=1 " + large + " b=1")
	c.setConfig("cleanup.policy", "compact")
	c.expectLog(20, "1:"+large+" 2:b=1")
	before := c.segments(node, 1)
	c.Hosts[node].Kill()
	if !c.Hosts[node].Disk.LoseFile(c.syncedSegments(node, "1")[0]) || len(before) < 2 {
		t.Fatalf("no older file among %d", len(before))
	}
	c.startAgain(node)
	oldest := slices.Sorted(maps.Keys(before))[0]
	c.waitFor("the oldest file", func() bool { return slices.Equal(c.segments(node, 1)[oldest], before[oldest]) })
	c.expectFine()
}

func TestReplicaThatMissedAPassGetsASnapshot(t *testing.T) {
	c := newCleaningCluster(t)
	c.setConfig("delete.retention.ms", "1000")
	c.update("a=1 b=1")
	c.Run(env.Second)
	c.Hosts[three[0]].Kill()
	c.update("a b=2")
	c.setConfig("cleanup.policy", "compact")
	c.expectLog(15, "3:b=2")
	c.startAgain(three[0])
	c.Run(5 * env.Second)
	c.elect(1, three...)
	c.expectLog(1, "3:b=2")
	c.expectFine()
}

func TestDeletedPiecesLeaveTheDisk(t *testing.T) {
	c := newCleaningCluster(t)
	leader, want := c.reachMidPass()
	c.expectLog(15, want)
	c.ok(func() *api.Request { return trim("t", 40) }, three...)
	c.Run(120 * env.Second)
	if bytes := slices.Concat(slices.SortedFunc(maps.Values(c.segments(leader, 1)), slices.Compare)...); len(bytes) > 300 {
		t.Errorf("the files still have %q", bytes)
	}
}
