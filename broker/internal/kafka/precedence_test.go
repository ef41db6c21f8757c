package kafka

import (
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
)

// expectOffsets pipelines batches of producer 1. An offset of -1 stands for a retriable refusal.
func (k *testClient) expectOffsets(sequences []api.Sequence, want ...int64) {
	k.cluster.t.Helper()
	for _, s := range sequences {
		k.send(produceRecord(0, batch.Producer{ID: 1, Sequence: s}, batch.Record{}))
	}
	for i := range sequences {
		p := receive[*kmsg.ProduceResponse](k).Topics[0].Partitions[0]
		if p.BaseOffset != want[i] || p.BaseOffset < 0 && p.ErrorCode != codeNotLeaderOrFollower {
			k.cluster.t.Fatalf("sequence %d gets %+v, want offset %d", sequences[i], p, want[i])
		}
	}
}

// withProducer gives out producer id 1, and then creates "orders".
func withProducer(t *testing.T) *testClient {
	c := newTestCluster(t)
	c.connect(1, Config{}).askNode(&api.InitProducerRequest{})
	return c.createTopic("orders", 1)
}

// handOver makes a node the leader of a partition.
func (c *testCluster) handOver(topic string, partition, node int32) {
	c.t.Helper()
	if e := c.connect(1, Config{}).askNode(&api.ElectLeaderRequest{Topic: &api.TopicRef{Name: topic}, Partition: partition, Node: uint64(node)}).GetError(); e != nil {
		c.t.Fatal(e)
	}
	c.Run(5 * env.Second)
}

func TestProducerGoesOnInATopicThatIsCreatedAgain(t *testing.T) {
	k := withProducer(t)
	k.expectOffsets([]api.Sequence{0, 1}, 0, 1)
	k.askNode(&api.DeleteTopicRequest{Topic: &api.TopicRef{Name: "orders"}})
	k = k.cluster.createTopic("orders", 1)
	k.expectOffsets([]api.Sequence{2, 3}, -1, -1)
	k.expectOffsets([]api.Sequence{2, 3, 2}, 0, 1, 0)
}

func TestNoBatchOvertakesARefusedOne(t *testing.T) {
	k := withProducer(t)
	roundTrip[*kmsg.ProduceResponse](k, produceRecord(0, batch.Producer{ID: 1, Sequence: 7}, batch.Record{Timestamp: math.MaxInt64}))
	k.expectOffsets([]api.Sequence{8, 9}, -1, -1)
	k.expectOffsets([]api.Sequence{7, 8, 9}, 0, 1, 2)
}

func TestNoBatchOvertakesOneThatWentToTheOldLeader(t *testing.T) {
	old := withProducer(t)
	k := old.cluster.connect(old.node%3+1, Config{})
	k.cluster.handOver("orders", 0, k.node)
	old.expectOffsets([]api.Sequence{7}, -1)
	k.expectOffsets([]api.Sequence{8}, -1)
	k.expectOffsets([]api.Sequence{7, 8}, 0, 1)
}

// The producer's metadata still names the leader of the deleted topic.
func TestNoBatchOvertakesOneThatWentToAFollowerOfANewTopic(t *testing.T) {
	k := withProducer(t)
	k.cluster.connect(k.node%3+1, Config{}).expectOffsets([]api.Sequence{7}, -1)
	k.expectOffsets([]api.Sequence{8}, -1)
	k.expectOffsets([]api.Sequence{7, 8}, 0, 1)
}

func TestFullTableOfProducers(t *testing.T) {
	const others, atOnce = partition.MaxProducers, 500
	k := newTestCluster(t).createTopic("orders", 1)
	k.cluster.StopOracle("it would save the whole table after each batch, which takes minutes")
	k.expectOffsets([]api.Sequence{0}, 0)
	write := func(id api.ProducerID, s api.Sequence) *kmsg.ProduceRequest {
		return produceRecord(0, batch.Producer{ID: id, Sequence: s}, batch.Record{})
	}
	for id := range api.ProducerID(others) {
		if k.send(write(3+id, 0)); len(k.sent) == atOnce {
			for range atOnce {
				receive[*kmsg.ProduceResponse](k)
			}
		}
	}
	k = k.cluster.connect(k.node, Config{})
	k.expectOffsets([]api.Sequence{1, 2}, others+1, others+2) // the forgotten producer needs no retry

	got := mapped([]api.Sequence{1, 0, 1}, func(s api.Sequence) int64 {
		return roundTrip[*kmsg.ProduceResponse](k, write(2, s)).Topics[0].Partitions[0].BaseOffset
	})
	if !slices.Equal(got, []int64{-1, others + 3, others + 4}) {
		t.Errorf("a new producer's second, first and second batch get the offsets %v", got)
	}
}

func TestPrecedenceAtItsLimits(t *testing.T) {
	var p pipelines
	send := func(producer int64, sequence uint32) api.Precedence {
		return p.received(place{pipeline{producer: producer}, sequence})
	}
	got := []api.Precedence{send(1, math.MaxInt32), send(1, 0), send(1, math.MaxInt32)}
	for other := range int64(maxPipelines) {
		send(2+other, 0)
	}
	got = append(got, send(1, 0), send(1, 0))
	const first, behind, repeated = api.Precedence_FIRST_ON_CONNECTION, api.Precedence_BEHIND_OTHERS, api.Precedence_REPEATED
	if !slices.Equal(got, []api.Precedence{first, behind, repeated, behind, repeated}) || len(p.last) > maxPipelines {
		t.Errorf("got %v, with %d pipelines", got, len(p.last))
	}
}
