package histories

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

// MinPayload is the smallest size of a payload, in bytes: a 4-byte checksum and an 8-byte value.
const MinPayload = 12

// PayloadHeader names the header that has the payload of a tombstone, whose value must be null.
const PayloadHeader = "payload"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Payload returns the payload of a record that carries a value. It has the given size, but at least
// MinPayload.
func Payload(v Value, size int) []byte {
	b := make([]byte, max(size, MinPayload))
	prng.New(uint64(v)).Read(b[MinPayload:])
	return sealPayload(b, v)
}

// PayloadFilledWith is like Payload, with copies of a pattern in place of the random bytes.
func PayloadFilledWith(pattern []byte, v Value, size int) []byte {
	b := make([]byte, max(size, MinPayload))
	for i := range b[MinPayload:] {
		b[MinPayload+i] = pattern[i%len(pattern)]
	}
	return sealPayload(b, v)
}

// sealPayload writes the value and the checksum into the first bytes of b.
func sealPayload(b []byte, v Value) []byte {
	binary.LittleEndian.PutUint64(b[4:], uint64(v))
	binary.LittleEndian.PutUint32(b, crc32.Checksum(b[4:], castagnoli))
	return b
}

// ParsePayload converts a payload that a client read at an offset to a Record of the history.
func ParsePayload(offset api.Offset, b []byte) Record {
	if len(b) < MinPayload {
		return Record{Offset: offset, Value: Unreadable, Corrupt: true}
	}
	return Record{
		Offset:  offset,
		Value:   Value(binary.LittleEndian.Uint64(b[4:])),
		Corrupt: crc32.Checksum(b[4:], castagnoli) != binary.LittleEndian.Uint32(b),
	}
}
