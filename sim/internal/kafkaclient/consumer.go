package kafkaclient

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

// The timestamps by which ListOffsets asks for the ends of a log, and for its highest timestamp.
const (
	latest   = -1
	earliest = -2
	highest  = -3
)

// consumer fetches records and lists offsets.
type consumer struct {
	*router
	following
	codecs batch.Codecs
	// The limits of a fetch are low, so that answers are often cut short by them.
	minBytes, maxBytes, partitionBytes int32
	isolation                          int8
	// replicaID goes into ListOffsets: -1, or -2 if any replica may answer.
	replicaID int32
}

// cursor is a position in a partition.
type cursor struct {
	partition place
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
	if len(p.topics) > 1 && p.Run.Plan.Pipeline.Used() {
		p.floors[kmsg.ListOffsets] = max(2, p.floors[kmsg.ListOffsets]) // for the isolation
	}
	c := &consumer{
		router: p, replicaID: -1, codecs: testbed.NewCodecs(), isolation: int8(r.Below(2)),
		minBytes: 1 + int32(r.Below(2)*r.Below(2<<10)), maxBytes: int32(r.Between(4<<10, 64<<10)), partitionBytes: int32(r.Between(2<<10, 16<<10)),
	}
	c.drawRack()
	return c
}

// fetch sends one request to the source of the first cursor's partition. It also reads at the others, as
// far as they are idle and have the same source. done is called when all of these are idle again.
func (r *consumer) fetch(first *cursor, others []*cursor, waitMillis int32, done func()) {
	first.busy = true
	r.router.withLeader(first.partition, func(leader) {
		if r.strays() {
			r.sources[first.partition] = pick(r.random, r.Cluster.Bootstrap())
		}
		cursors, source := []*cursor{first}, r.sourceOf(first.partition)
		for _, at := range others {
			if !at.busy && r.sourceOf(at.partition) == source {
				at.busy, cursors = true, append(cursors, at)
			}
		}
		r.send(r.connTo(source, kmsg.Fetch), cursors, waitMillis, countdown(len(cursors), done))
	})
}

// reading is the part of a fetch that concerns one cursor.
type reading struct {
	*cursor
	conn *conn
	op   histories.Process
	// sent is the true time of the request, and wait how long the node may hold it.
	sent, wait env.Time
	floor      floor
	done       func()
}

func (r *consumer) send(c *conn, cursors []*cursor, waitMillis int32, each func()) {
	readings := mapped(cursors, func(at *cursor) reading {
		op := r.invoke(at.partition, histories.Call{Op: histories.Fetch, Offset: at.offset})
		return reading{at, c, op, r.Run.World.Agenda.Now(), env.Time(waitMillis) * env.Millisecond, r.floorAt(c, at.partition), func() { at.busy = false; each() }}
	})
	q, asked, partitionBytes := kmsg.NewPtrFetchRequest(), partitionsOf(cursors), r.drawLimit(r.partitionBytes)
	q.ReplicaID, q.MaxWaitMillis, q.MinBytes, q.MaxBytes, q.IsolationLevel = -1, waitMillis, r.minBytes, r.drawLimit(r.maxBytes), r.isolation
	q.Rack = r.rack
	q.Topics = nest(asked, func(name string, list []kmsg.FetchRequestTopicPartition) kmsg.FetchRequestTopic {
		return kmsg.FetchRequestTopic{Topic: name, Partitions: list}
	}, func(i int, number int32) kmsg.FetchRequestTopicPartition {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes, p.CurrentLeaderEpoch = number, int64(cursors[i].offset), partitionBytes, r.leaders[asked[i]].epoch
		return p
	})
	c.fetch(q, func(a *kmsg.FetchResponse) {
		entries := slices.Repeat([]kmsg.FetchResponseTopicPartition{{ErrorCode: int16(networkException)}}, len(asked))
		if a != nil {
			entries = match(c, asked, a.Topics,
				func(t kmsg.FetchResponseTopic) (string, []kmsg.FetchResponseTopicPartition) {
					return t.Topic, t.Partitions
				},
				func(p kmsg.FetchResponseTopicPartition) int32 { return p.Partition })
			checkSize(c, q, entries)
			if a.ThrottleMillis == 0 { // package quotas judges the throttling
				checkProgress(readings, entries)
			}
		}
		for i, one := range readings {
			old := r.leaders[asked[i]]
			r.answered(one, &entries[i])
			if l := entries[i].CurrentLeader; l.LeaderID > 0 {
				r.followHint(c, hint{asked[i], l.LeaderID, l.LeaderEpoch}, old, mapped(a.Brokers, brokerOf))
			}
		}
	})
}

