package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

// Kind says what a frame holds.
type Kind uint8

// Kinds of frames.
const (
	// KindState is the first frame of each segment, called its state frame. It holds a snapshot of
	// the state after all earlier entries.
	KindState Kind = 1
	// KindEntry is an entry without records. It takes no offset.
	KindEntry Kind = 2
	// KindRecords is an entry whose records take offsets.
	KindRecords Kind = 3
	// KindLeap is KindRecords with a count in units of LeapOffsets, for a long gap in a restored log.
	KindLeap Kind = 4
)

// LeapOffsets is one more than the offsets that a frame of KindRecords can take.
const LeapOffsets = 1 << 31

// Frame is the unit of storage in a segment file: either one log entry, or the state snapshot with
// which each segment begins.
type Frame struct {
	Kind Kind
	Type raftpb.EntryType
	// Index and Term are those of the entry. The snapshot at the start of a segment (KindState) has
	// the index and term of the last entry before the segment.
	Index api.Index
	Term  api.Term
	// Base is the offset of the first record. If the frame has no records, Base is the offset of
	// the next record in the log.
	Base api.Offset
	// Count is the number of offsets. In a segment's first frame (KindState), it is the number of
	// entries in the previous segment.
	Count int32
	// Data is the data of the entry. Do not change it, because the store may use the same memory.
	Data []byte
	// sum is the CRC-32C of Data, or 0 if that is not computed yet.
	sum uint32
}

// ErrFrame means that bytes do not begin with a valid frame. Either the log is damaged, or it ends
// there after a crash. The caller has to find out which.
var ErrFrame = errors.New("bad frame")

const (
	headerBytes = 42
	// maxDataBytes limits the data of a frame. The entries that nodes accept are far smaller.
	maxDataBytes = 1 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// DecodeFrame returns the first frame in b, and the bytes after it. b is from the log of the given
// raft group. The frame's Data is a part of b, not a copy.
func DecodeFrame(group api.GroupID, b []byte) (fr Frame, rest []byte, err error) {
	h, err := decodeHeader(group, b)
	if err != nil {
		return Frame{}, nil, err
	}
	if len(b) < h.bytes() {
		return Frame{}, nil, ErrFrame
	}
	fr, err = h.withData(b[headerBytes:h.bytes():h.bytes()])
	if err != nil {
		return Frame{}, nil, err
	}
	return fr, b[h.bytes():], nil
}

// Sum returns the CRC-32C of the frame's data, and remembers it.
func (fr *Frame) Sum() uint32 {
	if fr.sum == 0 {
		fr.sum = crc32.Checksum(fr.Data, castagnoli)
	}
	return fr.sum
}

// SetSum spares Sum its work.
func (fr *Frame) SetSum(sum uint32) { fr.sum = sum }

// nextOffset returns the offset that the first record after the frame takes.
func (fr *Frame) nextOffset() api.Offset {
	switch fr.Kind {
	case KindRecords:
		return fr.Base + api.Offset(fr.Count)
	case KindLeap:
		return fr.Base + api.Offset(fr.Count)*LeapOffsets
	}
	return fr.Base
}

// bytes returns the frame's length in a file.
func (fr *Frame) bytes() int { return headerBytes + len(fr.Data) }

// check panics if a frame is invalid. If such a frame were written, it would later look like
// damage.
func (fr *Frame) check() {
	if !fr.valid() || len(fr.Data) > maxDataBytes {
		panic(fmt.Sprintf(
			"segment: frame makes no sense: kind %d, type %d, index %d, term %d, base %d, count %d, %d bytes",
			fr.Kind, fr.Type, fr.Index, fr.Term, fr.Base, fr.Count, len(fr.Data)))
	}
}

func (fr *Frame) valid() bool {
	if fr.Index == 0 || fr.Term == 0 {
		return false
	}
	offsetsInRange := fr.Base >= 0 && fr.Count >= 0 && fr.Base <= math.MaxInt64-math.MaxInt32
	if !offsetsInRange {
		return false
	}

	switch fr.Kind {
	case KindState:
		return fr.Type == raftpb.EntryNormal && api.Index(fr.Count) < fr.Index
	case KindEntry:
		knownType := fr.Type >= raftpb.EntryNormal && fr.Type <= raftpb.EntryConfChangeV2
		return fr.Count == 0 && knownType
	case KindRecords, KindLeap:
		return fr.nextOffset() > fr.Base && fr.Type == raftpb.EntryNormal
	}
	return false
}

// headerSum returns the checksum of a frame's header. It includes the id of the raft group. So a
// frame from another group's log is invalid here.
func headerSum(group api.GroupID, header []byte) uint32 {
	// This is crc32.Checksum of the id's 8 bytes, little-endian. That call would move them to the heap.
	sum := ^uint32(0)
	for shift := 0; shift < 64; shift += 8 {
		sum = castagnoli[byte(sum)^byte(group>>shift)] ^ sum>>8
	}
	return crc32.Update(^sum, castagnoli, header)
}

// appendFrame appends the encoded frame to b.
func appendFrame(group api.GroupID, b []byte, fr *Frame) []byte {
	return append(appendHeader(group, b, fr, fr.Sum()), fr.Data...)
}

// appendHeader appends the bytes that stand before the frame's data.
func appendHeader(group api.GroupID, b []byte, fr *Frame, dataSum uint32) []byte {
	fr.check()

	start := len(b)
	// The header's checksum comes first, but covers the other fields, so it is filled in last.
	b = append(b, 0, 0, 0, 0)
	b = binary.LittleEndian.AppendUint32(b, dataSum)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(fr.Data)))
	b = binary.LittleEndian.AppendUint32(b, uint32(fr.Count))
	b = binary.LittleEndian.AppendUint64(b, uint64(fr.Index))
	b = binary.LittleEndian.AppendUint64(b, uint64(fr.Term))
	b = binary.LittleEndian.AppendUint64(b, uint64(fr.Base))
	b = append(b, byte(fr.Kind), byte(fr.Type))
	binary.LittleEndian.PutUint32(b[start:], headerSum(group, b[start+4:]))
	return b
}

