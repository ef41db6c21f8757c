package nodetest

import (
	"bytes"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/memory"
)

const lone env.Endpoint = "n1:1"

// maxReadingBytes is the share of the default memory that fetches may reserve for disk reads.
var maxReadingBytes = memory.Divide(memory.DefaultBytes).Fetches

// readings returns the memory that fetches have reserved, and how many fetches wait for more.
func readings(n *broker.Node) (bytes, waiting int) {
	v := n.Memory()
	return v.FetchBytes, v.WaitingFetches
}

// newColdCluster returns a cluster of one node. The node has restarted after it took the records,
// so most of them are on its disk but not in its memory. The topic "t" has 80 batches of 60 kB, in
// segments of 2 MiB. The last record of the first segment has the time stamp 1000.
func newColdCluster(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, 1, lone)
	c.askUntilFinal(func() *api.Request {
		q := createTopic("t", 1)
		q.GetCreateTopic().SegmentBytes = 2 << 20
		return q
	}, lone)
	const late = 33
	for i := range 80 {
		r := batch.Record{Value: []byte(strings.Repeat("x", 60_000))}
		if i == late {
			r.Timestamp = 1000
		}
		data, err := batch.Encode([]batch.Record{r}, batch.NoProducer, batch.Plain{})
		if err != nil {
			t.Fatal(err)
		}
		c.ok(func() *api.Request { return produce("t", 0, data) }, lone)
	}
	c.Hosts[lone].Kill()
	c.Start(lone, func(*broker.Config) {})
	c.ok(func() *api.Request { return fetching(fetch("t", 79)) }, lone)
	return c
}

// send sends a request to the node, and returns the request's id.
func (c *cluster) send(q *api.Request) uint64 {
	c.client.last++
	q.Id = c.client.last
	c.client.network.Send(lone, &api.Message{Body: &api.Message_Request{Request: q}})
	return q.Id
}

// A topic is deleted while a fetch reads its file piece by piece. The missing file does not count
// as damage of the disk.
func TestReadOfDeletedTopic(t *testing.T) {
	old := fetch("t", 33)
	old.MaxBytes = 1
	for name, read := range map[string]*api.Request{
		"fetch": fetching(old),
		"list offsets": {Body: &api.Request_ListOffsets{ListOffsets: &api.ListOffsetsRequest{
			Topic: topic("t"), Spec: api.OffsetSpec_AT_TIME, Time: 1000,
		}}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newColdCluster(t)
			c.send(api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")}))
			id := c.send(read)
			c.Run(env.Second)
			if code := c.client.answers[id].GetError().GetCode(); code != api.Code_NOT_LEADER || c.Failed[lone] != nil {
				t.Errorf("it is answered %v; the node failed: %v", c.client.answers[id], c.Failed[lone])
			}
		})
	}
}

// A fetch's MaxWaitMs expires during its disk read, and DeleteRecords removes the records at the
// same time. The fetch must get exactly one answer, OFFSET_OUT_OF_RANGE. (The test's client panics
// on a second answer.)
func TestFetchIsAnsweredOnce(t *testing.T) {
	c := newColdCluster(t)
	c.send(trim("t", 79))
	q := fetch("t", 33)
	q.MaxBytes, q.MinBytes, q.MaxWaitMs = 2, 2, 1
	id := c.send(fetching(q))
	c.Run(env.Second)
	if code := c.client.answers[id].GetError().GetCode(); code != api.Code_OFFSET_OUT_OF_RANGE || c.Failed[lone] != nil {
		t.Errorf("it is answered %.200v; the node failed: %v", c.client.answers[id], c.Failed[lone])
	}
}

