package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

const (
	// maxFetchBytes limits the records of an answer, apart from its first batch.
	maxFetchBytes = 8 << 20
	// maxReads limits the partitions that one fetch reads at the same time.
	maxReads = 16
)

// fetcher gathers the answer to a fetch, in rounds. A round waits until some partitions have records,
// and reads these. Further rounds follow only while the answer is below the client's minimum.
type fetcher struct {
	x         *exchange
	q         *kmsg.FetchRequest
	isolation api.Isolation
	deadline  env.Time
	// session is nil if the fetch has none.
	session *fetchSession
	// cursors has the request's partitions in order, or those of the session that the fetch has touched.
	// due are those that this round has yet to read.
	cursors, due []*cursor
	// awaited has the cursors of a fetch without a session, apart from those whose topics were not found.
	awaited []*cursor
	// topics divides the cursors among the topics of the answer.
	topics []fetchedTopic
	// reads counts the reads in flight. room is what the answer can take in addition to them, in bytes.
	reads, room int
	// bytes counts the gathered records.
	bytes int
	// oversized is the cursor whose only batch exceeds the limits, or nil.
	oversized *cursor
	// last: this round is the last one, because a partition has an error, a preferred replica, more records
	// than fit, or a list of aborted transactions, which that of another read could overlap.
	last bool
}

// fetchedTopic is a topic of an answer, with the number of its partitions.
type fetchedTopic struct {
	topicKey
	cursors int
}

// cursor is one partition of a fetch.
type cursor struct {
	topic *namedTopic
	at    *api.AwaitRecordsRequest_Position
	asked *kmsg.FetchRequestTopicPartition
	out   *kmsg.FetchResponseTopicPartition
	// kept is nil without a session.
	kept *sessionPartition
	// records has the batches before at, and bytes is their length.
	records [][]byte
	bytes   int
	// aborted has the aborted transactions that overlap records, by first offset.
	aborted []*api.AbortedTransaction
}

// setBounds notes the offsets of the partition's log. stable is nil if it is the high watermark.
func (c *cursor) setBounds(start, highWatermark int64, stable *int64) {
	c.out.LogStartOffset, c.out.HighWatermark, c.out.LastStableOffset = start, highWatermark, highWatermark
	if stable != nil {
		c.out.LastStableOffset = *stable
	}
}

// isolationOf translates Kafka's isolation level.
func isolationOf(level int8) api.Isolation {
	if level == 0 {
		return api.Isolation_READ_UNCOMMITTED
	}
	return api.Isolation_READ_COMMITTED
}

// fetch answers with whole batches, as they are stored.
func fetch(x *exchange, q *kmsg.FetchRequest, out *kmsg.FetchResponse) {
	if !x.usesTopicIDs() {
		x.beginFetch(q, out)
		return
	}
	x.withTopicIDs(mapped(q.Topics, func(t kmsg.FetchRequestTopic) [16]byte { return t.TopicID }), func() { x.beginFetch(q, out) })
}

func (x *exchange) beginFetch(q *kmsg.FetchRequest, out *kmsg.FetchResponse) {
	f := &fetcher{
		x: x, q: q, deadline: x.conn.now + x.patience(q.MaxWaitMillis),
		room: min(max(int(q.MaxBytes), 1), maxFetchBytes), isolation: isolationOf(q.IsolationLevel),
	}
	if isFullFetch(q) {
		f.session = x.beginSession(q)
	} else if f.session, out.ErrorCode = x.continueSession(q); out.ErrorCode != codeNone {
		return
	}
	if x.body = f.encode; f.session == nil {
		f.addNamed()
	}
	if len(f.awaited) > 0 || f.session != nil && len(f.session.byKey) > 0 {
		f.beginRound()
	}
}

// addNamed adds a cursor for each partition of the request.
func (f *fetcher) addNamed() {
	for _, t := range f.q.Topics {
		topic, answers := f.x.topicOf(t.Topic, t.TopicID), defaults[kmsg.FetchResponseTopicPartition](len(t.Partitions))
		f.topics = append(f.topics, fetchedTopic{topic.topicKey, len(t.Partitions)})
		for i := range t.Partitions {
			if c := f.addCursor(topic, &t.Partitions[i], &answers[i]); topic.ref != nil {
				f.awaited = append(f.awaited, c)
			} else {
				f.refuse(c, topic.refusal, nil)
			}
		}
	}
}

func (f *fetcher) addCursor(topic *namedTopic, asked *kmsg.FetchRequestTopicPartition, out *kmsg.FetchResponseTopicPartition) *cursor {
	c := &cursor{topic: topic, at: positionOf(topic.ref, asked), asked: asked, out: out}
	c.setBounds(0, 0, nil)
	out.Partition, out.HighWatermark, f.cursors = asked.Partition, -1, append(f.cursors, c)
	return c
}

