package broker_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/netsim"
)

// workQueue is the share of group "q" in t/0.
type workQueue struct {
	*cluster
	nodes []env.Endpoint
}

func newWorkQueue(t *testing.T, nodes ...env.Endpoint) workQueue {
	c := newCluster(t, 1, nodes...)
	c.prepareTopic(nodes...)
	q := joinWorkQueue(c, nodes...)
	q.configure("share.auto.offset.reset", "earliest")
	return q
}

func joinWorkQueue(c *cluster, nodes ...env.Endpoint) workQueue {
	q := workQueue{c, nodes}
	q.join("a")
	return q
}

func (c workQueue) must(q api.RequestBody) *api.Response {
	c.t.Helper()
	return c.ok(func() *api.Request { return api.NewRequest(q) }, c.nodes...)
}

func (c workQueue) configure(name, value string) {
	c.must(&api.AlterGroupConfigsRequest{Group: "q", Set: []*api.TopicConfig{{Name: name, Value: value}}})
}

// add produces batches with so many records.
func (c workQueue) add(counts ...int) {
	for _, n := range counts {
		c.must(&api.ProduceRequest{Topic: topic("t"), Batch: records(c.t, batch.NoProducer, make([]string, n)...)})
	}
}

func acquireFor(member string, records int32) *api.AcquireRequest {
	return &api.AcquireRequest{Group: "q", Member: member, MaxRecords: records, Sources: []*api.AcquireRequest_Source{{Topic: topic("t")}}}
}

// acquired shows each range as first-last:deliveries, or else the refusal.
func acquired(r *api.Response) string {
	var words []string
	for _, r := range r.GetFetch().GetAcquisition().GetRanges() {
		words = append(words, fmt.Sprintf("%d-%d:%d", r.First, r.Last, r.Deliveries))
	}
	for _, r := range r.GetFetch().GetAcquisition().GetRefusals() {
		words = append(words, r.Error.Code.String())
	}
	return strings.Join(words, " ")
}

func (c workQueue) expect(q *api.AcquireRequest, want string) {
	c.t.Helper()
	c.waitFor("leader", func() bool {
		for _, node := range c.nodes {
			if got := acquired(c.ask(node, api.NewRequest(q))); got == want {
				return true
			} else if !api.Code(api.Code_value[got]).Retriable() {
				c.t.Fatalf("%s gets %q, want %q", q.Member, got, want)
			}
		}
		return false
	})
}

func acknowledgeFor(member string, first, last int64, with api.Acknowledgement_Type) *api.AcknowledgeRequest {
	return &api.AcknowledgeRequest{Topic: topic("t"), Group: "q", Member: member, Acknowledgements: []*api.Acknowledgement{{First: first, Last: last, Type: with}}}
}

func (c workQueue) accept(member string, first, last int64) {
	c.t.Helper()
	c.must(acknowledgeFor(member, first, last, api.Acknowledgement_ACCEPT))
}

func (c workQueue) expectRefusal(q api.RequestBody, want api.Code) {
	c.t.Helper()
	if e := c.askUntilFinal(func() *api.Request { return api.NewRequest(q) }, c.nodes...).GetError(); e.GetCode() != want {
		c.t.Errorf("%v gets %v, want %v", q, e, want)
	}
}

func (c workQueue) expectLag(start, lag int64) {
	c.t.Helper()
	c.Run(100 * env.Millisecond)
	if got := c.must(&api.DescribeSharesRequest{Topic: topic("t")}).GetDescribeShares().Shares; len(got) != 1 || got[0].Start != start || got[0].Lag != lag {
		c.t.Fatalf("the shares are %v, want start %d and lag %d", got, start, lag)
	}
}

