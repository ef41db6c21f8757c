package dispatch

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/internal/share"
)

// letterBatch makes one batch of dead letters. It is filled on a worker, so it must not touch the node.
type letterBatch struct {
	route Route
	group string
	now   api.Milliseconds
	// goal limits the batch, but a single letter may take route.MaxBytes.
	goal int
	// A letter that the topic has refused alone keeps its copy of the record only within safeBytes.
	refused   []share.Letter
	safeBytes int

	// The result is either data, which has the letters, or failure.
	data    []byte
	letters []share.Letter
	failure *api.Error
}

// fill takes the first letters, as far as they fit and lie in the chunk.
func (b *letterBatch) fill(letters []share.Letter, from *chunk, checker *batch.Checker) {
	var records []batch.Record
	source := recordFinder{chunk: from, rest: from.batches, codecs: checker.Codecs}
	size := batch.EmptyBytes
taking:
	for _, l := range letters {
		for offset := l.From; offset < min(l.To, from.to); offset++ {
			if len(records) > 0 && source.unpacksFor(offset) && source.unpacked >= b.goal {
				break taking // small batches may take long to decompress
			}
			r := b.letterFor(offset, l, source.find(offset))
			size += r.EncodedBytes(b.now, len(records))
			if len(records) > 0 && size > b.goal {
				break taking
			}
			records = append(records, r)
			b.letters = share.AppendLetter(b.letters, share.Letter{From: offset, To: offset + 1})
		}
	}
	checker.Charge(source.unpacked)

	if len(records) == 0 || source.err != nil {
		b.failure = api.Errorf(api.Code_NOT_READY, "the records from offset %d on cannot be read (%v)", from.from, source.err)
		return
	}
	data, err := batch.Encode(records, batch.NoProducer, batch.Plain{})
	if err != nil {
		b.failure = api.Errorf(api.Code_BATCH_TOO_LARGE, "the letter of offset %d: %v", letters[0].From, err)
		return
	}
	b.data = data
}

// letterFor returns the dead letter of a record. It has only headers if the topic would refuse the copy for its size,
// because the headers still tell where the record is.
func (b *letterBatch) letterFor(offset api.Offset, l share.Letter, source batch.Record) batch.Record {
	message := api.DeadLetterExhausted
	if l.Rejected {
		message = api.DeadLetterRejected
	}
	bare := batch.Record{Timestamp: b.now, Headers: []batch.Header{
		{Key: api.DeadLetterTopicHeader, Value: []byte(b.route.SourceTopic)},
		{Key: api.DeadLetterPartitionHeader, Value: strconv.AppendInt(nil, int64(b.route.SourcePartition), 10)},
		{Key: api.DeadLetterOffsetHeader, Value: strconv.AppendInt(nil, int64(offset), 10)},
		{Key: api.DeadLetterGroupHeader, Value: []byte(b.group)},
		{Key: api.DeadLetterDeliveriesHeader, Value: strconv.AppendInt(nil, int64(l.Deliveries), 10)},
		{Key: api.DeadLetterMessageHeader, Value: []byte(message)},
	}}

	full := bare
	full.Key = source.Key
	full.Value = source.Value
	if batch.EmptyBytes+full.EncodedBytes(b.now, 0) > b.limitFor(offset) {
		return bare
	}
	// Without copies, each letter would keep its whole decompressed batch in memory.
	full.Key = bytes.Clone(full.Key)
	full.Value = bytes.Clone(full.Value)
	return full
}

// limitFor returns the size up to which a letter has its copy. The refusal of other letters says nothing about this
// one, whose record may compress well.
func (b *letterBatch) limitFor(offset api.Offset) int {
	refusedAlone := share.CountLetters(b.refused) == 1 && b.refused[0].From == offset
	if refusedAlone {
		return b.safeBytes
	}
	return b.route.MaxBytes
}

// recordFinder finds the records of a chunk, by ascending offsets. It decompresses only the batches that have any.
type recordFinder struct {
	chunk  *chunk
	codecs batch.Codecs
	// rest has the batches after that of the decoder, which ends at end.
	rest    []located
	decoder batch.Decoder
	end     api.Offset
	// unpacked counts the decompressed bytes.
	unpacked int
	err      error
}

// unpacksFor reports whether an offset lies beyond the batch that is open.
func (f *recordFinder) unpacksFor(offset api.Offset) bool { return offset >= f.end }

// find returns the zero Record if the offset has none, as after compaction.
func (f *recordFinder) find(offset api.Offset) batch.Record {
	for len(f.rest) > 0 && f.rest[0].from <= offset && f.err == nil {
		next := f.rest[0]
		f.rest = f.rest[1:]
		if offset < next.to {
			f.decoder, f.err = batch.NewDecoder(f.chunk.data[next.begin:next.end], f.codecs)
			f.end = next.to
			f.unpacked += f.decoder.Decompressed()
		}
	}
	for offset < f.end && f.err == nil && f.decoder.More() && f.decoder.Offset() <= offset {
		if f.decoder.Offset() < offset {
			_, f.err = f.decoder.DecodeRaw()
			continue
		}
		var r batch.Record
		f.err = f.decoder.Decode(&r)
		return r
	}
	return batch.Record{}
}

func (c *chunk) isCompressed() bool {
	return slices.ContainsFunc(c.batches, func(b located) bool { return batch.CompressionOf(c.data[b.begin:]) != batch.None })
}
