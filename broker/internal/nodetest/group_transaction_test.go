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
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/world"
)

// txWriter writes transactions to t/0.
type txWriter struct {
	c     *cluster
	nodes []env.Endpoint
	name  string
	batch.Producer
	// values are those of the open transaction.
	values []string
}

func (c *cluster) newTxWriter(name string, nodes ...env.Endpoint) *txWriter {
	w := &txWriter{c: c, nodes: nodes, name: name}
	w.ok(api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{topic(api.GroupsTopic)}}))
	r := w.ok(api.NewRequest(&api.InitTransactorRequest{Shard: topic(api.GroupsTopic), Transactor: w.transactor(), TimeoutMs: 900_000}))
	w.begin(r.GetInitTransactor().GetProducerId(), r.GetInitTransactor().GetEpoch())
	return w
}

func (w *txWriter) ok(q *api.Request) *api.Response {
	return w.c.ok(func() *api.Request { return q }, w.nodes...)
}

func (w *txWriter) begin(id int64, epoch int32) {
	w.Producer, w.values = batch.Producer{ID: api.ProducerID(id), Epoch: api.Epoch(epoch), Transactional: true}, nil
}

func (w *txWriter) transactor() *api.Transactor {
	return &api.Transactor{TransactionalId: w.name, ProducerId: int64(w.ID), Epoch: int32(w.Epoch)}
}

func (w *txWriter) producing(value string) *api.Request {
	q := produce("t", 0, records(w.c.t, w.Producer, value))
	q.GetProduce().Transactor = w.transactor()
	w.Sequence, w.values = w.Sequence+1, append(w.values, value)
	return q
}

func (w *txWriter) ending(commit bool) *api.Request {
	return api.NewRequest(&api.EndTransactionRequest{Shard: topic(api.GroupsTopic), Transactor: w.transactor(), Commit: commit})
}

func (w *txWriter) write(value string) { w.ok(w.producing(value)) }

func (w *txWriter) end(commit bool) {
	r := w.ok(w.ending(commit)).GetEndTransaction()
	w.begin(r.GetProducerId(), r.GetEpoch())
}

// committedValues does with an answer what a client does. It also returns the end of the last batch.
func committedValues(t testing.TB, r *api.FetchResponse, i api.Isolation) (values []string, end int64) {
	aborted, aborting := r.GetAborted(), make(map[api.ProducerID]bool)
	for data, rest, err := batch.Next(r.GetBatches()); err == nil; data, rest, err = batch.Next(rest) {
		info, err := batch.Parse(data)
		if err != nil || info.Transactional && i == api.Isolation_COMMITTED_RECORDS {
			t.Fatalf("got %+v: %v", info, err)
		}
		for end = int64(batch.End(data)); len(aborted) > 0 && aborted[0].GetFirstOffset() < end; aborted = aborted[1:] {
			aborting[api.ProducerID(aborted[0].GetProducerId())] = true
		}
		if info.Control {
			delete(aborting, info.Producer)
		} else if !aborting[info.Producer] {
			list, _ := batch.Records(data, batch.NewCodecs())
			values = append(values, string(list[0].Value))
		}
	}
	return values, end
}

// readToLatest reads t/0 like a released client: it advances only by batches.
func (c *cluster) readToLatest(i api.Isolation, maxBytes int32) (all []string) {
	latest := c.ok(func() *api.Request { return api.NewRequest(&api.ListOffsetsRequest{Topic: topic("t"), Isolation: i}) }, lone)
	q := &api.FetchRequest{Topic: topic("t"), Isolation: i, MaxBytes: maxBytes}
	for q.Offset < latest.GetListOffsets().GetOffset() {
		values, end := committedValues(c.t, c.ok(func() *api.Request { return fetching(q) }, lone).GetFetch(), i)
		if end <= q.Offset {
			c.t.Fatalf("%v gets nothing below %v", q, latest)
		}
		all, q.Offset = append(all, values...), end
	}
	return all
}

