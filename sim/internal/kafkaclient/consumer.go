package kafkaclient

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

// The timestamps by which ListOffsets asks for the ends of a log.
const (
	latest   = -1
	earliest = -2
)

// consumer fetches records and lists offsets.
type consumer struct {
	*router
	codecs batch.Codecs
	// The limits of a fetch are low, so that answers are often cut short by them.
	minBytes, maxBytes, partitionBytes int32
	isolation                          int8
}

// cursor is a position in a partition.
type cursor struct {
	partition int32
	offset    api.Offset
	// guessed: the log may never have reached the offset.
	guessed bool
	// busy: a fetch or a reset is under way.
	busy bool
	// handed, if set, gets the records that are read.
	handed func([]histories.Record)
	// last is the answer to the last fetch.
	last *kmsg.FetchResponseTopicPartition
}

func newConsumer(p *router) *consumer {
	r := p.random
	return &consumer{
		router: p, codecs: testbed.NewCodecs(), isolation: int8(r.Below(2)),
		minBytes: 1 + int32(r.Below(2)*r.Below(2<<10)), maxBytes: int32(r.Between(4<<10, 64<<10)), partitionBytes: int32(r.Between(2<<10, 16<<10)),
	}
}

// fetch sends one request to the leader of the first cursor's partition. It also reads at the others, as
// far as they are idle and have the same leader. done is called when all of these are idle again.
func (r *consumer) fetch(first *cursor, others []*cursor, waitMillis int32, done func()) {
	first.busy = true
	r.router.withLeader(first.partition, func(l leader) {
		cursors := []*cursor{first}
		for _, at := range others {
			if !at.busy && r.router.leaders[at.partition].address == l.address {
				at.busy, cursors = true, append(cursors, at)
			}
		}
		r.send(r.connTo(l.address, kmsg.Fetch), cursors, waitMillis, countdown(len(cursors), done))
	})
}

// reading is the part of a fetch that concerns one cursor.
type reading struct {
	*cursor
	conn *conn
	op   histories.Process
	// sent is the true time of the request.
	sent env.Time
	done func()
}

func (r *consumer) send(c *conn, cursors []*cursor, waitMillis int32, each func()) {
	t := kmsg.FetchRequestTopic{Topic: r.topic}
	var readings []reading
	for _, at := range cursors {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = at.partition, int64(at.offset), r.partitionBytes
		p.CurrentLeaderEpoch = r.router.leaders[at.partition].epoch
		t.Partitions = append(t.Partitions, p)
		op := r.history.invokeOn(at.partition, histories.Call{Op: histories.Fetch, Offset: at.offset})
		readings = append(readings, reading{at, c, op, r.Run.World.Agenda.Now(), func() { at.busy = false; each() }})
	}
	q := kmsg.NewPtrFetchRequest()
	q.ReplicaID, q.MaxWaitMillis, q.MinBytes, q.MaxBytes = -1, waitMillis, r.minBytes, r.maxBytes
	q.IsolationLevel, q.Topics = r.isolation, []kmsg.FetchRequestTopic{t}
	ask(c, q, func(a *kmsg.FetchResponse) {
		for i, one := range readings {
			p := kmsg.FetchResponseTopicPartition{ErrorCode: int16(networkException)}
			if a != nil {
				p = exactly(c, len(readings), only(c, a.Topics).Partitions)[i]
			}
			r.answered(one, &p)
		}
	})
}

func (r *consumer) answered(at reading, p *kmsg.FetchResponseTopicPartition) {
	at.last = p
	switch c := code(p.ErrorCode); c {
	case none:
		records, next := r.decode(at, p)
		r.history.fetched(at.op, histories.Answer{Records: records, HighWatermark: api.Offset(p.HighWatermark), LogStart: api.Offset(p.LogStartOffset)})
		if at.offset = next; len(records) > 0 && at.handed != nil {
			at.handed(records)
		}
	case offsetOutOfRange:
		r.history.fail(at.op, c.recorded())
		r.reset(at)
		return
	default:
		r.history.fail(at.op, c.recorded())
		r.router.failed(kmsg.Fetch, at.partition, c)
	}
	at.done()
}

