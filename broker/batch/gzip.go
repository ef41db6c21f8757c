package batch

import (
	"bytes"
	"compress/gzip"
	"io"
)

type gzipCodec struct {
	writer *gzip.Writer
	reader gzip.Reader
}

// NewGzip makes a codec of Gzip.
func NewGzip() Codec { return &gzipCodec{writer: gzip.NewWriter(io.Discard)} }

// ID returns Gzip.
func (c *gzipCodec) ID() Compression { return Gzip }

// Compress appends one gzip member without a file name or a time.
func (c *gzipCodec) Compress(dst, src []byte) []byte { return appendCompressed(dst, src, c.writer) }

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
