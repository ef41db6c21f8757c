package core

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// AssignedPartition is a partition and the offset at which the consumer starts.
type AssignedPartition struct {
	TopicPartition
	Offset api.Offset
	// Committed: the offset is the one that the group has committed. Otherwise the reset policy
	// chose the offset.
	Committed bool
	// Epoch fences former owners of the partition; see ConsumedRecord.
	Epoch uint64
}

// DisplacedPartition says that the group could not continue at its position From, because the log
// has no record there. It continues at To. Usually the records at From were deleted, and To is the
// log start. If From is above To, the log ended before From.
type DisplacedPartition struct {
	TopicPartition
	From, To api.Offset
}

// ConsumerEvents are callbacks for changes of a consumer's partitions. Each is called in a Flush;
// nil ignores the event.
type ConsumerEvents struct {
	// Assigned: the member owns the partitions, and starts at these offsets.
	Assigned func([]AssignedPartition)
	// Revoked: the member is about to give up the partitions. It still owns them, and may commit,
	// until the application calls release. Revoked is called only after the application has
	// processed all records that it received, or when the consumer closes. With AutoCommit, the
	// client commits first; if that fails for good, Revoked is still called.
	Revoked func(partitions []TopicPartition, release func())
	// Lost: the member no longer owns the partitions; another member may own them already. The
	// records processed since the last commit will be handed out again.
	Lost func([]TopicPartition)
	// Owns: the member owns its partitions at least until this time of the client's clock, even if
	// the coordinator does not answer any more. 0 means that the membership has ended.
	Owns func(until env.Time)
	// Displaced: the group continues at another offset, because there is no record at its position.
	Displaced func(DisplacedPartition)
	// Rewound: a transaction that has read the partitions is not known to have committed, so the member
	// continues at these offsets.
	Rewound func([]AssignedPartition)
	// Committing is for observers. It is called just before each commit is sent, automatic ones
	// included. It returns the function that receives the commit's result.
	Committing func([]CommitPosition) (ended func(Result))
}

// ConsumedRecord is a record that a poll hands out.
type ConsumedRecord struct {
	TopicPartition
	Record
	// Epoch fences former owners of the partition, because each later owner has a higher epoch. For
	// example, a database can remember the highest epoch of each partition, and refuse writes with
	// a lower one. So the database rejects a member that was frozen while another member took over.
	// 0 means that some nodes run an older release, which has no such epochs.
	Epoch uint64
}

// PartitionRecords are the records of one partition that a poll has handed out.
type PartitionRecords struct {
	TopicPartition
	Records []Record
}

// ByPartition groups the records of a poll by partition and keeps their order.
func ByPartition(records []ConsumedRecord) []PartitionRecords {
	var list []PartitionRecords
	for _, r := range records {
		i := slices.IndexFunc(list, func(p PartitionRecords) bool { return same(p.TopicPartition, r.TopicPartition) })
		if i < 0 {
			i, list = len(list), append(list, PartitionRecords{TopicPartition: r.TopicPartition})
		}
		list[i].Records = append(list[i].Records, r.Record)
	}
	return list
}
