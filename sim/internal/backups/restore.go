// Package backups makes the requests of 'reprise backup' and 'reprise restore' while faults last, and
// judges their answers. It knows nothing of a backup's files.
package backups

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// WrongRestore: a restored partition differs from the ranges that were acknowledged.
const WrongRestore oracle.Name = "wrong-restore"

// TopicPrefix begins the names of restored topics. Their records are not in the history.
const TopicPrefix = "restored-"

// errand is the work of one fault.
type errand struct {
	run    *testbed.Run
	admin  cluster.Admin
	random *prng.Stream
}

func newErrand(run *testbed.Run, admin cluster.Admin, f *plan.Fault) errand {
	return errand{run, admin, prng.New(run.Plan.Seed).Split(fmt.Sprint(f.Kind, " ", f.Number))}
}

// soon takes a step within about a quarter of a second, unless the faults are over by then.
func (e errand) soon(step func(*core.Client)) { e.after(0, step) }

// after is soon, once some time has passed.
func (e errand) after(wait env.Time, step func(*core.Client)) {
	e.run.BeforeHeal(wait+env.Millisecond<<e.random.Between(0, 8), func() { e.admin.Do(step) })
}

// restore writes ranges into a new partition, and reads them back as a backup would.
type restore struct {
	errand
	at     core.TopicPartition
	ranges []*api.RestoreRecordsRequest
	// offsets are those of all records, ascending. A record's value follows from its offset.
	offsets []api.Offset
	// done is the number of ranges that are acknowledged, and sent the number that may have arrived.
	done, sent int
}

// Restore carries out a fault of that kind, if the cluster's level allows it.
func Restore(run *testbed.Run, admin cluster.Admin, f *plan.Fault) bool {
	if run.Oracle.Level(api.MetaGroup) < api.OperationsLevel {
		return false
	}
	r := &restore{errand: newErrand(run, admin, f), at: core.TopicPartition{Topic: fmt.Sprint(TopicPrefix, f.Number)}}
	logStart := max(r.random.Between(-20, 20), 0)
	for range f.Strength {
		r.addRange(logStart)
	}
	run.LogFault(f, r.at.Topic, histories.Point)
	admin.Do(r.create)
	return true
}

// end returns the offset after the first n ranges.
func (r *restore) end(n int) int64 {
	if n == 0 {
		return 0
	}
	return r.ranges[n-1].To
}

// addRange draws a gap, which may be too long for the count of a frame, or some batches.
func (r *restore) addRange(logStart int64) {
	s, from := r.random, r.end(len(r.ranges))
	q := &api.RestoreRecordsRequest{Topic: &api.TopicRef{Name: r.at.Topic}, Source: 1, From: from, To: from, LogStart: logStart}
	switch s.Below(8) {
	case 0:
		q.To += s.Between(1, 3) << 31
	case 1:
		q.To += s.Between(1, 100)
	default:
		for range s.Between(1, 6) {
			first := api.Offset(q.To + s.Below(3))
			last := first + api.Offset(s.Between(1, 3))
			q.Batches, q.To, r.offsets = append(q.Batches, batchOf(first, last)...), int64(last)+1, append(r.offsets, first, last)
		}
	}
	r.ranges = append(r.ranges, q)
}

func valueAt(offset api.Offset) []byte {
	return histories.Payload(histories.Value(offset), histories.MinPayload)
}

// batchOf returns a batch of two records. It is sparse unless their offsets are neighbours.
func batchOf(first, last api.Offset) []byte {
	data, err := batch.Encode([]batch.Record{{Value: valueAt(first)}, {Value: valueAt(last)}}, batch.NoProducer, batch.Plain{})
	if err != nil {
		panic("backups: a small batch cannot be encoded: " + err.Error())
	}
	const atChecksum, atLastDelta, atRecordDelta = 17, 23, 3
	second := data[(batch.Overhead+len(data))/2:]
	binary.PutVarint(second[atRecordDelta:], int64(last-first))
	binary.BigEndian.PutUint32(data[atLastDelta:], uint32(last-first))
	binary.BigEndian.PutUint32(data[atChecksum:], crc32.Checksum(data[atChecksum+4:], crc32.MakeTable(crc32.Castagnoli)))
	batch.SetBaseOffset(data, first)
	return data
}

func (r *restore) create(c *core.Client) {
	q := &api.CreateTopicRequest{Name: r.at.Topic, Partitions: 1, SegmentBytes: 4 << 10, ReplicationFactor: int32(r.run.Plan.ReplicationFactor())}
	q.Configs = append(q.Configs, r.run.Plan.KeepAll()...)
	c.CreateTopic(q, testbed.AdminTimeout, func(result core.Result) {
		if result.Err == nil {
			r.soon(r.write)
		}
	})
}

