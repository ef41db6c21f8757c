package batch

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/pages"
)

// Compression is a way to compress the records of a batch. The numbers are Kafka's.
type Compression uint8

// Compressions that Reprise knows.
const (
	None   Compression = 0
	Gzip   Compression = 1
	Snappy Compression = 2
	LZ4    Compression = 3
	Zstd   Compression = 4
)

// String returns the compression's name, as users write it.
func (c Compression) String() string {
	switch c {
	case None:
		return "none"
	case Gzip:
		return "gzip"
	case Snappy:
		return "snappy"
	case LZ4:
		return "lz4"
	case Zstd:
		return "zstd"
	}
	return fmt.Sprintf("compression %d", uint8(c))
}

// Level returns the cluster level from which logs may hold batches with this compression.
func (c Compression) Level() api.Level {
	if c == Snappy || c == LZ4 {
		return api.KafkaLevel
	}
	return 0
}

// Codec compresses and decompresses. It may reuse buffers between calls, so goroutines must not
// share a codec.
type Codec interface {
	// ID returns the compression that the codec implements.
	ID() Compression
	// Compress appends the compressed bytes of src to dst.
	Compress(dst, src []byte) []byte
	// Decompress returns the decompressed bytes. The error is ErrTooLarge if they are more than
	// limit, and ErrCorrupt if src is not in the codec's format.
	Decompress(src []byte, limit int) ([]byte, error)
}

// Appender is a Codec that can decompress into its caller's memory, which saves an allocation for
// each batch.
type Appender interface {
	Codec
	// AppendDecompressed is Decompress that appends to dst. With an error it returns dst and perhaps
	// a part of the output, so that the caller keeps the memory.
	AppendDecompressed(dst, src []byte, limit int) ([]byte, error)
}

// Codecs is the set of codecs that a process accepts, one for each compression.
// The zero value accepts nothing; a set made by NewCodecs never changes.
type Codecs struct{ byID [compressionBits + 1]Codec }

// NewCodecs returns the set of the given codecs and Plain.
func NewCodecs(codecs ...Codec) Codecs {
	var set Codecs
	for _, c := range append(codecs, Plain{}) {
		set.byID[c.ID()] = c
	}
	return set
}

// Get returns the codec of a compression, or nil if the set has none.
func (set Codecs) Get(id Compression) Codec {
	if int(id) >= len(set.byID) {
		return nil
	}
	return set.byID[id]
}

// Bits returns the set as a fetch announces it: bit n stands for compression n.
func (set Codecs) Bits() (bits uint32) {
	for id, c := range set.byID {
		if c != nil {
			bits |= 1 << id
		}
	}
	return bits
}

// decompress appends the decompressed records of a batch to dst. If dst is empty, the result may be
// other memory, such as the batch's own.
func (set Codecs) decompress(dst, data []byte, limit int) ([]byte, error) {
	switch c := set.Get(CompressionOf(data)).(type) {
	case nil:
		return dst, fmt.Errorf("%w: %s", ErrUnsupportedCompression, CompressionOf(data))
	case Appender:
		return c.AppendDecompressed(dst, data[headerSize:], limit)
	default:
		plain, err := c.Decompress(data[headerSize:], limit)
		if len(dst) > 0 {
			plain = append(dst, plain...)
		}
		return plain, err
	}
}

// Plain is the codec for batches without compression.
type Plain struct{}

// ID returns None.
func (Plain) ID() Compression { return None }

// Compress appends src as it is.
func (Plain) Compress(dst, src []byte) []byte { return append(dst, src...) }

// Decompress returns src itself.
func (Plain) Decompress(src []byte, limit int) ([]byte, error) {
	if len(src) > limit {
		return nil, ErrTooLarge
	}
	return src, nil
}

// AppendAll appends all that a decompressing reader yields, and stops beyond limit bytes. It
// allocates in proportion to the real output, not to the limit. The results are those of an
// Appender.
func AppendAll(dst []byte, r io.Reader, limit int) ([]byte, error) {
	for end := len(dst) + limit; len(dst) <= end; {
		if len(dst) == cap(dst) {
			dst = append(pages.Make(min(2*len(dst)+bytes.MinRead, end+1))[:0], dst...)
		}
		n, err := r.Read(dst[len(dst):min(cap(dst), end+1)])
		switch dst = dst[:len(dst)+n]; {
		case err == nil || len(dst) > end:
		case err == io.EOF:
			return dst, nil
		case errors.Is(err, ErrCorrupt):
			return dst, err
		default:
			return dst, fmt.Errorf("%w: compressed records: %w", ErrCorrupt, err)
		}
	}
	return dst, ErrTooLarge
}

// streamWriter is a compressor that can be used again.
type streamWriter interface {
	io.WriteCloser
	Reset(io.Writer)
}

func appendCompressed(dst, src []byte, w streamWriter) []byte {
	out := bytes.NewBuffer(dst)
	defer func() { *out = bytes.Buffer{} }() // or an idle writer would keep the batch in memory
	w.Reset(out)
	_, err := w.Write(src)
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		panic(fmt.Sprintf("batch: compressing %d bytes into memory: %v", len(src), err))
	}
	return out.Bytes()
}