// A fetch is answered immediately if the log has MinBytes from the requested offset on. The answer
// may still be smaller than that, because the segment ends or the next batch does not fit into
// MaxBytes.
func TestLeastBytesAreThere(t *testing.T) {
	c := newCluster(t, 1, lone)
	c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, lone)
	c.fill(1500, lone)
	for offset := range int64(16) { // offsets up to the end of the first segment
		for _, limit := range []int32{0, 8000} {
			q := fetch("t", offset)
			q.MinBytes, q.MaxBytes, q.MaxWaitMs = 8000, limit, 5000
			begun := c.World.Agenda.Now()
			r := c.ask(lone, fetching(q))
			if took := c.World.Agenda.Now() - begun; len(r.GetFetch().GetBatches()) == 0 || took > env.Second {
				t.Errorf("from %d, %d bytes at most: %d bytes after %d ms", offset, limit, len(r.GetFetch().GetBatches()), took/env.Millisecond)
			}
		}
	}
}

// A fetch with a large MinBytes is answered once that many bytes are produced. While it waits, it
// must not reread the log after every produce; the test would see that as allocated memory.
func TestLeastBytesAreWaitedFor(t *testing.T) {
	const least = 400_000
	c := newCluster(t, 1, lone)
	c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, lone)
	c.fill(1, lone)
	q := fetch("t", 0)
	q.MinBytes, q.MaxWaitMs = least, 30_000
	id := c.send(fetching(q))
	c.Run(env.Millisecond)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	c.fill(360, lone)
	runtime.ReadMemStats(&after)
	if r := c.client.answers[id]; r != nil {
		t.Fatalf("it is answered with %d bytes", len(r.GetFetch().GetBatches()))
	}
	if used := after.TotalAlloc - before.TotalAlloc; used > 30<<20 {
		t.Errorf("%d MiB are allocated while %d bytes are produced", used>>20, least)
	}
	c.fill(20, lone)
	if got := len(c.client.answers[id].GetFetch().GetBatches()); got < least {
		t.Errorf("it is answered with %d bytes, and waits for %d", got, least)
	}
}

// Of 80 concurrent fetches from the disk, many must queue, so that the node stays within its memory
// limit. Each still gets its records. A fetch of the newest record bypasses the queue.
func TestFetchesOfOldRecordsTakeTurns(t *testing.T) {
	c := newColdCluster(t)
	ok := func(id uint64) bool { return len(c.client.answers[id].GetFetch().GetBatches()) > 0 }
	var old []uint64
	for i := range 80 {
		old = append(old, c.send(fetching(fetch("t", int64(i%30)))))
	}
	newest := fetch("t", 80)
	newest.MaxWaitMs = 10_000
	last := c.send(fetching(newest))
	c.send(produce("t", 0, records(t, batch.NoProducer, "x")))
	most, mostWaiting := 0, 0
	c.World.Run(c.World.Agenda.Now()+10*env.Second, func() bool {
		bytes, waiting := readings(c.Nodes[lone])
		most, mostWaiting = max(most, bytes), max(mostWaiting, waiting)
		return ok(last)
	})
	if _, waiting := readings(c.Nodes[lone]); !ok(last) || waiting == 0 {
		t.Errorf("the newest record is answered (%v) when %d wait", ok(last), waiting)
	}
	c.Run(10 * env.Second)
	if most > maxReadingBytes || mostWaiting < 40 {
		t.Errorf("%d bytes are read at a time, and %d wait at most", most, mostWaiting)
	}
	for i, id := range old {
		if !ok(id) {
			t.Errorf("fetch %d is answered %v", i, c.client.answers[id])
		}
	}
}

// The node does not read records for the fetches of a client that is gone.
func TestFetchesOfWhoIsGone(t *testing.T) {
	c := newColdCluster(t)
	for range 80 {
		c.send(fetching(fetch("t", 0)))
	}
	c.World.Run(c.World.Agenda.Now()+env.Second, func() bool {
		_, waiting := readings(c.Nodes[lone])
		return waiting >= 40
	})
	c.home.Kill()
	c.Run(env.Millisecond)
	if _, waiting := readings(c.Nodes[lone]); waiting != 0 {
		t.Errorf("%d wait", waiting)
	}
	c.Run(10 * env.Second)
	if bytes, _ := readings(c.Nodes[lone]); bytes != 0 {
		t.Errorf("%d bytes are taken for ever", bytes)
	}
}

