package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/pierrec/lz4/v4"
	"pgregory.net/rapid"
)

// packer is a codec with another compressor.
type packer struct {
	Codec
	pack func(plain []byte) []byte
}

func (p packer) Compress(dst, src []byte) []byte { return append(dst, p.pack(src)...) }

// inTwo compresses the bytes before and after a position separately.
func inTwo(c Codec, at int) Codec {
	return packer{c, func(b []byte) []byte { return c.Compress(c.Compress(nil, b[:min(at, len(b))]), b[min(at, len(b)):]) }}
}

func edited(c Codec, edit func(packed []byte) []byte) Codec {
	return packer{c, func(b []byte) []byte { return edit(c.Compress(nil, b)) }}
}

func followedBy(c Codec, tail string) Codec {
	return edited(c, func(b []byte) []byte { return append(b, tail...) })
}

// lz4Run packs a short record that ends in zeros as 10 literals, a match, and some more literals.
func lz4Run(literals int) Codec {
	return packer{NewLZ4(), func(b []byte) []byte {
		block := slices.Concat([]byte{10<<4 | 15}, b[:10], []byte{1, 0, byte(len(b) - 10 - 19 - literals), byte(literals << 4)}, make([]byte, literals))
		return slices.Concat(binary.LittleEndian.AppendUint32([]byte(lz4Magic+"\x60\x40\x82"), uint32(len(block))), block, make([]byte, 4))
	}}
}

// paddedLength writes the length of a short record in n bytes.
func paddedLength(n int) Codec {
	return packer{NewSnappy(), func(b []byte) []byte {
		return NewSnappy().Compress(nil, slices.Concat([]byte{b[0] | 0x80}, bytes.Repeat([]byte{0x80}, n-2), []byte{0}, b[1:]))
	}}
}

// A producer may send only what all consumers read. What earlier releases have stored stays readable.
func TestNewBatchesArePortable(t *testing.T) {
	const always, ifStored, never = "always", "if stored", "never"
	c := newChecker()
	for _, row := range []struct {
		name     string
		codec    Codec
		accepted string
	}{
		{"two lz4 frames", inTwo(NewLZ4(), 9), ifStored},
		{"an empty lz4 frame first", inTwo(NewLZ4(), 0), ifStored},
		{"an empty lz4 frame last", inTwo(NewLZ4(), 99), ifStored},
		{"a skippable lz4 frame", followedBy(NewLZ4(), "\x50\x2a\x4d\x18\x00\x00\x00\x00"), ifStored},
		{"an empty lz4 block", edited(NewLZ4(), func(b []byte) []byte { return slices.Insert(b, 7, 0, 0, 0, 0x80) }), ifStored},
		{"lz4 without an end mark", edited(NewLZ4(), func(b []byte) []byte { return b[:len(b)-4] }), never},
		{"bytes after lz4", followedBy(NewLZ4(), "x"), never},
		{"lz4 that ends in 4 literals", lz4Run(4), ifStored},
		{"lz4 that ends in 5 literals", lz4Run(5), always},
		{"two gzip members", inTwo(NewGzip(), 9), ifStored},
		{"an empty gzip member first", inTwo(NewGzip(), 0), ifStored},
		{"a reserved flag of gzip", edited(NewGzip(), func(b []byte) []byte { b[3] |= 0x80; return b }), ifStored},
		{"bytes after gzip", followedBy(NewGzip(), "\x00"), never},
		{"two raw snappy blocks", inTwo(NewSnappy(), 9), never},
		{"two framed snappy streams", inTwo(xerialCodec{}, 9), never},
		{"a snappy length of 6 bytes", edited(NewSnappy(), func(b []byte) []byte { b[0] |= 0x80; return slices.Insert(b, 1, 0x80, 0x80, 0x80, 0x80, 0) }), never},
		{"a record length of 5 bytes", paddedLength(5), always},
		{"a record length of 6 bytes", paddedLength(6), ifStored},
	} {
		data := encode(t, row.codec, NoProducer, Record{Value: make([]byte, 50)})
		if _, err := c.Check(data, MaxBytes); (err == nil) != (row.accepted == always) || row.accepted == ifStored && !errors.Is(err, ErrInvalid) {
			t.Errorf("%s, from a producer: %v", row.name, err)
		}
		_, checked := c.CheckStored(data, MaxBytes)
		_, read := Records(data, c.Codecs)
		if err := errors.Join(checked, read); (err != nil) != (row.accepted == never) {
			t.Errorf("%s, stored: %v", row.name, err)
		}
	}
}

func TestXerialVersionsAreCorrected(t *testing.T) {
	data := encode(t, edited(xerialCodec{}, func(b []byte) []byte { clear(b[len(xerialMagic):xerialHeaderSize]); return b }), NoProducer, unordered...)
	if _, err := newChecker().Check(data, MaxBytes); err != nil || !bytes.Equal(data, encode(t, xerialCodec{}, NoProducer, unordered...)) {
		t.Errorf("the framing is %x: %v", data[headerSize:][:xerialHeaderSize], err)
	}
}

func TestOrdinaryLZ4IsPortable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		plain := bytes.Repeat(rapid.SliceOfN(rapid.ByteMax(3), 1, 300).Draw(t, "pattern"), rapid.IntRange(1, 10_000).Draw(t, "times"))
		var packed bytes.Buffer
		w := lz4.NewWriter(&packed)
		applied := w.Apply(
			lz4.BlockSizeOption(rapid.SampledFrom([]lz4.BlockSize{lz4.Block64Kb, lz4.Block4Mb}).Draw(t, "block")),
			lz4.CompressionLevelOption(rapid.SampledFrom([]lz4.CompressionLevel{lz4.Fast, lz4.Level1}).Draw(t, "level")),
			lz4.ChecksumOption(rapid.Bool().Draw(t, "sum")), lz4.BlockChecksumOption(rapid.Bool().Draw(t, "block sums")),
			lz4.SizeOption(uint64(len(plain)*rapid.IntRange(0, 1).Draw(t, "sized"))))
		_, written := w.Write(plain)
		if err := errors.Join(applied, written, w.Close()); err != nil || !isOneLZ4Frame(packed.Bytes()) {
			t.Fatalf("%x is refused: %v", packed.Bytes(), err)
		}
	})
}

// FuzzFraming: a frame is no longer one with a byte more or less.
func FuzzFraming(f *testing.F) {
	f.Add(NewLZ4().Compress(nil, make([]byte, 1000)))
	f.Add([]byte(zstdMagic + "\x20\x01\x09\x00\x00x"))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, isOne := range []func([]byte) bool{isOneLZ4Frame, func(b []byte) bool { return zstdBlocks(b) > 0 }} {
			if isOne(b) && (isOne(b[:len(b)-1]) || isOne(append(slices.Clip(b), 0))) {
				t.Fatalf("%x has no certain end", b)
			}
		}
	})
}
