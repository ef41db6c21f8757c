package kafkaclient

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// position is a group's offset in a partition, with what a commit stores beside it.
type position struct {
	partition place
	offset    api.Offset
	epoch     int32
	metadata  string
}

func (p position) String() string {
	return fmt.Sprintf("%v at %d (epoch %d, %.20q)", p.partition, p.offset, p.epoch, p.metadata)
}

func (p position) where() place { return p.partition }

func commitTopics(offsets []position) []kmsg.OffsetCommitRequestTopic {
	return nest(mapped(offsets, position.where), func(name string, list []kmsg.OffsetCommitRequestTopicPartition) kmsg.OffsetCommitRequestTopic {
		return kmsg.OffsetCommitRequestTopic{Topic: name, Partitions: list}
	}, func(i int, number int32) kmsg.OffsetCommitRequestTopicPartition {
		return kmsg.OffsetCommitRequestTopicPartition{Partition: number, Offset: int64(offsets[i].offset), LeaderEpoch: offsets[i].epoch, Metadata: nullable(offsets[i].metadata)}
	})
}

func stageTopics(offsets []position) []kmsg.TxnOffsetCommitRequestTopic {
	return nest(mapped(offsets, position.where), func(name string, list []kmsg.TxnOffsetCommitRequestTopicPartition) kmsg.TxnOffsetCommitRequestTopic {
		return kmsg.TxnOffsetCommitRequestTopic{Topic: name, Partitions: list}
	}, func(i int, number int32) kmsg.TxnOffsetCommitRequestTopicPartition {
		return kmsg.TxnOffsetCommitRequestTopicPartition{Partition: number, Offset: int64(offsets[i].offset), LeaderEpoch: offsets[i].epoch, Metadata: nullable(offsets[i].metadata)}
	})
}

func committedBy(q *kmsg.OffsetCommitRequest) (list []position) {
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			list = append(list, position{placeOf(t.Topic, p.Partition), api.Offset(p.Offset), p.LeaderEpoch, text(p.Metadata)})
		}
	}
	return list
}