func TestQueueKeepsItsLimits(t *testing.T) {
	c := newWorkQueue(t, lone)
	c.configure("share.partition.max.record.locks", "100")
	c.add(10, 10, 10, 60, 20, 10, 10)
	exact, small := acquireFor("b", 3), acquireFor("c", 500)
	exact.Exact, small.MaxBytes = true, 1
	c.expect(acquireFor("a", 3), "0-9:1")
	c.expect(exact, "10-12:1")
	c.expect(small, "13-19:1")
	c.expect(acquireFor("d", 500), "20-109:1")
	c.expect(acquireFor("d", 500), "")
	c.accept("d", 20, 30)
	c.expect(acquireFor("d", 500), "110-119:1")
	c.expectRefusal(acknowledgeFor("a", 0, 10, api.Acknowledgement_ACCEPT), api.Code_INVALID_RECORD_STATE)
	c.expectRefusal(acknowledgeFor("a", 5, 4, api.Acknowledgement_ACCEPT), api.Code_INVALID_REQUEST)
	c.expectRefusal(acknowledgeFor("a", 0, 0, 7), api.Code_INVALID_REQUEST)
	c.expectRefusal(acknowledgeFor("", 0, 0, api.Acknowledgement_ACCEPT), api.Code_INVALID_REQUEST)
	c.expectRefusal(acquireFor("a", 0), api.Code_INVALID_REQUEST)
	c.expectLag(0, 119)
	c.must(trim("t", 125).GetDeleteRecords())
	c.expectLag(125, 5)
	c.expect(acquireFor("a", 3), "125-129:1")
	c.accept("b", 10, 12)
}

// Record 0 crashes each member that gets it.
func TestQueueGivesUpOnlyThePoisonRecord(t *testing.T) {
	c := newWorkQueue(t, lone)
	c.add(8)
	for _, want := range []string{"0-7:1", "0-7:2", "0-7:3", "0-3:4", "0-0:5"} {
		c.expect(acquireFor("a", 8), want)
		c.must(&api.AcknowledgeRequest{Topic: topic("t"), Group: "q", Member: "a", ReleaseRest: true})
	}
	c.expectLag(1, 7)
}

func TestQueueServesWaitersInOrder(t *testing.T) {
	c := newWorkQueue(t, lone)
	var asked []*api.Request
	for i := range 3 {
		q := acquireFor(fmt.Sprint(i), 1)
		q.Exact, q.MaxWaitMs = true, 5000
		asked = append(asked, api.NewRequest(q))
		c.post(lone, asked[i])
		c.Run(100 * env.Millisecond)
	}
	c.add(2)
	c.Run(20 * env.Millisecond)
	c.must(acknowledgeFor("0", 0, 0, api.Acknowledgement_RELEASE))
	c.Run(20 * env.Millisecond)
	for i, want := range []string{"0-0:1", "1-1:1", "0-0:2"} {
		if got := acquired(c.client.answers[asked[i].Id]); got != want {
			t.Errorf("waiter %d gets %q, want %q", i, got, want)
		}
	}
}

func TestQueueLocksNothingBelowAMinimumOfBytes(t *testing.T) {
	c := newWorkQueue(t, lone)
	q := acquireFor("a", 9)
	q.MinBytes, q.MaxWaitMs = 3000, 20_000
	waiting := api.NewRequest(q)
	c.post(lone, waiting)
	c.fill(2, lone)
	c.expect(acquireFor("b", 9), "0-1:1")
	for _, want := range []string{"", "", "2-4:1"} {
		c.fill(1, lone)
		if c.Run(200 * env.Millisecond); acquired(c.client.answers[waiting.Id]) != want {
			t.Fatalf("got %v, want %q", c.client.answers[waiting.Id], want)
		}
	}
}