// drawLimit sometimes lowers the limit of a fetch, often below one batch.
func (r *consumer) drawLimit(usual int32) int32 {
	if r.Run.Healed() || !r.varies(1, 6) {
		return usual
	}
	return int32(r.random.Below(1 << r.random.Between(6, 11)))
}

// checkSize checks the byte limits of a fetch. One batch may exceed them, if its partition has no other.
func checkSize(c *conn, q *kmsg.FetchRequest, entries []kmsg.FetchResponseTopicPartition) {
	parts := mapped(entries, func(p kmsg.FetchResponseTopicPartition) []byte { return p.RecordBatches })
	slices.SortStableFunc(parts, func(a, b []byte) int { return len(b) - len(a) })
	exempt, left, limit := true, int(q.MaxBytes), int(q.Topics[0].Partitions[0].PartitionMaxBytes)
	for _, part := range parts {
		if _, rest, _ := batch.Next(part); len(rest) == 0 && exempt {
			exempt = false
		} else if left -= len(part); left < 0 || len(part) > limit {
			c.reject("answers a fetch with %v bytes; it allows %d for a partition, and %d in all", mapped(parts, func(b []byte) int { return len(b) }), limit, q.MaxBytes)
		}
	}
}

// checkProgress checks that no limit of a fetch keeps a consumer from making progress (KIP-74).
func checkProgress(readings []reading, entries []kmsg.FetchResponseTopicPartition) {
	empty, behind := true, -1
	for i, p := range entries {
		if empty = empty && len(p.RecordBatches) == 0 && p.ErrorCode == 0; int64(readings[i].offset) < p.LastStableOffset && p.PreferredReadReplica < 0 {
			behind = i
		}
	}
	if empty && behind >= 0 {
		at := readings[behind]
		at.conn.reject("answers a fetch without any batch, although %v is read at offset %d and stable up to %d", at.partition, at.offset, entries[behind].LastStableOffset)
	}
}

// invoke records a read. Its isolation matters except in the main topic, which has no transactions.
func (r *consumer) invoke(partition place, call histories.Call) histories.Process {
	if partition.Topic != r.Run.Plan.Workload.Topic {
		call.Isolation = [...]api.Isolation{api.Isolation_READ_UNCOMMITTED, api.Isolation_READ_COMMITTED}[r.isolation]
	}
	return r.history.invokeOn(partition, call)
}

func (r *consumer) answered(at reading, p *kmsg.FetchResponseTopicPartition) {
	at.last = p
	r.follow(at, p)
	switch c := code(p.ErrorCode); c {
	case none:
		records, next := r.decode(at, p)
		a := histories.Answer{Records: records, HighWatermark: api.Offset(p.HighWatermark), LogStart: api.Offset(p.LogStartOffset)}
		if at.partition.Topic != r.Run.Plan.Workload.Topic {
			a.Stable = new(api.Offset(p.LastStableOffset))
		}
		r.history.fetched(at.op, a)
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
			at.conn.reject("answers a fetch of %v at offset %d with a bad batch: %v", at.partition, at.offset, err)
			break
		}
		if !r.mayHaveEpoch(at.partition, api.Offset(header.FirstOffset), header.PartitionLeaderEpoch) {
			at.conn.reject("gives the batch at offset %d of %v the leader epoch %d, in which it was not written", header.FirstOffset, at.partition, header.PartitionLeaderEpoch)
		}
		data, next = rest, max(next, api.Offset(header.FirstOffset)+api.Offset(header.LastOffsetDelta)+1)
	}
	return records, next
}