// Transactions of very different lengths interleave, and their outcomes are spread over many state
// frames.
func TestReadersFindArchivedOutcomes(t *testing.T) {
	c := newCluster(t, 1)
	c.Limits = limits.DefaultNode()
	c.Limits.RecentAborts, c.Limits.CachedOutcomes, c.Limits.TailBytes = 2, 2, 4096
	c.Start(lone, func(cfg *broker.Config) { cfg.Init = true })
	c.prepareTopic(lone)
	lengths := []int{1, 2, 7, 19, 45}
	var writers []*txWriter
	for _, n := range lengths {
		writers = append(writers, c.newTxWriter(fmt.Sprint(n), lone))
	}
	var committed []string
	for step := range 100 * len(writers) {
		k := step % len(writers)
		w, commit := writers[k], step/len(writers)/lengths[k]%3 == 1
		if w.write(fmt.Sprintf("%03d", step)); len(w.values) < lengths[k] {
			continue
		}
		if commit {
			committed = append(committed, w.values...)
		}
		w.end(commit)
		if step%50 == 0 {
			c.expectCommitted(committed, writers)
		}
	}
	c.Hosts[lone].Kill()
	c.Start(lone, func(*broker.Config) {})
	c.expectCommitted(committed, writers)
	if n := len(c.segments(lone, 1)); n < 30 {
		t.Errorf("%d segments: the test shows nothing", n)
	}
}

// expectCommitted expects the committed values before the oldest open one. Values ascend in the log.
func (c *cluster) expectCommitted(committed []string, writers []*txWriter) {
	want := slices.Sorted(slices.Values(committed))
	for _, w := range writers {
		want = slices.DeleteFunc(want, func(v string) bool { return len(w.values) > 0 && v > w.values[0] })
	}
	for _, i := range []api.Isolation{api.Isolation_COMMITTED_RECORDS, api.Isolation_READ_COMMITTED} {
		for _, maxBytes := range []int32{1, 0} {
			if got := c.readToLatest(i, maxBytes); !slices.Equal(got, want) {
				c.t.Fatalf("%v with max bytes %d reads\n%v, want\n%v", i, maxBytes, got, want)
			}
		}
	}
}

// The only record of an abort is a state frame. While that is damaged, the batch is not served.
func TestDamagedOutcomesAreRepaired(t *testing.T) {
	c := newCluster(t, 4)
	c.Limits = limits.DefaultNode()
	c.Limits.RecentAborts = 1
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) { cfg.Init, cfg.Join, cfg.ScrubBytes = i == 0, three[:min(i, 1)], 0 })
	}
	c.prepareTopic(three...)
	c.elect(1, three...)
	w := c.newTxWriter("w", three...)
	for _, commit := range []bool{false, true} {
		w.write(fmt.Sprint(commit))
		w.end(commit)
	}
	c.Run(env.Second)
	d := c.Hosts[lone].Disk
	files := slices.DeleteFunc(d.Names(), func(f string) bool { return !strings.HasPrefix(f, "groups/1/") })
	if !d.Flip(newest(files), 60, 5) {
		t.Fatalf("no synced state frame in %v", files)
	}
	if r := c.ask(lone, fetching(fetch("t", 0))); r.GetError().GetCode() != api.Code_LOG_DAMAGED {
		t.Errorf("answered %v", r)
	}
	c.expectCommitted([]string{"true"}, nil)
}

func TestLagIgnoresMarkersAndOpenTransactions(t *testing.T) {
	c, w := newLoneWriter(t)
	w.write("committed")
	w.end(true)
	w.write("open")
	at := &api.GroupPartition{TopicId: c.id("t")}
	for offset := range int64(2) {
		c.ok(committing(nil, offset, at), lone)
		if lag := c.Nodes[lone].ConsumerGroups()[0].Lag; int64(lag) != 1-offset {
			t.Errorf("at offset %d the lag is %d", offset, lag)
		}
	}
}

func newLoneWriter(t *testing.T) (*cluster, *txWriter) {
	c := newCluster(t, 2, lone)
	c.prepareTopic(lone)
	return c, c.newTxWriter("w", lone)
}