func TestQueueIsQuietUntilALockExpires(t *testing.T) {
	c := joinWorkQueue(newCleaningCluster(t).cluster, three...)
	c.expect(acquireFor("a", 9), "")
	c.add(2)
	c.expect(acquireFor("a", 9), "0-1:1")
	c.Run(10 * env.Second)
	c.must(acknowledgeFor("a", 1, 1, api.Acknowledgement_RENEW))
	c.Run(env.Second)
	applied := c.Nodes[three[0]].Inspect()[1].Applied
	for range 18 {
		c.Run(env.Second)
		c.expect(acquireFor("b", 9), "")
	}
	if now := c.Nodes[three[0]].Inspect()[1].Applied; now != applied {
		t.Errorf("the idle queue has written %d entries", now-applied)
	}
	waits := acquireFor("b", 9)
	waits.MaxWaitMs = 1200
	c.expect(waits, "0-0:2")
	c.expectRefusal(acknowledgeFor("a", 0, 0, api.Acknowledgement_ACCEPT), api.Code_INVALID_RECORD_STATE)
	c.accept("a", 1, 1)
}

func TestQueueOfADeposedLeaderDeliversNothing(t *testing.T) {
	c := newWorkQueue(t, three...)
	c.elect(1, three...)
	c.add(2, 2)
	c.expect(acquireFor("a", 1), "0-1:1")
	c.accept("a", 1, 1)
	c.World.StartFault(1, netsim.Fault{Sides: netsim.Isolate("n1:1", []string{"n2:1", "n3:1"}), Cut: true})
	if got := acquired(c.ask("n1:1", api.NewRequest(acquireFor("a", 1)))); got != "LEADERSHIP_LOST" {
		t.Errorf("the leader without a majority answers %q", got)
	}
	c.expect(acquireFor("b", 9), "0-0:2 2-3:1")
}

// A sole voter steps down in a long stall, and then commits its old proposals in the same term.
func TestQueueOutlastsAStall(t *testing.T) {
	c := newWorkQueue(t, lone)
	c.add(1, 1)
	c.expect(acquireFor("a", 1), "0-0:1")
	c.post(lone, api.NewRequest(acquireFor("a", 1)))
	c.stallMetaLeader(lone, 3*broker.DefaultConfig().StallTicks)
	c.expect(acquireFor("b", 9), "0-1:2")
}

func TestQueueSkipsMarkersAndAbortedRecords(t *testing.T) {
	c := newWorkQueue(t, lone)
	w := c.newTxWriter("w", lone)
	w.write("aborted")
	w.end(false)
	w.write("committed")
	c.expect(acquireFor("a", 9), "0-0:1 2-2:1")
	c.configure("share.isolation.level", "read_committed")
	c.must(&api.AcknowledgeRequest{Topic: topic("t"), Group: "q", Member: "a", ReleaseRest: true})
	c.expect(acquireFor("a", 9), "")
	w.end(true)
	w.write("aborted")
	w.end(false)
	c.expect(acquireFor("a", 9), "2-2:2")
	c.accept("a", 2, 2)
	c.expectLag(6, 0)
}

func TestQueueSkipsCompactedRecords(t *testing.T) {
	log := newCleaningCluster(t)
	c := joinWorkQueue(log.cluster, three...)
	c.expect(acquireFor("a", 9), "")
	log.update("a=1 b=1")
	c.expect(acquireFor("a", 9), "0-1:1")
	c.must(acknowledgeFor("a", 0, 0, api.Acknowledgement_RELEASE))
	log.update("a=2")
	log.update("a=3 b=3")
	c.setConfig("cleanup.policy", "compact")
	log.expectLog(5, "3:a=3 4:b=3")
	c.expect(acquireFor("b", 9), "3-4:1")
	c.accept("a", 1, 1)
	c.expectLag(3, 2)
}

func TestQueueIgnoresLateResetsAndDeletions(t *testing.T) {
	c := newWorkQueue(t, lone)
	c.add(5)
	reset := &api.AlterShareRequest{Topic: topic("t"), Group: "q", Epoch: 1, Next: 4, Ranges: []*api.ShareRange{{First: 1, Last: 1, Deliveries: 1}}}
	deletion := &api.AlterShareRequest{Topic: topic("t"), Group: "q", Epoch: 2, Delete: true}
	c.must(reset)
	c.expect(acquireFor("a", 9), "1-1:2 4-4:1")
	c.must(deletion)
	c.configure("share.auto.offset.reset", "by_duration:P36500D")
	c.expect(acquireFor("a", 9), "0-4:1")
	c.accept("a", 0, 4)
	c.must(reset)
	c.must(deletion)
	c.expectLag(5, 0)
}