func positionOf(topic *api.TopicRef, asked *kmsg.FetchRequestTopicPartition) *api.AwaitRecordsRequest_Position {
	at := &api.AwaitRecordsRequest_Position{Topic: topic, Partition: asked.Partition, Offset: asked.FetchOffset}
	if asked.CurrentLeaderEpoch >= 0 {
		at.LeaderTerm = new(uint64(asked.CurrentLeaderEpoch))
	}
	return at
}

func (f *fetcher) beginRound() {
	f.await()
	f.x.then(f.findTruncations)
	f.x.then(func() {
		switch {
		case f.last, f.x.resumeAt != 0 && f.bytes > 0: // records hold memory, so they wait for no quota
		case f.x.resumeAt != 0:
			f.x.awaitQuota(f.deadline, f.beginRound)
		case f.room > 0 && f.waitMillis() > 0:
			f.beginRound()
		}
	})
}

// await waits until some partitions are due, and starts their reads.
func (f *fetcher) await() {
	q := f.awaitRequest()
	f.x.ask(q, func(r *api.Response) {
		for i, log := range r.GetAwaitRecords().GetLogs() {
			c := f.cursorOf(i, log)
			c.setBounds(log.LogStart, log.HighWatermark, log.StableOffset)
			if log.PreferredNode != 0 {
				f.last = true
				f.prefer(c, log.PreferredNode)
			} else if !log.GetAtEnd() {
				f.due = append(f.due, c)
			}
		}
		if r.GetError() != nil && f.session != nil {
			if f.session.reviewAt = 0; q.Session == api.AwaitRecordsRequest_UPDATE {
				f.await() // with all positions
				return
			}
		}
		// After an error, a read of each partition finds out which of them it concerns.
		if r.GetError() != nil {
			f.due = f.cursors
		}
		if f.session != nil {
			slices.SortFunc(f.due, byTurn)
		}
		f.last = f.last || r.GetError() != nil || len(f.due) == 0
		f.readDue()
	})
}

func (f *fetcher) awaitRequest() *api.AwaitRecordsRequest {
	q := &api.AwaitRecordsRequest{MaxWaitMs: f.waitMillis(), Isolation: f.isolation, AnyReplica: f.anyReplica()}
	if f.bytes == 0 && q.AnyReplica { // clients drop records that come with a preferred replica
		q.Rack = f.q.Rack
	}
	if f.session != nil {
		f.session.tell(f, q)
		return q
	}
	for _, c := range f.awaited {
		q.Positions = append(q.Positions, c.at)
	}
	return q
}

// cursorOf returns the cursor for the log that the node's answer has at an index.
func (f *fetcher) cursorOf(index int, log *api.AwaitRecordsResponse_Log) *cursor {
	if f.session != nil {
		return f.session.touch(f, log.Key)
	}
	return f.awaited[index]
}

// anyReplica reports whether a follower may answer: the fetch is a consumer's that knows KIP-392.
func (f *fetcher) anyReplica() bool {
	return f.q.Version >= 11 && f.q.ReplicaID < 0 && f.q.ReplicaState.ID < 0
}

// waitMillis returns how much longer the answer may wait for records.
func (f *fetcher) waitMillis() int32 {
	if f.bytes >= int(f.q.MinBytes) {
		return 0
	}
	return int32(max(f.deadline-max(f.x.conn.now, f.x.conn.coalescer.until), 0) / env.Millisecond)
}

// readDue starts reads while the answer has room for all that they may return. A partition whose high
// watermark is unknown is read in any case, to learn its error.
func (f *fetcher) readDue() {
	for len(f.due) > 0 && f.reads < maxReads {
		c := f.due[0]
		limit := max(int(c.asked.PartitionMaxBytes)-c.bytes, 1)
		if limit > f.room && f.reads > 0 {
			return
		}
		f.due = f.due[1:]
		if c.topic.ref != nil && (f.room > 0 || c.out.HighWatermark < 0) {
			f.read(c, max(min(limit, f.room), 1))
		}
	}
}