// mayHaveEpoch reports whether an offset may have been written in a leader epoch.
func (r *consumer) mayHaveEpoch(partition place, offset api.Offset, epoch int32) bool {
	return r.Run.Oracle.MayBeWrittenIn(r.Run.GroupOf(partition), offset, api.Term(epoch)) || r.Run.Plan.Unrestricted
}

// reset moves a cursor to the log start, as auto.offset.reset=earliest does. If that is no step
// forward, the offset was not below the start, and so the leader has claimed that it is beyond the end.
func (r *consumer) reset(at reading) {
	node := at.conn.stream.Peer()
	about, unconfirmed := r.about(at.partition).On(node).ShownBy(r.Run.Recorder.Len()-1), r.Run.Oracle.Unconfirmed(node, at.sent)
	r.list(at.partition, api.OffsetSpec_EARLIEST, func(start api.Offset) {
		switch {
		case start > at.offset:
		case r.Run.Oracle.IsBeyondAReplacedLog(r.Run.GroupOf(at.partition), at.offset, at.sent):
		case !at.guessed:
			r.fail(FalseReset, about,
				"%s says that offset %d of %v is out of range, so the client goes back to the log start, %d; the log had reached the offset before the fetch",
				node, at.offset, at.partition, start)
		case unconfirmed: // the answer is wrong only if the leader is deposed, which few runs show
			r.fail(oracle.UnconfirmedRead, about, "%s says that offset %d of %v is beyond the end, and has heard from no other node since the fetch was sent",
				node, at.offset, at.partition)
		}
		at.offset = start
		at.done()
	})
}

// list asks for the start or the end of a log.
func (r *consumer) list(partition place, spec api.OffsetSpec, done func(api.Offset)) {
	op, stamp := r.invoke(partition, histories.Call{Op: histories.ListOffsets, Spec: spec}), int64(latest)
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
func (r *consumer) seek(partition place, stamp int64, done func()) {
	op := r.invoke(partition, histories.Call{Op: histories.ListOffsets, Spec: api.OffsetSpec_AT_TIME, Time: stamp})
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
func (r *consumer) listOffset(partition place, stamp int64, done func(offset api.Offset, time int64)) {
	r.router.withLeader(partition, func(l leader) {
		r.listOffsets(r.connTo(l.address, r.purpose), []query{{partition, l.epoch, stamp}}, func(entries []kmsg.ListOffsetsResponseTopicPartition) {
			p := entries[0]
			if p.ErrorCode != 0 {
				r.router.failed(kmsg.ListOffsets, partition, code(p.ErrorCode))
				r.listOffset(partition, stamp, done)
				return
			}
			done(api.Offset(p.Offset), p.Timestamp)
		})
	})
}

// query asks a partition's leader, whose epoch the client names, about a timestamp or an earlier epoch.
type query struct {
	partition place
	epoch     int32
	value     int64
}

func (q query) where() place { return q.partition }

// listOffsets sends one ListOffsets.
func (r *consumer) listOffsets(c *conn, queries []query, done func([]kmsg.ListOffsetsResponseTopicPartition)) {
	asked := mapped(queries, query.where)
	topics := nest(asked, func(name string, list []kmsg.ListOffsetsRequestTopicPartition) kmsg.ListOffsetsRequestTopic {
		return kmsg.ListOffsetsRequestTopic{Topic: name, Partitions: list}
	}, func(i int, number int32) kmsg.ListOffsetsRequestTopicPartition {
		return kmsg.ListOffsetsRequestTopicPartition{Partition: number, CurrentLeaderEpoch: queries[i].epoch, Timestamp: queries[i].value}
	})
	ask(c, &kmsg.ListOffsetsRequest{ReplicaID: r.replicaID, IsolationLevel: r.isolation, Topics: topics}, func(a *kmsg.ListOffsetsResponse) {
		if a == nil {
			done(slices.Repeat([]kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: int16(networkException)}}, len(asked)))
			return
		}
		done(match(c, asked, a.Topics,
			func(t kmsg.ListOffsetsResponseTopic) (string, []kmsg.ListOffsetsResponseTopicPartition) {
				return t.Topic, t.Partitions
			},
			func(p kmsg.ListOffsetsResponseTopicPartition) int32 { return p.Partition }))
	})
}
