package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// describeProducers lists the latest idempotent producers of partitions with a replica here. A
// partition that is named again is left out, because each answer may be long.
func describeProducers(x *exchange, q *kmsg.DescribeProducersRequest, out *kmsg.DescribeProducersResponse) {
	seen := make(map[topicPartition]bool)
	for _, t := range q.Topics {
		numbers := slices.DeleteFunc(t.Partitions, func(number int32) (repeated bool) {
			p := topicPartition{t.Topic, number}
			repeated, seen[p] = seen[p], true
			return repeated
		})
		answers := defaults[kmsg.DescribeProducersResponseTopicPartition](len(numbers))
		out.Topics = append(out.Topics, kmsg.DescribeProducersResponseTopic{Topic: t.Topic, Partitions: answers})
		for i, number := range numbers {
			if answers[i].Partition = number; t.Topic != offsetsTopic { // which has no producers
				x.describeProducersOf(t.Topic, &answers[i])
			}
		}
	}
}

func (x *exchange) describeProducersOf(topic string, out *kmsg.DescribeProducersResponseTopicPartition) {
	x.ask(&api.DescribeProducersRequest{Topic: topicRef(topic), Partition: out.Partition, AnyReplica: true}, func(r *api.Response) {
		out.ErrorCode, out.ErrorMessage = errorCodeOr(r.Error, codeNotLeaderOrFollower), errorMessage(r.Error)
		for _, p := range r.GetDescribeProducers().GetProducers() {
			out.ActiveProducers = append(out.ActiveProducers, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
				ProducerID: p.ProducerId, ProducerEpoch: p.Epoch, LastSequence: p.LastSequence, LastTimestamp: p.LastUsed,
				CoordinatorEpoch: -1, CurrentTxnStartOffset: *cmp.Or(p.TransactionStart, new(int64(-1))),
			})
		}
	})
}
