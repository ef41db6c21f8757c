// Package zstd is the codec for record batches with zstd.
//
// The simulator must not compress with it, so it is a package of its own. The library's compressed bytes
// depend on its version and on the processor, and a simulation must always give the same bytes.
package zstd

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/internal/pages"
)

// maxWindow bounds the memory of a decoder. Common producers stay at or below 8 MiB, which is also
// the size that the zstd format asks decoders to support. batch.Checker lowers larger ones.
const maxWindow = 8 << 20

type codec struct {
	// encoders has those that were used so far, by level. Each takes megabytes.
	encoders [zstd.SpeedBestCompression + 1]*zstd.Encoder
	// There are two decoders: "whole" decodes a frame of known size into one buffer, and "stream"
	// decodes all other frames. One decoder cannot do both: after it was stopped in the middle of a
	// stream, it cannot decode a frame in one piece.
	whole, stream *zstd.Decoder
}

// New makes a codec of batch.Zstd at the library's default level.
func New() batch.Codec {
	return &codec{
		whole:  newDecoder(zstd.WithDecodeAllCapLimit(true)),
		stream: newDecoder(),
	}
}

func newDecoder(more ...zstd.DOption) *zstd.Decoder {
	// With a concurrency of 1 the library starts no goroutine.
	options := append(more, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxWindow(maxWindow))
	decoder, err := zstd.NewReader(nil, options...)
	if err != nil {
		panic(fmt.Sprintf("zstd: options of the decoder refused: %v", err))
	}
	return decoder
}

// ID returns batch.Zstd.
func (c *codec) ID() batch.Compression { return batch.Zstd }

// Compress appends one frame without a checksum: the batch has its own.
func (c *codec) Compress(dst, src []byte) []byte {
	return c.encoder(zstd.SpeedDefault).EncodeAll(src, dst)
}

// CompressAt implements batch.Leveled. It uses four of the library's levels: up to 2, to 5, to 9, and above.
// The next one would be up to 40 times slower, and take 30 MB in each worker.
func (c *codec) CompressAt(dst, src []byte, level int) []byte {
	if level == 0 { // zstd's name for its default
		return c.Compress(dst, src)
	}
	return c.encoder(min(zstd.EncoderLevelFromZstd(level), zstd.SpeedBestCompression)).EncodeAll(src, dst)
}

func (c *codec) encoder(level zstd.EncoderLevel) *zstd.Encoder {
	if c.encoders[level] == nil {
		encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(level), zstd.WithWindowSize(maxWindow),
			zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
		if err != nil {
			panic(fmt.Sprintf("zstd: options of the encoder refused: %v", err))
		}
		c.encoders[level] = encoder
	}
	return c.encoders[level]
}

// Decompress implements batch.Codec.
func (c *codec) Decompress(src []byte, limit int) ([]byte, error) {
	return c.AppendDecompressed(nil, src, limit)
}

// AppendDecompressed reads frames to the end of src. It implements batch.Appender.
func (c *codec) AppendDecompressed(dst, src []byte, limit int) ([]byte, error) {
	var header zstd.Header
	if header.Decode(src) != nil {
		return dst, corruptError()
	}
	if header.HasFCS {
		if header.FrameContentSize > uint64(limit) {
			return dst, batch.ErrTooLarge
		}
		// The usual case: one frame that gives the length of its contents. The library writes no
		// further than the capacity of the buffer.
		size := int(header.FrameContentSize)
		dst = pages.Grow(dst, size)
		if plain, err := c.whole.DecodeAll(src, dst[len(dst):len(dst):len(dst)+size]); err == nil {
			return append(dst, plain...), nil
		}
	}
	source := bytes.NewReader(src)
	defer source.Reset(nil) // or an idle codec would keep the batch in memory
	if c.stream.Reset(source) != nil {
		return dst, corruptError()
	}
	dst, err := batch.AppendAll(dst, c.stream, limit)
	if errors.Is(err, zstd.ErrWindowSizeExceeded) {
		err = batch.ErrTooLarge
	}
	return dst, err
}

func corruptError() error { return fmt.Errorf("%w: zstd data", batch.ErrCorrupt) }
