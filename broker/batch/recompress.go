package batch

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/internal/pages"
)

// Leveled is a Codec that can trade time for space.
type Leveled interface {
	Codec
	// CompressAt is Compress at a level of Kafka's scale for the codec, or at the nearest one that it has.
	CompressAt(dst, src []byte, level int) []byte
}

// Packing says how records are to be compressed. A codec that is not Leveled ignores Level.
type Packing struct {
	Compression Compression
	Level       int
}

// Recompress returns a copy of a valid batch with another compression, and the size of its decompressed
// records. The error is ErrTooLarge if that is above limit. It changes nothing but the codecs' buffers.
func Recompress(data []byte, codecs Codecs, to Packing, limit int) (out []byte, unpacked int, err error) {
	plain, err := codecs.decompress(nil, data, limit)
	if err != nil {
		return nil, len(plain), err
	}
	out = append(pages.Make(len(data))[:0], data[:headerSize]...)
	switch c := codecs.Get(to.Compression).(type) {
	case nil:
		return nil, len(plain), fmt.Errorf("%w: %s", ErrUnsupportedCompression, to.Compression)
	case Leveled:
		out = c.CompressAt(out, plain, to.Level)
	default:
		out = c.Compress(out, plain)
	}
	sealAs(out, to.Compression)
	return out, len(plain), nil
}

// sealAs corrects the header of a batch whose records were replaced.
func sealAs(data []byte, c Compression) {
	data[atAttributes+1] = data[atAttributes+1]&^compressionBits | byte(c)
	order.PutUint32(data[atLength:], uint32(len(data)-atLeaderEpoch))
	seal(data)
}