func TestMarkerWakesReaders(t *testing.T) {
	c, w := newLoneWriter(t)
	c.fill(1, lone)
	w.write("a")
	c.fill(2, lone)
	waiting := []uint64{
		c.send(fetching(&api.FetchRequest{Topic: topic("t"), MinBytes: 3000, MaxWaitMs: 20_000})),
		c.send(fetching(&api.FetchRequest{Topic: topic("t"), Offset: 3, MaxWaitMs: 20_000, Isolation: api.Isolation_READ_COMMITTED})),
		c.send(api.NewRequest(&api.AwaitRecordsRequest{
			Positions: []*api.AwaitRecordsRequest_Position{{Topic: topic("t"), Offset: 1}}, MaxWaitMs: 20_000, Isolation: api.Isolation_READ_COMMITTED,
		})),
	}
	for i, step := range []func(){func() { w.write("b") }, func() { w.end(false) }} {
		c.Run(env.Second)
		step()
		c.Run(env.Second)
		for _, id := range waiting {
			if r := c.client.answers[id]; (r != nil) != (i == 1) || r.GetError() != nil {
				t.Errorf("after step %d, request %d has the answer %v", i, id, r)
			}
		}
	}
}

func TestReadersPassAGap(t *testing.T) {
	c, w := newLoneWriter(t)
	w.write("aborted")
	w.end(false)
	if r := w.ok(fetching(&api.FetchRequest{Topic: topic("t"), FollowsNext: true, MaxWaitMs: 20_000})).GetFetch(); r.GetNextOffset() != 2 {
		t.Errorf("a reader that follows next_offset gets %v", r)
	}
	byTime := api.NewRequest(&api.ListOffsetsRequest{Topic: topic("t"), Spec: api.OffsetSpec_AT_TIME})
	w.write("committed")
	if r := w.ok(byTime).GetListOffsets(); r.GetFound() {
		t.Errorf("before the commit, a search by time finds %v", r)
	}
	w.end(true)
	if r := w.ok(byTime).GetListOffsets(); !r.GetFound() || r.GetOffset() != 2 {
		t.Errorf("a search by time finds %v", r)
	}
	// A released client waits at the marker. It has missed nothing when that is deleted.
	w.ok(trim("t", -1))
	c.fill(1, lone)
	if _, end := committedValues(t, w.ok(fetching(fetch("t", 3))).GetFetch(), api.Isolation_COMMITTED_RECORDS); end != 5 {
		t.Errorf("a reader at the deleted marker gets to %d", end)
	}
	if e := c.ask(lone, fetching(fetch("t", 2))).GetError(); e.GetCode() != api.Code_OFFSET_OUT_OF_RANGE {
		t.Errorf("a reader at the deleted record gets %v", e)
	}
}

// Batches keep their order while they wait for the coordinator, and one of the previous transaction
// among them is refused.
func TestPipelinedBatchesEnlistInOrder(t *testing.T) {
	c, w := newLoneWriter(t)
	late := w.producing("late")
	w.end(false)
	requests := []*api.Request{w.producing("a"), w.producing("b"), late, w.producing("c")}
	for _, q := range requests {
		c.post(lone, q)
	}
	c.Run(env.Second)
	for _, q := range requests {
		if r := c.client.answers[q.Id]; r == nil || (r.GetError() != nil) != (q == late) {
			t.Errorf("request %d has the answer %v", q.Id, r)
		}
	}
	w.end(true)
	c.expectCommitted([]string{"a", "b", "c"}, nil)
}