// join adds a member, and returns the function that removes it and deletes the group.
func (c workQueue) join(member string) (deleteGroup func()) {
	c.must(&api.MetadataRequest{Topics: []*api.TopicRef{topic(api.GroupsTopic)}})
	beat := &api.ConsumerBeatRequest{Shard: topic(api.GroupsTopic), Group: "q", Share: true, Member: &api.KafkaMember{Id: member}, Names: &api.ConsumerBeatRequest_Names{Topics: []string{"t"}}}
	c.must(beat)
	c.Run(5 * env.Second)
	return func() {
		beat.Member.Generation = -1
		c.must(beat)
		c.must(&api.DeleteGroupRequest{Shard: topic(api.GroupsTopic), Group: "q"})
	}
}

func TestQueueBeginsOnlyWhereItsGroupListsIt(t *testing.T) {
	c := workQueue{newCluster(t, 1, lone), []env.Endpoint{lone}}
	c.prepareTopic(lone)
	unlisted := acquireFor("a", 9)
	unlisted.Group = "other"
	c.expect(unlisted, "NOT_READY") // there is no coordinator yet
	c.join("a")
	c.expect(unlisted, "NOT_READY")
	c.expect(acquireFor("a", 9), "")
	c.expectLag(0, 0)
}

func TestQueueOfADeletedGroupStaysDeleted(t *testing.T) {
	c := newWorkQueue(t, three...)
	c.add(2)
	deleteGroup := c.join("a")
	c.expect(acquireFor("a", 9), "0-1:1")
	deleteGroup()
	c.expect(acquireFor("a", 9), "NOT_READY")
	c.join("new")
	c.expect(acquireFor("new", 9), "0-1:1")
}

func TestQueueOutlastsTheRebuildOfItsLog(t *testing.T) {
	log := newCleaningCluster(t)
	c := joinWorkQueue(log.cluster, three...)
	log.fillTable()
	c.expect(acquireFor("a", 9), "")
	c.add(3)
	c.expect(acquireFor("a", 9), "180-182:1")
	c.accept("a", 181, 181)
	c.Run(env.Second)
	c.killThree()
	c.damageDrawn(prng.New(1))
	if !c.recoverFrom(survivor).Partitions[0].Log.Rebuilt {
		t.Fatal("the log was not rebuilt: the test shows nothing")
	}
	c.nodes = []env.Endpoint{survivor}
	c.expectLag(180, 2)
	c.expect(acquireFor("b", 9), "180-180:1 182-182:1")
}

func TestQueueLeavesMostOfTheReserve(t *testing.T) {
	c := newWorkQueue(t, lone)
	c.add(1, 1)
	c.fillDisk(lone, broker.DefaultConfig().ReserveBytes-1)
	c.expect(acquireFor("a", 1), "0-0:1")
	c.fillDisk(lone, broker.DefaultConfig().ReserveBytes/3*2)
	c.expect(acquireFor("a", 1), "STORAGE_FULL")
	c.accept("a", 0, 0)
}

func TestQueueWaitsForItsLevel(t *testing.T) {
	c := workQueue{newCluster(t, 1), []env.Endpoint{lone}}
	c.Start(lone, func(cfg *broker.Config) { cfg.Init, cfg.Level = true, api.ShareLevel-1 })
	c.prepareTopic(lone)
	c.expect(acquireFor("a", 1), "INVALID_REQUEST")
	c.expectRefusal(&api.AlterShareRequest{Topic: topic("t"), Group: "q"}, api.Code_INVALID_REQUEST)
}
