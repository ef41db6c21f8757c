package promises

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// Reader stands between a core.Reader and its application. It checks where the reader begins and
// ends in each partition, and that it hands out each record between them once, in order.
type Reader struct {
	*core.Reader
	// Single: ReadPartition has made the reader.
	Single bool
	*process
	request core.ReadRequest
	// opened has the partitions at the time when the reader was made. lookedUp has those at its first
	// record, and is nil before. The reader's first look-up of the topic lies between these times.
	opened, lookedUp map[core.TopicPartition]bounds
	// seenAt has the time at which the judge first saw each partition.
	seenAt map[core.TopicPartition]env.Time
	// next has the offset after the last record that was handed out, for each partition with one.
	next map[core.TopicPartition]api.Offset
	// topic is the id of the topic of which the application expects records, 0 for any.
	topic api.TopicID
	// jumps counts the OFFSET_OUT_OF_RANGE errors that no gap has followed yet.
	jumps int
	// drainedAt is when the last poll without an error began. The error of a later poll must have arisen since.
	drainedAt env.Time
}

// Read makes a judged reader of a topic on a host's client.
func (j *Judge) Read(host env.Endpoint, request core.ReadRequest) *Reader {
	r := j.newReader(host, request)
	r.Reader = r.client.Read(request)
	return r
}

// ReadPartition makes a judged reader of one partition. Its application must not poll it after an
// error.
func (j *Judge) ReadPartition(host env.Endpoint, request core.PartitionRequest) *Reader {
	r := j.newReader(host, core.ReadRequest{
		Topic: request.Topic, Partitions: []api.Partition{request.Partition},
		Start: core.Start{From: core.StartOffset, Value: int64(request.Offset)},
	})
	r.Reader, r.Single = r.client.ReadPartition(request), true
	return r
}

func (j *Judge) newReader(host env.Endpoint, request core.ReadRequest) *Reader {
	return &Reader{
		process: j.processes[host], request: request, opened: j.partitionsOf(request.Topic), drainedAt: j.run.World.Agenda.Now(),
		seenAt: make(map[core.TopicPartition]env.Time), next: make(map[core.TopicPartition]api.Offset),
	}
}

// Poll does what core.Reader.Poll does.
func (r *Reader) Poll(max int, wait env.Time, done func(core.ReadResult)) {
	began := r.run.World.Agenda.Now()
	r.Reader.Poll(max, wait, func(result core.ReadResult) {
		r.notePartitions()
		r.checkCount(len(result.Records), max)
		for i := range result.Records {
			r.handed(&result.Records[i])
		}
		if result.Err != nil {
			r.failed(result)
		} else {
			r.drainedAt = began
		}
		if result.End {
			r.ended()
		}
		done(result)
	})
}

// Close does what core.Reader.Close does.
func (r *Reader) Close() {
	r.checkBuffers(r.Reader)
	r.Reader.Close()
}

func (r *Reader) notePartitions() {
	for _, p := range sorted(r.partitionsOf(r.request.Topic)) {
		if _, seen := r.seenAt[p]; !seen {
			r.seenAt[p] = r.run.World.Agenda.Now()
		}
	}
}

func sorted(m map[core.TopicPartition]bounds) []core.TopicPartition {
	return slices.SortedFunc(maps.Keys(m), core.CompareTopicPartitions)
}

// String describes the reader for a violation's message.
func (r *Reader) String() string {
	start := r.request.Start
	from := map[core.StartKind]string{
		core.StartEarliest: "the log start", core.StartLatest: "the end", core.StartOffset: fmt.Sprint("offset ", start.Value),
		core.StartTime: fmt.Sprint("time ", start.Value), core.StartLast: fmt.Sprint(start.Value, " records before the end"),
	}
	return fmt.Sprintf("a reader of %s from %s", r.request.Topic, from[start.From])
}

func (r *Reader) reads(p core.TopicPartition) bool {
	return p.Topic == r.request.Topic && (r.request.Partitions == nil || slices.Contains(r.request.Partitions, p.Partition))
}

// failed checks the error of a poll.
func (r *Reader) failed(result core.ReadResult) {
	switch code := result.Err.Code; {
	case code == api.Code_OFFSET_OUT_OF_RANGE:
		r.jumps++
	case code == api.Code_UNKNOWN_TOPIC_OR_PARTITION && r.request.Topic != r.run.Plan.Workload.Topic:
		if result.Successor != 0 {
			r.topic = result.Successor
		}
	case code.Retriable(), code == api.Code_WRONG_CLUSTER && r.run.ExcusesWrongCluster(r.host, r.drainedAt):
	default:
		r.fail(WrongError, oracle.About(), "a poll of %s fails with an error that the application has given no cause for: %v", r, result.Err)
	}
}

