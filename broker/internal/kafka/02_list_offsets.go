package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// Timestamps with a meaning of their own. The last three ask about tiered storage, so here the whole log is local.
const (
	latestTimestamp        = -1
	earliestTimestamp      = -2
	highestTimestamp       = -3
	earliestLocalTimestamp = -4
	latestTieredTimestamp  = -5
	pendingUploadTimestamp = -6
)

// timestampFrom has the first version that knows each of them.
var timestampFrom = map[int64]int16{
	latestTimestamp: 0, earliestTimestamp: 0, highestTimestamp: 7, earliestLocalTimestamp: 8, latestTieredTimestamp: 9, pendingUploadTimestamp: 11,
}

// debuggingReplica is the replica id with which tools ask any replica about its whole log.
const debuggingReplica = -2

// maxSeeks limits the searches by time that one request runs at the same time, because the node
// refuses too many.
const maxSeeks = 8

// listOffsets answers with the start or the end of each log, or with the first record from a time on.
func listOffsets(x *exchange, q *kmsg.ListOffsetsRequest, out *kmsg.ListOffsetsResponse) {
	var seeks []func()
	out.Topics = defaults[kmsg.ListOffsetsResponseTopic](len(q.Topics))
	for i, t := range q.Topics {
		partitions, refusals := onceEach(t.Partitions, func(p kmsg.ListOffsetsRequestTopicPartition) int32 { return p.Partition })
		answers := defaults[kmsg.ListOffsetsResponseTopicPartition](len(partitions))
		out.Topics[i].Topic, out.Topics[i].Partitions = t.Topic, answers
		for j, p := range partitions {
			answers[j].Partition = p.Partition
			from, known := timestampFrom[p.Timestamp]
			switch list := func() { x.listOffset(t.Topic, q, &p, &answers[j]) }; {
			case refusals[j] == errRepeated:
				answers[j].ErrorCode = codeInvalidRequest
			case p.Timestamp < 0 && (!known || q.Version < from):
				answers[j].ErrorCode = codeUnsupportedVersion
			case p.Timestamp >= 0, p.Timestamp == highestTimestamp:
				seeks = append(seeks, list)
			default:
				list()
			}
		}
	}
	for some := range slices.Chunk(seeks, maxSeeks) {
		x.then(func() {
			for _, seek := range some {
				seek()
			}
		})
	}
}

func (x *exchange) listOffset(topic string, all *kmsg.ListOffsetsRequest, p *kmsg.ListOffsetsRequestTopicPartition, out *kmsg.ListOffsetsResponseTopicPartition) {
	q := &api.ListOffsetsRequest{Topic: topicRef(topic), Partition: p.Partition, WithTerm: true, Isolation: isolationOf(all.IsolationLevel)}
	if all.ReplicaID == debuggingReplica {
		q.AnyReplica, q.Isolation = true, api.Isolation_READ_UNCOMMITTED
	}
	switch p.Timestamp {
	case latestTimestamp:
		q.Spec = api.OffsetSpec_LATEST
	case earliestTimestamp, earliestLocalTimestamp, latestTieredTimestamp, pendingUploadTimestamp:
		q.Spec = api.OffsetSpec_EARLIEST
	case highestTimestamp:
		q.Spec = api.OffsetSpec_HIGHEST_TIME
	default:
		q.Spec, q.Time = api.OffsetSpec_AT_TIME, p.Timestamp
	}
	bound := p.Timestamp == latestTimestamp || p.Timestamp == earliestTimestamp || p.Timestamp == earliestLocalTimestamp
	x.ask(q, func(r *api.Response) {
		got := r.GetListOffsets()
		if out.ErrorCode = readCode(r.GetError(), p.CurrentLeaderEpoch, got.GetLeaderTerm()); out.ErrorCode != codeNone {
			return
		}
		if bound || got.GetFound() {
			out.Offset, out.LeaderEpoch = got.GetOffset(), cmp.Or(int32(got.GetOffsetTerm()), -1)
		}
		if got.GetFound() {
			out.Timestamp = got.GetTime()
		}
	})
}
