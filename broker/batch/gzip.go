package batch

import (
	"bytes"
	"compress/gzip"
	"io"
)

type gzipCodec struct {
	writer *gzip.Writer
	// leveled has the writers of CompressAt that were used so far.
	leveled [gzip.BestCompression + 1]*gzip.Writer
	reader  gzip.Reader
}

// NewGzip makes a codec of Gzip.
func NewGzip() Codec { return &gzipCodec{writer: gzip.NewWriter(io.Discard)} }

// ID returns Gzip.
func (c *gzipCodec) ID() Compression { return Gzip }

// Compress appends one gzip member without a file name or a time.
func (c *gzipCodec) Compress(dst, src []byte) []byte { return appendCompressed(dst, src, c.writer) }

// CompressAt implements Leveled. A negative level is the default.
func (c *gzipCodec) CompressAt(dst, src []byte, level int) []byte {
	if level = min(level, gzip.BestCompression); level < 0 {
		return c.Compress(dst, src)
	}
	if c.leveled[level] == nil {
		c.leveled[level], _ = gzip.NewWriterLevel(nil, level) // the level is valid
	}
	return appendCompressed(dst, src, c.leveled[level])
}

// Decompress implements Codec.
func (c *gzipCodec) Decompress(src []byte, limit int) ([]byte, error) {
	return c.AppendDecompressed(nil, src, limit)
}

// AppendDecompressed reads gzip members to the end of src.
func (c *gzipCodec) AppendDecompressed(dst, src []byte, limit int) ([]byte, error) {
	if c.reader.Reset(bytes.NewReader(src)) != nil {
		return dst, corruptError("gzip header")
	}
	return AppendAll(dst, &c.reader, limit)
}

// appendMember is AppendDecompressed for what librdkafka can read, too. That ignores all members but the
// first, and refuses reserved flags.
func (c *gzipCodec) appendMember(dst, src []byte, limit int) ([]byte, error) {
	const atFlags, reserved = 3, 0xe0
	rest := bytes.NewReader(src)
	if c.reader.Reset(rest) != nil {
		return dst, corruptError("gzip header")
	}
	c.reader.Multistream(false)
	dst, err := AppendAll(dst, &c.reader, limit)
	if err == nil && (rest.Len() > 0 || src[atFlags]&reserved != 0) {
		err = invalidError("not all consumers can read this gzip; send exactly one member, without reserved flags")
	}
	return dst, err
}
