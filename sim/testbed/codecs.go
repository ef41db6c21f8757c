package testbed

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/batch/zstd"
)

// NewCodecs returns the compression codecs of a simulated node or client. A codec has state, so each
// process needs its own.
//
// These codecs write their formats without making anything smaller. The output of a real compressor
// may change with its release and the processor, and a seed's trace must not.
func NewCodecs() batch.Codecs {
	return batch.NewCodecs(Gzip(), storedSnappy{batch.NewSnappy().(batch.Appender)}, storedLZ4{batch.NewLZ4().(batch.Appender)}, &storedZstd{})
}

// Codecs is one shared result of NewCodecs.
//
// Deprecated: Use NewCodecs. A codec has state, so parallel simulations must not share this variable.
var Codecs = NewCodecs()

// Codec returns one codec of NewCodecs.
func Codec(c batch.Compression) batch.Codec { return NewCodecs().Get(c) }

// Gzip returns the gzip codec of NewCodecs.
func Gzip() batch.Codec { return storedGzip{batch.NewGzip().(batch.Appender)} }

type storedGzip struct{ batch.Appender }

// Compress appends one gzip member; see RFC 1952 and section 3.2.4 of RFC 1951.
func (storedGzip) Compress(dst, src []byte) []byte {
	const header = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"
	dst = append(dst, header...)
	for rest, final := src, byte(0); final == 0; {
		n := min(len(rest), math.MaxUint16)
		if n == len(rest) {
			final = 1
		}
		dst = binary.LittleEndian.AppendUint16(append(dst, final), uint16(n))
		dst = binary.LittleEndian.AppendUint16(dst, ^uint16(n))
		dst, rest = append(dst, rest[:n]...), rest[n:]
	}
	dst = binary.LittleEndian.AppendUint32(dst, crc32.ChecksumIEEE(src))
	return binary.LittleEndian.AppendUint32(dst, uint32(len(src)))
}

type storedSnappy struct{ batch.Appender }

// Compress appends one block of literals.
func (storedSnappy) Compress(dst, src []byte) []byte {
	const literal = 61 << 2 // two bytes follow, with the length minus 1
	dst = binary.AppendUvarint(dst, uint64(len(src)))
	for part := range slices.Chunk(src, 1<<16) {
		dst = append(binary.LittleEndian.AppendUint16(append(dst, literal), uint16(len(part)-1)), part...)
	}
	return dst
}

type storedLZ4 struct{ batch.Appender }

// Compress appends one frame of stored blocks.
func (storedLZ4) Compress(dst, src []byte) []byte {
	const header, stored = "\x04\x22\x4d\x18\x60\x40\x82", 1 << 31
	dst = append(dst, header...)
	for part := range slices.Chunk(src, 1<<16) {
		dst = append(binary.LittleEndian.AppendUint32(dst, stored|uint32(len(part))), part...)
	}
	return append(dst, 0, 0, 0, 0)
}

// storedZstd makes its decoder on first use, because that is costly.
type storedZstd struct{ decoder batch.Codec }

// ID implements batch.Codec.
func (*storedZstd) ID() batch.Compression { return batch.Zstd }

// Compress appends one frame of raw blocks; see RFC 8878, 3.1.1.
func (*storedZstd) Compress(dst, src []byte) []byte {
	const header, blockBytes = "\x28\xb5\x2f\xfd\xa0", 1 << 17 // the size follows in four bytes
	dst = binary.LittleEndian.AppendUint32(append(dst, header...), uint32(len(src)))
	for last := 0; last == 0; {
		n := min(len(src), blockBytes)
		if n == len(src) {
			last = 1
		}
		dst, src = append(append(dst, byte(n<<3|last), byte(n>>5), byte(n>>13)), src[:n]...), src[n:]
	}
	return dst
}

// Decompress implements batch.Codec.
func (z *storedZstd) Decompress(src []byte, limit int) ([]byte, error) {
	if z.decoder == nil {
		z.decoder = zstd.New()
	}
	return z.decoder.Decompress(src, limit)
}
