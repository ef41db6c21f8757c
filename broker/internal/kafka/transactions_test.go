package kafka

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

var takeID = &kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: 60_000}

// holder has the transactional id "x", and a connection to its coordinator.
type holder struct {
	*testClient
	id    int64
	epoch int16
}

// beginTransaction takes the id, and adds partition 0 of "orders" as version 1 of the protocol does.
func (c *testCluster) beginTransaction() holder {
	c.t.Helper()
	find := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: 1, CoordinatorKey: "x"}
	k := c.connect(roundTrip[*kmsg.FindCoordinatorResponse](c.connect(1, Config{}), find).NodeID, Config{})
	c.Run(env.Second)
	got := roundTrip[*kmsg.InitProducerIDResponse](k, takeID)
	h := holder{k, got.ProducerID, got.ProducerEpoch}
	h.add(k)
	return h
}

func (h holder) add(on *testClient) {
	h.cluster.t.Helper()
	added := roundTrip[*kmsg.AddPartitionsToTxnResponse](on, &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: "x", ProducerID: h.id, ProducerEpoch: h.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "orders", Partitions: []int32{0}}},
	})
	if added.Topics[0].Partitions[0].ErrorCode != codeNone {
		h.cluster.t.Fatalf("producer %d: %+v", h.id, added)
	}
}

func (h holder) produce() *kmsg.ProduceRequest {
	q := produceRecord(0, batch.Producer{ID: api.ProducerID(h.id), Epoch: api.Epoch(h.epoch), Transactional: true}, batch.Record{})
	q.TransactionID = new("x")
	return q
}

func (h holder) end(on *testClient, commit bool) int16 {
	return roundTrip[*kmsg.EndTxnResponse](on, &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: h.id, ProducerEpoch: h.epoch, Commit: commit}).ErrorCode
}

func TestLateEndOnAnAbandonedConnectionEndsNothing(t *testing.T) {
	c := newTestCluster(t)
	c.createTopic("orders", 1)
	h := c.beginTransaction()
	next := c.connect(h.node, Config{})
	aborted := h.end(next, false)
	h.add(next)
	if got := [3]int16{aborted, h.end(h.testClient, false), h.end(next, true)}; got != [3]int16{1: codeCoordinatorLoadInProgress} {
		t.Errorf("an abort, its late original and the next commit got %v", got)
	}
	h.add(h.testClient) // the second request shows that the old connection is in use after all
}

// The coordinator moves away and back, so its node has not seen the producer's newer connection.
func TestEndAfterTheCoordinatorHasReturned(t *testing.T) {
	for _, abandoned := range []bool{false, true} {
		c := newTestCluster(t)
		c.createTopic("orders", 1)
		h, shard := c.beginTransaction(), int32(api.GroupShard("x", 8))
		live, other := h.testClient, c.connect(h.node%3+1, Config{})
		c.handOver(api.GroupsTopic, shard, other.node)
		aborted := h.end(other, false)
		h.add(other)
		c.handOver(api.GroupsTopic, shard, h.node)
		if abandoned {
			h.send(&kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: h.id, ProducerEpoch: h.epoch})
			c.Run(20 * env.Millisecond)
			h.host.Kill()
			c.Run(env.Second)
			live = c.connect(h.node, Config{})
		}
		if committed := h.end(live, true); aborted != codeNone || committed != codeNone {
			t.Errorf("abandoned %t: the abort got %d, and the next commit %d", abandoned, aborted, committed)
		}
	}
}

