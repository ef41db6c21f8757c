package broker_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/world"
)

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