// header is a frame of which only the header has been read.
type header struct {
	// frame has all fields of the frame except Data, which has not been read yet.
	frame Frame
	// data is the length of the data, at most maxDataBytes.
	data int
	crc  uint32
}

func decodeHeader(group api.GroupID, b []byte) (header, error) {
	if len(b) < headerBytes || headerSum(group, b[4:headerBytes]) != binary.LittleEndian.Uint32(b) {
		return header{}, ErrFrame
	}
	length := binary.LittleEndian.Uint32(b[8:])
	h := header{
		crc:  binary.LittleEndian.Uint32(b[4:]),
		data: int(length),
		frame: Frame{
			Count: int32(binary.LittleEndian.Uint32(b[12:])),
			Index: api.Index(binary.LittleEndian.Uint64(b[16:])),
			Term:  api.Term(binary.LittleEndian.Uint64(b[24:])),
			Base:  api.Offset(binary.LittleEndian.Uint64(b[32:])),
			Kind:  Kind(b[40]),
			Type:  raftpb.EntryType(b[41]),
		},
	}
	if length > maxDataBytes || !h.frame.valid() {
		return header{}, ErrFrame
	}
	return h, nil
}

// bytes returns the frame's length in a file.
func (h *header) bytes() int { return headerBytes + h.data }

// begins reports whether h can be the first header of a file: that of a state frame which matches the file's
// name, and ends within the file.
func (h *header) begins(file File) bool {
	return h.frame.Kind == KindState && h.frame.Index == file.Segment && int64(h.bytes()) <= file.Length
}

// withData returns the frame with its data, if the data matches the header.
func (h *header) withData(data []byte) (Frame, error) {
	if len(data) != h.data || crc32.Checksum(data, castagnoli) != h.crc {
		return Frame{}, ErrFrame
	}
	fr := h.frame
	fr.sum = h.crc
	if len(data) > 0 {
		fr.Data = data
	}
	return fr, nil
}