// handed checks a record that a poll has returned.
func (r *Reader) handed(record *core.ConsumedRecord) {
	p, at := record.TopicPartition, record.Offset
	if r.lookedUp == nil {
		r.lookedUp = r.partitionsOf(r.request.Topic)
	}
	switch next, begun := r.next[p]; {
	case !r.reads(p):
		r.fail(Misread, r.aboutLog(p), "%s is handed a record of %s/%d, which it does not read", r, p.Topic, p.Partition)
	case r.topic != 0 && r.topic != p.ID:
		r.fail(Misread, r.aboutLog(p), "%s is handed a record of topic %d, and no error has said that this has replaced topic %d", r, p.ID, r.topic)
	case !begun:
		r.checkFirst(record)
	case at < next:
		r.fail(Misread, r.aboutLog(p), "%s is handed offset %d of partition %d after offset %d", r, at, p.Partition, next-1)
	case at-r.leapt(p, next, at) > next:
		r.checkJump(p, next, at)
		r.checkSkipped(p, next, at-r.leapt(p, next, at))
	}
	r.topic, r.next[p] = p.ID, at+1
	r.noteRead(record)
}

// checkJump checks that an error has told the application of a jump of its position.
func (r *Reader) checkJump(p core.TopicPartition, from, to api.Offset) {
	if r.jumps--; r.jumps < 0 {
		r.fail(Misread, r.aboutLog(p), "%s goes from offset %d of partition %d to offset %d without an error", r, from, p.Partition, to)
	}
}

// checkFirst checks the first record of a partition.
func (r *Reader) checkFirst(record *core.ConsumedRecord) {
	p, at, start := record.TopicPartition, record.Offset, r.request.Start
	then, existed := r.opened[p]
	least := then.start
	switch {
	case !existed && !r.Single:
	case start.From == core.StartLatest:
		least = then.end
	case start.From == core.StartLast:
		least = max(least, then.end-api.Offset(start.Value))
	case start.From == core.StartTime && int64(record.Timestamp) < start.Value && r.jumps == 0:
		least = then.end // no record was as late, so the reader began at the end
	case start.From == core.StartOffset && at-r.leapt(p, api.Offset(start.Value), at) != api.Offset(start.Value):
		least = min(api.Offset(start.Value), then.end)
		r.checkJump(p, api.Offset(start.Value), at)
	}
	if at < least {
		r.fail(Misread, r.aboutLog(p), "%s begins at offset %d of partition %d, and must not begin below %d", r, at, p.Partition, least)
	}
	r.expect(p, func() bool { return at-r.leapt(p, r.latestBegin(p), at) <= r.latestBegin(p) }, func() {
		r.fail(Misread, r.aboutLog(p), "%s began at offset %d of partition %d, and has left out the records from %d on", r, at, p.Partition, r.latestBegin(p))
	})
}

// latestBegin returns the highest offset at which the reader can have begun in a partition by now.
func (r *Reader) latestBegin(p core.TopicPartition) api.Offset {
	now, start := r.boundsOf(p), r.request.Start
	then, existed := r.opened[p]
	if _, known := r.lookedUp[p]; !existed && !known && r.lookedUp != nil && !r.Single {
		return now.start // all records of the partition are newer than the reader
	}
	switch value := api.Offset(start.Value); {
	case start.From == core.StartEarliest:
		return now.start
	case start.From == core.StartLast:
		return max(now.start, now.end-value)
	case start.From == core.StartOffset && existed && value <= then.end:
		return max(now.start, value)
	case start.From == core.StartTime:
		r.visit(p, func(at api.Offset, record batch.Record) {
			if at >= now.start && int64(record.Timestamp) >= start.Value {
				now.end = min(now.end, at)
			}
		})
	}
	return now.end
}

// position returns an offset below which the reader owes its application no record.
func (r *Reader) position(p core.TopicPartition) api.Offset {
	if next, begun := r.next[p]; begun {
		return max(next, r.boundsOf(p).start)
	}
	return r.latestBegin(p)
}

// ended checks that a reader ends only with UntilEnd, and after the records that it found.
func (r *Reader) ended() {
	if !r.request.UntilEnd {
		r.fail(Misread, oracle.About(), "%s ends without UntilEnd", r)
	}
	for _, p := range sorted(r.opened) {
		end := r.opened[p].end
		r.expect(p, func() bool { return !r.reads(p) || r.position(p) >= end }, func() {
			r.fail(Misread, r.aboutLog(p), "%s ended at offset %d of partition %d, which ended at %d when the reader began", r, r.position(p), p.Partition, end)
		})
	}
}

// noticeTime is the time within which a reader finds an added partition; see docs/guides/go-client.md.
const noticeTime = 30 * env.Second

// Behind describes records that the reader has yet to hand out, "" if there are none.
func (r *Reader) Behind() string {
	if r.request.UntilEnd {
		return fmt.Sprintf("%s does not end", r)
	}
	now := r.partitionsOf(r.request.Topic)
	for _, p := range sorted(now) {
		_, existed := r.opened[p]
		seenAt, seen := r.seenAt[p]
		isNew := !existed && p.ID == r.run.SharedTopic() && (!seen || r.run.World.Agenda.Now() < seenAt+noticeTime)
		if at := r.position(p); r.reads(p) && !isNew && at < now[p].end {
			return fmt.Sprintf("%s stands at offset %d of partition %d, which ends at %d", r, at, p.Partition, now[p].end)
		}
	}
	return ""
}
