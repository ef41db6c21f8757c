package kafka

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// This file serves fetch sessions (KIP-227). The node keeps watching the positions of a session, so a fetch
// touches only the partitions that the client names or the node reports. docs/design/kafka.md has the reasons.

const (
	// A full fetch has one of these epochs. The first one asks for a session.
	initialEpoch, finalEpoch = 0, -1
	// sessionPartitionBytes is about what gateway and node keep for a partition, apart from its topic's name.
	sessionPartitionBytes = 640
	// maxSessionBytes limits the sessions of a connection.
	maxSessionBytes = 16 << 20
	// reviewTime is how often the node looks at all positions of a session. That finds the changes that
	// no partition reports, such as a follower that can take the reader again.
	reviewTime = env.Second
)

// fetchSession has the partitions that a client fetches without naming them. A connection has at most one.
type fetchSession struct {
	// epoch is that of the next request.
	id, epoch int32
	// usesIDs: all requests of the session name their topics by id.
	usesIDs bool
	byName  map[partitionKey]*sessionPartition
	byKey   map[uint64]*sessionPartition
	// serial is the last number that was used for a key or a turn.
	serial uint64
	// bytes is the size of the session. reserved is its highest size, because maps do not shrink.
	bytes, reserved int

	// untold has the partitions whose positions the node may lack, and forgotten the keys that it should drop.
	untold    []*sessionPartition
	forgotten []uint64
	// The node watches in this mode. From reviewAt on, it is told all positions again. reviewAt is 0 if
	// the node may have none.
	mode     watchMode
	reviewAt env.Time
}

// watchMode is what an update of the node's session cannot change.
type watchMode struct {
	isolation  api.Isolation
	anyReplica bool
}

// sessionPartition is a partition of a fetch session.
type sessionPartition struct {
	topic *namedTopic
	asked kmsg.FetchRequestTopicPartition
	// key names the position at the node. The partition with the lowest turn is read first.
	key, turn uint64
	// told is the position at the node, or nil if it has to be sent.
	told *api.AwaitRecordsRequest_Position
	// validated: the log has the epoch that asked names, up to its position.
	validated bool
	// shown is what the client knows of the log.
	shown logBounds
	// cursor is nil unless the current fetch has touched the partition.
	cursor *cursor
}

// logBounds has the offsets of a log. They are not known before the first answer, nor after an error.
type logBounds struct {
	known                        bool
	start, stable, highWatermark int64
}

func isFullFetch(q *kmsg.FetchRequest) bool {
	return q.SessionEpoch == initialEpoch || q.SessionEpoch == finalEpoch
}

// beginSession returns the session that a full fetch asks for, or nil if it wants none or gets none.
func (x *exchange) beginSession(q *kmsg.FetchRequest) *fetchSession {
	c, wanted := x.conn, q.SessionEpoch == initialEpoch
	if c.session != nil && (wanted || c.session.id == q.SessionID) {
		x.endSession()
	}
	if !wanted || len(x.unfound) > 0 {
		return nil
	}
	s := &fetchSession{
		id: int32(c.cfg.Random.Between(1, math.MaxInt32)), usesIDs: x.usesTopicIDs(),
		byName: make(map[partitionKey]*sessionPartition), byKey: make(map[uint64]*sessionPartition),
	}
	if s.update(x, q.Topics, nil); c.reserveSessions(s.reserved) {
		c.session = s
	}
	return c.session
}

// continueSession applies an incremental fetch to its session. It returns nil after an error, and if no
// partition is left. A session ends if it outgrows its memory or gets an unknown topic id, so that the client
// sends full fetches.
func (x *exchange) continueSession(q *kmsg.FetchRequest) (*fetchSession, int16) {
	s := x.conn.session
	switch {
	case s == nil || s.id != q.SessionID:
		return nil, codeFetchSessionIDNotFound
	case s.epoch != q.SessionEpoch:
		return nil, codeInvalidFetchSessionEpoch
	case s.usesIDs != x.usesTopicIDs():
		return nil, codeFetchSessionTopicIDError
	case len(x.unfound) > 0:
		x.endSession()
		return nil, codeFetchSessionIDNotFound
	}
	switch s.update(x, q.Topics, q.ForgottenTopics); {
	case len(s.byKey) == 0:
		x.endSession()
		return nil, codeNone
	case !x.conn.reserveSessions(s.reserved):
		x.endSession()
		return nil, codeFetchSessionIDNotFound
	}
	return s, codeNone
}

func (x *exchange) endSession() {
	x.conn.session = nil
	x.conn.reserveSessions(0)
	x.ask(&api.AwaitRecordsRequest{Session: api.AwaitRecordsRequest_REPLACE}, func(*api.Response) {})
}

// reserveSessions sets the memory of both kinds of session, and reports whether there is that much.
func (c *Conn) reserveSessions(fetchBytes int) bool {
	total := fetchBytes
	if c.share != nil {
		total += c.share.reserved
	}
	if total > maxSessionBytes || !c.cfg.ReserveSession(total) {
		return false
	}
	c.fetchSessionBytes = fetchBytes
	return true
}