func TestAnyNodeAbortsThroughTheCoordinator(t *testing.T) {
	c := newTestCluster(t)
	c.createTopic("orders", 1)
	for node := range int32(3) {
		h := c.beginTransaction()
		abort := func(epoch int16) int16 {
			topics := []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "orders", Partitions: []int32{0}}}
			q := &kmsg.WriteTxnMarkersRequest{Version: 1, Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: h.id, ProducerEpoch: epoch, Topics: topics}}}
			return roundTrip[*kmsg.WriteTxnMarkersResponse](c.connect(node+1, Config{}), q).Markers[0].Topics[0].Partitions[0].ErrorCode
		}
		got := []int16{abort(h.epoch - 1), abort(h.epoch), h.end(h.testClient, true)}
		if want := []int16{codeInvalidProducerEpoch, codeNone, codeInvalidProducerEpoch}; !slices.Equal(got, want) {
			t.Errorf("node %d: got %v, want %v", node+1, got, want)
		}
	}
}

func TestFetchOfSeveralRoundsListsItsAborts(t *testing.T) {
	c := newTestCluster(t)
	writer := c.createTopic("orders", 1)
	reader, q := c.connect(writer.node, Config{}), fetchFrom(0, 0)
	q.MinBytes, q.IsolationLevel = 2000, 1
	reader.send(q)
	for _, commit := range []bool{true, false} {
		h := c.beginTransaction()
		roundTrip[*kmsg.ProduceResponse](writer, h.produce())
		h.end(h.testClient, commit)
	}
	roundTrip[*kmsg.ProduceResponse](writer, produceBytes(0, 2000))
	if got := receive[*kmsg.FetchResponse](reader).Topics[0].Partitions[0].AbortedTransactions; len(got) != 1 || got[0].FirstOffset != 2 {
		t.Errorf("aborted: %+v", got)
	}
}

func TestConnectionFromBeforeTheUpgradeEndsAtItsFirstTransaction(t *testing.T) {
	c := newTestCluster(t)
	node, level := c.createTopic("orders", 1).node, api.KafkaLevel
	connect := func(produceVersion int16, features int) *testClient {
		k := c.connect(node, Config{Level: func() api.Level { return level }})
		got := roundTrip[*kmsg.ApiVersionsResponse](k, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "test", ClientSoftwareVersion: "1"})
		if got.ApiKeys[kmsg.Produce].MaxVersion != produceVersion || len(got.FinalizedFeatures) != features {
			t.Errorf("level %d: %+v", level, got)
		}
		return k
	}
	for _, q := range []kmsg.Request{takeID, holder{id: 1}.produce()} {
		level = api.KafkaLevel
		k := connect(9, 0)
		if code := roundTrip[*kmsg.InitProducerIDResponse](k, takeID).ErrorCode; code != codeTransactionalIDAuthorizationFailed {
			t.Errorf("before the upgrade: code %d", code)
		}
		level = api.TransactionLevel
		roundTrip[*kmsg.ProduceResponse](k, produceBytes(0, 1))
		if k.send(q); !errors.Is(k.err, errOldVersions) {
			t.Errorf("%T: closed by %v", q, k.err)
		}
	}
	connect(12, 1)
}

// A reader that is beyond the answer would take that for a truncation, and read records again.
func TestLeaderEpochEndsAfterMarkersAndOpenTransactions(t *testing.T) {
	c := newTestCluster(t)
	k, h := c.createTopic("orders", 1), c.beginTransaction()
	roundTrip[*kmsg.ProduceResponse](k, h.produce())
	roundTrip[*kmsg.ProduceResponse](k, c.beginTransaction().produce())
	term := k.askNode(&api.ListOffsetsRequest{Topic: topicRef("orders"), WithTerm: true}).GetListOffsets().GetLeaderTerm()
	p := kmsg.OffsetForLeaderEpochRequestTopicPartition{CurrentLeaderEpoch: -1, LeaderEpoch: int32(term)}
	topics := []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "orders", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}}}
	r := roundTrip[*kmsg.OffsetForLeaderEpochResponse](k, &kmsg.OffsetForLeaderEpochRequest{Version: 4, Topics: topics})
	if got := r.Topics[0].Partitions[0]; got.EndOffset != 3 {
		t.Errorf("after a record, its abort and another record: %+v", got)
	}
}
