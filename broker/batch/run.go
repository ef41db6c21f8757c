package batch

import (
	"encoding/binary"

	"github.com/reprise-mq/reprise/broker/api"
)

// Raw is a record whose value and headers stay encoded. It aliases its Decoder's memory.
type Raw struct {
	Offset api.Offset
	// Key is nil if the record has none.
	Key []byte
	// Tombstone: the value is null.
	Tombstone bool

	// appendTime and baseTimestamp are those of the record's batch.
	appendTime               bool
	timestamp, baseTimestamp api.Milliseconds
	// fields has the key, the value and the headers.
	fields []byte
}

// Size returns the bytes of the record's key, value and headers, as they are encoded.
func (r Raw) Size() int { return len(r.fields) }

// DecodeRaw reads the next record without allocating. The only error is ErrCorrupt.
func (d *Decoder) DecodeRaw() (Raw, error) {
	c := &d.cursor
	r := Raw{Offset: d.Offset(), timestamp: d.info.timestamp(c.open(d.deltas.next)), baseTimestamp: d.info.timestamp(0), appendTime: d.info.AppendTime}
	from := c.at
	r.Key, r.Tombstone = c.field(), c.field() == nil
	for range c.number() {
		c.header()
	}
	r.fields = c.data[from:c.at]
	return r, d.endRecord()
}

// Run gathers records into a batch without a producer, which is sparse unless their offsets are
// consecutive. The zero Run is empty.
type Run struct {
	records     []byte
	count       int
	base, last  api.Offset
	first, most api.Milliseconds
	// appendTime: all records have the same append time.
	appendTime bool
}

// Size returns the bytes of the gathered records.
func (r *Run) Size() int { return len(r.records) }

// Base returns the offset of the first gathered record.
func (r *Run) Base() api.Offset { return r.base }

// Count returns the number of gathered records.
func (r *Run) Count() int { return r.count }

// Records returns the gathered records as they are encoded. They are valid until the run changes.
func (r *Run) Records() []byte { return r.records }

// Add copies a record, which must follow the last one: at the next offset, or later in the same batch.
func (r *Run) Add(record Raw) {
	if r.count == 0 {
		r.base, r.first, r.most, r.appendTime = record.Offset, record.baseTimestamp, record.timestamp, true
	}
	r.appendTime = r.appendTime && record.appendTime && record.timestamp == r.most
	time, offset := int64(record.timestamp-r.first), int64(record.Offset-r.base)
	b := binary.AppendVarint(r.records, int64(1+varintSize(time)+varintSize(offset)+len(record.fields)))
	b = binary.AppendVarint(append(b, 0), time)
	r.records = append(binary.AppendVarint(b, offset), record.fields...)
	r.count, r.last, r.most = r.count+1, record.Offset, max(r.most, record.timestamp)
}

// Flush appends the batch to dst, and empties the run. It uses the codec only if that saves bytes.
// An empty run appends nothing.
func (r *Run) Flush(dst []byte, term api.Term, codec Codec) []byte {
	if r.count == 0 {
		return dst
	}
	return r.FlushPacked(dst, term, codec.ID(), codec.Compress(nil, r.records))
}

// FlushPacked is Flush for a caller that has compressed Records. The run must not be empty.
func (r *Run) FlushPacked(dst []byte, term api.Term, id Compression, packed []byte) []byte {
	if len(packed) > len(r.records) {
		packed, id = r.records, None
	}
	start := len(dst)
	dst = append(append(dst, make([]byte, headerSize)...), packed...)
	data := dst[start:]
	SetBaseOffset(data, r.base)
	order.PutUint64(data[atBaseTimestamp:], uint64(r.first))
	order.PutUint64(data[atMaxTimestamp:], uint64(r.most))
	attributes := uint16(id)
	if r.appendTime {
		attributes |= appendTimeBit
	}
	writeSparseHeader(data, r.count, int32(r.last-r.base), NoProducer, attributes)
	SetLeaderEpoch(data, term)
	*r = Run{records: r.records[:0]}
	return dst
}
