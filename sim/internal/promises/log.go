package promises

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

// bounds are the log start and the end of a partition, as the oracle knows them.
type bounds struct{ start, end api.Offset }

// groupOf returns the raft group of a partition. ok is false if the oracle does not know it.
func (j *Judge) groupOf(p core.TopicPartition) (id api.GroupID, ok bool) {
	for _, t := range j.run.Oracle.Topics() {
		if t.ID == p.ID && p.Partition >= 0 && int(p.Partition) < len(t.Groups) {
			return t.Groups[p.Partition], true
		}
	}
	return 0, false
}

func (j *Judge) boundsOf(p core.TopicPartition) (b bounds) {
	if id, ok := j.groupOf(p); ok {
		b.start, b.end = j.run.Oracle.LogStart(id), j.run.Oracle.LogEnd(id)
	}
	return b
}

// partitionsOf returns the bounds of all partitions that a topic has now.
func (j *Judge) partitionsOf(topic string) map[core.TopicPartition]bounds {
	all := make(map[core.TopicPartition]bounds)
	if t := j.run.Oracle.Meta().TopicByName(topic); t != nil {
		for number := range api.Partition(len(t.Partitions)) {
			p := core.TopicPartition{Topic: topic, ID: t.ID, Partition: number}
			all[p] = j.boundsOf(p)
		}
	}
	return all
}

// visit calls f with each committed record of a partition, deleted ones included.
func (j *Judge) visit(p core.TopicPartition, f func(api.Offset, batch.Record)) {
	id, ok := j.groupOf(p)
	if !ok {
		return
	}
	codecs := testbed.NewCodecs()
	j.run.Oracle.Batches(id, func(base api.Offset, data []byte) {
		// The checker reports a batch that cannot be read.
		_ = batch.Visit(data, codecs, func(_ api.Offset, r batch.Record) {
			f(base, r)
			base++
		})
	})
}

func (j *Judge) aboutLog(p core.TopicPartition) oracle.Subject {
	if id, ok := j.groupOf(p); ok {
		return oracle.About().In(id)
	}
	return oracle.About()
}

// oracleLag is how much later than a client the oracle may learn of a committed entry. The oracle
// learns from segments, and the leader's write to its segment may fail.
const oracleLag = 5 * env.Second

// expect calls broken unless the oracle's log of a partition has a property, now or after oracleLag.
// The oracle may never learn the last entries of a deleted topic.
func (j *Judge) expect(p core.TopicPartition, holds func() bool, broken func()) {
	if j.run.Plan.Unrestricted || holds() {
		return
	}
	j.run.World.Agenda.After(oracleLag, func() {
		if !holds() && j.run.Oracle.Meta().TopicByID(p.ID) != nil {
			broken()
		}
	})
}

// checkSkipped checks that a client passes over deleted records only.
func (p *process) checkSkipped(key core.TopicPartition, from, to api.Offset) {
	wasDeleted := func() bool {
		id, known := p.groupOf(key)
		return known && from <= to && to <= p.run.Oracle.HighestStart(id)
	}
	p.expect(key, wasDeleted, func() {
		p.fail(Misread, p.aboutLog(key), "the client went from offset %d of %s/%d to offset %d, but the log starts at %d",
			from, key.Topic, key.Partition, to, p.boundsOf(key).start)
	})
}

// leapt counts the offsets from one up to another that a recovery has left out.
func (p *process) leapt(key core.TopicPartition, from, to api.Offset) api.Offset {
	for _, t := range p.run.Oracle.Topics() {
		if t.ID == key.ID && int(key.Partition) < len(t.Groups) {
			return p.run.Oracle.Leaps(t.Groups[key.Partition]).Within(from, to)
		}
	}
	return 0
}

func (p *process) checkCount(records, most int) {
	if most > 0 && records > most {
		p.fail(Misread, oracle.About(), "a poll for at most %d records has returned %d", most, records)
	}
}

// noteRead remembers a record that a reader was handed, for CheckRead.
func (p *process) noteRead(r *core.ConsumedRecord) {
	if p.read[r.TopicPartition] == nil {
		p.read[r.TopicPartition] = make(map[api.Offset]histories.Record)
	}
	got := workloads.ParseRecord(r.Offset, r.Record.Record)
	if before, known := p.read[r.TopicPartition][r.Offset]; known && before != got {
		p.fail(Misread, p.aboutLog(r.TopicPartition), "a reader is handed value %d at offset %d of %s/%d, where value %d was read before",
			got.Value, r.Offset, r.Topic, r.Partition, before.Value)
	}
	p.read[r.TopicPartition][r.Offset] = got
}

// CheckRead compares the records that readers were handed with the committed logs.
func (j *Judge) CheckRead() {
	for _, p := range slices.SortedFunc(maps.Keys(j.read), core.CompareTopicPartitions) {
		j.visit(p, func(at api.Offset, r batch.Record) {
			got, read := j.read[p][at]
			if want := histories.ParsePayload(at, r.Value); read && got != want {
				j.run.FailAbout(Misread, j.aboutLog(p), "a reader was handed value %d (damaged: %t) at offset %d of %s/%d, where the log has value %d",
					got.Value, got.Corrupt, at, p.Topic, p.Partition, want.Value)
			}
		})
	}
}
