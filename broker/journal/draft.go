package journal

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"slices"

	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/internal/pages"
)

// largeBytes is the size from which an entry's data is referenced, not copied, while a journal
// batch is being built.
const largeBytes = 1 << 10

// sealStep is how many bytes seal copies before it adds them to the checksum. So few bytes are
// still in the processor's cache, and the entries are read from memory only once.
const sealStep = 48 << 10

// draft is a journal batch under construction. It only references the data of large entries, so
// that this data is copied just once, when the method seal encodes the batch for the disk.
type draft struct {
	// The field plain holds the batch as encoded so far: space reserved for the header, followed by
	// the records. The data of large entries is left out.
	plain []byte
	// inserts has the data of the large entries, in order. insertedBytes is their total length.
	inserts       []insert
	insertedBytes int
}

// insert is a large entry's data, to be spliced into draft.plain at a byte offset (the field at).
type insert struct {
	at   int
	data []byte
}

// reset empties the draft. It keeps the memory, unless that has grown too large.
func (d *draft) reset() {
	clear(d.inserts)
	*d = draft{plain: emptyBatch(d.plain), inserts: d.inserts[:0]}
}

// size is the length of the header and the records.
func (d *draft) size() int { return len(d.plain) + d.insertedBytes }

// appendData appends the length of data and then data to b, the buffer for d.plain. Large data is
// not copied: only its length is appended, and d.inserts records where the bytes belong.
func (d *draft) appendData(b, data []byte) []byte {
	if len(data) < largeBytes {
		return codec.AppendBytes(b, data)
	}
	b = codec.AppendUvarint(b, uint64(len(data)))
	d.inserts = append(d.inserts, insert{len(b), data})
	d.insertedBytes += len(data)
	return b
}

// pieces yields the encoded batch as consecutive slices. It starts at the given byte offset, which
// must lie within the batch header.
func (d *draft) pieces(from int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, in := range d.inserts {
			if !yield(d.plain[from:in.at]) || !yield(in.data) {
				return
			}
			from = in.at
		}
		yield(d.plain[from:])
	}
}

// seal fills in the batch header, and returns the batch in its on-disk form: whole sectors, each
// beginning with a tag byte that says whether it is the batch's first. It overwrites buffer.
func (d *draft) seal(buffer []byte, h Header) []byte {
	d.writeHeader(h)
	size := int(sectors(d.size()))
	out := append(append(pages.Grow(buffer[:0], size), tagHead), d.plain[:checkedFrom]...)
	sum := h.firstSum()
	for piece := range d.pieces(checkedFrom) {
		for step := range slices.Chunk(piece, sealStep) {
			out = appendToSectors(out, step)
			sum = crc32.Update(sum, castagnoli, step)
		}
	}
	binary.LittleEndian.PutUint32(out[1+len(magic):], sum)
	return append(out, zeros[:size-len(out)]...)
}

// appendToSectors appends data to a batch in its on-disk form, with a tag in each new sector.
func appendToSectors(out, data []byte) []byte {
	for len(data) > 0 {
		if len(out)%sector == 0 {
			out = append(out, tagRest)
		}
		n := min(len(data), sector-len(out)%sector)
		out, data = append(out, data[:n]...), data[n:]
	}
	return out
}

// writeHeader fills in the batch header, except for the checksum.
func (d *draft) writeHeader(h Header) {
	b := append(d.plain[:0], magic...)
	if h.WithExtents {
		copy(b, magicWithExtents)
	}
	b = append(b, 0, 0, 0, 0)
	for _, v := range [...]uint64{uint64(d.size() - headerBytes), h.Number, h.Salt, h.Start, h.Synced, h.Oldest, h.Size} {
		b = codec.AppendFixed(b, v)
	}
}
