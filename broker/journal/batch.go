package journal

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/codec"
)

// Batch has the updates that were written to the journal in one write.
type Batch struct {
	Header
	// Updates has the updates in the order of Append. They may be followed by full copies of some
	// raft groups' states, which the journal writes again so that it can reuse its oldest files.
	Updates []Update
}

// Header is what recovery needs to know of a batch to decide whether the batch is valid.
type Header struct {
	// Number is the number of the batch. The first batch of a journal has the number 1.
	Number uint64
	// Salt identifies the run of the journal that wrote the batch. A run lasts from one opening to
	// the next. A newer run has a greater salt.
	Salt uint64
	// Start is the number of the run's first batch. From this number on, the batches of older runs are
	// void.
	Start uint64
	// Synced is the number of the last batch that was known to be synced when this one was written.
	Synced uint64
	// Oldest is the number of the oldest batch that recovery needs once this batch is synced.
	Oldest uint64
	// Size is the minimum size of the journal file once this batch is synced. Recovery uses it to
	// detect a truncated file.
	Size uint64
	// WithExtents is true if the batch is of version 3, whose updates may have extents.
	WithExtents bool
}

const (
	// sector is the unit that a disk writes whole or not at all.
	sector = 512
	// chunk is how many bytes of a batch fit into a sector. The sector's first byte is a tag.
	chunk = sector - 1

	tagHead     = 'J' // first byte of a batch's first sector
	tagRest     = 'j' // first byte of a batch's other sectors; an unwritten sector has 0 there
	tagSyncMark = 'W' // of a sync mark, which records that a batch in another file was synced

	// A batch's header begins with its version: 2, or 3, which may have extents.
	magic            = "rpj2"
	magicWithExtents = "rpj3"

	// headerBytes is the size of a batch's header. The CRC covers the batch from checkedFrom on.
	headerBytes = 4 + 4 + 7*8
	checkedFrom = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// DecodeBatch reads the batch at the start of data, and also returns the bytes after its last
// sector. The error is codec.ErrMalformed if no whole batch is there.
func DecodeBatch(data []byte) (Batch, []byte, error) {
	h, size := readHeader(data)
	if size == 0 {
		return Batch{}, data, codec.ErrMalformed
	}
	updates, err := decodeUpdates(appendUntagged(nil, data[:size]))
	if err != nil {
		return Batch{}, data, err
	}
	return Batch{Header: h, Updates: updates}, data[size:], nil
}

// sectors returns the size on disk, in bytes, of a batch whose header and records total n bytes.
// The size is rounded up to whole sectors.
func sectors(n int) int64 { return int64(n+chunk-1) / chunk * sector }

var zeros [chunk]byte

// readHeader returns the header of the batch at the start of data, and the size of the batch on the
// disk. For a torn batch, the size is 0 and the header is unverified. If no batch begins there,
// both results are zero.
func readHeader(data []byte) (h Header, size int64) {
	if !beginsBatch(data) {
		return Header{}, 0
	}

	r := codec.NewReader(data[1+checkedFrom : 1+headerBytes])
	records := r.Fixed()
	h = Header{
		Number:      r.Fixed(),
		Salt:        r.Fixed(),
		Start:       r.Fixed(),
		Synced:      r.Fixed(),
		Oldest:      r.Fixed(),
		Size:        r.Fixed(),
		WithExtents: hasMagic(data, magicWithExtents),
	}

	// The length is not verified yet. The first comparison keeps the second from overflowing.
	if records > uint64(len(data)) || sectors(headerBytes+int(records)) > int64(len(data)) {
		return h, 0
	}
	want := binary.LittleEndian.Uint32(data[1+4:])
	if h.Number == 0 || checksum(h.firstSum(), data, headerBytes+int(records)) != want {
		return h, 0
	}
	return h, sectors(headerBytes + int(records))
}

func beginsBatch(data []byte) bool {
	// Without the tag, bytes of a client's record could pass for the start of a batch.
	if len(data) < sector || data[0] != tagHead {
		return false
	}
	return hasMagic(data, magic) || hasMagic(data, magicWithExtents)
}

func hasMagic(data []byte, want string) bool { return string(data[1:1+len(want)]) == want }

// firstSum is the value with which a batch's checksum begins. It depends on the version, because
// the checksum does not cover the magic, and the two magics differ in only one bit.
func (h *Header) firstSum() uint32 {
	if h.WithExtents {
		return 3
	}
	return 0
}

// claimedSize returns the size on the disk of the batch at the start of data, as its unchecked
// header has it. The size is 0 if no batch can begin there.
func claimedSize(data []byte) int64 {
	if !beginsBatch(data) {
		return 0
	}
	records := binary.LittleEndian.Uint64(data[1+checkedFrom:])
	if records > math.MaxInt/2 {
		return 0
	}
	return sectors(headerBytes + int(records))
}

// syncMark makes the sector which records that a batch was synced.
func syncMark(h Header) []byte {
	h.Synced = h.Number
	// The sector is always of version 2, so that an earlier release can read it and learn that later
	// batches exist.
	h.WithExtents = false

	empty := draft{plain: emptyBatch(nil)}
	out := empty.seal(nil, h)
	out[0] = tagSyncMark
	return out
}

// decodeSyncMark decodes a sync mark, the sector which records that a batch was synced. It returns
// false if data does not begin with a valid one.
func decodeSyncMark(data []byte) (Header, bool) {
	if len(data) < sector || data[0] != tagSyncMark {
		return Header{}, false
	}
	data = slices.Clone(data[:sector])
	data[0] = tagHead
	h, size := readHeader(data)
	return h, size > 0
}

// otherVersion reports whether the batch at the start of data was written by another version of the
// format.
func otherVersion(data []byte) bool {
	const name = len(magic) - 1
	isFirstSector := len(data) >= sector && data[0] == tagHead
	return isFirstSector && hasMagic(data, magic[:name]) && !beginsBatch(data)
}

// checksum is the CRC of a batch of n bytes that is spread over sectors.
func checksum(sum uint32, data []byte, n int) uint32 {
	sum = crc32.Update(sum, castagnoli, data[1+checkedFrom:1+min(n, chunk)])
	for n -= chunk; n > 0; n -= chunk {
		data = data[sector:]
		if data[0] != tagRest {
			// The result is wrong on purpose, so that the batch is refused.
			return ^sum
		}
		sum = crc32.Update(sum, castagnoli, data[1:1+min(n, chunk)])
	}
	return sum
}

// appendUntagged appends the sectors of a batch to plain, without their tags.
func appendUntagged(plain, data []byte) []byte {
	plain = slices.Grow(plain, len(data)/sector*chunk)
	for s := range slices.Chunk(data, sector) {
		plain = append(plain, s[1:]...)
	}
	return plain
}

// decodeUpdates decodes the records of a batch that readHeader has accepted. plain is the batch
// without its tags. The data of the entries points into plain.
func decodeUpdates(plain []byte) (updates []Update, err error) {
	records := binary.LittleEndian.Uint64(plain[checkedFrom:])
	r := codec.NewReader(plain[headerBytes : headerBytes+records])
	for r.Len() > 0 {
		u, ok := decodeUpdate(r)
		if !ok {
			return nil, codec.ErrMalformed
		}
		updates = append(updates, u)
	}
	return updates, r.Err()
}
