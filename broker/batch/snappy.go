package batch

import (
	"bytes"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/snappy"

	"github.com/reprise-mq/reprise/broker/internal/pages"
)

// Kafka's clients send snappy as one raw block, or in the framing of the Java library xerial:
//
//	magic (8 bytes) | two versions (4 each) | for each block: length (4), raw block
const (
	xerialMagic      = "\x82SNAPPY\x00"
	xerialHeaderSize = 16
)

// maxSnappyRatio bounds how much a block can grow: at best, 3 bytes stand for 64.
const maxSnappyRatio = 22

type snappyCodec struct{}

// NewSnappy makes a codec of Snappy. It reads both forms that Kafka's clients send.
func NewSnappy() Codec { return snappyCodec{} }

// ID returns Snappy.
func (snappyCodec) ID() Compression { return Snappy }

// Compress appends one raw block.
func (snappyCodec) Compress(dst, src []byte) []byte {
	dst = pages.Grow(dst, s2.MaxEncodedLen(len(src)))
	return append(dst, s2.EncodeSnappy(dst[len(dst):cap(dst)], src)...)
}

// Decompress implements Codec.
func (c snappyCodec) Decompress(src []byte, limit int) ([]byte, error) {
	return c.AppendDecompressed(nil, src, limit)
}

// AppendDecompressed reads one raw block, or framed blocks to the end of src.
// It checks the declared lengths of all blocks before it decompresses one.
func (snappyCodec) AppendDecompressed(dst, src []byte, limit int) ([]byte, error) {
	total := 0
	err := visitSnappyBlocks(src, func(_ []byte, size int) error {
		if size > limit-total {
			return ErrTooLarge
		}
		total += size
		return nil
	})
	if err != nil {
		return dst, err
	}
	dst = pages.Grow(dst, total)
	err = visitSnappyBlocks(src, func(block []byte, size int) error {
		dst = dst[:len(dst)+size]
		// The library's other decoder accepts extensions that most consumers cannot read.
		if _, err := snappy.DecodeStrict(dst[len(dst)-size:], block); err != nil {
			return corruptError("snappy data")
		}
		return nil
	})
	return dst, err
}

// visitSnappyBlocks calls visit with each block and its decompressed size, up to the first error.
func visitSnappyBlocks(src []byte, visit func(block []byte, size int) error) (err error) {
	sized := func(block []byte) error {
		size, err := snappy.DecodedLen(block)
		if err != nil || size/maxSnappyRatio > len(block) {
			return corruptError("length of a snappy block")
		}
		return visit(block, size)
	}
	if len(src) < xerialHeaderSize || !bytes.HasPrefix(src, []byte(xerialMagic)) {
		return sized(src)
	}
	for src = src[xerialHeaderSize:]; len(src) > 0 && err == nil; {
		if len(src) < 4 || int64(order.Uint32(src)) > int64(len(src)-4) {
			return corruptError("snappy block cut short")
		}
		next := 4 + order.Uint32(src)
		err, src = sized(src[4:next]), src[next:]
	}
	return err
}
