package kafkaclient

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/workloads"
)

// shareSession is a member's work with one node. It has one request under way, and ends with its connection.
type shareSession struct {
	*shareMember
	conn *conn
	// number names the session in the history. sent counts its requests, and so is the epoch of the next.
	number uint64
	sent   int32
	// partitions are those that the node has in the session.
	partitions []place
	// held has the acquired offsets that the member has not acknowledged, or has only renewed.
	held []heldRecord
}

// closeEpoch closes a share session.
const closeEpoch = -1

// next sends the session's next request, or ends it.
func (s *shareSession) next() {
	address := s.conn.key.address
	wanted := slices.DeleteFunc(slices.Clone(s.assigned), func(p place) bool { return s.leaders[p].address != address })
	if s.misbehaves(1, 100) {
		s.conn.hangUp()
	}
	end := func() { delete(s.sessions, address) }
	if !s.conn.isOpen() {
		end()
		return
	}
	switch acks := s.decide(); {
	case len(wanted) == 0:
		s.acknowledge(slices.DeleteFunc(acks, heldRecord.renews), closeEpoch, end)
	case slices.ContainsFunc(acks, heldRecord.renews):
		s.acknowledge(acks, s.sent, s.processRecords)
	case len(acks) > 0 && s.random.Chance(1, 4):
		s.acknowledge(acks, s.sent, s.next)
	default:
		s.fetch(wanted, acks)
	}
}

// processRecords lets time pass before the next request, sometimes more than a lock lasts.
func (s *shareSession) processRecords() {
	took := env.Time(s.random.Below(int64(s.work)))
	if len(s.held) > 0 && s.misbehaves(1, 20) {
		took += env.Time(s.group.Configs.Lock) * env.Millisecond
	}
	if s.Run.Healed() && len(s.held) > 0 {
		took = 0
	}
	s.pause(took, s.next)
}

// fetch acknowledges some records, and acquires others. A partition with acknowledgements stays in the session.
func (s *shareSession) fetch(wanted []place, acks []heldRecord) {
	acked := partitionsIn(acks)
	wanted = append(except(wanted, acked), acked...)
	named, q := append(except(except(wanted, s.partitions), acked), acked...), s.drawFetch()
	q.Topics = nest(named, func(name string, list []kmsg.ShareFetchRequestTopicPartition) kmsg.ShareFetchRequestTopic {
		return kmsg.ShareFetchRequestTopic{TopicID: s.topicIDs[name], Partitions: list}
	}, func(i int, number int32) kmsg.ShareFetchRequestTopicPartition {
		return kmsg.ShareFetchRequestTopicPartition{Partition: number, AcknowledgementBatches: ackBatches(acks, named[i])}
	})
	q.ForgottenTopicsData = nest(except(s.partitions, wanted), func(name string, list []int32) kmsg.ShareFetchRequestForgottenTopicsData {
		return kmsg.ShareFetchRequestForgottenTopicsData{TopicID: s.topicIDs[name], Partitions: list}
	}, justNumber)
	s.partitions, s.sent = wanted, s.sent+1

	call := histories.Call{Op: histories.Acquire, Group: s.name, Member: s.number, Isolation: api.Isolation_READ_UNCOMMITTED}
	if s.group.InForce.ReadCommitted {
		call.Isolation = api.Isolation_READ_COMMITTED
	}
	confirm := s.beginAcks(kmsg.ShareFetch, acks)
	ops := mapped(wanted, func(p place) histories.Process { return s.history.invokeOn(p, call) })
	ask(s.conn, q, func(a *kmsg.ShareFetchResponse) {
		a = cmp.Or(a, &kmsg.ShareFetchResponse{ErrorCode: int16(networkException)})
		entries, codes := s.entries(q, a)
		confirm(code(a.ErrorCode), codes)
		for i, p := range wanted {
			if e := code(cmp.Or(a.ErrorCode, entries[p].ErrorCode)); e != none {
				s.history.info(ops[i], e.recorded())
				s.refused(kmsg.ShareFetch, p, e)
			} else {
				s.take(ops[i], p, entries[p])
			}
		}
		s.processRecords()
	})
}

