package kafkaclient

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// fetchSession is the client's side of a connection's fetch session (KIP-227).
type fetchSession struct {
	// epoch is that of the next request, and 0 if that is a full fetch.
	id, epoch int32
	// busy: a fetch of the session is under way. Further ones go without a session.
	busy bool
	// grown: the last request has added a partition.
	grown      bool
	partitions map[place]*sessionPartition
}

// sessionPartition is what client and node have told each other of a partition.
type sessionPartition struct {
	asked kmsg.FetchRequestTopicPartition
	// shown is the last answer without its records, or nil.
	shown *kmsg.FetchResponseTopicPartition
	// applied is an end that the node's log had reached when the last fetch was sent.
	applied api.Offset
}

// fetch is like ask, but may use the session. q and the answer that done gets have all partitions, so
// what the node leaves out is judged as if it had repeated its last word.
func (c *conn) fetch(q *kmsg.FetchRequest, done func(*kmsg.FetchResponse)) {
	s := &c.fetchSession
	if !c.Run.Plan.Habits.FetchSessions || s.busy || c.served == nil || c.version(kmsg.Fetch) < 7 {
		ask(c, q, done)
		return
	}
	if c.random.Chance(1, 50) {
		s.epoch, s.partitions = 0, nil
	}
	s.busy = true
	ask(c, s.reduce(c, *q), func(a *kmsg.FetchResponse) {
		switch s.busy = false; {
		case a == nil:
		case !s.lacksTopic(a):
			s.complete(c, a)
		case s.epoch > 0:
			*s = fetchSession{}
			c.fetch(q, done)
			return
		default:
			*s = fetchSession{}
		}
		done(a)
	})
}

// lacksTopic reports whether the node may have refused the session because it could not look an id up.
func (s *fetchSession) lacksTopic(a *kmsg.FetchResponse) bool {
	if a.SessionID != 0 || a.Version < idsFrom[kmsg.Fetch] {
		return false
	}
	if s.epoch > 0 {
		return s.grown && code(a.ErrorCode) == fetchSessionIDNotFound
	}
	return slices.ContainsFunc(a.Topics, func(t kmsg.FetchResponseTopic) bool { return len(t.Partitions) > 0 && t.Partitions[0].ErrorCode != 0 })
}

// reduce returns a request with what has changed since the last one.
func (s *fetchSession) reduce(c *conn, q kmsg.FetchRequest) *kmsg.FetchRequest {
	left, changed := s.partitions, []place(nil)
	s.partitions, s.grown = make(map[place]*sessionPartition), false
	for _, t := range q.Topics {
		for _, asked := range t.Partitions {
			at, p := placeOf(t.Topic, asked.Partition), &sessionPartition{asked: asked}
			old := left[at]
			s.grown = s.grown || old == nil
			if old == nil || !asksTheSame(old.asked, asked) {
				changed = append(changed, at)
			}
			if old != nil && old.shown != nil {
				p.shown, p.applied = old.shown, c.appliedEnd(at, old.shown)
			}
			s.partitions[at] = p
			delete(left, at)
		}
	}
	q.SessionID, q.SessionEpoch = s.id, s.epoch
	q.Topics = nest(changed, func(name string, list []kmsg.FetchRequestTopicPartition) kmsg.FetchRequestTopic {
		return kmsg.FetchRequestTopic{Topic: name, Partitions: list}
	}, func(i int, _ int32) kmsg.FetchRequestTopicPartition { return s.partitions[changed[i]].asked })
	q.ForgottenTopics = nest(slices.SortedFunc(maps.Keys(left), comparePlaces), func(name string, list []int32) kmsg.FetchRequestForgottenTopic {
		return kmsg.FetchRequestForgottenTopic{Topic: name, Partitions: list}
	}, justNumber)
	return &q
}

func asksTheSame(a, b kmsg.FetchRequestTopicPartition) bool {
	return a.FetchOffset == b.FetchOffset && a.PartitionMaxBytes == b.PartitionMaxBytes && a.CurrentLeaderEpoch == b.CurrentLeaderEpoch
}

// appliedEnd returns the end of the node's log, or 0 if nothing is committed beyond what was shown.
func (c *conn) appliedEnd(at place, shown *kmsg.FetchResponseTopicPartition) api.Offset {
	if id := c.Run.GroupOf(at); c.Run.Oracle.LogEnd(id) > api.Offset(shown.HighWatermark) {
		return c.Cluster.AppliedEnd(c.stream.Peer(), id)
	}
	return 0
}

// complete checks that an answer has exactly the partitions with news, and adds the others.
func (s *fetchSession) complete(c *conn, a *kmsg.FetchResponse) {
	if a.ErrorCode != 0 || a.SessionID == 0 || s.epoch > 0 && a.SessionID != s.id {
		c.reject("answers epoch %d of the fetch session %d with the session %d and the error %d", s.epoch, s.id, a.SessionID, a.ErrorCode)
	}
	s.id, s.epoch = a.SessionID, s.epoch+1
	omitted := maps.Clone(s.partitions)
	for _, t := range a.Topics {
		for _, entry := range t.Partitions {
			if at := placeOf(t.Topic, entry.Partition); omitted[at] != nil {
				omitted[at].show(c, at, entry)
				delete(omitted, at)
			}
		}
	}
	for _, at := range slices.SortedFunc(maps.Keys(omitted), comparePlaces) {
		p := omitted[at]
		if p.shown == nil {
			continue // the caller misses it
		}
		// The second look allows for a replica that was replaced meanwhile. A throttled read may show no end.
		if end := api.Offset(p.shown.HighWatermark); 0 <= end && end < p.applied && end < c.appliedEnd(at, p.shown) {
			c.reject("omits %v from a fetch session that knows the high watermark %d; before the fetch, its log had reached %d", at, end, p.applied)
		}
		a.Topics = append(a.Topics, kmsg.FetchResponseTopic{Topic: at.Topic, Partitions: []kmsg.FetchResponseTopicPartition{*p.shown}})
	}
}

// show notes a partition's entry in an answer. After an error, the next answer must have the partition, too.
func (p *sessionPartition) show(c *conn, at place, entry kmsg.FetchResponseTopicPartition) {
	old := p.shown
	if p.shown = nil; entry.ErrorCode != 0 {
		return
	}
	same := old != nil && old.HighWatermark == entry.HighWatermark && old.LastStableOffset == entry.LastStableOffset && old.LogStartOffset == entry.LogStartOffset
	if same && len(entry.RecordBatches) == 0 && entry.PreferredReadReplica < 0 {
		c.reject("repeats %v in a fetch session, although it has no news", at)
	}
	entry.RecordBatches, entry.AbortedTransactions, entry.PreferredReadReplica = nil, nil, -1
	p.shown = &entry
}
