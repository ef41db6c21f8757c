// Package codec has the building blocks of the project's own byte formats: commands in raft logs,
// saved states, and records of the journal. The same value always gives the same bytes, on every
// machine and in every version. Protobuf does not promise that, so these formats do not use it.
//
//	uvarint  unsigned LEB128, at most 10 bytes (encoding/binary)
//	fixed    8 bytes, little-endian
//	bytes    uvarint length, then the bytes
//
// The formats themselves are described in the packages that write them.
//
// This package is not a stable API.
package codec

import (
	"encoding/binary"
	"errors"
)

// ErrMalformed: the bytes are no valid encoding. For example, they end too early, or continue after
// the last value.
var ErrMalformed = errors.New("malformed bytes")

// AppendUvarint appends v.
func AppendUvarint(b []byte, v uint64) []byte { return binary.AppendUvarint(b, v) }

// AppendFixed appends v in 8 bytes.
func AppendFixed(b []byte, v uint64) []byte { return binary.LittleEndian.AppendUint64(b, v) }

// AppendBytes appends a length and the bytes.
func AppendBytes[T string | []byte](b []byte, v T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(v))), v...)
}

// AppendBool appends one byte, 0 or 1.
func AppendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

// Reader reads values from a byte slice, one after the other. After an error all further values are
// zero, and Err keeps the error. So a decoder reads all its fields and checks Err once. The results
// share the slice's memory.
type Reader struct {
	rest []byte
	err  error
}

// NewReader returns a Reader of b.
func NewReader(b []byte) *Reader { return &Reader{rest: b} }

// Uvarint reads the result of AppendUvarint. It refuses longer forms of the same number, so that a
// value has only one encoding.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || n > 1 && r.rest[n-1] == 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// Fixed reads what AppendFixed wrote.
func (r *Reader) Fixed() uint64 {
	b := r.take(8)
	if b == nil {
		return 0
	}
	return binary.LittleEndian.Uint64(b)
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	b := r.take(1)
	if b == nil {
		return 0
	}
	return b[0]
}

// Bool reads what AppendBool wrote; a byte other than 0 and 1 is malformed.
func (r *Reader) Bool() bool {
	b := r.Byte()
	if b > 1 {
		r.fail()
	}
	return b == 1
}

// Bytes reads what AppendBytes wrote.
func (r *Reader) Bytes() []byte {
	n := r.Uvarint()
	if n > uint64(len(r.rest)) {
		r.fail()
		return nil
	}
	return r.take(int(n))
}

// String reads what AppendBytes wrote, and returns a copy of it.
func (r *Reader) String() string { return string(r.Bytes()) }

// Count reads how many elements follow (a uvarint). Each takes at least size bytes, so a number
// that cannot fit in the rest is malformed. Otherwise bad bytes could make the caller allocate too
// much memory.
func (r *Reader) Count(size int) int {
	n := r.Uvarint()
	if n > uint64(len(r.rest)/size) {
		r.fail()
		return 0
	}
	return int(n)
}

// Len is the number of bytes left.
func (r *Reader) Len() int { return len(r.rest) }

// Err returns an error if a value was missing or malformed.
func (r *Reader) Err() error { return r.err }

// Close returns Err, or an error if bytes are left over.
func (r *Reader) Close() error {
	if r.err == nil && len(r.rest) > 0 {
		r.fail()
	}
	return r.err
}

func (r *Reader) take(n int) []byte {
	if n > len(r.rest) {
		r.fail()
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *Reader) fail() {
	r.err = ErrMalformed
	r.rest = nil
}
