package core

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// produceCall holds the records of one call of Produce. They always go into the same batch.
type produceCall struct {
	records  []batch.Record
	bytes    int
	queuedAt env.Time
	// timeoutAt is the deadline unless the call is patient.
	timeoutAt env.Time
	// number is the serial number of this call within its partitionWriter, starting at 1.
	number uint64
	writer *partitionWriter
	// anywhere: while the partition is not available, the records may go to another partition.
	anywhere bool
	// patient is ProduceOptions.Patient.
	patient bool
	// batchLimit bounds the next batch of these records after one was too large. It is 0 before that.
	batchLimit int
	ended      bool
	done       func(Result)
}

func (p *produceCall) deadline() env.Time {
	if p.patient {
		return p.timeoutAt + max(p.writer.patientFrom-p.queuedAt, 0)
	}
	return p.timeoutAt
}

func (p *produceCall) lacksKey() bool {
	return slices.ContainsFunc(p.records, func(r batch.Record) bool { return r.Key == nil })
}

// encodedSize returns an upper bound for the size of encoded records, in bytes.
func encodedSize(records []batch.Record) int {
	const perRecord, perHeader = 40, 20
	n := 0
	for i := range records {
		n += perRecord + len(records[i].Key) + len(records[i].Value)
		for _, h := range records[i].Headers {
			n += perHeader + len(h.Key) + len(h.Value)
		}
	}
	return n
}

// finish delivers the result of the call, once.
func (p *produceCall) finish(r Result) {
	if !p.ended {
		p.ended = true
		if p.patient || r.Err == nil {
			p.writer.lineWaits = 0
		}
		if p.writer.key.mode == Unacknowledged && (r.Err == nil || !r.Definite) {
			// The records were sent. The writer may await an answer, but only to pace itself.
			r = Result{Attempts: r.Attempts, Topic: r.Topic}
		}
		r.Partition = p.writer.key.partition
		p.writer.client.finish(p.bytes, p.done, r)
	}
}