// An idle log drops its records from memory, and fetches read them from the disk. These reads keep
// to the node's limit of memory, too.
func TestFetchesOfAnIdleLogTakeTurns(t *testing.T) {
	c := newCluster(t, 62, lone)
	c.prepareTopic(lone)
	c.fill(250, lone)
	c.Run(130 * env.Second)
	var ids []uint64
	for range 200 {
		ids = append(ids, c.send(fetching(fetch("t", 0))))
	}
	most := 0
	c.World.Run(c.World.Agenda.Now()+10*env.Second, func() bool {
		bytes, _ := readings(c.Nodes[lone])
		most = max(most, bytes)
		return false
	})
	for _, id := range ids {
		if len(c.client.answers[id].GetFetch().GetBatches()) == 0 {
			t.Fatal("unanswered")
		}
	}
	if most > maxReadingBytes {
		t.Errorf("%d MiB are read at a time", most>>20)
	}
}

// Large batches are not kept in memory, so even consumers at the end of the log read them from the
// disk. 200 fetches of one new 7 MiB batch must all succeed within the node's memory limit.
func TestReadersOfLargeBatchesTakeTurns(t *testing.T) {
	c := newCluster(t, 1, lone)
	c.askUntilFinal(func() *api.Request {
		q := createTopic("t", 1)
		q.GetCreateTopic().Configs = []*api.TopicConfig{{Name: "max.message.bytes", Value: "8388608"}}
		return q
	}, lone)
	c.fill(1, lone)
	var ids []uint64
	for range 200 {
		q := fetch("t", 1)
		q.MaxWaitMs = 20_000
		ids = append(ids, c.send(fetching(q)))
	}
	c.Run(100 * env.Millisecond)
	c.send(produce("t", 0, records(t, batch.NoProducer, strings.Repeat("x", 7<<20))))
	most, mostWaiting := 0, 0
	c.World.Run(c.World.Agenda.Now()+5*env.Second, func() bool {
		bytes, waiting := readings(c.Nodes[lone])
		most, mostWaiting = max(most, bytes), max(mostWaiting, waiting)
		return false
	})
	answered := 0
	for _, id := range ids {
		if len(c.client.answers[id].GetFetch().GetBatches()) > 0 {
			answered++
		}
	}
	if answered != len(ids) {
		t.Errorf("%d of %d are answered", answered, len(ids))
	}
	if most > maxReadingBytes {
		t.Errorf("%d MiB are read at a time, and %d wait at most", most>>20, mostWaiting)
	}
}

// In these tests each node's rack is its address. The reader is in the rack of near.
const far, near, third env.Endpoint = "n1:1", "n2:1", "n3:1"

// newZonedCluster returns three nodes, of which far leads the quiescent partition t/0 with 60 records.
func newZonedCluster(t *testing.T, level api.Level) *cluster {
	c := newCluster(t, 1)
	for _, name := range three {
		c.Start(name, func(cfg *broker.Config) {
			cfg.Rack, cfg.Level, cfg.QuiesceFrom = string(name), level, 1
			if cfg.Init = name == far; !cfg.Init {
				cfg.Join = three[:1]
			}
		})
	}
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.fill(60, far)
	c.Run(5 * env.Second)
	return c
}

func awaitingIn(rack env.Endpoint, offset int64, waitMillis int32) *api.Request {
	at := []*api.AwaitRecordsRequest_Position{{Topic: topic("t"), Offset: offset}}
	return api.NewRequest(&api.AwaitRecordsRequest{Positions: at, MaxWaitMs: waitMillis, AnyReplica: true, Rack: string(rack)})
}

func fetchingAnywhere(offset int64) *api.Request {
	return fetching(&api.FetchRequest{Topic: topic("t"), Offset: offset, AnyReplica: true})
}

