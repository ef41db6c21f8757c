package cleaner

import (
	"bytes"
	"fmt"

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

// packer compresses the survivors of a pass.
type packer struct {
	// streams has the compressors for the best levels, as far as they were needed. Each takes megabytes.
	streams [batch.Zstd + 1]batch.Stream
}

// packed is a form of survivors.
type packed struct {
	data        []byte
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

// pack returns the smallest form that it finds for the survivors of a batch, and its work in bytes. A batch
// that loses no record keeps its bytes.
func (p *packer) pack(run *batch.Run, source []byte, codecs batch.Codecs) (smallest packed, work int, err error) {
	smallest = packed{run.Records(), batch.None}
	switch had := source[batch.Overhead:]; {
	case run.Count() == batch.Count(source):
		return packed{had, batch.CompressionOf(source)}, 0, nil
	case run.Size() < min(minCompressedBytes, len(had)):
		return smallest, 0, nil
	}
	for _, m := range methods[batch.CompressionOf(source)] {
		data, cost, err := p.compress(run.Records(), m, codecs.Get(m.compression))
		if err != nil {
			return packed{}, work, err
		}
		if work += setupCost + cost; len(data) < len(smallest.data) {
			smallest = packed{data, m.compression}
		}
		if batch.Overhead+len(smallest.data) <= len(source)+len(source)/growthShare {
			break
		}
	}
	return smallest, work, nil
}

func (p *packer) compress(records []byte, m method, codec batch.Codec) (data []byte, work int, err error) {
	switch {
	case codec == nil:
		return nil, 0, fmt.Errorf("%w: %s", batch.ErrUnsupportedCompression, m.compression)
	case !m.best:
		return codec.Compress(nil, records), len(records), nil
	case p.streams[m.compression] == nil:
		p.streams[m.compression] = batch.NewStream(codec) // it shares nothing with this worker's codec
	}
	var out bytes.Buffer
	w, err := p.streams[m.compression].Writer(&out, len(records), true)
	if err == nil {
		_, err = w.Write(records)
	}
	if err == nil {
		err = w.Close()
	}
	return out.Bytes(), bestCost * len(records), err
}
