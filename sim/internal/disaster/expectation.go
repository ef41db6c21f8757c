package disaster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

// expectation is a recovered partition, with what a reader must find in it.
type expectation struct {
	*meta.Partition
	// topicID is the topic's id in the recovered cluster.
	topicID api.TopicID
	// records has the records of the most up-to-date survivor's log, except those of aborted
	// transactions. The verifier adds those that are acknowledged to it.
	records map[api.Offset]histories.Record
	// end is where the preview said that the partition would end.
	end api.Offset
	// extended: the verifier has begun to write to the partition.
	extended bool
	// takesLetters: the recovered cluster may add the dead letters that wait in other partitions.
	takesLetters bool
	// committed returns the record at an offset of the recovered cluster's log, or the zero Record.
	committed func(api.Offset) batch.Record
	// nextRecord skips the offsets of that log which have no record.
	nextRecord func(api.Offset) api.Offset
}

func (d *Disaster) expectationOf(p *meta.Partition) *expectation {
	e := &expectation{Partition: p, records: make(map[api.Offset]histories.Record), end: d.previewOf(p.Group).End}
	e.topicID = d.run.Oracle.Meta().TopicByName(p.Topic.Name).ID
	e.takesLetters = slices.Contains(d.run.Plan.DeadLetterTopics(), p.Topic.Name)
	e.committed = func(at api.Offset) batch.Record {
		r, _ := d.run.Oracle.RecordAt(p.Group, at, d.run.Oracle.Codecs)
		return r
	}
	e.nextRecord = func(from api.Offset) api.Offset { return d.run.Oracle.NextRecord(p.Group, from) }
	log := cmp.Or(d.remains.Logs[p.Group], &oracle.Remnant{})
	for _, b := range log.Batches {
		commit, ended := log.Ended[b.Transaction]
		if b.Transaction == (oracle.Transaction{}) || commit || !ended && d.commits[b.Transaction] {
			data := slices.Clone(b.Data)
			batch.SetBaseOffset(data, b.Base)
			_ = batch.Visit(data, d.run.Oracle.Codecs, e.expect) // a leader has checked the batch
		}
	}
	return e
}

func (e *expectation) expect(at api.Offset, r batch.Record) {
	e.records[at] = workloads.ParseRecord(at, r)
}

// read reads a partition from an offset to its end. Records may be gone by retention and compaction,
// which the oracle judges.
func (v *verifier) read(e *expectation, from api.Offset) {
	v.insist(e.Partition, func(done func(core.Result)) {
		from = max(from, v.run.Oracle.LogStart(e.Group))
		v.client.Fetch(e.Topic.Name, e.Number, from, core.FetchOptions{Timeout: verifierTimeout, FollowsNext: true}, done)
	}, func(r core.Result) {
		gone := func(at api.Offset) bool {
			return at < v.run.Oracle.LogStart(e.Group) || v.run.Oracle.Cleaned(e.Group, at)
		}
		if err := e.checkRecords(from, r, gone); err != nil {
			v.fail(NotRecovered, e.Group, "%v", err)
		}
		switch stable, end := api.Offset(r.Response.GetFetch().GetHighWatermark()), v.run.Oracle.LogEnd(e.Group); {
		case r.Next < stable, e.hasOnlyNewLetters(stable, end): // letters may have come since the answer
			v.read(e, r.Next)
		case e.extended && stable < end:
			v.awaitTransaction(e, r.Next)
		case stable < end:
			v.fail(NotRecovered, e.Group, "the recovery has left a transaction open in %s: the stable offset is %d, and the log ends at %d", e, stable, end)
		case !e.extended && !e.mayEndAt(end):
			v.fail(FalsePreview, e.Group, "%s ends at offset %d after the recovery, but the preview said %d", e, end, e.end)
		case len(e.records) > 0 && slices.Max(slices.Sorted(maps.Keys(e.records))) >= end:
			v.fail(NotRecovered, e.Group, "%s ends at offset %d, and had records beyond that", e, end)
		}
	})
}

// awaitTransaction reads on later, because a transaction of the verifier has to time out.
func (v *verifier) awaitTransaction(e *expectation, at api.Offset) {
	v.pending++
	v.lastFailure = testbed.NotYet(oracle.About().In(e.Group), "a transaction hangs in %s at offset %d", e, at)
	v.client.After(verifierPause, func() {
		v.pending--
		v.read(e, at)
	})
}

// isNewLetter reports whether a record is a dead letter that the recovered cluster has written.
func (e *expectation) isNewLetter(at api.Offset, r batch.Record) bool {
	return e.takesLetters && at >= e.end && len(r.Headers) > 0 && r.Headers[0].Key == api.DeadLetterTopicHeader
}

// hasOnlyNewLetters reports whether there are offsets in a range, and they have only new letters and their leap.
func (e *expectation) hasOnlyNewLetters(from, to api.Offset) bool {
	if !e.takesLetters {
		return false
	}
	for at := e.nextRecord(from); at < to; at = e.nextRecord(at + 1) {
		if !e.isNewLetter(at, e.committed(at)) {
			return false
		}
	}
	return from < to
}

// mayEndAt judges the end of a partition to which the verifier has not written yet.
func (e *expectation) mayEndAt(end api.Offset) bool {
	return end == e.end || e.hasOnlyNewLetters(e.end, end)
}

// checkRecords judges the answer to a fetch from an offset. gone knows what retention and compaction have removed.
func (e *expectation) checkRecords(from api.Offset, r core.Result, gone func(api.Offset) bool) error {
	read := make(map[api.Offset]histories.Record)
	for _, record := range r.Records {
		if !e.isNewLetter(record.Offset, record.Record) {
			read[record.Offset] = workloads.ParseRecord(record.Offset, record.Record)
		}
	}
	// A restored log may have gaps of billions of offsets.
	for _, at := range slices.Concat(slices.Sorted(maps.Keys(e.records)), slices.Sorted(maps.Keys(read))) {
		want, due := e.records[at]
		switch got, found := read[at]; {
		case at < from || at >= r.Next:
		case due && found && got != want:
			return fmt.Errorf("offset %d of %s has value %d, and had value %d before", at, e, got.Value, want.Value)
		case due && !found && !gone(at):
			return fmt.Errorf("offset %d of %s has no record, and had value %d before", at, e, want.Value)
		case !due && found && got.Value < verifierValues:
			return fmt.Errorf("offset %d of %s has value %d, which is aborted or was not in the most up-to-date log", at, e, got.Value)
		}
	}
	return nil
}
