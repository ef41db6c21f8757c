package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/testcluster"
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

// A leader steps down in a long stall, and then commits its old proposals in the same term.
func TestQueueOutlastsAStall(t *testing.T) {
	c := newWorkQueue(t, three...)
	c.elect(1, three...)
	c.add(1, 1)
	c.expect(acquireFor("a", 1), "0-0:1")
	c.post("n1:1", api.NewRequest(acquireFor("a", 1)))
	c.freezeLeader("n1:1")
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

func TestShareGroupSizeIsASetting(t *testing.T) {
	c := newWorkQueue(t, three...)
	limit := func(members string) {
		c.must(&api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: "group.share.max.size", Value: members}}})
		c.Run(env.Second)
	}
	beat := func(group, member string, epoch int32) *api.ConsumerBeatRequest {
		return &api.ConsumerBeatRequest{
			Shard: topic(api.GroupsTopic), Group: group, Share: group == "q", Member: &api.KafkaMember{Id: member, Generation: epoch},
			Names: &api.ConsumerBeatRequest_Names{Topics: []string{"t"}},
		}
	}
	limit("2")
	epoch := c.must(beat("q", "b", 0)).GetConsumerBeat().GetEpoch()
	c.expectRefusal(beat("q", "c", 0), api.Code_GROUPS_FULL)

	limit("1") // the group keeps its members, and they may join again
	c.must(beat("q", "b", epoch))
	c.must(beat("q", "a", 0))
	c.must(beat("q", "a", -1))
	c.expectRefusal(beat("q", "c", 0), api.Code_GROUPS_FULL)
	c.must(beat("q", "b", -1))
	c.must(beat("q", "c", 0))

	c.must(beat("consumers", "x", 0))
	c.must(beat("consumers", "y", 0))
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

func TestQueueRefusesRangesThatUndoWork(t *testing.T) {
	c := newWorkQueue(t, lone)
	c.add(6)
	upTo := func(next, first, last int64) *api.AlterShareRequest {
		return &api.AlterShareRequest{Topic: topic("t"), Group: "q", Next: next, Ranges: []*api.ShareRange{{First: first, Last: last, Deliveries: 1}}}
	}
	c.must(upTo(5, 1, 3))
	c.must(upTo(5, 1, 3))
	c.expect(acquireFor("a", 9), "1-3:2 5-5:1")
	c.expectRefusal(upTo(5, 1, 3), api.Code_GROUP_NOT_EMPTY)
	c.accept("a", 2, 2)
	c.accept("a", 5, 5)
	c.must(&api.AcknowledgeRequest{Topic: topic("t"), Group: "q", Member: "a", ReleaseRest: true})
	c.expectRefusal(upTo(6, 1, 3), api.Code_GROUP_NOT_EMPTY)
	c.expectRefusal(upTo(5, 3, 3), api.Code_GROUP_NOT_EMPTY)
	c.must(upTo(6, 3, 3))
	c.expectLag(3, 1)
}

// shareAdmin has the share group g, which starts at 0 in more partitions than a coordinator asks at once.
type shareAdmin struct {
	*cluster
	partitions []*api.GroupPartition
}

func newShareAdmin(t *testing.T) *shareAdmin {
	a := &shareAdmin{cluster: newGroupCluster(t, 1, 40)}
	id := a.id("t")
	for n := range int32(40) {
		a.partitions = append(a.partitions, &api.GroupPartition{TopicId: id, Partition: n})
	}
	a.ok(a.resetting, three...)
	return a
}

func (a *shareAdmin) resetting() *api.Request {
	q := &api.ResetOffsetsRequest{Shard: topic(api.GroupsTopic), Group: "g", Share: true}
	for _, p := range a.partitions {
		q.Offsets = append(q.Offsets, &api.GroupOffset{Partition: p})
	}
	return api.NewRequest(q)
}

func (a *shareAdmin) joining() *api.Request {
	return api.NewRequest(&api.ConsumerBeatRequest{
		Shard: topic(api.GroupsTopic), Group: "g", Share: true, Member: &api.KafkaMember{Id: "m"},
		Names: &api.ConsumerBeatRequest_Names{Topics: []string{"t"}},
	})
}

func (a *shareAdmin) deleting() *api.Request {
	return api.NewRequest(&api.DeleteGroupRequest{Shard: topic(api.GroupsTopic), Group: "g"})
}

// count returns how many partitions have a share, or do not answer.
func (a *shareAdmin) count() int {
	offsets := a.ok(func() *api.Request {
		return api.NewRequest(&api.FetchOffsetsRequest{Shard: topic(api.GroupsTopic), Group: "g", Share: true, Partitions: a.partitions})
	}, three...).GetFetchOffsets().GetOffsets()
	return len(slices.DeleteFunc(offsets, func(o *api.GroupOffset) bool { return o.Offset < 0 && !o.Unavailable }))
}

// expect sends a request to all nodes, and returns the one that answers with a code.
func (a *shareAdmin) expect(code api.Code, q func() *api.Request) env.Endpoint {
	a.t.Helper()
	i := slices.IndexFunc(three, func(node env.Endpoint) bool { return a.ask(node, q()).GetError().GetCode() == code })
	if i < 0 {
		a.t.Fatalf("no node answers %v", code)
	}
	return three[i]
}

// drop loses the answers of a kind between nodes.
func (a *shareAdmin) drop(lost func(*api.Response) bool) {
	a.Intercept = func(answer *testcluster.Answer) {
		if lost(answer.Response) {
			answer.Response = nil
		}
	}
}

