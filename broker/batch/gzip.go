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
	source := bytes.NewReader(src)
	defer source.Reset(nil) // or an idle codec would keep the batch in memory
	if c.reader.Reset(source) != nil {
		return dst, corruptError("gzip header")
	}
	return AppendAll(dst, &c.reader, limit)
}

// appendMember is AppendDecompressed by the rules of member.
func (c *gzipCodec) appendMember(dst, src []byte, limit int) ([]byte, error) {
	r, err := c.member(src)
	if err != nil {
		return dst, err
	}
	defer r.rest.Reset(nil)
	return AppendAll(dst, r, limit)
}

// member returns a reader of what librdkafka can read, too. That ignores all members but the first, and
// refuses reserved flags.
func (c *gzipCodec) member(src []byte) (*memberReader, error) {
	const atFlags, reserved = 3, 0xe0
	r := &memberReader{member: &c.reader}
	if r.rest.Reset(src); c.reader.Reset(&r.rest) != nil {
		return nil, corruptError("gzip header")
	}
	if src[atFlags]&reserved != 0 {
		return nil, errGzipForm
	}
	c.reader.Multistream(false)
	return r, nil
}

var errGzipForm = invalidError("not all consumers can read this gzip; send exactly one member, without reserved flags")

type memberReader struct {
	member *gzip.Reader
	rest   bytes.Reader
}

// Read implements io.Reader.
func (r *memberReader) Read(b []byte) (int, error) {
	n, err := r.member.Read(b)
	if err == io.EOF && r.rest.Len() > 0 {
		err = errGzipForm
	}
	return n, err
}
