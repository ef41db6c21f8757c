// Package batch reads and writes record batches: the unit that a producer sends, a partition stores
// and a consumer fetches. The bytes are Kafka's format v2 (KIP-98). They pass through the broker
// unchanged, except for the base offset, for what Checker corrects, and for the append time or the
// compression that a topic asks for. The partition sets the base offset, which the CRC does not cover.
//
// A batch, with each field's position, name and size in bytes; all numbers are big-endian:
//
//	 0  base offset             8   the offset of the first record
//	 8  batch length            4   of what follows this field
//	12  partition leader epoch  4   written as -1; a fetch may ask for raft's term here
//	16  magic                   1   2
//	17  crc                     4   CRC-32C of all that follows this field
//	21  attributes              2   bits 0-2 compression, 3 append time, 4 transactional, 5 control; no others
//	23  last offset delta       4   count - 1, or more in a sparse batch
//	27  base timestamp          8   milliseconds; record timestamps are deltas to it
//	35  max timestamp           8   with bit 3, the timestamp of every record
//	43  producer id             8   -1 is none
//	51  producer epoch          2
//	53  base sequence           4   the sequence of the first record
//	57  count                   4   of records, at least 1
//	61  records                     compressed as a whole, if at all
//
// A record; every number is a zigzag varint, and a length of -1 stands for null:
//
//	length | attributes (1 byte, 0) | timestamp delta | offset delta |
//	key length, key | value length, value |
//	number of headers, then each: key length, key | value length, value
//
// A sparse batch has offsets without a record, though not its first or last. Only compaction makes
// one, from cluster level 8 on.
//
// A control batch is the marker that ends a transaction. Its base sequence is -1. It has one record:
//
//	key    version (2 bytes, 0) | 0 abort, 1 commit (2 bytes)
//	value  version (2 bytes, 0) | coordinator epoch (4 bytes)
package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/reprise-mq/reprise/broker/api"
)

// LargestBytes is the limit for every batch, both as sent and with its records decompressed, whatever
// its topic allows.
const LargestBytes = 64 << 20

// MaxBytes is the largest batch that releases before cluster level 9 can read. It also bounds the offsets
// of a batch.
const MaxBytes = 32 << 20

// Reasons to refuse a batch. Sending the same batch again does not help: the producer must encode
// the records again.
var (
	// ErrCorrupt: the bytes are not a valid batch. The client gets CORRUPT_BATCH.
	ErrCorrupt = errors.New("corrupt record batch")
	// ErrInvalid is the ErrCorrupt of a batch that has arrived intact, but breaks a rule of the
	// format. Kafka's clients get INVALID_RECORD.
	ErrInvalid = fmt.Errorf("%w", ErrCorrupt)
	// ErrTooLarge: the batch is over the limit, as sent or decompressed. Send fewer records at a
	// time. Answered as BATCH_TOO_LARGE.
	ErrTooLarge = errors.New("record batch too large")
	// ErrUnsupportedCompression: there is no codec for the batch's compression.
	// Answered as UNSUPPORTED_COMPRESSION.
	ErrUnsupportedCompression = errors.New("unsupported compression of a record batch")
)

// Producer identifies the sender of a batch and its place in the sender's sequence, so that a
// partition can detect duplicates.
type Producer struct {
	ID    api.ProducerID
	Epoch api.Epoch
	// Sequence is the sequence number of the batch's first record. Each further record has the next
	// number.
	Sequence api.Sequence
	// Transactional: the batch belongs to the producer's open transaction.
	Transactional bool
}

// NoProducer marks a batch that is not idempotent. Its ID is 0 in memory, but is encoded as -1, as
// in Kafka. A producer id of 0 is therefore never encoded, and makes a batch corrupt.
var NoProducer = Producer{}

// Info is what the header of a batch says.
type Info struct {
	// BaseOffset is the offset of the first record; record i has BaseOffset + i, unless the batch is
	// sparse.
	BaseOffset api.Offset
	// Length of the whole batch in bytes.
	Length      int
	Compression Compression
	// Count of records, at least 1.
	Count                       int32
	BaseTimestamp, MaxTimestamp api.Milliseconds
	// Producer, Epoch and Sequence are 0 if the batch is not idempotent.
	Producer api.ProducerID
	Epoch    api.Epoch
	Sequence api.Sequence
	// Transactional: the batch belongs to a transaction. Control: it is that transaction's marker.
	Transactional, Control bool
	// AppendTime: MaxTimestamp is from the broker's clock, and holds for every record.
	AppendTime bool
}

// Positions of the header's fields.
const (
	atLength        = 8
	atLeaderEpoch   = 12
	atMagic         = 16
	atCRC           = 17
	atAttributes    = 21
	atLastDelta     = 23
	atBaseTimestamp = 27
	atMaxTimestamp  = 35
	atProducerID    = 43
	atProducerEpoch = 51
	atSequence      = 53
	atCount         = 57
	headerSize      = 61
)

// Overhead is what a batch takes in addition to its records, in bytes.
const Overhead = headerSize

const (
	magic            = 2
	compressionBits  = 7
	appendTimeBit    = 1 << 3
	transactionalBit = 1 << 4
	controlBit       = 1 << 5
)

var order = binary.BigEndian