// A new node without a replica of the shard finds the coordinator. While it cannot reach it, its
// writes are refused and hold no memory.
func TestParticipantFindsTheCoordinator(t *testing.T) {
	c := newCluster(t, 3, three...)
	c.prepareTopic(three...)
	const fourth = "n4:1"
	w := c.newTxWriter("w", three...)
	w.nodes = append([]env.Endpoint{fourth}, three...)
	c.Start(fourth, func(cfg *broker.Config) { cfg.Join = three })
	c.waitFor("fourth node", func() bool { return len(c.metadata(three...).GetNodes()) == 4 })
	c.move(1, 4, three...)
	c.elect(4, w.nodes...)
	w.write("a")
	w.end(true)
	c.World.StartFault(1, netsim.Fault{Sides: netsim.Isolate(fourth, []string{"n1:1", "n2:1", "n3:1"}), Cut: true})
	if code := c.ask(fourth, w.producing("b")).GetError().GetCode(); !code.Definite() || !code.Retriable() {
		t.Errorf("without a coordinator: %v", code)
	}
	c.Nodes[fourth].Backlog(func(what string, amount int) {
		if what == "bytes of writes that wait for a coordinator" && amount != 0 {
			t.Errorf("%d %s", amount, what)
		}
	})
}

func TestBadRequestsToParticipants(t *testing.T) {
	c, w := newLoneWriter(t)
	with := func(change func(*api.ProduceRequest)) *api.Request {
		q := w.producing("a")
		change(q.GetProduce())
		return q
	}
	for _, q := range []*api.Request{
		with(func(q *api.ProduceRequest) { q.Transactor = nil }),
		with(func(q *api.ProduceRequest) { q.Transactor.Epoch++ }),
		with(func(q *api.ProduceRequest) { q.Transactor.TransactionalId = "" }),
		with(func(q *api.ProduceRequest) { q.Batch = records(t, batch.NoProducer, "a") }),
		api.NewRequest(&api.WriteMarkerRequest{Group: 1, ProducerId: 1}),
		api.NewRequest(&api.WriteMarkerRequest{Group: 1, ProducerId: 1, Number: 1, Epoch: 1 << 15}),
		api.NewRequest(&api.WriteMarkerRequest{ProducerId: 1, Number: 1}),
		fetching(&api.FetchRequest{Topic: topic("t"), Isolation: 3}),
		api.NewRequest(&api.ListOffsetsRequest{Topic: topic("t"), Isolation: -1}),
		api.NewRequest(&api.AwaitRecordsRequest{Isolation: 3}),
	} {
		if r := c.ask(lone, q); r.GetError().GetCode() != api.Code_INVALID_REQUEST {
			t.Errorf("%v is answered %v", q, r)
		}
	}
}

// idHolder is a producer that holds the transactional id "x". It writes to partition 0 of a topic, and
// stages offsets of group "g".
type idHolder struct {
	*cluster
	who *api.Transactor
}

func newIDHolder(t *testing.T, timeoutMs int32) *idHolder {
	h := &idHolder{newGroupCluster(t, 1, 1), &api.Transactor{TransactionalId: "x"}}
	r := h.expect(api.Code_OK, takingID("x", timeoutMs)).GetInitTransactor()
	h.who.ProducerId, h.who.Epoch = r.GetProducerId(), r.GetEpoch()
	return h
}

func takingID(id string, timeoutMs int32) *api.Request {
	return api.NewRequest(&api.InitTransactorRequest{Shard: topic(api.GroupsTopic), Transactor: &api.Transactor{TransactionalId: id}, TimeoutMs: timeoutMs})
}

func (h *idHolder) expect(code api.Code, q *api.Request) *api.Response {
	h.t.Helper()
	r := h.askUntilFinal(func() *api.Request { return q }, three...)
	if r.GetError().GetCode() != code {
		h.t.Fatalf("%v: %v, want %v", q, r, code)
	}
	return r
}

func (h *idHolder) writing(name string) *api.Request {
	q := produce(name, 0, records(h.t, batch.Producer{ID: api.ProducerID(h.who.ProducerId), Epoch: api.Epoch(h.who.Epoch), Transactional: true}, "v"))
	q.GetProduce().Transactor = h.who
	return q
}

func (h *idHolder) staging(offset int64) *api.Request {
	q := committing(nil, offset, &api.GroupPartition{TopicId: h.id("t")})()
	q.GetCommitOffsets().Transactor = h.who
	return q
}

func (h *idHolder) adding(name, group string) *api.Request {
	return api.NewRequest(&api.AddToTransactionRequest{
		Shard: topic(api.GroupsTopic), Transactor: h.who, Partitions: []*api.GroupPartition{{Topic: name}}, Group: group,
	})
}

