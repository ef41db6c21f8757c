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
func (snappyCodec) AppendDecompressed(dst, src []byte, limit int) (_ []byte, err error) {
	if len(src) < xerialHeaderSize || !bytes.HasPrefix(src, []byte(xerialMagic)) {
		return appendSnappyBlock(dst, src, limit)
	}
	end := len(dst) + limit
	for src = src[xerialHeaderSize:]; len(src) > 0 && err == nil; {
		if len(src) < 4 || int64(order.Uint32(src)) > int64(len(src)-4) {
			return dst, corruptError("snappy block cut short")
		}
		next := 4 + order.Uint32(src)
		dst, err = appendSnappyBlock(dst, src[4:next], end-len(dst))
		src = src[next:]
	}
	return dst, err
}

func appendSnappyBlock(dst, block []byte, limit int) ([]byte, error) {
	size, err := snappy.DecodedLen(block)
	switch {
	case err != nil || size/maxSnappyRatio > len(block):
		return dst, corruptError("length of a snappy block")
	case size > limit:
		return dst, ErrTooLarge
	}
	out := pages.Grow(dst, size)[:len(dst)+size]
	// The library's other decoder accepts extensions that most consumers cannot read.
	if _, err := snappy.DecodeStrict(out[len(dst):], block); err != nil {
		return out, corruptError("snappy data")
	}
	return out, nil
}
