package journal

import (
	"encoding/binary"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/internal/crc"
	"github.com/reprise-mq/reprise/broker/internal/pages"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
)

// draft is a journal batch under construction. It only references the data of entries, so
// that this data is copied just once, when the method seal encodes the batch for the disk.
type draft struct {
	// The field plain holds the batch as encoded so far: space reserved for the header, followed by
	// the records. The data of entries is left out.
	plain []byte
	// inserts has the data of the entries, in order. insertedBytes is their total length.
	inserts       []insert
	insertedBytes int
}

// insert is an entry's data, to be spliced into draft.plain at a byte offset (the field at).
type insert struct {
	at   int
	data []byte
	sum  uint32
}

// reset empties the draft. It keeps the memory, unless that has grown too large.
func (d *draft) reset() {
	clear(d.inserts)
	*d = draft{plain: emptyBatch(d.plain), inserts: d.inserts[:0]}
}

// size is the length of the header and the records.
func (d *draft) size() int { return len(d.plain) + d.insertedBytes }

// appendData appends the length of an entry's data to b, the buffer for d.plain. d.inserts records where
// the bytes belong.
func (d *draft) appendData(b []byte, e *raftpb.Entry) []byte {
	b = codec.AppendUvarint(b, uint64(len(e.Data)))
	d.inserts = append(d.inserts, insert{at: len(b), data: e.Data, sum: raftentry.Sum(e)})
	d.insertedBytes += len(e.Data)
	return b
}

// seal fills in the batch header, and returns the batch in its on-disk form: whole sectors, each
// beginning with a tag byte that says whether it is the batch's first. It overwrites buffer.
func (d *draft) seal(buffer []byte, h Header) []byte {
	d.writeHeader(h)
	size := int(sectors(d.size()))
	if size > cap(buffer) {
		buffer = pages.Make(size + min(size/2, maxKeptBuffer)) // batches grow with the load
	}

	out := append(buffer[:0], tagHead)
	out = append(out, d.plain[:checkedFrom]...)
	sum := h.firstSum()
	from := checkedFrom
	for _, in := range d.inserts {
		before := d.plain[from:in.at]
		out = appendToSectors(out, before)
		out = appendToSectors(out, in.data)
		sum = crc.Update(sum, before)
		// The entry's checksum is known, so its data need not be read a second time.
		sum = crc.Join(sum, in.sum, len(in.data))
		from = in.at
	}
	out = appendToSectors(out, d.plain[from:])
	sum = crc.Update(sum, d.plain[from:])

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
		out = append(out, data[:n]...)
		data = data[n:]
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
	records := uint64(d.size() - headerBytes)
	for _, v := range [...]uint64{records, h.Number, h.Salt, h.Start, h.Synced, h.Oldest, h.Size} {
		b = codec.AppendFixed(b, v)
	}
}

// emptyBatch returns a buffer with only the space for a batch header. It reuses the given buffer
// unless its capacity exceeds maxKeptBuffer.
func emptyBatch(plain []byte) []byte {
	if cap(plain) > maxKeptBuffer {
		plain = nil
	}
	return append(plain[:0], zeros[:headerBytes]...)
}
