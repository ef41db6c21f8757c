package kafkaclient

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
)

// heldRecord is an acquired offset, with its acknowledgement.
type heldRecord struct {
	partition place
	offset    api.Offset
	how       api.Acknowledgement_Type
}

func (h heldRecord) renews() bool { return h.how == api.Acknowledgement_RENEW }

// partitionsIn takes a sorted list.
func partitionsIn(acks []heldRecord) []place {
	return slices.Compact(mapped(acks, func(h heldRecord) place { return h.partition }))
}

// decide returns the acknowledgements for the next request, sorted.
func (s *shareSession) decide() (acks []heldRecord) {
	held, mixed, slow := s.held, s.misbehaves(1, 3), s.modern && s.misbehaves(1, 6)
	s.held = nil
	slices.SortFunc(held, func(a, b heldRecord) int {
		return cmp.Or(comparePlaces(a.partition, b.partition), cmp.Compare(a.offset, b.offset))
	})
	for _, h := range held {
		// Every member draws the same rank for a record.
		rank := prng.Scale(prng.Hash(s.Run.Plan.Seed, uint64(h.partition.Number), uint64(h.offset)), 100)
		switch draw := s.random.Below(10); {
		case h.how == api.Acknowledgement_GAP:
		case rank < s.group.Poison, mixed && draw < 2:
			h.how = api.Acknowledgement_RELEASE
		case rank < s.group.Poison+s.group.Rejects, mixed && draw == 2:
			h.how = api.Acknowledgement_REJECT
		case mixed && draw == 3:
			s.held = append(s.held, h) // for a later request
			continue
		case mixed && draw == 4 && s.group.Configs.Lock > 0:
			continue // its lock has to expire
		case slow && draw > 4:
			s.held = append(s.held, h)
			h.how = api.Acknowledgement_RENEW
		}
		acks = append(acks, h)
	}
	return acks
}

type (
	ackBatch      = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
	separateBatch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch
)

// ackBatches encodes the acknowledgements of a partition. A batch has one type for each offset, or one for all.
func ackBatches(acks []heldRecord, p place) (list []ackBatch) {
	for _, h := range acks {
		if h.partition != p {
			continue
		}
		if len(list) == 0 || list[len(list)-1].LastOffset+1 != int64(h.offset) {
			list = append(list, ackBatch{FirstOffset: int64(h.offset)})
		}
		b := &list[len(list)-1]
		b.LastOffset, b.AcknowledgeTypes = int64(h.offset), append(b.AcknowledgeTypes, int8(h.how))
	}
	for i, b := range list {
		if slices.Min(b.AcknowledgeTypes) == slices.Max(b.AcknowledgeTypes) {
			list[i].AcknowledgeTypes = b.AcknowledgeTypes[:1]
		}
	}
	return list
}

// acknowledge sends a ShareAcknowledge. As in Kafka's clients, one that fails is not repeated.
func (s *shareSession) acknowledge(acks []heldRecord, epoch int32, done func()) {
	named := partitionsIn(acks)
	q := &kmsg.ShareAcknowledgeRequest{GroupID: &s.name, MemberID: &s.id, ShareSessionEpoch: epoch, IsRenewAck: slices.ContainsFunc(acks, heldRecord.renews)}
	q.Topics = nest(named, func(name string, list []kmsg.ShareAcknowledgeRequestTopicPartition) kmsg.ShareAcknowledgeRequestTopic {
		return kmsg.ShareAcknowledgeRequestTopic{TopicID: s.topicIDs[name], Partitions: list}
	}, func(i int, number int32) kmsg.ShareAcknowledgeRequestTopicPartition {
		batches := mapped(ackBatches(acks, named[i]), func(b ackBatch) separateBatch { return separateBatch(b) })
		return kmsg.ShareAcknowledgeRequestTopicPartition{Partition: number, AcknowledgementBatches: batches}
	})
	s.sent++
	confirm := s.beginAcks(kmsg.ShareAcknowledge, acks)
	ask(s.conn, q, func(a *kmsg.ShareAcknowledgeResponse) {
		a = cmp.Or(a, &kmsg.ShareAcknowledgeResponse{ErrorCode: int16(networkException)})
		codes := make(map[place]code)
		for _, t := range a.Topics {
			for _, entry := range t.Partitions {
				codes[s.partitionOf(t.TopicID, entry.Partition)] = code(entry.ErrorCode)
			}
		}
		if confirm(code(a.ErrorCode), codes); epoch == closeEpoch {
			s.dropLongLocks() // the answer does not say whether the rest was released
		}
		done()
	})
}

// beginAcks records acknowledgements. The result takes the error of the answer, and those of its partitions.
func (s *shareSession) beginAcks(key kmsg.Key, acks []heldRecord) func(code, map[place]code) {
	named, offsets, judges := partitionsIn(acks), make(map[place][]histories.GroupOffset), make(map[place][]func())
	for _, h := range acks {
		judges[h.partition] = append(judges[h.partition], s.group.In(h.partition).Acknowledging(s.id, h.offset, h.how))
		if h.how != api.Acknowledgement_GAP {
			offsets[h.partition] = append(offsets[h.partition], histories.GroupOffset{Offset: h.offset, Ack: histories.Ack(h.how)})
		}
	}
	ops := mapped(named, func(p place) histories.Process {
		return s.history.invokeOn(p, histories.Call{Op: histories.Acknowledge, Group: s.name, Member: s.number, Offsets: offsets[p]})
	})
	return func(whole code, codes map[place]code) {
		if whole != none {
			s.expect(key, whole, []code{networkException})
			s.conn.hangUp()
		}
		for i, p := range named {
			if _, answered := codes[p]; !answered && whole == none {
				s.conn.reject("does not answer the acknowledgements of %v", p)
			}
			s.endAck(key, ops[i], p, cmp.Or(whole, codes[p]))
			if whole == none && codes[p] == none {
				for _, confirmed := range judges[p] {
					confirmed()
				}
			}
		}
	}
}

func (s *shareSession) endAck(key kmsg.Key, op histories.Process, p place, e code) {
	switch {
	case e == none:
		s.history.ok(op, histories.Answer{})
	case e == invalidRecordState, e == invalidRequest && s.group.Resets: // after a reset, an offset may be new again
		s.history.fail(op, api.Code_INVALID_RECORD_STATE)
		s.dropLongLocks()
	default:
		s.history.info(op, e.recorded())
		s.refused(key, p, e)
	}
}
