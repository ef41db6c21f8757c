package testbed

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// TopicPartition is a partition of one of Plan.Topics.
type TopicPartition struct {
	Topic  string
	Number api.Partition
}

// String returns the form "topic/0".
func (p TopicPartition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.Number) }

// PartitionsOf returns the partitions that some topics have now.
func (r *Run) PartitionsOf(topics ...string) (all []TopicPartition) {
	for _, name := range topics {
		if t := r.Oracle.Meta().TopicByName(name); t != nil {
			for number := range t.Partitions {
				all = append(all, TopicPartition{name, api.Partition(number)})
			}
		}
	}
	return all
}

// GroupOf returns the raft group of a partition, or 0 if the oracle does not know it yet.
func (r *Run) GroupOf(p TopicPartition) api.GroupID {
	if t := r.Oracle.Meta().TopicByName(p.Topic); t != nil && int(p.Number) < len(t.Partitions) {
		return t.Partitions[p.Number].Group
	}
	return 0
}

// ReadableEnd returns the offset that a consumer group has to reach: the one after the last record that it
// can get. It is histories.NoOffset if there is no such record.
func (r *Run) ReadableEnd(p TopicPartition) api.Offset {
	for last := range r.Oracle.Readable(r.GroupOf(p), NewCodecs()) {
		return last.Offset + 1
	}
	return histories.NoOffset
}
