package fetch

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
)

const (
	// maxCommitBytes limits the answer to a fetch of commits, because it is encoded in one step.
	maxCommitBytes = 1 << 20
	// commitOverhead exceeds what a record takes beside its key and value, even in a batch of its own.
	commitOverhead = batch.Overhead + 32
)

// Shard is a partition of api.GroupsTopic that this node leads, or led a moment ago.
type Shard interface {
	// Confirm, Serves and Term are those of Log.
	Confirm(done func(*api.Error))
	Serves() bool
	Term() api.Term
	Groups() *consumergroup.State
	// Meta is the node's metadata. It may lag behind Groups.
	Meta() *meta.State
}

// Commits shows the group offsets of a shard as a partition of api.OffsetsTopic. It encodes records from
// the shard's state when they are read. A record's offset is the position of its consumergroup.Change.
type Commits struct {
	watchList
	shard Shard
}

// NewCommits returns the view of a shard.
func NewCommits(shard Shard) *Commits { return &Commits{shard: shard} }

// Look tells the watches if an offset has changed.
func (v *Commits) Look() { v.wakeWatches(v, extent{end: v.shard.Groups().ChangesEnd()}) }

// End ends the watches, because the node no longer leads the shard.
func (v *Commits) End() { v.endWatches() }

// Drop drops the watches of a client that is gone.
func (v *Commits) Drop(client env.Endpoint) { v.dropWatches(client) }

func (v *Commits) describe(at *api.AwaitRecordsRequest_Position, _ api.Isolation) *api.AwaitRecordsResponse_Log {
	end := int64(v.shard.Groups().ChangesEnd())
	if !v.shard.Serves() || at.GetOffset() > end {
		return unknownLog()
	}
	sameTerm := at.LeaderTerm == nil || api.Term(at.GetLeaderTerm()) == v.shard.Term()
	return &api.AwaitRecordsResponse_Log{AtEnd: at.GetOffset() == end && sameTerm, HighWatermark: end}
}

// ListOffsets is like that of a Partition. The log starts at 0, and no term ends in a truncation.
func (v *Commits) ListOffsets(q *api.ListOffsetsRequest, answer func(*api.Response)) {
	v.confirmed(answer, func(groups *consumergroup.State, term uint64) *api.Response {
		out := &api.ListOffsetsResponse{Offset: int64(groups.ChangesEnd()), LeaderTerm: term, OffsetTerm: term}
		switch q.GetSpec() {
		case api.OffsetSpec_EARLIEST:
			out.Offset = 0
		case api.OffsetSpec_AT_TIME:
			seekChange(groups, api.Milliseconds(q.GetTime()), out)
		case api.OffsetSpec_HIGHEST_TIME:
			seekChange(groups, groups.LastChangeTime(), out)
		}
		return api.NewResponse(out)
	})
}

func seekChange(groups *consumergroup.State, time api.Milliseconds, out *api.ListOffsetsResponse) {
	for c := range groups.ChangesSince(time) {
		out.Offset, out.Time, out.Found = int64(c.Position), int64(c.Time), true
		return
	}
}

// Fetch answers with the records that there are. Reader.Await waits for more.
func (v *Commits) Fetch(q *api.FetchRequest, answer func(*api.Response)) {
	v.confirmed(answer, func(groups *consumergroup.State, term uint64) *api.Response {
		out := &api.FetchResponse{HighWatermark: int64(groups.ChangesEnd()), LeaderTerm: term}
		r := api.NewResponse(out)
		switch {
		case q.GetOffset() > out.HighWatermark:
			r.Error = api.Errorf(api.Code_OFFSET_OUT_OF_RANGE, "offset %d is outside the log, which has 0 to %d; list offsets", q.GetOffset(), out.HighWatermark)
		case q.GetOffset() < out.HighWatermark:
			out.Batches, r.Error = v.read(api.Offset(q.GetOffset()), bound(int(q.GetMaxBytes()), maxCommitBytes))
		}
		return r
	})
}