func (f *fetcher) read(c *cursor, limit int) {
	// The first batch of an answer may exceed all limits, so that the client gets past it (KIP-74).
	first := f.bytes == 0 && f.reads == 0
	f.reads++
	f.room -= limit
	q := &api.FetchRequest{
		Topic: c.at.Topic, Partition: c.at.Partition, Offset: c.at.Offset, MaxBytes: int32(limit), AnyReplica: f.anyReplica(),
		WithTerms: true, Codecs: allCodecs, ReadsSparse: true, ReadsLarge: true, ReadsAppendTime: true, Isolation: f.isolation,
	}
	f.x.ask(q, func(r *api.Response) {
		f.reads--
		f.room += limit
		if f.x.throttled(r) {
			f.readDue()
			return
		}
		got, code := cmp.Or(r.GetFetch(), &api.FetchResponse{}), f.codeOf(c, r)
		c.setBounds(got.LogStart, got.HighWatermark, got.StableOffset)
		switch {
		case code != codeNone:
			f.refuse(c, code, r.GetError())
		case len(got.GetBatches()) <= limit || first || f.bytes == 0:
			if len(got.GetBatches()) > limit {
				f.exempt(c)
			}
			f.keep(c, got.GetBatches())
			c.aborted = got.Aborted
		default:
			f.room = -maxFetchBytes // further reads would probably be wasted, too
		}
		f.last = f.last || c.at.Offset != f.endOf(c) || len(c.aborted) > 0
		f.readDue()
	})
}

// refuse gives a partition an error in place of its records. e is the node's error, if it has given one.
func (f *fetcher) refuse(c *cursor, code int16, e *api.Error) {
	c.setBounds(-1, -1, nil)
	c.out.ErrorCode, c.records, c.bytes, c.aborted, f.last = code, nil, 0, nil, true
	f.sendBack(c, e)
	f.redirect(c, e)
}

// sendBack names the leader as the preferred replica of a client with a rack. After the error alone,
// franz-go would stay with a follower for as long as the leader is the same.
func (f *fetcher) sendBack(c *cursor, e *api.Error) {
	if f.q.Rack != "" && e.GetLeaderId() != 0 {
		f.prefer(c, e.GetLeaderId())
	}
}

// prefer names the node from which the client should read a partition.
func (f *fetcher) prefer(c *cursor, node uint64) {
	f.x.withBrokerIDs(func(ids brokerIDs) { c.out.PreferredReadReplica = ids.of(node) })
}

// redirect names the leader to a client that has asked another node, or in an old epoch.
func (f *fetcher) redirect(c *cursor, e *api.Error) {
	moved := c.out.ErrorCode == codeFencedLeaderEpoch || c.out.ErrorCode == codeNotLeaderOrFollower && e.GetLeaderId() != 0
	if moved && f.q.Version >= fetchHintsFrom {
		f.x.hintLeader(c.topic.ref, c.at.Partition, func(leader, epoch int32) {
			c.out.CurrentLeader.LeaderID, c.out.CurrentLeader.LeaderEpoch = leader, epoch
		})
	}
}

// exempt makes a cursor the only one that exceeds the limits. A read that has overtaken the first one gives
// its batch up, because a partition that is read from disk would otherwise never get its turn.
func (f *fetcher) exempt(c *cursor) {
	if other := f.oversized; other != nil {
		other.records, other.bytes, other.aborted, f.last = nil, 0, nil, true
	}
	f.oversized = c
}

// endOf returns the offset up to which the client may read.
func (f *fetcher) endOf(c *cursor) int64 {
	if f.isolation == api.Isolation_READ_COMMITTED {
		return c.out.LastStableOffset
	}
	return c.out.HighWatermark
}

func (f *fetcher) codeOf(c *cursor, r *api.Response) int16 {
	switch code := readCode(r.GetError(), c.asked.CurrentLeaderEpoch, r.GetFetch().GetLeaderTerm()); {
	case code == codeInvalidRequest && c.at.Offset < 0:
		return codeOffsetOutOfRange
	case code == codeStorageError && f.q.Version < 6:
		return codeNotLeaderOrFollower
	default:
		return c.topic.code(c.at.Partition, code)
	}
}

// keep adds batches to the answer, and moves the cursor past them.
func (f *fetcher) keep(c *cursor, batches []byte) {
	if len(batches) == 0 {
		return
	}
	kept, n := f.x.keep(batches), len(batches)
	c.records, c.bytes = append(c.records, kept), c.bytes+n
	f.bytes, f.room = f.bytes+n, f.room-n
	for len(batches) > 0 {
		c.at.Offset = int64(batch.End(batches))
		_, batches, _ = batch.Next(batches)
	}
}

// readCode returns the error of a read. The client takes epoch for the leader's term, unless that is
// negative. A wrong epoch comes before an offset out of range, so that the client looks for a
// truncation and does not reset its position. term is 0 if an error has left it unknown.
func readCode(e *api.Error, epoch int32, term uint64) int16 {
	switch {
	case e != nil && (term == 0 || epoch < 0 || uint64(epoch) == term):
		return errorCodeOr(e, codeNotLeaderOrFollower)
	case epoch < 0 || uint64(epoch) == term:
		return codeNone
	case uint64(epoch) < term:
		return codeFencedLeaderEpoch
	}
	return codeUnknownLeaderEpoch
}
