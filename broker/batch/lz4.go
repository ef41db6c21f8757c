package batch

import (
	"bytes"
	"fmt"

	"github.com/pierrec/lz4/v4"
)

// An LZ4 frame begins with its magic and a byte of flags.
const (
	lz4Magic             = "\x04\x22\x4d\x18"
	lz4IndependentBlocks = 1 << 5
)

type lz4Codec struct {
	writer *lz4.Writer
	reader *lz4.Reader
}

// NewLZ4 makes a codec of LZ4, in the frame format.
func NewLZ4() Codec { return &lz4Codec{writer: newLZ4Writer(lz4.Fast), reader: lz4.NewReader(nil)} }

func newLZ4Writer(level lz4.CompressionLevel) *lz4.Writer {
	w := lz4.NewWriter(nil)
	if err := w.Apply(lz4.CompressionLevelOption(level), lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)); err != nil {
		panic(fmt.Sprintf("batch: options of lz4 refused: %v", err))
	}
	return w
}

// ID returns LZ4.
func (c *lz4Codec) ID() Compression { return LZ4 }

// Compress appends one frame without a checksum: the batch has its own.
func (c *lz4Codec) Compress(dst, src []byte) []byte { return appendCompressed(dst, src, c.writer) }

// CompressAt implements Leveled. As in Kafka, the default level, 9, stands for the fast compressor, and
// all others for the thorough one. The library's lowest level of that searches as far as Kafka's 10.
func (c *lz4Codec) CompressAt(dst, src []byte, level int) []byte {
	const fast, lowest, highest = 9, 10, 17
	if level == fast {
		return c.Compress(dst, src)
	}
	return appendCompressed(dst, src, newLZ4Writer(lz4.Level1<<(min(max(level, lowest), highest)-lowest)))
}

// Decompress implements Codec.
func (c *lz4Codec) Decompress(src []byte, limit int) ([]byte, error) {
	return c.AppendDecompressed(nil, src, limit)
}

// AppendDecompressed reads a frame. It refuses the legacy format and dependent blocks, because
// Java's consumers cannot read them.
func (c *lz4Codec) AppendDecompressed(dst, src []byte, limit int) ([]byte, error) {
	flags, ok := bytes.CutPrefix(src, []byte(lz4Magic))
	if !ok || len(flags) == 0 || flags[0]&lz4IndependentBlocks == 0 {
		return dst, corruptError("no lz4 frame of independent blocks")
	}
	source := bytes.NewReader(src)
	defer source.Reset(nil) // or an idle codec would keep the batch in memory
	c.reader.Reset(source)
	return AppendAll(dst, c.reader, limit)
}
