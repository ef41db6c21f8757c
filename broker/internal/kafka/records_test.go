package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

// produceRecord returns a request with one record for the topic "orders".
func produceRecord(partition int32, from batch.Producer, r batch.Record) *kmsg.ProduceRequest {
	records, _ := batch.Encode([]batch.Record{r}, from, batch.Plain{})
	p := kmsg.ProduceRequestTopicPartition{Partition: partition, Records: records}
	return &kmsg.ProduceRequest{Version: 9, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{p}}}}
}

func produceBytes(partition int32, bytes int) *kmsg.ProduceRequest {
	return produceRecord(partition, batch.NoProducer, batch.Record{Value: make([]byte, bytes)})
}

// fetchFrom returns a request that waits 10 s for the topic "orders".
func fetchFrom(offset int64, partitions ...int32) *kmsg.FetchRequest {
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.MinBytes, q.MaxWaitMillis = 12, 1, 10_000
	q.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", Partitions: defaults[kmsg.FetchRequestTopicPartition](len(partitions))}}
	for i, number := range partitions {
		p := &q.Topics[0].Partitions[i]
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = number, offset, 1<<20
	}
	return q
}

// fetchedCounts returns the numbers of records in an answer for two partitions.
func fetchedCounts(r *kmsg.FetchResponse) (counts [2]int) {
	for i, p := range r.Topics[0].Partitions {
		counts[i] = batch.EstimateCount(p.RecordBatches)
	}
	return counts
}

func TestPipelinedProducesAreAnsweredInOrder(t *testing.T) {
	c := newTestCluster(t)
	k := c.createTopic("orders", 1)
	id := roundTrip[*kmsg.InitProducerIDResponse](c.connect(3, Config{}), kmsg.NewPtrInitProducerIDRequest()).ProducerID
	send := func(sequence api.Sequence) {
		k.send(produceRecord(0, batch.Producer{ID: api.ProducerID(id), Sequence: sequence}, batch.Record{}))
	}
	send(0)
	receive[*kmsg.ProduceResponse](k)
	sequences := []api.Sequence{1, 0, 2, 0, 3} // the node answers the duplicates first
	for _, sequence := range sequences {
		send(sequence)
	}
	for _, want := range sequences {
		if p := receive[*kmsg.ProduceResponse](k).Topics[0].Partitions[0]; p.ErrorCode != codeNone || p.BaseOffset != int64(want) {
			t.Errorf("sequence %d: %+v", want, p)
		}
	}
}

func TestProduceWithoutAcksIsSilentUntilItFails(t *testing.T) {
	c := newTestCluster(t)
	k := c.createTopic("orders", 1)
	for partition := range int32(2) {
		q := produceBytes(partition, 1)
		q.Acks = 0
		k.send(q)
		if c.Run(env.Second); len(k.received) > 0 || (k.err != nil) != (partition == 1) {
			t.Errorf("partition %d: %d bytes of answers, closed by %v", partition, len(k.received), k.err)
		}
	}
}

func TestFetchWaitsForItsMinimumOverAllPartitions(t *testing.T) {
	c := newTestCluster(t)
	writer := c.createTopic("orders", 4) // partitions 0 and 3 have the same leader
	reader, q := c.connect(writer.node, Config{}), fetchFrom(0, 0, 3)
	q.MinBytes = 2500
	reader.send(q)
	for i, partition := range []int32{3, 0, 3} {
		roundTrip[*kmsg.ProduceResponse](writer, produceBytes(partition, 1000))
		if c.Run(100 * env.Millisecond); (len(reader.received) > 0) != (i == 2) {
			t.Fatalf("after %d records the answer has %d bytes", i+1, len(reader.received))
		}
	}
	if got := fetchedCounts(receive[*kmsg.FetchResponse](reader)); got != [2]int{1, 2} {
		t.Errorf("fetched %v records", got)
	}
}

func TestOnlyTheFirstBatchExceedsTheLimit(t *testing.T) {
	k := newTestCluster(t).createTopic("orders", 4)
	for _, partition := range []int32{0, 0, 3, 3} {
		roundTrip[*kmsg.ProduceResponse](k, produceBytes(partition, 1000))
	}
	for i, want := range [][2]int{{1, 0}, {1, 0}, {2, 0}, {2, 1}, {2, 2}} {
		q := fetchFrom(0, 0, 3)
		q.Version, q.MaxBytes = int16(4+2*i), int32(i*1200)
		if got := fetchedCounts(roundTrip[*kmsg.FetchResponse](k, q)); got != want {
			t.Errorf("%d bytes: fetched %v records, want %v", q.MaxBytes, got, want)
		}
	}
}

func TestFasterReadAddsNoSecondLargeBatch(t *testing.T) {
	c := newTestCluster(t)
	k, q := c.createTopic("orders", 4), fetchFrom(0, 0, 3)
	for i, size := range []int{2000, 1000} {
		p := &q.Topics[0].Partitions[i]
		p.PartitionMaxBytes = 100
		roundTrip[*kmsg.ProduceResponse](k, produceBytes(p.Partition, size))
	}
	c.Intercept = func(a *testcluster.Answer) {
		if len(a.Response.GetFetch().GetBatches()) > 2000 {
			a.Delay = 100 * env.Millisecond
		}
	}
	if got := fetchedCounts(roundTrip[*kmsg.FetchResponse](k, q)); got != [2]int{1, 0} {
		t.Errorf("fetched %v records, want only that of the first partition", got)
	}
}

func TestWaitingFetchEndsWithTheLeadership(t *testing.T) {
	c := newTestCluster(t)
	k := c.createTopic("orders", 1)
	k.send(fetchFrom(0, 0))
	k.askNode(&api.ElectLeaderRequest{Topic: topicRef("orders"), Node: uint64(k.node%3 + 1)})
	if c.Run(2 * env.Second); len(k.received) == 0 {
		t.Fatal("the fetch still waits")
	}
	if p := receive[*kmsg.FetchResponse](k).Topics[0].Partitions[0]; p.ErrorCode != codeNotLeaderOrFollower {
		t.Errorf("%+v", p)
	}
}

func TestMetadataCreatesTopicsOnlyIfBothSidesWant(t *testing.T) {
	c := newTestCluster(t)
	for _, want := range []struct{ node, client bool }{{false, true}, {true, false}, {true, true}} {
		k := c.connect(2, Config{AutoCreateTopics: want.node})
		q := &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: want.client, Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}
		roundTrip[*kmsg.MetadataResponse](k, q)
		got := roundTrip[*kmsg.MetadataResponse](k, q).Topics[0]
		if led := got.ErrorCode == codeNone && got.Partitions[0].Leader > 0; led != (want.node && want.client) {
			t.Errorf("%+v: %+v", want, got)
		}
	}
}
