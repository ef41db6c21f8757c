package zstd

import (
	"bytes"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/reprise-mq/reprise/broker/batch"
)

// stream creates its decoder and encoders on demand, because each takes megabytes.
type stream struct {
	decoder  *zstd.Decoder
	encoders [zstd.SpeedBestCompression + 1]*zstd.Encoder
}

// NewStream returns a batch.Stream that shares nothing with the codec.
func (*codec) NewStream() batch.Stream { return &stream{} }

// Reader implements batch.Stream.
func (s *stream) Reader(src []byte) (_ io.Reader, err error) {
	var header zstd.Header
	if header.Decode(src) == nil && header.FrameContentSize > batch.LargestBytes {
		return nil, batch.ErrTooLarge
	}
	if s.decoder == nil {
		// The window of a frame with a single segment is as large as its contents.
		s.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(batch.LargestBytes))
		if err != nil {
			return nil, err
		}
	}
	return s.decoder, s.decoder.Reset(bytes.NewReader(src))
}

// Writer implements batch.Stream. The frame states its size, so that readers need not guess it.
func (s *stream) Writer(dst io.Writer, size int, best bool) (_ io.WriteCloser, err error) {
	level := zstd.SpeedDefault
	if best {
		level = zstd.SpeedBestCompression
	}
	if s.encoders[level] == nil {
		s.encoders[level], err = zstd.NewWriter(nil, zstd.WithEncoderLevel(level), zstd.WithWindowSize(maxWindow),
			zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false))
		if err != nil {
			return nil, err
		}
	}
	s.encoders[level].ResetContentSize(dst, int64(size))
	return s.encoders[level], nil
}
