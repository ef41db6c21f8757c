package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// fetchBuffer holds the batches of a partition that are fetched and not yet handed out. They stay
// as they arrived until a poll takes their records, because unpacked they may be a thousand times
// as large.
type fetchBuffer struct {
	// answers holds the batches that are not opened yet. Each element has one or more whole batches.
	answers [][]byte
	// bytes is the total size of answers.
	bytes int
	// current is the open batch. It is the zero Decoder if no batch is open.
	current batch.Decoder
}

// endOf returns the offset after the records in the answer to a fetch, 0 if it has none.
func endOf(batches []byte) (end api.Offset, err error) {
	for len(batches) > 0 {
		var first []byte
		if first, batches, err = batch.Next(batches); err != nil {
			return 0, err
		}
		end = max(end, batch.End(first))
	}
	return end, nil
}

// denseUntil returns an offset up to which the batches have every record from another one on.
func denseUntil(from api.Offset, batches []byte) api.Offset {
	for data, rest, err := batch.Next(batches); err == nil; data, rest, err = batch.Next(rest) {
		if base, _ := batch.Position(data); base > from || batch.IsSparse(data) {
			break
		}
		from = batch.End(data)
	}
	return from
}

// add appends an answer in which endOf has found records.
func (b *fetchBuffer) add(batches []byte) {
	b.answers = append(b.answers, batches)
	b.bytes += len(batches)
}

func (b *fetchBuffer) isEmpty() bool { return len(b.answers) == 0 && !b.current.More() }

// openNext makes the oldest batch the current one.
func (b *fetchBuffer) openNext(codecs batch.Codecs) error {
	first, rest, err := batch.Next(b.answers[0])
	if err != nil {
		return err
	}
	b.bytes -= len(first)
	if b.answers[0] = rest; len(rest) == 0 {
		b.answers[0], b.answers = nil, b.answers[1:]
	}
	b.current, err = batch.NewDecoder(first, codecs)
	return err
}

// decode reads the next record of the current batch. After the last one it lets the batch go.
func (b *fetchBuffer) decode(r *Record) error {
	r.Offset = b.current.Offset()
	err := b.current.Decode(&r.Record)
	if !b.current.More() {
		b.current = batch.Decoder{}
	}
	return err
}

// pollResult gathers the records of one poll.
type pollResult struct {
	records []ConsumedRecord
	// parts counts the records and their headers.
	parts int
	// spareBytes is how many more bytes may be decompressed. The last batch may exceed it.
	spareBytes int
}
