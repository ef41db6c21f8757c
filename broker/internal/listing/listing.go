// Package listing knows the node's answers that carry no records: how much memory one takes, and whether it can be
// had again. Their size follows from the cluster's state, so a request of ten bytes may get megabytes. The package
// enforces nothing; docs/design/memory.md says how both protocols hold such answers to a budget.
package listing

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-mq/reprise/broker/api"
)

// These numbers cover the node's answer, its translation for Kafka's protocol, and the encoding of that.
const (
	// Copies is how often a text is in memory. The buffer of the encoding counts twice, because it grows by copying.
	Copies = 3
	// messageBytes is for the structs of a nested message, and valueBytes for an element of any other list.
	messageBytes, valueBytes = 192, 32
)

// IsRecordPath reports whether an answer belongs to the flow of records. Such an answer has budgets of its own, and
// must not wait for listings. All other answers are listings, however short.
func IsRecordPath(r *api.Response) bool {
	switch r.GetBody().(type) {
	case *api.Response_Produce, *api.Response_Fetch, *api.Response_AwaitRecords, *api.Response_Acknowledge:
		return true
	}
	return false
}

// IsRepeatable reports whether an answer may be dropped, because its request has changed nothing and can be sent again.
func IsRepeatable(r *api.Response) bool {
	switch r.GetBody().(type) {
	case *api.Response_Metadata, *api.Response_DescribeNode, *api.Response_DescribeSettings, *api.Response_DescribeQuotas,
		*api.Response_DescribeUsers, *api.Response_DescribeAcls, *api.Response_Authorize,
		*api.Response_ListGroups, *api.Response_DescribeGroup, *api.Response_DescribeGroupConfigs, *api.Response_FetchOffsets,
		*api.Response_ListTransactions, *api.Response_DescribeTransaction,
		*api.Response_ListOffsets, *api.Response_DescribeProducers, *api.Response_DescribeShares, *api.Response_CopySegment:
		return true
	}
	return false
}

// Cost estimates the bytes of memory that Kafka's gateway needs to pass a message on to its client.
func Cost(m proto.Message) int { return Copies*proto.Size(m) + partsCost(m.ProtoReflect()) }

// TopicCost is like Cost for a topic without its partitions. It needs no reflection, because every commit of offsets
// looks its topics up.
func TopicCost(t *api.TopicInfo) int {
	const topicBytes = 1024
	return topicBytes + Copies*len(t.GetName()) + messageBytes*len(t.GetConfigs())
}

// PartitionsCost is what TopicCost leaves out.
func PartitionsCost(t *api.TopicInfo) (cost int) {
	const partitionBytes, replicaBytes = 400, 128
	for _, p := range t.GetPartitions() {
		cost += partitionBytes + replicaBytes*len(p.GetReplicas())
	}
	return cost
}

// partsCost returns what the messages and list elements in m take besides their encoded bytes.
func partsCost(m protoreflect.Message) int {
	cost := messageBytes
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		nested := field.Message() != nil && !field.IsMap()
		switch {
		case !nested && !field.IsList(), !m.Has(field):
		case !nested:
			cost += valueBytes * m.Get(field).List().Len()
		case !field.IsList():
			cost += partsCost(m.Get(field).Message())
		default:
			cost += listCost(m.Get(field).List(), field.Message())
		}
	}
	return cost
}

func listCost(list protoreflect.List, element protoreflect.MessageDescriptor) (cost int) {
	if isFlat(element) {
		return messageBytes * list.Len() // the longest lists are flat, and need no walk
	}
	for i := range list.Len() {
		cost += partsCost(list.Get(i).Message())
	}
	return cost
}

func isFlat(m protoreflect.MessageDescriptor) bool {
	for i := range m.Fields().Len() {
		if field := m.Fields().Get(i); field.Message() != nil || field.IsList() {
			return false
		}
	}
	return true
}
