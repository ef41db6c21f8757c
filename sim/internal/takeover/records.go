package takeover

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/sim/internal/disaster"
)

const (
	group = "rescued"
	// stager is the group whose offset transactions commit.
	stager = "stager"
	// longTimeoutMs outlasts the run, so no timeout hides a transaction that hangs.
	longTimeoutMs = 900_000
	maxPadding    = 3000
)

// topic has one partition, and says what a reader must find in it.
type topic struct {
	ref    *api.TopicRef
	layout layout
	// values must be there. uncertain ones may be, and no others.
	values, uncertain []string
	// lowest is the last group offset that must outlive the loss, and term the last one before the loss.
	lowest int64
	term   uint64
	// passed is the last offset that the group has committed. fresh are the plain values from after the recoveries.
	passed int64
	fresh  []string
	// recoveredEnd is the end of the log right after its recovery, or nil if it had none.
	recoveredEnd *int64
	share
}

// losesNow reports whether a log of a layout may lose what is written to it now.
func (d *Drill) losesNow(l layout) bool { return d.lagging && l != untouched && l != bestOfTwo }

// mayKeepMajority reports whether a partition may turn out to need no recovery.
func (l layout) mayKeepMajority() bool { return l == moving || l == last }

func (t *topic) expect(value string, certain bool) {
	if certain {
		t.values = append(t.values, value)
	} else if t.layout.mayKeepMajority() {
		t.uncertain = append(t.uncertain, value)
	}
}

func (d *Drill) newValue(kind string) string { return fmt.Sprint(kind, "-", d.client.last) }

// encode puts the value into a record's key, and pads the record so that segments fill.
func (d *Drill) encode(value string, p batch.Producer) []byte {
	data, _ := batch.Encode([]batch.Record{{Key: []byte(value), Value: make([]byte, d.random.Below(maxPadding))}}, p, batch.Plain{}) // the record is valid
	return data
}

func (d *Drill) writeTo(topics []*topic) {
	for _, t := range topics {
		for range d.random.Between(1, 6) {
			value := d.newValue("plain")
			d.must(&api.ProduceRequest{Topic: t.ref, Batch: d.encode(value, batch.NoProducer)})
			t.expect(value, !d.losesNow(t.layout))
			if d.recovered {
				t.fresh = append(t.fresh, value)
			}
		}
	}
}

// transaction has written one value to each of some topics.
type transaction struct {
	name, value string
	holder      *api.Transactor
	topics      []*topic
}

func (d *Drill) write(name string, topics []*topic) *transaction {
	x := &transaction{name: name, value: d.newValue(name), holder: &api.Transactor{TransactionalId: name}, topics: topics}
	r := d.must(&api.InitTransactorRequest{Shard: groupsTopic(), Transactor: x.holder, TimeoutMs: longTimeoutMs, Token: d.client.last}).GetInitTransactor()
	x.holder.ProducerId, x.holder.Epoch = r.GetProducerId(), r.GetEpoch()
	producer := batch.Producer{ID: api.ProducerID(r.GetProducerId()), Epoch: api.Epoch(r.GetEpoch()), Transactional: true}
	for _, t := range topics {
		d.must(&api.ProduceRequest{Topic: t.ref, Batch: d.encode(x.value, producer), Transactor: x.holder})
	}
	return x
}

// begin is like write, but also stages an offset of a group of its own, so that a shard takes part.
func (d *Drill) begin(name string, topics []*topic) *transaction {
	x := d.write(name, topics)
	if len(topics) > 1 {
		d.must(&api.CommitOffsetsRequest{Shard: groupsTopic(), Group: stager, Transactor: x.holder, Offsets: []*api.GroupOffset{{Partition: topics[0].partition(), Metadata: x.value}}})
	}
	return x
}

func (x *transaction) ending() *api.EndTransactionRequest {
	return &api.EndTransactionRequest{Shard: groupsTopic(), Transactor: x.holder, Commit: true}
}

// commit expects the values wherever the marker or the coordinator's decision survives.
func (d *Drill) commit(x *transaction) {
	d.must(x.ending())
	if len(x.topics) > 1 && (!d.losesNow(d.shardOf(stager)) || !d.losesNow(d.shardOf(x.name))) {
		d.staged = x.value
	}
	for _, t := range x.topics {
		t.expect(x.value, !d.losesNow(t.layout) || !d.losesNow(d.shardOf(x.name)))
	}
}

func (t *topic) partition() *api.GroupPartition {
	return &api.GroupPartition{TopicId: t.ref.Id, Topic: t.ref.Name}
}

func (d *Drill) latest(t *topic, i api.Isolation) *api.ListOffsetsResponse {
	return d.must(&api.ListOffsetsRequest{Topic: t.ref, Isolation: i, WithTerm: true}).GetListOffsets()
}

// commitPositions commits the end of each topic as the group's offset.
func (d *Drill) commitPositions(topics []*topic) {
	for _, t := range topics {
		end := d.latest(t, api.Isolation_READ_UNCOMMITTED)
		d.must(&api.CommitOffsetsRequest{Shard: groupsTopic(), Group: group, Offsets: []*api.GroupOffset{{Partition: t.partition(), Offset: end.GetOffset()}}})
		t.passed = end.GetOffset()
		if t.term = end.GetLeaderTerm(); !d.losesNow(t.layout) && !d.losesNow(d.shardOf(group)) {
			t.lowest = end.GetOffset()
		}
	}
}

