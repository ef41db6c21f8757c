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

	timestamp api.Milliseconds
	// fields has the key, the value and the headers.
	fields []byte
}

// Size returns the bytes of the record's key, value and headers, as they are encoded.
func (r Raw) Size() int { return len(r.fields) }

// DecodeRaw reads the next record without allocating. The only error is ErrCorrupt.
func (d *Decoder) DecodeRaw() (Raw, error) {
	c := &d.cursor
	r := Raw{Offset: d.Offset(), timestamp: d.info.BaseTimestamp + c.open(d.decoded)}
	from := c.at
	r.Key, r.Tombstone = c.field(), c.field() == nil
	for range c.number() {
		c.header()
	}
	r.fields = c.data[from:c.at]
	return r, d.endRecord()
}

// Run gathers records with consecutive offsets into a batch without a producer. The zero Run is
// empty.
type Run struct {
	records     []byte
	count       int
	base        api.Offset
	first, most api.Milliseconds
}

// Size returns the bytes of the gathered records.
func (r *Run) Size() int { return len(r.records) }

// Add copies a record, which must have the offset after that of the last one.
func (r *Run) Add(record Raw) {
	if r.count == 0 {
		r.base, r.first, r.most = record.Offset, record.timestamp, record.timestamp
	}
	time, offset := int64(record.timestamp-r.first), int64(record.Offset-r.base)
	b := binary.AppendVarint(r.records, int64(1+varintSize(time)+varintSize(offset)+len(record.fields)))
	b = binary.AppendVarint(append(b, 0), time)
	r.records = append(binary.AppendVarint(b, offset), record.fields...)
	r.count, r.most = r.count+1, max(r.most, record.timestamp)
}

// Flush appends the batch to dst, and empties the run. It uses the codec only if that saves bytes.
// An empty run appends nothing.
func (r *Run) Flush(dst []byte, term api.Term, codec Codec) []byte {
	if r.count == 0 {
		return dst
	}
	start, id := len(dst), codec.ID()
	dst = codec.Compress(append(dst, make([]byte, headerSize)...), r.records)
	if len(dst)-start-headerSize > len(r.records) {
		dst, id = append(dst[:start+headerSize], r.records...), None
	}
	data := dst[start:]
	SetBaseOffset(data, r.base)
	order.PutUint64(data[atBaseTimestamp:], uint64(r.first))
	order.PutUint64(data[atMaxTimestamp:], uint64(r.most))
	writeHeader(data, r.count, NoProducer, uint16(id))
	SetLeaderEpoch(data, term)
	*r = Run{records: r.records[:0]}
	return dst
}