// preferred returns the node to which the leader sends a reader, or 0.
func (c *cluster) preferred(rack env.Endpoint, offset int64) uint64 {
	return c.ask(far, awaitingIn(rack, offset, 0)).GetAwaitRecords().GetLogs()[0].GetPreferredNode()
}

// expectSentBack checks that near refuses a reader and names the leader, and that the leader keeps the reader.
func (c *cluster) expectSentBack() {
	c.t.Helper()
	if e := c.ask(near, fetchingAnywhere(0)).GetError(); !e.GetCode().Retriable() || e.GetLeaderId() != 1 {
		c.t.Errorf("the follower's error is %v, with the leader %d", e, e.GetLeaderId())
	}
	c.Run(env.Millisecond)
	if node := c.preferred(near, 0); node != 0 {
		c.t.Errorf("the leader returns the reader to node %d", node)
	}
}

func TestLeaderNamesTheReplicaInTheRack(t *testing.T) {
	c := newZonedCluster(t, api.SettingsLevel)
	c.ok(func() *api.Request { return trim("t", 10) }, far)
	for _, test := range []struct {
		rack   env.Endpoint
		offset int64
		want   uint64
	}{{near, 10, c.nodeAt(near, far)}, {third, 60, c.nodeAt(third, far)}, {near, 9, 0}, {near, 61, 0}, {far, 10, 0}, {"other", 10, 0}, {"", 10, 0}} {
		if got := c.preferred(test.rack, test.offset); got != test.want {
			t.Errorf("%+v: the reader is sent to node %d", test, got)
		}
	}
	if c.ask(far, awaitingIn(near, 60, 20_000)) == nil {
		t.Error("the leader lets a reader wait that it could send on")
	}
}

// Kafka's metadata does not list the last follower of a partition with a spare.
func TestNoReaderIsSentToTheSpare(t *testing.T) {
	c := newZonedCluster(t, api.SettingsLevel)
	c.ok(func() *api.Request { return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")}) }, far)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: 2, Spare: true})
	}, far)
	c.elect(1, three...)
	c.Run(2 * env.Second)
	followers := slices.DeleteFunc(c.partition(far).GetReplicas(), func(r *api.ReplicaInfo) bool { return r.Node == 1 })
	if a, b := c.preferred(near, 0), c.preferred(third, 0); len(followers) != 2 || min(a, b) != 0 || max(a, b) != followers[0].Node {
		t.Errorf("readers are sent to the nodes %d and %d; the followers are %v", a, b, followers)
	}
}

func TestFollowersWaitForTheLevel(t *testing.T) {
	c := newZonedCluster(t, api.SettingsLevel-1)
	if e, node := c.ask(near, fetchingAnywhere(0)).GetError(), c.preferred(near, 0); e.GetCode() != api.Code_NOT_LEADER || node != 0 {
		t.Errorf("the follower answers %v, and the leader names node %d", e, node)
	}
}

func TestFollowerReadsCanBeTurnedOff(t *testing.T) {
	c := newZonedCluster(t, api.ShareLevel)
	c.ok(func() *api.Request { return fetchingAnywhere(0) }, near)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: "replica.selector.class"}}})
	}, far)
	c.Run(env.Second)
	c.expectSentBack()
}