// confirmed answers once a quorum has confirmed the leader, because a deposed one may have deleted offsets.
func (v *Commits) confirmed(answer func(*api.Response), respond func(groups *consumergroup.State, term uint64) *api.Response) {
	v.shard.Confirm(func(e *api.Error) {
		if e != nil {
			answer(&api.Response{Error: e})
			return
		}
		answer(respond(v.shard.Groups(), uint64(v.shard.Term())))
	})
}

// read returns at least one batch, and more while they fit into limit bytes. It skips the changes of
// topics that were deleted so long ago that their names are gone.
func (v *Commits) read(from api.Offset, limit int) ([]byte, *api.Error) {
	groups, topics := v.shard.Groups(), v.shard.Meta()
	w, bytes, reached := batchWriter{term: v.shard.Term()}, 0, groups.ChangesEnd()
	checked := make(map[string]bool)
	for c := range groups.ChangesFrom(from) {
		r, newest := commitRecord(groups, topics, c), c.Partition.Topic
		if r.Value == nil && !checked[c.Group] { // a topic that the node does not know yet may have taken the name
			checked[c.Group], newest = true, slices.Max(append(groups.Used(c.Group), newest))
		}
		if newest > topics.LastTopic() {
			return nil, api.Errorf(api.Code_NOT_READY, "the node has not heard of topic %d yet; retry after a pause", newest)
		}
		size := commitOverhead + len(r.Key) + len(r.Value)
		if bytes > 0 && bytes+size > limit {
			reached = c.Position
			break
		}
		if bytes += size; r.Key != nil {
			w.add(c.Position, r)
		}
	}
	if w.flush(); len(w.batches) == 0 {
		// A monitor waits for the record before the end. This one deletes the metadata of a group without a name.
		w.add(reached-1, batch.Record{Timestamp: groups.LastChangeTime(), Key: appendString([]byte{0, 2}, "")})
		w.flush()
	}
	return w.batches, nil
}

// commitRecord encodes Kafka's OffsetCommitKey and OffsetCommitValue. A deletion has no value.
//
//	key    int16 version 1, string group, string topic, int32 partition
//	value  int16 version 3, int64 offset, int32 leader epoch, string metadata, int64 timestamp
//
// The record is zero if the topic's name is unknown. Its value belongs to the topic that has the name now, because
// the offsets of a deleted topic may be removed after its successor has got some.
func commitRecord(groups *consumergroup.State, topics *meta.State, c consumergroup.Change) batch.Record {
	topic, now := topics.TopicName(c.Partition.Topic), consumergroup.Partition{Number: c.Partition.Number}
	if topic == "" {
		return batch.Record{}
	}
	if t := topics.TopicByName(topic); t != nil {
		now.Topic = t.ID
	}
	if topic == api.GroupsTopic {
		topic = api.OffsetsTopic
	}
	order, r := binary.BigEndian, batch.Record{Timestamp: c.Time}
	r.Key = order.AppendUint32(appendString(appendString([]byte{0, 1}, c.Group), topic), uint32(c.Partition.Number))
	if o, there := groups.Committed(c.Group, now); there {
		r.Value = order.AppendUint32(order.AppendUint64([]byte{0, 3}, uint64(o.Offset)), uint32(o.LeaderEpoch)-1)
		r.Value = order.AppendUint64(appendString(r.Value, o.Metadata), uint64(c.Time))
	}
	return r
}

func appendString(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

// batchWriter makes a batch of each run of records with consecutive offsets.
type batchWriter struct {
	term    api.Term
	batches []byte
	// run has the records that are in no batch yet. They end before the offset next.
	run  []batch.Record
	next api.Offset
}

func (w *batchWriter) add(offset api.Offset, r batch.Record) {
	if offset != w.next {
		w.flush()
	}
	w.run, w.next = append(w.run, r), offset+1
}

func (w *batchWriter) flush() {
	if len(w.run) == 0 {
		return
	}
	data, err := batch.Encode(w.run, batch.NoProducer, batch.Plain{})
	if err != nil {
		panic(fmt.Sprintf("fetch: %d commits within %d bytes: %v", len(w.run), maxCommitBytes, err))
	}
	batch.SetBaseOffset(data, w.next-api.Offset(len(w.run)))
	batch.SetLeaderEpoch(data, w.term)
	w.batches, w.run = append(w.batches, data...), w.run[:0]
}
