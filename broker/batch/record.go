package batch

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Record is one message.
type Record struct {
	// Key and Value may be nil, which is not the same as empty.
	Key, Value []byte
	Headers    []Header
	Timestamp  api.Milliseconds
}

// Header returns the value of the last header with the given key, nil if there is none.
func (r Record) Header(key string) []byte {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == key {
			return h.Value
		}
	}
	return nil
}

// Header is a named value that travels with a record.
type Header struct {
	Key string
	// Value may be nil, which is not the same as empty.
	Value []byte
}

// minRecordSize is the size of an empty record: seven numbers of one byte.
const minRecordSize = 7

// Encode returns a batch of the records, in their order, with base offset 0. At least one record is
// needed. The only error is ErrTooLarge.
func Encode(records []Record, producer Producer, codec Codec) ([]byte, error) {
	return EncodeInto(nil, records, producer, codec)
}

// EncodeInto is like Encode, but overwrites the memory of buffer if that is large enough.
func EncodeInto(buffer []byte, records []Record, producer Producer, codec Codec) ([]byte, error) {
	if len(records) == 0 {
		panic("batch: no records to encode")
	}
	base := records[0].Timestamp
	size := headerSize
	for i := range records {
		// The size is checked after each record, so that the sum cannot overflow.
		size += records[i].EncodedBytes(base, i)
		if size > LargestBytes {
			return nil, ErrTooLarge
		}
	}
	data := append(slices.Grow(buffer[:0], size), make([]byte, headerSize)...)
	most := base
	for i := range records {
		data = records[i].append(data, base, i)
		most = max(most, records[i].Timestamp)
	}
	if codec.ID() != None {
		plain := data
		data = codec.Compress(make([]byte, headerSize, headerSize+len(plain)/2), plain[headerSize:])
		if len(data) > LargestBytes {
			return nil, ErrTooLarge
		}
	}
	order.PutUint64(data[atBaseTimestamp:], uint64(base))
	order.PutUint64(data[atMaxTimestamp:], uint64(most))
	writeHeader(data, len(records), producer, uint16(codec.ID()))
	return data, nil
}

// writeHeader fills in the rest of the header, when the timestamps and records are in place.
func writeHeader(data []byte, count int, producer Producer, attributes uint16) {
	writeSparseHeader(data, count, int32(count-1), producer, attributes)
}

func writeSparseHeader(data []byte, count int, lastDelta int32, producer Producer, attributes uint16) {
	if producer.Transactional {
		attributes |= transactionalBit
	}
	id, epoch, sequence := int64(producer.ID), producer.Epoch, producer.Sequence
	if producer == NoProducer {
		id, epoch, sequence = -1, -1, -1
	}
	order.PutUint32(data[atLength:], uint32(len(data)-atLeaderEpoch))
	order.PutUint32(data[atLeaderEpoch:], math.MaxUint32)
	data[atMagic] = magic
	order.PutUint16(data[atAttributes:], attributes)
	order.PutUint32(data[atLastDelta:], uint32(lastDelta))
	order.PutUint64(data[atProducerID:], uint64(id))
	order.PutUint16(data[atProducerEpoch:], uint16(epoch))
	order.PutUint32(data[atSequence:], uint32(sequence))
	order.PutUint32(data[atCount:], uint32(count))
	seal(data)
}

// EmptyBytes is the size of a batch without its records.
const EmptyBytes = headerSize

// EncodedBytes returns what a record adds to an uncompressed batch, as number i after a first record with the
// timestamp base.
func (r *Record) EncodedBytes(base api.Milliseconds, i int) int {
	n := r.bodySize(base, i)
	return varintSize(int64(n)) + n
}

// bodySize is the length of a record after its length field.
func (r *Record) bodySize(base api.Milliseconds, i int) int {
	n := 1 + varintSize(int64(r.Timestamp-base)) + varintSize(int64(i))
	n += fieldSize(r.Key) + fieldSize(r.Value) + varintSize(int64(len(r.Headers)))
	for _, h := range r.Headers {
		n += varintSize(int64(len(h.Key))) + len(h.Key) + fieldSize(h.Value)
	}
	return n
}

func (r *Record) append(b []byte, base api.Milliseconds, i int) []byte {
	b = binary.AppendVarint(b, int64(r.bodySize(base, i)))
	b = append(b, 0)
	b = binary.AppendVarint(b, int64(r.Timestamp-base))
	b = binary.AppendVarint(b, int64(i))
	b = appendField(b, r.Key)
	b = appendField(b, r.Value)
	b = binary.AppendVarint(b, int64(len(r.Headers)))
	for _, h := range r.Headers {
		b = append(binary.AppendVarint(b, int64(len(h.Key))), h.Key...)
		b = appendField(b, h.Value)
	}
	return b
}

func appendField(b, field []byte) []byte {
	if field == nil {
		return binary.AppendVarint(b, -1)
	}
	return append(binary.AppendVarint(b, int64(len(field))), field...)
}

func fieldSize(field []byte) int {
	if field == nil {
		return 1
	}
	return varintSize(int64(len(field))) + len(field)
}

// varintSize is the number of bytes that binary.AppendVarint appends.
func varintSize(v int64) int {
	zigzag := uint64(v<<1) ^ uint64(v>>63)
	return (bits.Len64(zigzag|1) + 6) / 7
}