func nullable(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func text(s *string) string { return *cmp.Or(s, new("")) }

// commit repeats a commit until it is accepted or refused. Each attempt is an operation of the history.
func (o *coordinator) commit(q *kmsg.OffsetCommitRequest, member uint64, done func(accepted bool)) {
	call := histories.Call{Op: histories.Commit, Group: q.Group, Member: member}
	for _, p := range committedBy(q) {
		call.Offsets = append(call.Offsets, histories.GroupOffset{Topic: p.partition.Topic, Partition: p.partition.Number, Offset: p.offset})
	}
	o.insist(kmsg.OffsetCommit, func(c *conn, settle func(code) bool) {
		op := o.history.invoke(call)
		ask(c, q, func(a *kmsg.OffsetCommitResponse) {
			codes := []code{networkException}
			if a != nil {
				codes = commitCodes(c, committedBy(q), a)
			}
			if e := o.recordCommit(op, codes); settle(e) {
				done(e == none)
			}
		})
	})
}

func commitCodes(c *conn, offsets []position, a *kmsg.OffsetCommitResponse) []code {
	entries := match(c, mapped(offsets, position.where), a.Topics,
		func(t kmsg.OffsetCommitResponseTopic) (string, []kmsg.OffsetCommitResponseTopicPartition) {
			return t.Topic, t.Partitions
		},
		func(p kmsg.OffsetCommitResponseTopicPartition) int32 { return p.Partition })
	return mapped(entries, func(p kmsg.OffsetCommitResponseTopicPartition) code { return code(p.ErrorCode) })
}

func stageCodes(c *conn, offsets []position, a *kmsg.TxnOffsetCommitResponse) []code {
	entries := match(c, mapped(offsets, position.where), a.Topics,
		func(t kmsg.TxnOffsetCommitResponseTopic) (string, []kmsg.TxnOffsetCommitResponseTopicPartition) {
			return t.Topic, t.Partitions
		},
		func(p kmsg.TxnOffsetCommitResponseTopicPartition) int32 { return p.Partition })
	return mapped(entries, func(p kmsg.TxnOffsetCommitResponseTopicPartition) code { return code(p.ErrorCode) })
}

// recordCommit records the outcome of a commit, and returns the first of its partitions' errors.
func (o *coordinator) recordCommit(op histories.Process, codes []code) code {
	e := cmp.Or(codes...)
	switch {
	case e == none:
		o.history.ok(op, histories.Answer{})
		return none
	case e.recorded().Definite() && len(slices.Compact(codes)) == 1:
		o.history.fail(op, e.recorded())
	default:
		o.history.info(op, api.Code_TIMED_OUT)
	}
	o.expect(kmsg.OffsetCommit, e, commitErrors)
	return e
}

// fetchOffsets reads the committed offsets of some partitions. histories.NoOffset stands for none.
// The list is nil if the offsets have to be stable, and are not.
func (o *coordinator) fetchOffsets(partitions []place, done func([]api.Offset)) {
	var ops []histories.Process
	for _, p := range partitions {
		ops = append(ops, o.history.invokeOn(p, histories.Call{Op: histories.FetchOffset, Group: o.name}))
	}
	o.readOffsets(o.offsetFetch(partitions), partitions, func(list []position, _ code) {
		for i, p := range list {
			o.history.ok(ops[i], histories.Answer{Offset: p.offset})
		}
		done(mapped(list, func(p position) api.Offset { return p.offset }))
	})
}

// offsetFetch returns a request of any version. Without partitions it asks for all.
func (o *coordinator) offsetFetch(partitions []place) *kmsg.OffsetFetchRequest {
	q := &kmsg.OffsetFetchRequest{RequireStable: o.stable, Group: o.name, Groups: []kmsg.OffsetFetchRequestGroup{{Group: o.name, MemberEpoch: -1}}}
	if partitions != nil {
		q.Topics = nest(partitions, func(name string, list []int32) kmsg.OffsetFetchRequestTopic {
			return kmsg.OffsetFetchRequestTopic{Topic: name, Partitions: list}
		}, justNumber)
	}
	for _, t := range q.Topics {
		q.Groups[0].Topics = append(q.Groups[0].Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return q
}

// readOffsets repeats a request until it gets the offsets of the partitions, or unstableOffsetCommit.
func (o *coordinator) readOffsets(q *kmsg.OffsetFetchRequest, partitions []place, done func([]position, code)) {
	o.insist(kmsg.OffsetFetch, func(c *conn, settle func(code) bool) {
		ask(c, q, func(a *kmsg.OffsetFetchResponse) {
			list, e := fetchedOffsets(c, q, a, partitions)
			if e == none || e == unstableOffsetCommit && q.RequireStable {
				done(list, e)
				return
			}
			o.expect(kmsg.OffsetFetch, e, coordinatorErrors)
			settle(e)
		})
	})
}

// fetchedOffsets returns the offsets of the last group in an answer of any version, or its first error.
func fetchedOffsets(c *conn, q *kmsg.OffsetFetchRequest, a *kmsg.OffsetFetchResponse, partitions []place) (list []position, _ code) {
	type entry = kmsg.OffsetFetchResponseTopicPartition
	if a == nil {
		return nil, networkException
	}
	if a.Version >= 8 {
		g := exactly(c, len(q.Groups), a.Groups)[len(q.Groups)-1]
		a.ErrorCode = g.ErrorCode
		for _, t := range g.Topics {
			entries := mapped(t.Partitions, func(p kmsg.OffsetFetchResponseGroupTopicPartition) entry { return entry(p) })
			a.Topics = append(a.Topics, kmsg.OffsetFetchResponseTopic{Topic: t.Topic, Partitions: entries})
		}
	}
	if a.ErrorCode != 0 {
		return nil, code(a.ErrorCode)
	}
	open := func(t kmsg.OffsetFetchResponseTopic) (string, []entry) { return t.Topic, t.Partitions }
	for i, p := range match(c, partitions, a.Topics, open, func(p entry) int32 { return p.Partition }) {
		if p.ErrorCode != 0 {
			return nil, code(p.ErrorCode)
		}
		list = append(list, position{partitions[i], api.Offset(p.Offset), p.LeaderEpoch, text(p.Metadata)})
	}
	return list, none
}
