package soak

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"sync/atomic"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/internal/verify"
	"github.com/reprise-mq/reprise/histories"
)

type partitionID struct {
	topic  string
	number int32
}

func (id partitionID) String() string { return fmt.Sprintf("%s/%d", id.topic, id.number) }

// partition is what the test knows of a partition across rounds. It has one writer at a time.
type partition struct {
	partitionID
	// end is the offset after the last committed record. base is the end when the round began, and
	// progressMark the end at the last awaitProgress.
	end, base, progressMark api.Offset
	// want has the committed records that neither retention nor compaction is known to have freed.
	want contents
}

func newPartition(topic string, number int32) *partition {
	return &partition{partitionID: partitionID{topic, number}, want: contents{}}
}

type record struct {
	histories.Record
	key       histories.Key
	tombstone bool
}

// contents has the last record of each key in a compacted partition, and otherwise that of each offset.
type contents map[int64]record

func (c contents) apply(r record) {
	switch {
	case r.key == 0:
		c[int64(r.Offset)] = r
	case r.tombstone:
		delete(c, int64(r.key))
	default:
		c[int64(r.key)] = r
	}
}

// write is records for consecutive offsets.
type write struct {
	to      *partition
	records []record
	txn     histories.Txn
	// aborted: the writer will abort the transaction.
	aborted bool
}

// reading is all committed records from the log start to the stable offset.
type reading struct {
	start, stable api.Offset
	records       []record
}

// round records and judges the history of one round. Offsets in the history count from the partition's
// base, so the checker sees logs that were empty before.
type round struct {
	*verify.Recording
	// live has the member's read of each partition. It spans the round, because a client prefetches.
	live    map[*partition]func(histories.Answer, error)
	records atomic.Int64
	// history is nil before check.
	history *histories.History
}

func newRound(partitions []*partition) *round {
	r := &round{Recording: verify.NewRecording(), live: map[*partition]func(histories.Answer, error){}}
	r.Note(histories.Note{Op: histories.Compaction, Topic: table, DeleteRetention: histories.Time(deleteRetention)})
	for _, p := range partitions {
		p.base = p.end
		r.live[p] = r.Invoke(p.call(histories.Fetch))
	}
	return r
}

// send records the start of a write, and returns the function that records its acknowledgement.
func (r *round) send(w write) (acknowledged func(first api.Offset)) {
	p, call := w.to, w.to.call(histories.Produce)
	call.Acks, call.Txn = api.Acks_ALL, w.txn
	for _, record := range w.records {
		call.Values = append(call.Values, record.Value)
		if record.key != 0 {
			call.Keys = append(call.Keys, record.key)
		}
		if record.tombstone {
			call.Tombstones = append(call.Tombstones, record.Value)
		}
	}
	r.records.Add(int64(len(w.records)))
	complete := r.Invoke(call)
	return func(first api.Offset) {
		complete(histories.Answer{Offset: first - p.base, LogStart: histories.NoOffset}, nil)
		if w.aborted {
			return
		}
		for i, record := range w.records {
			record.Offset = first + api.Offset(i)
			p.want.apply(record)
			p.end = record.Offset + 1
		}
	}
}

// delivered records what the member got during the round.
func (r *round) delivered(p *partition, got []histories.Record) { r.live[p](p.answer(got), nil) }

// stored records a read of the whole partition after the round's writes. It also compares the read with
// the writes of all rounds, because the checker sees only this one.
func (r *round) stored(p *partition, all reading) error {
	var fresh []histories.Record
	got := contents{}
	for _, record := range all.records {
		if got.apply(record); record.Offset >= p.base {
			fresh = append(fresh, record.Record)
		}
	}
	call, answer := p.call(histories.Fetch), p.answer(fresh)
	call.Final = true
	r.Invoke(call)(answer, nil)
	call.Offset, answer.Records, answer.HighWatermark = answer.HighWatermark, nil, all.stable-p.base // the empty fetch that ended the read
	r.Invoke(call)(answer, nil)
	return p.compare(all.start, got)
}

// check ends the history, and returns an error unless the checker passes it.
func (r *round) check() error {
	const mostShown = 10
	least := checker.Thresholds{Acknowledged: 1, FinalRead: true, Read: true}
	r.history = r.End()
	report := checker.Check(r.history, nil, checker.Options{Thresholds: least})
	if report.Verdict == checker.Pass {
		return nil
	}
	err := fmt.Errorf("verdict %s %q", report.Verdict, report.Reasons)
	for _, a := range report.Anomalies[:min(len(report.Anomalies), mostShown)] {
		err = errors.Join(err, fmt.Errorf("%s at %s/%d: %s", a.Name, a.Topic, a.Partition, a.Message))
	}
	return err
}

func (r *round) save(path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(r.history.Write(file), file.Close())
}

func (p *partition) call(op histories.Op) histories.Call {
	return histories.Call{Op: op, Topic: p.topic, Partition: api.Partition(p.number)}
}

// answer returns a fetch's answer with the offsets of the history.
func (p *partition) answer(records []histories.Record) histories.Answer {
	a := histories.Answer{LogStart: histories.NoOffset}
	for _, r := range records {
		r.Offset -= p.base
		a.Records, a.HighWatermark = append(a.Records, r), r.Offset+1
	}
	return a
}

// compare returns an error unless the partition has exactly the wanted records from its log start on.
func (p *partition) compare(start api.Offset, got contents) error {
	if start > 0 && (start >= p.base || p.topic == table) {
		return fmt.Errorf("%v has deleted too much: it starts at offset %d, and the round began at %d", p, start, p.base)
	}
	maps.DeleteFunc(p.want, func(_ int64, r record) bool { return r.Offset < start })
	for id, r := range p.want {
		if got[id] != r {
			return fmt.Errorf("%v has lost value %d at offset %d", p, r.Value, r.Offset)
		}
	}
	for id, r := range got {
		if p.want[id] != r {
			return fmt.Errorf("%v has an unexpected value %d at offset %d", p, r.Value, r.Offset)
		}
	}
	return nil
}