// A follower's disk is late with a change that the leader has acknowledged.
func TestLaggingFollowerAnswersLikeTheLeader(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*cluster)
		offset int64
		want   api.Code
	}{
		"new records":     {func(c *cluster) { c.fill(2, far) }, 61, api.Code_OK},
		"beyond the end":  {func(c *cluster) { c.fill(2, far) }, 63, api.Code_OFFSET_OUT_OF_RANGE},
		"deleted records": {func(c *cluster) { c.ask(far, trim("t", 10)) }, 9, api.Code_OFFSET_OUT_OF_RANGE},
		"new topic": {func(c *cluster) {
			c.ok(func() *api.Request { return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")}) }, far)
			c.ok(func() *api.Request { return createTopic("t", 1) }, far)
		}, 0, api.Code_NOT_LEADER},
	} {
		c := newZonedCluster(t, api.SettingsLevel)
		c.Hosts[near].Disk.Stall(c.World.Agenda.Now() + 150*env.Millisecond)
		test.change(c)
		r := c.ask(near, fetchingAnywhere(test.offset))
		if r.GetError().GetCode() != test.want || test.want == api.Code_OK && len(r.GetFetch().GetBatches()) == 0 {
			t.Errorf("%s: error %v and %d bytes, want %v", name, r.GetError(), len(r.GetFetch().GetBatches()), test.want)
		}
	}
}

func TestReaderAtAFollowerCostsNothingAndWakesAtOnce(t *testing.T) {
	c := newZonedCluster(t, api.SettingsLevel)
	c.preferred(near, 60)
	c.allowOnlyHeartbeats(c.terms(far))
	for range 10 {
		c.ask(near, awaitingIn(near, 60, 500))
	}
	c.sent = nil
	for offset := int64(60); offset < 70; offset++ {
		q := awaitingIn(near, offset, 5_000)
		c.post(near, q)
		c.Run(170 * env.Millisecond)
		early := c.client.answers[q.Id]
		c.fill(1, far)
		if c.Run(20 * env.Millisecond); early != nil || c.client.answers[q.Id] == nil {
			t.Fatalf("offset %d: the answer is %v before the record, and %v after it", offset, early, c.client.answers[q.Id])
		}
	}
	got := len(c.ask(near, fetchingAnywhere(60)).GetFetch().GetBatches())
	if counted := c.Nodes[near].Topics()[0].FollowerBytes; got == 0 || counted != uint64(got) {
		t.Errorf("the follower has served %d bytes, and counts %d", got, counted)
	}
}

func TestImpairedFollowerSendsItsReadersBack(t *testing.T) {
	cut, mute, deaf := isolation(near, far, third), isolation(near, far, third), isolation(near, far, third)
	mute.OneWay, deaf.OneWay = true, true
	slices.Reverse(deaf.Sides)
	for name, impair := range map[string]func(*cluster){
		"cut off":    func(c *cluster) { c.World.StartFault(1, cut) },
		"one way":    func(c *cluster) { c.World.StartFault(1, mute) },
		"other way":  func(c *cluster) { c.World.StartFault(1, deaf) },
		"disk hangs": func(c *cluster) { c.Hosts[near].Disk.Stall(c.World.Agenda.Now() + 60*env.Second) },
		"removed": func(c *cluster) {
			c.Start("n4:1", func(cfg *broker.Config) { cfg.Join, cfg.Rack = three, "other" })
			c.waitFor("fourth node", func() bool { return len(c.metadata(far).GetNodes()) == 4 })
			c.move(c.nodeAt(near, far), 4, three...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, q := newZonedCluster(t, api.SettingsLevel), awaitingIn(near, 60, 20_000)
			c.post(near, q)
			impair(c)
			c.fill(1, far)
			if c.Run(1500 * env.Millisecond); c.client.answers[q.Id] == nil {
				t.Error("the reader still waits")
			}
			c.expectSentBack()
		})
	}
}

// The leader cannot see that a follower's old segments are unreadable.
func TestDamagedFollowerGetsNoReadersForAWhile(t *testing.T) {
	c := newZonedCluster(t, api.SettingsLevel)
	c.Run(70 * env.Second) // the caches are dropped
	c.Hosts[near].Disk.FailReads(100)
	c.expectSentBack()
	c.Hosts[near].Disk.FailReads(0)
	c.waitFor("reader for the follower", func() bool { return c.preferred(near, 0) != 0 })
	c.ok(func() *api.Request { return fetchingAnywhere(0) }, near)
}

// The reader pauses for a minute before each fetch. It must not be passed back and forth forever.
func TestSlowReaderOfADamagedFollowerIsServed(t *testing.T) {
	c := newZonedCluster(t, api.SettingsLevel)
	c.Run(70 * env.Second) // the caches are dropped
	c.Hosts[near].Disk.FailReads(100)
	for round := range 2 {
		if e := c.ask(near, fetchingAnywhere(0)).GetError(); e == nil {
			t.Fatal("the follower serves the reader: the test shows nothing")
		}
		c.Run(60 * env.Second)
		if c.preferred(third, 0) == 0 {
			t.Errorf("round %d: the leader keeps a reader of another rack", round)
		}
		c.Run(10 * env.Second)
		for reader := range 2 {
			if node := c.preferred(near, 0); node != 0 {
				t.Errorf("round %d: the leader returns reader %d to node %d", round, reader, node)
			}
		}
		c.Run(60 * env.Second)
		if c.preferred(near, 0) == 0 {
			t.Errorf("round %d: the leader never tries the follower again", round)
		}
	}
}

// A paused follower does not know that a recovery has left it out.
func TestFollowerFromBeforeARecoveryServesNothing(t *testing.T) {
	c, _ := growing(t, 1, 2, 3)
	c.elect(2, three...)
	c.Hosts["n1:1"].Pause()
	c.takeOver(three[1:]...)
	c.fill(1, three[1:]...)
	q := fetchingAnywhere(0)
	c.post("n1:1", q)
	c.Hosts["n1:1"].Resume()
	if c.Run(2 * env.Second); c.client.answers[q.Id].GetError().GetCode() != api.Code_NOT_LEADER {
		t.Errorf("the old follower answers %v", c.client.answers[q.Id])
	}
}

func TestLaggingFollowerServesNoCompactedValue(t *testing.T) {
	c := newCleaningCluster(t)
	c.elect(1, three...)
	c.setConfig("cleanup.policy", "compact")
	c.update("k=deleted")
	c.Run(env.Second)
	servesValue := func(node env.Endpoint) bool {
		return bytes.Contains(c.ask(node, fetchingAnywhere(0)).GetFetch().GetBatches(), []byte("deleted"))
	}
	if !servesValue(near) {
		t.Fatal("the follower lacks the value: the test shows nothing")
	}
	c.World.StartFault(1, isolation(near, far, third))
	c.Hosts[near].Pause()
	c.update("k other=1")
	c.waitFor("pass", func() bool { return !servesValue(far) })
	if c.Hosts[near].Resume(); servesValue(near) {
		t.Error("the follower serves a value that compaction has removed")
	}
}

func TestSearchByTimeReadsASegmentOnce(t *testing.T) {
	c := newCluster(t, 64, "n1:1")
	c.prepareTopic("n1:1")
	c.setConfig("segment.bytes", "1073741824")
	c.Run(env.Second)
	for _, time := range []api.Milliseconds{10, 20, 50, 30, 40, 60, 70, 80} {
		data, _ := batch.Encode([]batch.Record{{Timestamp: time, Value: make([]byte, 600<<10)}}, batch.NoProducer, batch.Plain{})
		c.ok(func() *api.Request { return produce("t", 0, data) }, "n1:1")
	}
	seen := c.watchReads("n1:1")
	c.Run(env.Second)
	loadsFor := func(time, want int64) int {
		seen.groups = nil
		q := &api.ListOffsetsRequest{Topic: topic("t"), Spec: api.OffsetSpec_AT_TIME, Time: time}
		if got := c.ok(func() *api.Request { return api.NewRequest(q) }, "n1:1").GetListOffsets().GetOffset(); got != want {
			t.Errorf("time %d is at offset %d, want %d", time, got, want)
		}
		return len(seen.groups)
	}
	first := loadsFor(70, 6)
	if later := max(loadsFor(70, 6), loadsFor(60, 5), loadsFor(35, 2)); later > first/3 {
		t.Errorf("the first search takes %d loads, and a later one %d", first, later)
	}
}