// Next splits off the first of several batches in a row, such as in the answer to a fetch. It looks
// only at the batch's length; Parse checks the batch.
func Next(data []byte) (first, rest []byte, err error) {
	if len(data) < headerSize {
		return nil, nil, corruptError("header cut short")
	}
	length := int64(order.Uint32(data[atLength:])) + atLeaderEpoch
	if length < headerSize || length > int64(len(data)) {
		return nil, nil, corruptError("length does not fit the data")
	}
	return data[:length:length], data[length:], nil
}

// Parse reads the header of exactly one batch, and checks its length, CRC and count. It does not
// look at the records. It refuses a sparse batch; see ParseStored.
func Parse(data []byte) (Info, error) { return parse(data, checksum, false) }

// ParseHeader is Parse without the check of the CRC, so the result is only what the batch claims.
func ParseHeader(data []byte) (Info, error) {
	return parse(data, func(data []byte) uint32 { return order.Uint32(data[atCRC:]) }, false)
}

// parse is Parse with a function that finds the CRC which the batch should have.
func parse(data []byte, checksum func([]byte) uint32, maybeSparse bool) (Info, error) {
	if len(data) > LargestBytes {
		return Info{}, ErrTooLarge
	}
	_, rest, err := Next(data)
	switch {
	case err != nil:
		return Info{}, err
	case len(rest) > 0:
		return Info{}, invalidError("bytes after the batch")
	case data[atMagic] != magic:
		return Info{}, corruptError("magic is not 2")
	case order.Uint32(data[atCRC:]) != checksum(data):
		return Info{}, corruptError("CRC does not match")
	case order.Uint16(data[atAttributes:])&^(compressionBits|appendTimeBit|transactionalBit|controlBit) != 0:
		return Info{}, invalidError("unknown attributes")
	}
	info := Info{
		BaseOffset:    api.Offset(order.Uint64(data)),
		Length:        len(data),
		Compression:   CompressionOf(data),
		Count:         int32(order.Uint32(data[atCount:])),
		BaseTimestamp: api.Milliseconds(order.Uint64(data[atBaseTimestamp:])),
		MaxTimestamp:  api.Milliseconds(order.Uint64(data[atMaxTimestamp:])),
		AppendTime:    HasAppendTime(data),
	}
	if err := info.checkCount(lastDelta(data), maybeSparse); err != nil {
		return Info{}, err
	}
	if err := info.readProducer(data); err != nil {
		return Info{}, err
	}
	return info, nil
}

// SetBaseOffset writes the offset of the first record into a batch that Parse
// accepted.
func SetBaseOffset(data []byte, offset api.Offset) {
	if offset < 0 || len(data) < headerSize {
		panic(fmt.Sprintf("batch: base offset %d in %d bytes", offset, len(data)))
	}
	order.PutUint64(data, uint64(offset))
}

// SetLeaderEpoch writes a term into a batch that Parse accepted. The CRC does not cover it.
func SetLeaderEpoch(data []byte, term api.Term) { order.PutUint32(data[atLeaderEpoch:], uint32(term)) }

// ClearProducer removes the producer and the leader epoch from a plain batch that Parse accepted.
func ClearProducer(data []byte) {
	writeSparseHeader(data, Count(data), lastDelta(data), NoProducer, uint16(data[atAttributes+1]&(compressionBits|appendTimeBit)))
}

// Position returns what SetBaseOffset and SetLeaderEpoch have written.
func Position(data []byte) (api.Offset, api.Term) {
	return api.Offset(order.Uint64(data)), api.Term(order.Uint32(data[atLeaderEpoch:]))
}

func (info *Info) checkCount(lastDelta int32, maybeSparse bool) error {
	switch {
	case info.Count < 1:
		return invalidError("no records")
	case lastDelta < info.Count-1 || lastDelta >= info.Count && (!maybeSparse || info.Count == 1 || lastDelta >= MaxBytes):
		return invalidError("count and last offset delta disagree")
	case info.BaseOffset < 0 || info.BaseOffset > math.MaxInt64-1-api.Offset(lastDelta):
		return invalidError("base offset out of range")
	case info.Compression == None && int(info.Count) > (info.Length-headerSize)/minRecordSize:
		return invalidError("more records than bytes can hold")
	}
	return nil
}

func (info *Info) readProducer(data []byte) error {
	id := int64(order.Uint64(data[atProducerID:]))
	info.Transactional, info.Control = data[atAttributes+1]&transactionalBit != 0, IsControl(data)
	if info.Control && !info.Transactional {
		return invalidError("a control batch outside a transaction")
	}
	if id == -1 && !info.Transactional {
		return nil
	}
	info.Producer = api.ProducerID(id)
	info.Epoch = api.Epoch(order.Uint16(data[atProducerEpoch:]))
	info.Sequence = api.Sequence(order.Uint32(data[atSequence:]))
	if info.Producer < 1 || info.Epoch < 0 || info.Sequence < 0 && !info.Control {
		return invalidError("producer id, epoch or sequence out of range")
	}
	return nil
}

// checksum returns the CRC that a batch should have in its CRC field.
func checksum(data []byte) uint32 { return Sum(data[atAttributes:]) }

// seal writes the CRC of a batch.
func seal(data []byte) { order.PutUint32(data[atCRC:], checksum(data)) }

func invalidError(what string) error { return fmt.Errorf("%w: %s", ErrInvalid, what) }
func corruptError(what string) error { return fmt.Errorf("%w: %s", ErrCorrupt, what) }
