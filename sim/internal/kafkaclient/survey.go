package kafkaclient

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// surveyor searches all logs of one leader in one request. What the history cannot express, it holds
// against the oracle's logs.
type surveyor struct {
	*consumer
	// doubts are the findings that held when their answers came. Each is asked again at the end of the run,
	// because the oracle may learn late that records were deleted.
	doubts *[]func()
}

// search is a query, and the readable records of its partition before it was sent, the newest first.
type search struct {
	query
	records []oracle.Stamped
	// open: an open transaction may hide some of the records from the client.
	open bool
}

func (s *surveyor) survey(done func()) {
	s.withLeader(pick(s.random, s.all()), func(l leader) {
		var searches []search
		s.isolation, s.replicaID = int8(s.random.Below(2)), -1
		node := l.address
		if s.strays() {
			node, s.isolation, s.replicaID = pick(s.random, s.Cluster.Bootstrap()), 0, -2
		}
		for _, p := range s.all() {
			if s.leaders[p].address == l.address {
				searches = append(searches, s.newSearch(p))
			}
		}
		pick(s.random, []func(*conn, []search, func()){s.browse, s.browse, s.listEnds, s.seekTimes, s.seekTimes, s.seekEpochs})(s.connTo(node, s.purpose), searches, done)
	})
}

// newSearch sometimes names an epoch that is over.
func (s *surveyor) newSearch(p place) search {
	q := search{partition: p, epoch: s.leaders[p].epoch, records: slices.Collect(s.Run.Oracle.Readable(s.Run.GroupOf(p), s.codecs))}
	q.open = s.isolation == 1 && s.Run.Plan.Pipeline.Used() && p.Topic != s.Run.Plan.Workload.Topic
	if len(q.records) > 0 && s.random.Chance(1, 16) {
		q.epoch = int32(q.records[0].Term) - 1
	}
	return q
}

func (q search) asked() query { return q.query }

// answered handles the error of a search, and reports whether there is none. fences: the request's version has epochs.
func (s *surveyor) answered(key kmsg.Key, q search, e int16, fences bool) bool {
	if e != 0 {
		s.failed(key, q.partition, code(e))
	} else if fences && q.epoch >= 0 {
		s.forbid(q, fmt.Sprintf("%s is served in the leader epoch %d", key.Name(), q.epoch), func(r oracle.Stamped) bool { return int32(r.Term) > q.epoch })
	}
	return e == 0
}

// forbid fails the run if a record that was readable during the whole search contradicts the answer.
func (s *surveyor) forbid(q search, answer string, contradicts func(oracle.Stamped) bool) {
	o, id := s.Run.Oracle, s.Run.GroupOf(q.partition)
	i := slices.IndexFunc(q.records, contradicts)
	if i < 0 || s.Run.Plan.Unrestricted {
		return
	}
	r := q.records[i]
	*s.doubts = append(*s.doubts, func() {
		if r.Offset >= o.LogStart(id) && !o.Cleaned(id, r.Offset) {
			s.fail(WrongAnswer, s.about(q.partition, oracle.Clients), "in %v, %s; but offset %d has the timestamp %d and the epoch %d", q.partition, answer, r.Offset, r.Time, r.Term)
		}
	})
}

// browse fetches from just after some record of each log, which the checker judges.
func (s *surveyor) browse(c *conn, searches []search, done func()) {
	cursors := mapped(searches, func(q search) *cursor {
		if len(q.records) == 0 {
			return &cursor{partition: q.partition}
		}
		return &cursor{partition: q.partition, offset: pick(s.random, q.records).Offset + 1}
	})
	s.random.Shuffle(len(cursors), func(i, j int) { cursors[i], cursors[j] = cursors[j], cursors[i] })
	s.send(c, cursors, int32(s.random.Below(200)), countdown(len(cursors), done))
}

// listEnds asks for the start or the end of each log, which the checker judges.
func (s *surveyor) listEnds(c *conn, searches []search, done func()) {
	var ops []histories.Process
	for i := range searches {
		q, spec := &searches[i], api.OffsetSpec_LATEST
		if q.value = latest; s.random.Chance(1, 3) {
			q.value, spec = earliest, api.OffsetSpec_EARLIEST
		}
		ops = append(ops, s.invoke(q.partition, histories.Call{Op: histories.ListOffsets, Spec: spec}))
	}
	s.listOffsets(c, mapped(searches, search.asked), func(entries []kmsg.ListOffsetsResponseTopicPartition) {
		for i, p := range entries {
			if !s.listed(searches[i], p) {
				s.history.fail(ops[i], code(p.ErrorCode).recorded())
				continue
			}
			s.history.ok(ops[i], histories.Answer{Offset: api.Offset(p.Offset)})
		}
		done()
	})
}

