package batch

import (
	"bytes"
	"encoding/binary"
)

// This file has the rules for compressed records that our decoders do not need, but those of other
// clients do. A consumer that cannot decompress a batch never gets past it.

// checkFraming checks the compressed records of a batch that our decoder has read. For gzip, see
// gzipCodec.appendMember.
func checkFraming(data []byte) error {
	switch kind, packed := CompressionOf(data), data[headerSize:]; {
	case kind == LZ4 && !isOneLZ4Frame(packed):
		return invalidError("not all consumers can read this lz4; send one standard frame, without a dictionary or empty blocks")
	case kind == Zstd && zstdBlocks(packed) == 0:
		return invalidError("not all consumers can read this zstd; send exactly one frame")
	case kind == Snappy:
		correctXerialVersions(data)
	}
	return nil
}

// correctXerialVersions writes the only versions of snappy's framing that all consumers accept.
func correctXerialVersions(data []byte) {
	const versions = "\x00\x00\x00\x01\x00\x00\x00\x01"
	if rest, framed := bytes.CutPrefix(data[headerSize:], []byte(xerialMagic)); framed && !bytes.HasPrefix(rest, []byte(versions)) {
		copy(rest, versions)
		seal(data)
	}
}

// isOneLZ4Frame reports whether Java's client and librdkafka read all of packed. Both stop after the
// first frame, and Java's also at an empty block.
func isOneLZ4Frame(packed []byte) bool { return lz4Capacity(packed, endsAsLZ4Block) >= 0 }

// lz4Capacity returns how many bytes the blocks of a frame can hold. It returns -1 unless packed is one
// standard frame, whose compressed blocks are all valid.
func lz4Capacity(packed []byte, valid func(block []byte, maxBlock int) bool) (capacity int64) {
	const (
		contentSum, contentSize, blockSums = 1 << 2, 1 << 3, 1 << 4
		version1                           = 1 << 6
		stored                             = 1 << 31
	)
	c := cursor{data: packed}
	magic, flags, sizes := c.next(4), c.littleEndian(1), c.littleEndian(1)
	if string(magic) != lz4Magic || flags&^(contentSum|contentSize|blockSums) != version1|lz4IndependentBlocks || sizes&^0x30 != 0x40 {
		return -1
	}
	maxBlock := 1 << (8 + 2*(sizes>>4))
	c.skipIf(flags&contentSize != 0, 8)
	c.next(1) // the header's checksum
	for head := c.littleEndian(4); head != 0; head = c.littleEndian(4) {
		block := c.next(int64(head &^ stored))
		if len(block) == 0 || len(block) > maxBlock || head&stored == 0 && !valid(block, maxBlock) {
			return -1
		}
		capacity += int64(maxBlock)
		c.skipIf(flags&blockSums != 0, 4)
	}
	c.skipIf(flags&contentSum != 0, 4)
	if c.bad || c.left() > 0 {
		return -1
	}
	return capacity
}

// endsAsLZ4Block checks the margins on which the reference decoder relies: literals follow the last
// match, and that does not begin at the very end of a full block.
func endsAsLZ4Block(block []byte, maxBlock int) bool {
	const minMatch, lastLiterals, matchMargin, offsetBytes = 4, 5, 12, 2
	for at, size := 0, 0; at < len(block); {
		token := block[at]
		literals, next := lz4Length(block, at+1, token>>4)
		if next+literals == len(block) {
			return literals >= lastLiterals || size == 0 && literals > 0
		}
		if size += literals; size > maxBlock-matchMargin {
			return false
		}
		match, next := lz4Length(block, next+literals+offsetBytes, token&15)
		at, size = next, size+minMatch+match
	}
	return false
}

// lz4Length completes a length of four bits by the bytes from a position on.
func lz4Length(block []byte, at int, short byte) (length, next int) {
	length = int(short)
	for more := short == 15; more && at < len(block); at++ {
		length, more = length+int(block[at]), block[at] == 255
	}
	return length, at
}

const (
	zstdMagic         = "\x28\xb5\x2f\xfd"
	zstdSingleSegment = 1 << 5 // the frame names no window
)

// zstdBlocks counts the blocks of a frame; see RFC 8878, 3.1.1. It returns 0 unless packed is exactly one
// frame. Consumers that size their buffer by the first frame read no other.
func zstdBlocks(packed []byte) (blocks int) {
	const contentSum, runLength = 1 << 2, 1
	c := cursor{data: packed}
	if string(c.next(4)) != zstdMagic {
		return 0
	}
	flags := c.littleEndian(1)
	dictionaryBytes, sizeBytes := [...]int64{0, 1, 2, 4}[flags&3], [...]int64{0, 2, 4, 8}[flags>>6]
	c.skipIf(flags&zstdSingleSegment == 0 || sizeBytes == 0, 1) // the window, or a size of one byte
	c.next(dictionaryBytes + sizeBytes)
	for last := false; !last && !c.bad; blocks++ {
		head := c.littleEndian(3)
		size := int64(head >> 3)
		if last = head&1 != 0; head>>1&3 == runLength {
			size = 1
		}
		c.next(size)
	}
	c.skipIf(flags&contentSum != 0, 4)
	if c.bad || c.left() > 0 {
		return 0
	}
	return blocks
}

// MayExceed reports whether the records of a batch that Check has accepted may take more than limit bytes.
// It decompresses nothing, so it may report true for smaller ones.
func MayExceed(data []byte, limit int) bool {
	const zstdBlockBytes = 128 << 10
	switch packed := data[headerSize:]; CompressionOf(data) {
	case Gzip: // a member ends with its size
		return int64(binary.LittleEndian.Uint32(data[len(data)-4:])) > int64(limit)
	case Snappy:
		return len(packed) > limit/maxSnappyRatio
	case LZ4:
		return lz4Capacity(packed, func([]byte, int) bool { return true }) > int64(limit)
	case Zstd:
		return zstdBlocks(packed) > limit/zstdBlockBytes
	default:
		return len(packed) > limit
	}
}

// next reads n bytes, or none if fewer are left.
func (c *cursor) next(n int64) []byte { return c.take(c.bounded(n)) }

func (c *cursor) skipIf(present bool, n int64) {
	if present {
		c.next(n)
	}
}

// littleEndian reads a number of at most four bytes. It is 0 if they are missing.
func (c *cursor) littleEndian(n int64) uint32 {
	var b [4]byte
	copy(b[:], c.next(n))
	return binary.LittleEndian.Uint32(b[:])
}
