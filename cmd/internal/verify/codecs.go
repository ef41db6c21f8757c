package verify

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// compressors has one for each of Kafka's codecs. The last leaves zstd out if the request is too old for it.
var compressors = [...]kgo.Compressor{
	compressorOf(kgo.GzipCompression()), compressorOf(kgo.SnappyCompression()), compressorOf(kgo.Lz4Compression()),
	compressorOf(kgo.ZstdCompression(), kgo.GzipCompression()),
}

func compressorOf(preferred ...kgo.CompressionCodec) kgo.Compressor {
	c, err := kgo.DefaultCompressor(preferred...)
	if err != nil {
		panic(err) // the library does not know its own codec
	}
	return c
}

// codecs draws a codec for each batch, until the cluster refuses one.
type codecs struct {
	// off is fixed after Start.
	off     bool
	refused atomic.Bool
}

// Compress leaves half of the batches plain.
func (c *codecs) Compress(dst *bytes.Buffer, src []byte, flags ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	i := rand.N(2 * len(compressors))
	if i >= len(compressors) || c.off || c.refused.Load() {
		return src, kgo.CodecNone
	}
	return compressors[i].Compress(dst, src, flags...)
}

// learn takes the outcome of a write.
func (c *codecs) learn(err error) {
	if errors.Is(err, kerr.UnsupportedCompressionType) || errors.Is(err, kerr.UnsupportedForMessageFormat) {
		c.refused.Store(true)
	}
}

func (c *codecs) leftOut() []string {
	if !c.refused.Load() {
		return nil
	}
	return []string{"compression: the cluster has refused a codec, so later batches were not compressed"}
}