func (s *shareSession) drawFetch() *kmsg.ShareFetchRequest {
	r := s.random
	q := &kmsg.ShareFetchRequest{GroupID: &s.name, MemberID: &s.id, ShareSessionEpoch: s.sent, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 500}
	if !s.Run.Healed() {
		q.MaxWaitMillis, q.MaxBytes, q.MaxRecords = int32(r.Below(6)*100), 1<<r.Between(8, 18), 1<<r.Below(8)
		if r.Below(4) == 0 {
			q.MinBytes = 1 << r.Between(6, 14)
		}
		if s.modern {
			q.ShareAcquireMode = int8(r.Below(2))
		}
	}
	q.BatchSize = q.MaxRecords
	return q
}

// entries checks an answer as a whole. It returns its partitions, and the outcomes of their acknowledgements.
func (s *shareSession) entries(q *kmsg.ShareFetchRequest, a *kmsg.ShareFetchResponse) (map[place]kmsg.ShareFetchResponseTopicPartition, map[place]code) {
	entries, codes, count := make(map[place]kmsg.ShareFetchResponseTopicPartition), make(map[place]code), int64(0)
	for _, t := range a.Topics {
		for _, entry := range t.Partitions {
			p := s.partitionOf(t.TopicID, entry.Partition)
			if _, twice := entries[p]; twice || !slices.Contains(s.partitions, p) {
				s.conn.reject("answers for %v once too often in a share session with %v", p, s.partitions)
			}
			entries[p], codes[p] = entry, code(entry.AcknowledgeErrorCode)
			for _, r := range entry.AcquiredRecords {
				count += r.LastOffset - r.FirstOffset + 1
			}
		}
	}
	if q.ShareAcquireMode == 1 && count > int64(q.MaxRecords) {
		s.conn.reject("acquires %d records for a member that takes at most %d", count, q.MaxRecords)
	}
	if lock := int32(s.group.InForce.Lock); count > 0 && a.AcquisitionLockTimeoutMillis != lock {
		s.conn.reject("says that locks last %d ms, and the group's config says %d", a.AcquisitionLockTimeoutMillis, lock)
	}
	return entries, codes
}

// take keeps the acquired offsets of an answer. Like a real client, it leaves transactions to the node.
func (s *shareSession) take(op histories.Process, p place, entry kmsg.ShareFetchResponseTopicPartition) {
	sent, records := s.decode(p, entry.Records), []histories.Record{}
	for _, r := range entry.AcquiredRecords {
		first, last := api.Offset(r.FirstOffset), api.Offset(r.LastOffset)
		s.held = slices.DeleteFunc(s.held, func(h heldRecord) bool { return h.partition == p && first <= h.offset && h.offset <= last })
		for at := first; at <= last; at++ {
			h := heldRecord{p, at, api.Acknowledgement_GAP}
			if record, there := sent[at]; there {
				record.Deliveries, h.how = r.DeliveryCount, api.Acknowledgement_ACCEPT
				records = append(records, record)
			}
			s.held = append(s.held, h)
			s.group.In(p).Received(s.id, at, int32(r.DeliveryCount))
		}
	}
	s.history.ok(op, histories.Answer{Records: records})
}

func (s *shareSession) decode(p place, data []byte) map[api.Offset]histories.Record {
	records := make(map[api.Offset]histories.Record)
	for len(data) > 0 {
		first, rest, err := batch.Next(data)
		if err == nil && !batch.IsControl(first) {
			err = batch.Visit(first, s.codecs, func(at api.Offset, r batch.Record) { records[at] = workloads.ParseRecord(at, r) })
		}
		if data = rest; err != nil {
			s.conn.reject("answers a share fetch of %v with a bad batch: %v", p, err)
			break
		}
	}
	return records
}

// refused handles an error of a partition's leader.
func (s *shareSession) refused(key kmsg.Key, p place, e code) {
	s.failed(key, p, e)
	s.dropLongLocks()
}

// dropLongLocks ends the session after an error that may have left records locked, if the group has the default
// lock. That would outlast the run.
func (s *shareSession) dropLongLocks() {
	if s.group.Configs.Lock == 0 {
		s.conn.hangUp()
	}
}

func except(list, others []place) []place {
	return slices.DeleteFunc(slices.Clone(list), func(p place) bool { return slices.Contains(others, p) })
}