// write sends the next range. Another one goes ahead of it: an old one, the same, or the one after it.
func (r *restore) write(c *core.Client) {
	if r.done < len(r.ranges) {
		r.send(c, min(max(r.done+int(r.random.Between(-2, 1)), 0), len(r.ranges)-1), func(*core.Client) {})
		r.send(c, r.done, r.read)
	}
}

func (r *restore) send(c *core.Client, i int, then func(*core.Client)) {
	r.sent = max(r.sent, i+1)
	c.RestoreRecords(r.ranges[i], testbed.AdminTimeout, func(result core.Result) {
		if r.succeeded(result) {
			r.checkEnd("the answer to a range", result.Response.GetRestoreRecords().GetRestoredEnd(), i+1)
			r.done = max(r.done, i+1)
		}
		r.soon(then)
	})
}

// read asks for the progress, as an interrupted restore does, and for the bounds and some records.
func (r *restore) read(c *core.Client) {
	done, logStart := r.done, r.ranges[0].LogStart
	c.RestoreRecords(&api.RestoreRecordsRequest{Topic: r.ranges[0].Topic, Source: 1}, testbed.AdminTimeout, func(result core.Result) {
		if r.succeeded(result) {
			r.checkEnd("the progress", result.Response.GetRestoreRecords().GetRestoredEnd(), done)
		}
	})
	c.Bounds(r.at, testbed.AdminTimeout, func(result core.Result) {
		if b := result.Response.GetListOffsets().GetBounds(); r.succeeded(result) {
			if r.checkEnd("the log", b.End, done); b.Start != min(logStart, b.End) || b.Stable != b.End {
				r.fail("the log has the start %d, the stable offset %d and the end %d, but the source starts at %d", b.Start, b.Stable, b.End, logStart)
			}
		}
		r.soon(r.write)
	})
	if from := r.end(int(r.random.Below(int64(done)+1))) + r.random.Below(4); logStart <= from && from < r.end(done) {
		options := core.FetchOptions{MaxBytes: 1 << r.random.Between(6, 13), Sparse: r.random.Chance(1, 2), Timeout: testbed.AdminTimeout}
		c.FetchBatches(r.at, api.Offset(from), options, func(result core.Result) {
			if r.succeeded(result) {
				r.checkRecords(api.Offset(from), result.Next, result.Response.GetFetch().GetBatches())
			}
		})
	}
}

// succeeded reports whether there is an answer. It fails the run for an error that no fault explains.
func (r *restore) succeeded(result core.Result) bool {
	switch e := result.Err; {
	case e == nil, e.Code.Retriable(), r.run.Plan.Unrestricted:
	case e.Code == api.Code_WRONG_CLUSTER && r.run.ExcusesWrongCluster(testbed.AdminHost, r.run.World.Agenda.Now()-testbed.AdminTimeout):
	default:
		r.fail("a valid request is refused: %v", result.Err)
	}
	return result.Err == nil
}

// checkEnd judges an end that must include the first n ranges.
func (r *restore) checkEnd(what string, end int64, n int) {
	if end < r.end(n) || end > r.end(r.sent) {
		r.fail("%s has the end %d, but the offsets below %d are acknowledged, and those below %d were sent", what, end, r.end(n), r.end(r.sent))
	}
}

func (r *restore) checkRecords(from, next api.Offset, batches []byte) {
	var got []api.Offset
	for data, rest, err := batch.Next(batches); err == nil; data, rest, err = batch.Next(rest) {
		_ = batch.Visit(data, batch.NewCodecs(), func(offset api.Offset, record batch.Record) { // the records of a bad batch are missed
			if !bytes.Equal(record.Value, valueAt(offset)) {
				r.fail("offset %d has the value %x instead of %x", offset, record.Value, valueAt(offset))
			} else if offset >= from {
				got = append(got, offset)
			}
		})
	}
	want := slices.DeleteFunc(slices.Clone(r.offsets), func(offset api.Offset) bool { return offset < from || offset >= next })
	if !slices.Equal(got, want) {
		r.fail("a fetch of the offsets from %d to %d has records at %v instead of %v", from, next, got, want)
	}
}

func (r *restore) fail(format string, args ...any) {
	r.run.FailAbout(WrongRestore, r.run.AboutPartition(r.at.Topic, 0), "restore of "+r.at.Topic+": "+format, args...)
}
