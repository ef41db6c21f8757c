package batch

import (
	"bytes"
	"compress/gzip"
	"io"

	"github.com/pierrec/lz4/v4"
)

// Stream is a codec whose caller can pause within a batch. It has one reader and one writer at a time.
// It is for batches that a Checker has accepted, and may be less strict.
type Stream interface {
	// Reader returns a reader of the decompressed bytes.
	Reader(src []byte) (io.Reader, error)
	// Writer returns a writer that compresses exactly size bytes. With best, it spends more time or
	// memory to save space.
	Writer(dst io.Writer, size int, best bool) (io.WriteCloser, error)
}

// NewStream returns a Stream with a codec's compression. It calls the codec's own NewStream method. A
// codec without one takes each batch as a whole.
func NewStream(c Codec) Stream {
	if s, ok := c.(interface{ NewStream() Stream }); ok {
		return s.NewStream()
	}
	return &wholeStream{codec: c}
}

type wholeStream struct {
	bytes.Buffer
	codec Codec
	dst   io.Writer
}

// Reader implements Stream.
func (s *wholeStream) Reader(src []byte) (io.Reader, error) {
	plain, err := s.codec.Decompress(src, LargestBytes)
	return bytes.NewReader(plain), err
}

// Writer implements Stream.
func (s *wholeStream) Writer(dst io.Writer, size int, _ bool) (io.WriteCloser, error) {
	s.dst = dst
	s.Reset()
	s.Grow(size)
	return s, nil
}

// Close compresses all that was written.
func (s *wholeStream) Close() error {
	_, err := s.dst.Write(s.codec.Compress(nil, s.Bytes()))
	return err
}

type gzipStream struct {
	reader      gzip.Reader
	usual, best *gzip.Writer
}

// NewStream returns a Stream that shares nothing with the codec.
func (*gzipCodec) NewStream() Stream {
	best, _ := gzip.NewWriterLevel(nil, gzip.BestCompression) // the level is valid
	return &gzipStream{usual: gzip.NewWriter(nil), best: best}
}

// Reader implements Stream.
func (s *gzipStream) Reader(src []byte) (io.Reader, error) {
	return &s.reader, s.reader.Reset(bytes.NewReader(src))
}

// Writer implements Stream.
func (s *gzipStream) Writer(dst io.Writer, _ int, best bool) (io.WriteCloser, error) {
	w := s.usual
	if best {
		w = s.best
	}
	w.Reset(dst)
	return w, nil
}

type lz4Stream struct{ reader *lz4.Reader }

// NewStream returns a Stream that shares nothing with the codec.
func (*lz4Codec) NewStream() Stream { return lz4Stream{lz4.NewReader(nil)} }

// Reader implements Stream.
func (s lz4Stream) Reader(src []byte) (io.Reader, error) {
	s.reader.Reset(bytes.NewReader(src))
	return s.reader, nil
}

// Writer implements Stream. Large blocks are best, because no match reaches into an earlier block.
func (lz4Stream) Writer(dst io.Writer, _ int, best bool) (io.WriteCloser, error) {
	w, block := lz4.NewWriter(dst), lz4.Block64Kb
	if best {
		block = lz4.Block4Mb
	}
	return w, w.Apply(lz4.BlockSizeOption(block), lz4.ChecksumOption(false))
}