func (h *idHolder) ending(commit bool) *api.Request {
	return api.NewRequest(&api.EndTransactionRequest{Shard: topic(api.GroupsTopic), Transactor: h.who, Commit: commit})
}

func (h *idHolder) info() *api.TransactionInfo {
	q := api.NewRequest(&api.DescribeTransactionRequest{Shard: topic(api.GroupsTopic), TransactionalId: "x"})
	return h.expect(api.Code_OK, q).GetDescribeTransaction().GetTransaction()
}

// expectOutcome checks the id's state, whether its record can be read, and the group's offsets.
func (h *idHolder) expectOutcome(state string, offsets ...int64) {
	h.t.Helper()
	got, read := h.info().GetState(), h.expect(api.Code_OK, fetching(fetch("t", 0))).GetFetch()
	if got != state || read.GetHighWatermark() != 2 || (len(read.GetBatches()) > 0) != (state == "CompleteCommit") || !slices.Equal(h.committed(), offsets) {
		h.t.Fatalf("%s with offsets %v and %v, want %s with %v", got, h.committed(), read, state, offsets)
	}
}

func (h *idHolder) restartNodes() {
	for _, name := range three {
		h.Hosts[name].Crash(disk.Crash{Lose: 100})
		h.Start(name, func(*broker.Config) {})
	}
}

// The nodes lose power when the first marker is sent, and the producer never asks again.
func TestDecisionOutlivesItsCoordinator(t *testing.T) {
	h := newIDHolder(t, 60_000)
	h.expect(api.Code_OK, h.writing("t"))
	h.expect(api.Code_OK, h.staging(7))
	decided := false
	h.sent = func(_, _ env.Endpoint, m *api.Message) { decided = decided || m.GetRequest().GetWriteMarker() != nil }
	for _, name := range three {
		h.post(name, h.ending(true))
	}
	if h.World.Run(h.World.Agenda.Now()+env.Second, func() bool { return decided }); !decided {
		t.Fatal("no marker went to another node")
	}
	h.restartNodes()
	h.Run(10 * env.Second)
	h.expectOutcome("CompleteCommit", 7)
	h.expect(api.Code_OK, h.ending(true))
}

func TestTransactionTimesOutAcrossRestarts(t *testing.T) {
	h := newIDHolder(t, 15_000)
	h.expect(api.Code_OK, h.writing("t"))
	h.expect(api.Code_OK, h.staging(7))
	for i := range 6 {
		h.restartNodes()
		h.Run(5 * env.Second)
		if info := h.info(); i == 0 && (info.GetState() != "Ongoing" || len(info.GetPartitions()) != 2) {
			t.Fatalf("before its timeout the transaction is %v", info)
		}
	}
	h.expectOutcome("CompleteAbort")
	h.expect(api.Code_TRANSACTION_ABORTED, h.writing("t"))
	h.expect(api.Code_TRANSACTION_ABORTED, h.ending(true))
}

func TestOffsetFetchWaitsForTheMarker(t *testing.T) {
	h := newIDHolder(t, 60_000)
	h.expect(api.Code_OK, h.staging(7))
	q := &api.FetchOffsetsRequest{Shard: topic(api.GroupsTopic), Group: "g", ListStaged: true}
	if r := h.expect(api.Code_OK, api.NewRequest(q)).GetFetchOffsets(); len(r.GetStaged()) != 1 || len(r.GetOffsets()) != 0 {
		t.Fatalf("with list_staged: %v", r)
	}
	q.ListStaged = false
	first := h.client.last + 1
	for _, name := range three {
		h.post(name, api.NewRequest(q))
	}
	h.Run(env.Second)
	h.expect(api.Code_OK, h.ending(true))
	h.Run(env.Second)
	var got []*api.GroupOffset
	for i := range three {
		got = append(got, h.client.answers[first+uint64(i)].GetFetchOffsets().GetOffsets()...)
	}
	if len(got) != 1 || got[0].GetOffset() != 7 {
		t.Errorf("the waiting fetch got %v, want offset 7", got)
	}
}

