package cleaner

import (
	"bytes"
	"fmt"
	"io"

	"github.com/reprise-mq/reprise/broker/batch"
)

const (
	// minCompressedBytes is the size from which kept records are always compressed again.
	minCompressedBytes = 256
	// setupCost charges a step for setting up a compressor, in bytes.
	setupCost = 2 << 10
	// bestCost is what a byte counts for at a codec's best level.
	bestCost = 8
	// Records are compressed harder if they have grown by more than 1/growthShare.
	growthShare = 8
)

// coder decompresses and compresses the batches of a pass, a part in each step.
type coder struct {
	codecs  batch.Codecs
	streams [batch.Zstd + 1]batch.Stream
	// source is the current batch. While reader is set, plain has only the first of its records.
	source []byte
	reader io.Reader
	plain  bytes.Buffer

	// methods are those that may still be tried on the survivors. If writer is set, the first one has
	// compressed so many written bytes into out.
	methods []method
	writer  io.WriteCloser
	written int
	out     *bytes.Buffer
	// packed is the smallest form of the survivors so far.
	packed      []byte
	compression batch.Compression
}

type method struct {
	compression batch.Compression
	best        bool
}

// methods has the ways to compress survivors, by the compression of their batch. A producer may have
// used a higher level than ours. The last resort is gzip, because every client reads it.
var methods = [...][]method{
	batch.Gzip:   {{batch.Gzip, false}, {batch.Gzip, true}},
	batch.Snappy: {{batch.Snappy, false}, {batch.Gzip, true}},
	batch.LZ4:    {{batch.LZ4, false}, {batch.LZ4, true}, {batch.Gzip, true}},
	batch.Zstd:   {{batch.Zstd, false}, {batch.Zstd, true}},
}

func (c *coder) stream(id batch.Compression) (batch.Stream, error) {
	if int(id) >= len(c.streams) || c.codecs.Get(id) == nil {
		return nil, fmt.Errorf("%w: %s", batch.ErrUnsupportedCompression, id)
	}
	if c.streams[id] == nil {
		c.streams[id] = batch.NewStream(c.codecs.Get(id))
	}
	return c.streams[id], nil
}

func (c *coder) unpacks() bool { return c.reader != nil }
func (c *coder) packs() bool   { return len(c.methods) > 0 }
func (c *coder) abandon()      { c.reader, c.methods, c.writer = nil, nil, nil }

// open makes a batch the current one. The decoder is zero if it has to come from unpack.
func (c *coder) open(data []byte) (batch.Decoder, error) {
	if c.source = data; batch.CompressionOf(data) == batch.None {
		return batch.NewDecoder(data, c.codecs)
	}
	c.plain.Reset()
	stream, err := c.stream(batch.CompressionOf(data))
	if err == nil {
		c.reader, err = stream.Reader(data[batch.Overhead:])
	}
	return batch.Decoder{}, err
}

// unpack decompresses up to so many bytes. The decoder is zero until the batch is complete.
func (c *coder) unpack(most int) (d batch.Decoder, work int, err error) {
	n, err := io.CopyN(&c.plain, c.reader, int64(most))
	switch {
	case c.plain.Len() > batch.LargestBytes:
		err = batch.ErrTooLarge
	case err == io.EOF:
		c.reader = nil
		d, err = batch.NewUnpackedDecoder(c.source, c.plain.Bytes())
	}
	return d, int(n), err
}

// beginPacking takes survivors of the current batch. A batch that loses no record keeps its bytes.
func (c *coder) beginPacking(run *batch.Run) {
	c.packed, c.compression = run.Records(), batch.None
	switch had := c.source[batch.Overhead:]; {
	case run.Count() == batch.Count(c.source):
		c.packed, c.compression = had, batch.CompressionOf(c.source)
	case run.Size() >= min(minCompressedBytes, len(had)):
		c.methods = methods[batch.CompressionOf(c.source)]
	}
}

// pack does about so many bytes of work on the survivors.
func (c *coder) pack(records []byte, most int) (work int, err error) {
	m, cost := c.methods[0], 1
	if c.writer == nil {
		return setupCost, c.beginMethod(m, len(records))
	}
	if m.best {
		cost = bestCost
	}
	n, err := c.writer.Write(records[c.written:min(c.written+most/cost+1, len(records))])
	if c.written += n; err == nil && c.written == len(records) {
		err = c.endMethod(m)
	}
	return n * cost, err
}

func (c *coder) beginMethod(m method, size int) error {
	stream, err := c.stream(m.compression)
	if err == nil {
		c.out, c.written = new(bytes.Buffer), 0
		c.writer, err = stream.Writer(c.out, size, m.best)
	}
	return err
}

func (c *coder) endMethod(m method) error {
	if err := c.writer.Close(); err != nil {
		return err
	}
	if c.writer, c.methods = nil, c.methods[1:]; c.out.Len() < len(c.packed) {
		c.packed, c.compression = c.out.Bytes(), m.compression
	}
	if had := len(c.source); batch.Overhead+len(c.packed) <= had+had/growthShare {
		c.methods = nil
	}
	return nil
}