func TestNextCoordinatorFinishesTheDeletionOfShares(t *testing.T) {
	a := newShareAdmin(t)
	var late *api.AlterShareRequest
	a.sent = func(_, _ env.Endpoint, m *api.Message) {
		if q := m.GetRequest().GetAlterShare(); q.GetDelete() {
			late = q
		}
	}
	a.drop(func(r *api.Response) bool { return r.GetAlterShare() != nil })
	coordinator := a.expect(api.Code_TIMED_OUT, a.deleting)
	a.expect(api.Code_COORDINATOR_UNAVAILABLE, a.joining)
	a.Host(coordinator).Kill()
	a.Intercept = nil
	a.Start(coordinator, func(*broker.Config) {})
	a.waitFor("the end of the group", func() bool {
		return a.askUntilFinal(describing, three...).GetError().GetCode() == api.Code_UNKNOWN_GROUP
	})
	if n := a.count(); n != 0 {
		t.Fatalf("%d shares are left", n)
	}

	a.ok(a.resetting, three...)
	a.ok(func() *api.Request { return api.NewRequest(late) }, three...)
	if n := a.count(); n != len(a.partitions) {
		t.Errorf("after a late deletion, the new group has %d shares", n)
	}
}

func TestSilentPartitionLeavesTheShareGroupUsable(t *testing.T) {
	a := newShareAdmin(t)
	a.drop(func(r *api.Response) bool { return r.GetDescribeShares() != nil })
	a.expect(api.Code_COORDINATOR_UNAVAILABLE, a.deleting)
	if told := a.ok(a.joining, three...).GetConsumerBeat(); len(told.GetKeeps()) != len(a.partitions) {
		t.Fatalf("the member is told %v", told)
	}
	a.Intercept = nil
	a.expect(api.Code_GROUP_NOT_EMPTY, a.deleting)
	a.Run(50 * env.Second) // its session ends
	a.ok(a.deleting, three...)
}

func TestDeletedTopicEndsAResetOfShares(t *testing.T) {
	a := newShareAdmin(t)
	a.drop(func(r *api.Response) bool { return r.GetAlterShare() != nil })
	a.expect(api.Code_TIMED_OUT, a.resetting)
	a.ok(func() *api.Request { return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")}) }, three...)
	a.ok(a.deleting, three...)
}

// A recovery of the shard leaves such shares.
func TestUnlistedShareKeepsItsProgress(t *testing.T) {
	a := newShareAdmin(t)
	a.fill(1, three...)
	a.ok(a.deleting, three...)
	a.ok(func() *api.Request {
		return api.NewRequest(&api.AlterShareRequest{Topic: topic("t"), Group: "g", Next: 1})
	}, three...)
	all := a.partitions
	a.partitions = all[1:2]
	a.ok(a.resetting, three...)
	a.partitions = all
	a.waitFor("all partitions", func() bool { return len(a.ok(a.joining, three...).GetConsumerBeat().GetKeeps()) == len(all) })
	first := a.ok(func() *api.Request { return api.NewRequest(&api.DescribeSharesRequest{Topic: topic("t")}) }, three...)
	if n := a.count(); n != len(all) || first.GetDescribeShares().GetShares()[0].GetStart() != 1 {
		t.Errorf("there are %d shares, and the first is %v", n, first)
	}
}

// newBlockedQueue adds the partition t/1, which has a record, and no room for a share of the group.
func newBlockedQueue(t *testing.T) (c workQueue, deleteGroup func()) {
	c = newWorkQueue(t, lone)
	c.configure("share.auto.offset.reset", "latest")
	c.Run(50 * env.Second) // the member's session ends
	c.must(&api.AddPartitionsRequest{Topic: topic("t"), Partitions: 2})
	c.must(&api.ProduceRequest{Topic: topic("t"), Partition: 1, Batch: records(t, batch.NoProducer, "first")})
	for i := range share.MaxGroups {
		c.must(&api.AlterShareRequest{Topic: topic("t"), Partition: 1, Group: fmt.Sprint(i)})
	}
	return c, c.join("a")
}

func TestAddedPartitionWaitsAtTheLimitOfShares(t *testing.T) {
	c, _ := newBlockedQueue(t)
	if !c.hasWarned(lone, `group "q" waits to begin an added partition`) {
		t.Error("the operator is not warned")
	}
	c.expect(acquireFor("a", 9), "")
	c.expectRefusal(&api.ResetOffsetsRequest{Shard: topic(api.GroupsTopic), Group: "q", Share: true}, api.Code_GROUPS_FULL)
	c.expectRefusal(&api.DeleteGroupRequest{Shard: topic(api.GroupsTopic), Group: "q"}, api.Code_GROUP_NOT_EMPTY)
	c.must(&api.AlterShareRequest{Topic: topic("t"), Partition: 1, Group: "0", Delete: true})
	added := acquireFor("a", 9)
	added.Sources[0].Partition = 1
	c.expect(added, "0-0:1")
}

func TestGroupAtTheLimitOfSharesCanBeDeleted(t *testing.T) {
	c, deleteGroup := newBlockedQueue(t)
	deleteGroup()
	c.must(&api.AlterShareRequest{Topic: topic("t"), Partition: 1, Group: "0", Delete: true})
	c.Run(10 * env.Second)
	if left := c.must(&api.DescribeSharesRequest{Topic: topic("t"), Partition: 1, Group: "q"}).GetDescribeShares().Shares; len(left) > 0 {
		t.Errorf("the deleted group has %v", left)
	}
}