func TestDeletedParticipantNeedsNoMarker(t *testing.T) {
	h := newIDHolder(t, 60_000)
	h.expect(api.Code_OK, createTopic("u", 1))
	h.expect(api.Code_OK, h.writing("t"))
	h.expect(api.Code_OK, h.writing("u"))
	h.expect(api.Code_OK, api.NewRequest(&api.DeleteTopicRequest{Topic: topic("u")}))
	h.expect(api.Code_OK, h.ending(true))
	h.expectOutcome("CompleteCommit")
}

func TestOperatorAbortsATransaction(t *testing.T) {
	h := newIDHolder(t, 60_000)
	h.expect(api.Code_OK, h.writing("t"))
	h.Run(2 * env.Second)
	if !slices.ContainsFunc(three, func(name env.Endpoint) bool {
		count, age := h.Nodes[name].OpenTransactions()
		return count == 1 && age >= 2000
	}) {
		t.Error("no node reports the transaction's age")
	}
	h.expect(api.Code_OK, api.NewRequest(&api.AbortTransactionRequest{Shard: topic(api.GroupsTopic), TransactionalId: "x", Number: h.info().GetNumber()}))
	h.expectOutcome("CompleteAbort")
	h.expect(api.Code_TRANSACTION_ABORTED, h.staging(7))
	h.expect(api.Code_OK, takingID("x", 1000))
	h.expect(api.Code_PRODUCER_FENCED, h.staging(7))
}

func TestLateRequestsOfVersion1(t *testing.T) {
	h := newIDHolder(t, 60_000)
	h.who.Version1 = true
	h.expect(api.Code_INVALID_TRANSACTION_STATE, h.writing("t"))
	for _, name := range three {
		h.ask(name, &api.Request{}) // opens the connection
	}
	abandoned, refused := &cluster{Cluster: h.Cluster, t: t, client: h.client}, 0
	h.World.Host("reconnected", world.Config{Disk: disk.Normal, Client: true}).Start(func(p world.Place) env.Process {
		h.client = &bare{network: p.Network, answers: make(map[uint64]*api.Response)}
		return h.client
	})
	h.expect(api.Code_OK, h.adding("t", "g"))
	h.expect(api.Code_OK, h.writing("t"))
	h.expect(api.Code_OK, h.staging(7))
	for _, late := range []*api.Request{h.staging(3), h.ending(false)} {
		for _, name := range three {
			if abandoned.ask(name, late).GetError().GetCode() == api.Code_COORDINATOR_UNAVAILABLE {
				refused++
			}
		}
	}
	if refused != 2 {
		t.Errorf("%d late requests were refused, want 2", refused)
	}
	h.expect(api.Code_OK, h.ending(true))
	h.expectOutcome("CompleteCommit", 7)
}

func TestBadRequestsOpenNoTransaction(t *testing.T) {
	h, long := newIDHolder(t, 60_000), strings.Repeat("x", 250)
	h.expect(api.Code_INVALID_REQUEST, takingID("", 1000))
	h.expect(api.Code_INVALID_REQUEST, takingID(long, 1000))
	h.expect(api.Code_INVALID_TRANSACTION_TIMEOUT, takingID("x", -1))
	h.expect(api.Code_INVALID_TRANSACTION_TIMEOUT, takingID("x", 3_600_001))
	h.expect(api.Code_UNKNOWN_TOPIC_OR_PARTITION, h.adding("missing", "g"))
	h.expect(api.Code_INVALID_REQUEST, h.adding(api.GroupsTopic, ""))
	h.expect(api.Code_INVALID_REQUEST, h.adding("t", long))
	h.expect(api.Code_UNKNOWN_TOPIC_OR_PARTITION, api.NewRequest(&api.EnlistRequest{Transactor: h.who, Group: 999}))
	h.who.Epoch += 1 << 16
	h.expect(api.Code_PRODUCER_FENCED, h.adding("t", ""))
	if info := h.info(); info.GetState() != "Empty" || info.GetEpoch() != 0 {
		t.Errorf("the id is %v", info)
	}
}
