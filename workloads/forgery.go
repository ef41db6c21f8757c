package workloads

import (
	"encoding/binary"
	"hash/crc32"
	"strconv"

	"github.com/reprise-mq/reprise/histories"
)

// forgedSize is the size of a forged record's value. It covers several sectors of a journal.
const forgedSize = 3000

// Key returns a key for record i that no other record has.
func (o *Op) Key(i int) []byte { return strconv.AppendInt(nil, int64(o.Value(i)), 36) }

// Payload is the value of the i-th record that an operation produces.
func (o *Op) Payload(i int) []byte {
	if o.Forged {
		return histories.PayloadFilledWith(forgedBatch(), o.Value(i), o.Size)
	}
	return histories.Payload(o.Value(i), o.Size)
}

// forgedBatch returns the first bytes of a valid, empty batch of a node's journal; see package
// journal for the format. The batch claims to be the first after a later opening of the journal. If
// recovery accepted it, all real batches would be void. The result has an odd length, so repeated
// copies of it begin at every offset within a sector.
func forgedBatch() []byte {
	const length, number, salt, start, synced, oldest, size = 0, 1, 1 << 60, 1, 0, 1, 0
	var fields []byte
	for _, n := range []uint64{length, number, salt, start, synced, oldest, size} {
		fields = binary.LittleEndian.AppendUint64(fields, n)
	}
	sum := crc32.Checksum(fields, crc32.MakeTable(crc32.Castagnoli))
	return append(binary.LittleEndian.AppendUint32([]byte("Jrpj2"), sum), fields...)
}
