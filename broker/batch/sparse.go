package batch

import "github.com/reprise-mq/reprise/broker/api"

// ParseStored is Parse for a batch of a log, which may be sparse.
func ParseStored(data []byte) (Info, error) { return parse(data, checksum, true) }

// Count returns the number of records in a batch that Next has split off.
func Count(data []byte) int { return int(order.Uint32(data[atCount:])) }

// IsSparse reports whether a batch that Next has split off has offsets without a record.
func IsSparse(data []byte) bool { return int(lastDelta(data))+1 > Count(data) }

func lastDelta(data []byte) int32 { return int32(order.Uint32(data[atLastDelta:])) }

// AppendDense appends the records of a plain batch from an offset on, for a reader that does not know
// sparse batches. Each run of consecutive offsets becomes a batch without compression, and without
// the mark of an append time.
//
// Only the first batch in dst may take it beyond limit bytes. If more would, the error is ErrTooLarge,
// and the result has the batches that fit.
func AppendDense(dst, data []byte, codecs Codecs, from api.Offset, limit int) ([]byte, error) {
	_, term := Position(data)
	d, err := NewDecoder(data, codecs)
	for run := (Run{}); err == nil && d.More(); {
		var r Raw
		if r, err = d.DecodeRaw(); err != nil || r.Offset < from {
			continue
		}
		r.appendTime = false
		switch run.Add(r); {
		case len(dst) > 0 && len(dst)+headerSize+run.Size() > limit:
			err = ErrTooLarge
		case !d.More() || d.Offset() > r.Offset+1:
			dst = run.Flush(dst, term, Plain{})
		}
	}
	return dst, err
}

// deltas says which offset delta each record of a batch must have.
type deltas struct {
	// next is the lowest one for the next record.
	next int32
	// missing counts the offsets without a record that are still ahead.
	missing int32
}

func deltasOf(data []byte) deltas { return deltas{missing: lastDelta(data) + 1 - int32(Count(data))} }

// advance goes on to the record at the cursor, which is not the first. left includes that record.
func (d *deltas) advance(c *cursor, left int32) {
	if d.next++; d.missing > 0 {
		d.skipGap(*c, left)
	}
}

// skipGap reads ahead. A delta that is out of range fails later, in cursor.open.
func (d *deltas) skipGap(c cursor, left int32) {
	gap := d.missing
	if left > 1 {
		for range 3 { // the length, the attributes and the timestamp
			c.varint()
		}
		gap = int32(min(max(c.varint()-int64(d.next), 0), int64(gap)))
	}
	d.next, d.missing = d.next+gap, d.missing-gap
}
