package journal

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"slices"

	"github.com/reprise-mq/reprise/broker/codec"
)

// largeBytes is the minimum size of entry data that a draft references instead of copying.
const largeBytes = 1 << 10

// draft is a batch that is still being gathered. The data of large entries is copied only once,
// when seal puts it into sectors.
type draft struct {
	// plain has room for the header, and then the records without the data of large entries.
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

// pieces yields the bytes of the batch in order, from a position in its header on.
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

// seal completes the batch, and returns it in tagged sectors. It overwrites the memory of buffer.
func (d *draft) seal(buffer []byte, h Header) []byte {
	d.writeHeader(h)
	size := int(sectors(d.size()))
	out := append(slices.Grow(buffer[:0], size), tagHead)
	for piece := range d.pieces(0) {
		for len(piece) > 0 {
			if len(out)%sector == 0 {
				out = append(out, tagRest)
			}
			n := min(len(piece), sector-len(out)%sector)
			out, piece = append(out, piece[:n]...), piece[n:]
		}
	}
	return append(out, zeros[:size-len(out)]...)
}

func (d *draft) writeHeader(h Header) {
	b := append(d.plain[:0], magic...)
	b = append(b, 0, 0, 0, 0)
	for _, v := range [...]uint64{uint64(d.size() - headerBytes), h.Number, h.Salt, h.Start, h.Synced, h.Oldest, h.Size} {
		b = codec.AppendFixed(b, v)
	}
	var sum uint32
	for piece := range d.pieces(checkedFrom) {
		sum = crc32.Update(sum, castagnoli, piece)
	}
	binary.LittleEndian.PutUint32(d.plain[len(magic):], sum)
}
