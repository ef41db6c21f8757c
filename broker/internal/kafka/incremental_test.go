package kafka

import (
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// openSession asks for a session at the start of some partitions, and returns its id.
func (k *testClient) openSession(partitions ...int32) int32 {
	q := fetchFrom(0, partitions...)
	q.SessionEpoch, q.MaxWaitMillis = initialEpoch, 0
	return roundTrip[*kmsg.FetchResponse](k, q).SessionID
}

// inSession makes a fetch the next one of the session.
func (k *testClient) inSession(q *kmsg.FetchRequest) *kmsg.FetchRequest {
	q.SessionID, q.SessionEpoch = k.conn.session.id, k.conn.session.epoch
	return q
}

func TestSessionCostsByItsChangedPartitions(t *testing.T) {
	c := newTestCluster(t)
	writer := c.createTopic("orders", 10) // every third partition has the same leader
	reader, described := c.connect(writer.node, Config{}), 0
	reader.openSession(0, 3, 6, 9)
	reader.filter = func(r *api.Response) *api.Response {
		described += len(r.GetAwaitRecords().GetLogs())
		return r
	}
	reader.conn.session.epoch = math.MaxInt32 - 1
	for offset, want := range []int{1, 1, 1, 4, 1} {
		if described = 0; want > 1 {
			c.Run(reviewTime)
		}
		reader.send(reader.inSession(fetchFrom(int64(offset), 6)))
		roundTrip[*kmsg.ProduceResponse](writer, produceBytes(6, 1))
		if r := receive[*kmsg.FetchResponse](reader); fetchedCounts(r) != [2]int{1} || len(r.Topics[0].Partitions) != 1 || described != want {
			t.Errorf("offset %d: the node describes %d logs, want %d; the answer is %+v", offset, described, want, r)
		}
	}
	if got := reader.conn.session.epoch; got != 4 {
		t.Errorf("the epoch has wrapped around to %d", got)
	}
}

func TestRoundsDoNotMoveTheSession(t *testing.T) {
	c := newTestCluster(t)
	writer := c.createTopic("orders", 4)
	reader := c.connect(writer.node, Config{})
	reader.openSession(0, 3)
	q := reader.inSession(fetchFrom(0))
	q.MinBytes = 2500
	reader.send(q)
	for _, partition := range []int32{3, 3, 0} {
		roundTrip[*kmsg.ProduceResponse](writer, produceBytes(partition, 1000))
		c.Run(50 * env.Millisecond)
	}
	if len(reader.received) == 0 {
		t.Fatal("the records have not ended the wait")
	}
	first := fetchedCounts(receive[*kmsg.FetchResponse](reader))
	again := fetchedCounts(roundTrip[*kmsg.FetchResponse](reader, reader.inSession(fetchFrom(0))))
	if first != [2]int{1, 2} || again != first {
		t.Errorf("fetched %v records, and then %v", first, again)
	}
}

// A throttled read shows no offsets, just like the error before it.
func TestSessionRepeatsAPartitionAfterItsError(t *testing.T) {
	reader := newTestCluster(t).createTopic("orders", 1)
	reader.openSession(1) // it does not exist
	reader.filter = func(r *api.Response) *api.Response {
		if r.Error != nil {
			return &api.Response{Id: r.Id, Error: &api.Error{Code: api.Code_OVERLOADED}, ThrottleMs: 100}
		}
		return r
	}
	q := reader.inSession(fetchFrom(0))
	q.MaxWaitMillis = 0
	if r := roundTrip[*kmsg.FetchResponse](reader, q); len(r.Topics) != 1 || r.Topics[0].Partitions[0].ErrorCode != codeNone {
		t.Errorf("the answer is %+v", r)
	}
}

func TestSessionStaysWithinItsMemory(t *testing.T) {
	c, reserved := newTestCluster(t), 0
	k := c.connect(c.createTopic("orders", 7).node, Config{ReserveSession: func(bytes int) bool {
		if bytes < 3*sessionPartitionBytes {
			reserved = bytes
		}
		return reserved == bytes
	}})
	if id := k.openSession(0, 3, 6); id != 0 || reserved != 0 {
		t.Errorf("three partitions get the session %d, with %d bytes", id, reserved)
	}
	if id := k.openSession(0, 3); id == 0 || reserved == 0 {
		t.Fatalf("two partitions get the session %d, with %d bytes", id, reserved)
	}
	if r := roundTrip[*kmsg.FetchResponse](k, k.inSession(fetchFrom(0, 6))); r.ErrorCode != codeFetchSessionIDNotFound || reserved != 0 {
		t.Errorf("a third partition gets the error %d, and leaves %d bytes", r.ErrorCode, reserved)
	}
	if k.askNode(&api.AwaitRecordsRequest{Session: api.AwaitRecordsRequest_UPDATE}).Error == nil {
		t.Error("the node still has the session")
	}
}

// Both partitions always have a batch, and an answer has room for one.
func TestPartitionsOfASessionTakeTurns(t *testing.T) {
	k := newTestCluster(t).createTopic("orders", 4)
	k.openSession(0, 3)
	roundTrip[*kmsg.ProduceResponse](k, produceBytes(0, 1000))
	roundTrip[*kmsg.ProduceResponse](k, produceBytes(3, 1000))
	var served []int32
	for range 4 {
		q := k.inSession(fetchFrom(0))
		q.MaxBytes = 1500
		for _, p := range roundTrip[*kmsg.FetchResponse](k, q).Topics[0].Partitions {
			if len(p.RecordBatches) > 0 {
				served = append(served, p.Partition)
			}
		}
	}
	if !slices.Equal(served, []int32{0, 3, 0, 3}) {
		t.Errorf("the partitions are served in the order %v", served)
	}
}