func (s *fetchSession) update(x *exchange, named []kmsg.FetchRequestTopic, forgotten []kmsg.FetchRequestForgottenTopic) {
	s.epoch = s.epoch%math.MaxInt32 + 1
	for _, t := range named {
		topic := x.topicOf(t.Topic, t.TopicID)
		for i := 0; i < len(t.Partitions) && s.bytes <= maxSessionBytes; i++ {
			s.set(topic, &t.Partitions[i])
		}
	}
	s.reserved = max(s.reserved, s.bytes)
	for _, t := range forgotten {
		for _, number := range t.Partitions {
			s.forget(partitionKey{topicKey{t.Topic, t.TopicID}, number})
		}
	}
}

func (s *fetchSession) set(topic *namedTopic, asked *kmsg.FetchRequestTopicPartition) {
	name := partitionKey{topic.topicKey, asked.Partition}
	p := s.byName[name]
	if p == nil {
		s.serial++
		p = &sessionPartition{topic: topic, key: s.serial, turn: s.serial}
		s.byName[name], s.byKey[p.key] = p, p
		s.bytes += sessionPartitionBytes + len(topic.ref.Name)
	}
	p.asked, p.validated, p.told, s.untold = *asked, false, nil, append(s.untold, p)
	p.asked.UnknownTags = kmsg.Tags{} // they would keep the frame alive
}

func (s *fetchSession) forget(name partitionKey) {
	if p := s.byName[name]; p != nil {
		delete(s.byName, name)
		delete(s.byKey, p.key)
		s.bytes -= sessionPartitionBytes + len(p.topic.ref.Name)
		s.forgotten = append(s.forgotten, p.key)
	}
}

// tell completes the request of a round with what the node does not know yet.
func (s *fetchSession) tell(f *fetcher, q *api.AwaitRecordsRequest) {
	q.Session, q.Forgotten = api.AwaitRecordsRequest_UPDATE, s.forgotten
	now, mode := f.x.conn.now, watchMode{q.Isolation, q.AnyReplica}
	// A review waits for a round without records, because no other may name a preferred replica.
	if s.reviewAt == 0 || mode != s.mode || now >= s.reviewAt && f.bytes == 0 {
		q.Session, q.Forgotten, s.mode, s.reviewAt = api.AwaitRecordsRequest_REPLACE, nil, mode, now+reviewTime
		for _, key := range slices.Sorted(maps.Keys(s.byKey)) {
			s.touch(f, key).kept.told = nil
		}
	}
	for _, p := range s.untold {
		if s.byKey[p.key] != nil {
			s.touch(f, p.key)
		}
	}
	s.untold, s.forgotten = nil, nil
	for _, c := range f.cursors {
		if p := c.kept; !p.isWatchedAt(c.at.Offset) {
			p.told = positionOf(p.topic.ref, &p.asked) // not c.at, because the node keeps it and the cursor moves
			p.told.Key, p.told.Offset = p.key, c.at.Offset
			q.Positions = append(q.Positions, p.told)
		}
	}
}

// touch makes a partition a part of a fetch, and returns its cursor.
func (s *fetchSession) touch(f *fetcher, key uint64) *cursor {
	p := s.byKey[key]
	if p.cursor == nil {
		p.cursor = f.addCursor(p.topic, &p.asked, new(kmsg.NewFetchResponseTopicPartition()))
		p.cursor.kept = p
	}
	return p.cursor
}

func (p *sessionPartition) isWatchedAt(offset int64) bool {
	return p.told != nil && p.told.Offset == offset
}

func byTurn(a, b *cursor) int { return cmp.Compare(a.kept.turn, b.kept.turn) }

// finish reduces a fetch to the partitions that have news for the client. Those with records lose their
// turn, so that the limit of an answer starves none. As in Kafka, a full fetch leaves the order alone.
func (s *fetchSession) finish(f *fetcher) {
	touched := f.cursors
	slices.SortFunc(touched, byTurn)
	f.cursors = touched[:0]
	for _, c := range touched {
		p, bounds := c.kept, logBounds{c.out.ErrorCode == codeNone, c.out.LogStartOffset, c.out.LastStableOffset, c.out.HighWatermark}
		refused := c.out.ErrorCode != codeNone || c.out.PreferredReadReplica >= 0 || c.diverges()
		if c.bytes > 0 || refused || bounds != p.shown {
			f.show(c)
		}
		if c.bytes > 0 && !isFullFetch(f.q) {
			s.serial++
			p.turn = s.serial
		}
		if refused || !p.isWatchedAt(p.asked.FetchOffset) {
			p.told, s.untold = nil, append(s.untold, p)
		}
		p.shown, p.cursor = bounds, nil
	}
}

// show appends a cursor to the answer of a session.
func (f *fetcher) show(c *cursor) {
	if len(f.topics) == 0 || f.topics[len(f.topics)-1].topicKey != c.topic.topicKey {
		f.topics = append(f.topics, fetchedTopic{topicKey: c.topic.topicKey})
	}
	f.topics[len(f.topics)-1].cursors++
	f.cursors = append(f.cursors, c)
}