// checkPositions judges group offsets and terms, before anything is written to the recovered partitions.
func (d *Drill) checkPositions() {
	for _, t := range d.topics {
		end, offset := d.latest(t, api.Isolation_READ_UNCOMMITTED), int64(-1)
		q := &api.FetchOffsetsRequest{Shard: groupsTopic(), Group: group, Partitions: []*api.GroupPartition{t.partition()}}
		for _, o := range d.must(q).GetFetchOffsets().GetOffsets() {
			offset = o.GetOffset()
		}
		highest := end.GetOffset()
		if d.offsetsLeap() {
			highest = t.passed
			d.must(&api.FetchRequest{Topic: t.ref, Offset: t.passed}) // out of range, the group might skip to the next end
		}
		if offset > highest || offset < t.lowest && d.shardOf(group) != destroyed {
			d.run.Fail(disaster.NotRecovered, "the group's offset in %s is %d, but must be from %d to %d", t.ref.Name, offset, t.lowest, highest)
		}
		if t.layout == untouched || t.layout.mayKeepMajority() {
			continue
		}
		if t.recoveredEnd = new(end.GetOffset()); end.GetLeaderTerm() <= t.term {
			d.run.Fail(disaster.NotFenced, "%s is in term %d, and was in term %d before its recovery", t.ref.Name, end.GetLeaderTerm(), t.term)
		}
	}
}

func (d *Drill) offsetsLeap() bool { return d.run.Oracle.Level(api.MetaGroup) >= api.SafetyLevel }

// checkOldReader reads each topic from where the group stood at the loss.
func (d *Drill) checkOldReader() {
	if !d.offsetsLeap() {
		return
	}
	for _, t := range d.topics {
		got := d.read(t, t.passed)
		for _, value := range t.fresh {
			if !slices.Contains(got, value) {
				d.run.Fail(disaster.NotFenced, "a reader that was at offset %d of %s skips the new record %s", t.passed, t.ref.Name, value)
			}
		}
	}
}

// checkTruncations asks where the last term before the loss ends, as OffsetForLeaderEpoch does. The answer
// must not include the offsets that are lost.
func (d *Drill) checkTruncations() {
	for _, t := range d.topics {
		end := d.must(&api.ListOffsetsRequest{Topic: t.ref, Spec: api.OffsetSpec_END_OF_TERM, Term: t.term}).GetListOffsets().GetOffset()
		if t.recoveredEnd != nil && (end < t.lowest || end > *t.recoveredEnd) {
			d.run.Fail(disaster.NotRecovered, "term %d of %s ends at offset %d, but must end from %d to %d", t.term, t.ref.Name, end, t.lowest, *t.recoveredEnd)
		}
	}
}

// checkRecords waits until no transaction is open, and judges the committed records.
func (d *Drill) checkRecords() {
	d.await("end of the transactions with staged offsets", func() bool {
		return len(d.must(&api.FetchOffsetsRequest{Shard: groupsTopic(), Group: stager, ListStaged: true}).GetFetchOffsets().GetStaged()) == 0
	})
	q := &api.FetchOffsetsRequest{Shard: groupsTopic(), Group: stager, Partitions: []*api.GroupPartition{d.topics[0].partition()}}
	staged := ""
	for _, o := range d.must(q).GetFetchOffsets().GetOffsets() {
		staged = o.GetMetadata()
	}
	if staged != d.staged {
		d.run.Fail(disaster.NotRecovered, "a group has the offset of transaction %q, but must have that of %q", staged, d.staged)
	}
	for _, t := range d.topics {
		d.await("end of the transactions in "+t.ref.Name, func() bool {
			return d.latest(t, api.Isolation_READ_COMMITTED).GetOffset() == d.latest(t, api.Isolation_READ_UNCOMMITTED).GetOffset()
		})
		got := slices.DeleteFunc(d.read(t, 0), func(v string) bool { return slices.Contains(t.uncertain, v) })
		slices.Sort(got)
		slices.Sort(t.values)
		retried := func(a, b string) bool { return a == b && strings.HasPrefix(a, "plain") }
		if got = slices.CompactFunc(got, retried); !slices.Equal(got, t.values) {
			d.run.Fail(disaster.NotRecovered, "%s has the records %v, but must have %v", t.ref.Name, got, t.values)
		}
	}
}

func (d *Drill) read(t *topic, from int64) (values []string) {
	q, end := &api.FetchRequest{Topic: t.ref, Offset: from}, d.latest(t, api.Isolation_COMMITTED_RECORDS).GetOffset()
	d.await("last record of "+t.ref.Name, func() bool {
		for data, rest, err := batch.Next(d.must(q).GetFetch().GetBatches()); err == nil; data, rest, err = batch.Next(rest) {
			records, _ := batch.Records(data, d.run.Oracle.Codecs) // a damaged batch shows as missing
			for _, r := range records {
				values = append(values, string(r.Key))
			}
			q.Offset = int64(batch.End(data))
		}
		return q.Offset >= end
	})
	return values
}