// decode returns the records of an answer from the cursor on, and the offset after its last batch. Like
// a real client, it leaves it to the node to stop at the stable offset.
func (r *consumer) decode(at reading, p *kmsg.FetchResponseTopicPartition) (records []histories.Record, next api.Offset) {
	records, next = []histories.Record{}, at.offset
	take := func(offset api.Offset, record batch.Record) {
		if offset >= at.offset {
			records = append(records, workloads.ParseRecord(offset, record))
		}
	}
	filter := abortFilter{ahead: p.AbortedTransactions}
	for data := p.RecordBatches; len(data) > 0; {
		var header kmsg.RecordBatch
		first, rest, err := batch.Next(data)
		if err = cmp.Or(err, header.ReadFrom(first)); err == nil && filter.admits(&header) {
			err = batch.Visit(first, r.codecs, take)
		}
		if err != nil {
			at.conn.reject("answers a fetch of %s/%d at offset %d with a bad batch: %v", r.topic, at.partition, at.offset, err)
			break
		}
		data, next = rest, max(next, api.Offset(header.FirstOffset)+api.Offset(header.LastOffsetDelta)+1)
	}
	return records, next
}

// reset moves a cursor to the log start, as auto.offset.reset=earliest does. If that is no step
// forward, the offset was not below the start, and so the leader has claimed that it is beyond the end.
func (r *consumer) reset(at reading) {
	node := at.conn.stream.Peer()
	about, unconfirmed := r.about(at.partition).On(node).ShownBy(r.Run.Recorder.Len()-1), r.Run.Oracle.Unconfirmed(node, at.sent)
	r.list(at.partition, api.OffsetSpec_EARLIEST, func(start api.Offset) {
		switch {
		case start > at.offset:
		case !at.guessed:
			r.fail(FalseReset, about,
				"%s says that offset %d of %s/%d is out of range, so the client goes back to the log start, %d; the log had reached the offset before the fetch",
				node, at.offset, r.topic, at.partition, start)
		case unconfirmed: // the answer is wrong only if the leader is deposed, which few runs show
			r.fail(oracle.UnconfirmedRead, about, "%s says that offset %d of %s/%d is beyond the end, and has heard from no other node since the fetch was sent",
				node, at.offset, r.topic, at.partition)
		}
		at.offset = start
		at.done()
	})
}

// list asks for the start or the end of a log.
func (r *consumer) list(partition int32, spec api.OffsetSpec, done func(api.Offset)) {
	op, stamp := r.history.invokeOn(partition, histories.Call{Op: histories.ListOffsets, Spec: spec}), int64(latest)
	if spec == api.OffsetSpec_EARLIEST {
		stamp = earliest
	}
	r.listOffset(partition, stamp, func(offset api.Offset, _ int64) {
		r.history.ok(op, histories.Answer{Offset: offset})
		done(offset)
	})
}

// seek asks for the first record at or after a time. The checker has to know where the search began and,
// if it found nothing, where it ended. Kafka's answer has neither. But it has covered at least the
// records from a later log start up to an earlier end, so seek asks for those two as well.
func (r *consumer) seek(partition int32, stamp int64, done func()) {
	op := r.history.invokeOn(partition, histories.Call{Op: histories.ListOffsets, Spec: api.OffsetSpec_AT_TIME, Time: stamp})
	var a histories.Answer
	gotStart := func(start api.Offset, _ int64) {
		a.LogStart = min(start, a.Offset)
		r.history.ok(op, a)
		done()
	}
	gotRecord := func(offset api.Offset, time int64) {
		if offset >= 0 {
			a = histories.Answer{Offset: offset, Found: true, Time: time}
		}
		r.listOffset(partition, earliest, gotStart)
	}
	r.listOffset(partition, latest, func(end api.Offset, _ int64) {
		a.Offset = end
		r.listOffset(partition, max(stamp, 0), gotRecord)
	})
}

// listOffset repeats a ListOffsets until it succeeds.
func (r *consumer) listOffset(partition int32, stamp int64, done func(offset api.Offset, time int64)) {
	r.router.withLeader(partition, func(l leader) {
		c := r.connTo(l.address, kmsg.Metadata)
		q := &kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: r.isolation, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: r.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition, CurrentLeaderEpoch: l.epoch, Timestamp: stamp}},
		}}}
		ask(c, q, func(a *kmsg.ListOffsetsResponse) {
			p := kmsg.ListOffsetsResponseTopicPartition{ErrorCode: int16(networkException)}
			if a != nil {
				p = only(c, only(c, a.Topics).Partitions)
			}
			if p.ErrorCode != 0 {
				r.router.failed(kmsg.ListOffsets, partition, code(p.ErrorCode))
				r.listOffset(partition, stamp, done)
				return
			}
			done(api.Offset(p.Offset), p.Timestamp)
		})
	})
}