// listed is answered for ListOffsets. It also checks the epoch that comes with the offset.
func (s *surveyor) listed(q search, p kmsg.ListOffsetsResponseTopicPartition) bool {
	if p.ErrorCode == 0 && p.LeaderEpoch >= 0 {
		s.forbid(q, fmt.Sprintf("offset %d is listed with the epoch %d", p.Offset, p.LeaderEpoch), func(r oracle.Stamped) bool {
			return int64(r.Offset) <= p.Offset && int32(r.Term) > p.LeaderEpoch || int64(r.Offset) >= p.Offset && int32(r.Term) < p.LeaderEpoch
		})
	}
	return s.answered(kmsg.ListOffsets, q, p.ErrorCode, s.versions[kmsg.ListOffsets] >= 4)
}

// seekTimes asks for the highest timestamp, or for one close to that of a record.
func (s *surveyor) seekTimes(c *conn, searches []search, done func()) {
	for i := range searches {
		if q := &searches[i]; s.versions[kmsg.ListOffsets] >= 7 && s.random.Chance(1, 2) {
			q.value = highest
		} else if len(q.records) > 0 {
			q.value = max(0, int64(pick(s.random, q.records).Time)+s.random.Between(-1, 1))
		}
	}
	s.listOffsets(c, mapped(searches, search.asked), func(entries []kmsg.ListOffsetsResponseTopicPartition) {
		for i, p := range entries {
			if q := searches[i]; s.listed(q, p) {
				answer := fmt.Sprintf("a search for the timestamp %d finds offset %d with %d", q.value, p.Offset, p.Timestamp)
				s.forbid(q, answer, func(r oracle.Stamped) bool { return q.refutes(r, api.Offset(p.Offset), p.Timestamp) })
			}
		}
		done()
	})
}

// refutes reports whether a record shows that a search by time is wrong to find an offset, which is -1 for none.
func (q search) refutes(r oracle.Stamped, found api.Offset, stamp int64) bool {
	switch time := int64(r.Time); {
	case r.Offset == found:
		return time != stamp || time < q.value
	case r.Offset > found && q.open:
		return false
	case q.value == highest:
		return time > stamp || time == stamp && r.Offset < found
	default:
		return time >= q.value && (found < 0 || r.Offset < found)
	}
}

// seekEpochs asks where an epoch ends, as a consumer does after a failover (KIP-320).
func (s *surveyor) seekEpochs(c *conn, searches []search, done func()) {
	for i := range searches {
		if q := &searches[i]; len(q.records) > 0 {
			q.value = int64(pick(s.random, q.records).Term) - s.random.Below(2)
		}
	}
	asked := mapped(searches, search.where)
	topics := nest(asked, func(name string, list []kmsg.OffsetForLeaderEpochRequestTopicPartition) kmsg.OffsetForLeaderEpochRequestTopic {
		return kmsg.OffsetForLeaderEpochRequestTopic{Topic: name, Partitions: list}
	}, func(i int, number int32) kmsg.OffsetForLeaderEpochRequestTopicPartition {
		return kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: number, CurrentLeaderEpoch: searches[i].epoch, LeaderEpoch: int32(searches[i].value)}
	})
	ask(c, &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: topics}, func(a *kmsg.OffsetForLeaderEpochResponse) {
		entries := slices.Repeat([]kmsg.OffsetForLeaderEpochResponseTopicPartition{{ErrorCode: int16(networkException)}}, len(asked))
		if a != nil {
			entries = match(c, asked, a.Topics,
				func(t kmsg.OffsetForLeaderEpochResponseTopic) (string, []kmsg.OffsetForLeaderEpochResponseTopicPartition) {
					return t.Topic, t.Partitions
				},
				func(p kmsg.OffsetForLeaderEpochResponseTopicPartition) int32 { return p.Partition })
		}
		for i, p := range entries {
			if q := searches[i]; s.answered(kmsg.OffsetForLeaderEpoch, q, p.ErrorCode, true) {
				s.forbid(q, fmt.Sprintf("the epoch %d is said to end at offset %d", q.value, p.EndOffset), func(r oracle.Stamped) bool {
					return (int64(r.Term) <= q.value) != (int64(r.Offset) < p.EndOffset)
				})
			}
		}
		done()
	})
}
