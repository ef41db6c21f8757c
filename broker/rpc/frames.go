package rpc

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/inplace"
	"github.com/reprise-mq/reprise/broker/internal/crc"
	"github.com/reprise-mq/reprise/broker/internal/pages"
)

// This file encodes and decodes the messages between nodes. Package api defines a frame.

// Numbers of the fields on the way from Frames to a raft message.
const (
	fieldFrom    = 1 // of Frames
	fieldFrames  = 2 // of Frames
	fieldPeer    = 3 // of api.Message
	fieldRaft    = 4 // of api.PeerBatch
	fieldMessage = 2 // of api.RaftMessage
)

// encodeFrames is like encode, for a Frames message with m as its only frame. It writes the
// protobuf fields by hand, so that m is encoded straight into the buffer, without a copy.
func encodeFrames(from env.Endpoint, m *api.Message) mem.Buffer {
	const tags = 2
	size := api.FrameSize(m)
	b := buffers.Get(tags + protowire.SizeBytes(len(from)) + protowire.SizeBytes(size))
	*b = api.AppendFrame(beginFrames((*b)[:0], from, size), m)
	return mem.NewBuffer(b, buffers)
}

// lendFrames is encodeFrames for an encoded message with its CRC. It does not read the pieces.
func lendFrames(from env.Endpoint, pieces [][]byte, sum uint32) mem.BufferSlice {
	frames := make(mem.BufferSlice, 1+len(pieces))
	for i, b := range pieces {
		frames[1+i] = mem.SliceBuffer(b)
	}
	frames[0] = mem.SliceBuffer(binary.LittleEndian.AppendUint32(beginFrames(make([]byte, 0, 64), from, crc32.Size+frames[1:].Len()), sum))
	return frames
}

func beginFrames(b []byte, from env.Endpoint, frameBytes int) []byte {
	b = protowire.AppendString(protowire.AppendTag(b, fieldFrom, protowire.BytesType), string(from))
	return protowire.AppendVarint(protowire.AppendTag(b, fieldFrames, protowire.BytesType), uint64(frameBytes))
}

// frameReader decodes Frames from gRPC's buffers. It copies each raft message once, into the memory that its
// entries keep, and sums it while it is in the processor's cache.
type frameReader struct {
	mem.Reader
	// sum is the CRC of the current frame so far.
	sum     uint32
	views   [][]byte
	scratch [lookahead]byte
}

// arrival is a message, and the size of its frame.
type arrival struct {
	message *api.Message
	bytes   int
}

// frames returns the messages up to the first damaged frame, and frees the buffers.
func (r *frameReader) frames() (from env.Endpoint, arrivals []arrival, ok bool) {
	defer r.Close()
	var others Frames
	ok = r.decode(r.Remaining(), &others, fieldFrames, func(n int) bool {
		m := &api.Message{}
		if !r.frame(n, m) {
			return false
		}
		arrivals = append(arrivals, arrival{m, n})
		return true
	})
	return env.Endpoint(others.From), arrivals, ok && len(others.Frames) == 0
}

// frame is api.DecodeFrame for the next n bytes.
func (r *frameReader) frame(n int, m *api.Message) bool {
	if n < crc32.Size {
		return false
	}
	want := binary.LittleEndian.Uint32(r.borrow(crc32.Size))
	r.sum = 0
	return r.decode(n-crc32.Size, m, fieldPeer, func(n int) bool {
		if m.GetPeer() == nil {
			m.Body = &api.Message_Peer{Peer: &api.PeerBatch{}}
		}
		return r.peerBatch(n, m.GetPeer())
	}) && r.sum == want && m.GetPeer().IsWhole()
}

func (r *frameReader) peerBatch(n int, b *api.PeerBatch) bool {
	return r.decode(n, b, fieldRaft, func(n int) bool {
		m := &api.RaftMessage{}
		b.Raft = append(b.Raft, m)
		return r.decode(n, m, fieldMessage, func(n int) bool { m.Message = r.take(n); return true })
	})
}

// decode merges the next n bytes into m, except for one length-delimited field. read takes each value of that.
func (r *frameReader) decode(n int, m proto.Message, field protowire.Number, read func(n int) bool) bool {
	for n > 0 {
		before, header, length := r.find(n, field)
		if b := r.borrow(before + header); before > 0 && merge(b[:before], m) != nil {
			return false
		}
		if n -= before + header + length; header > 0 && !read(length) {
			return false
		}
	}
	return true
}

// merge copies byte strings, or one small entry could keep all of b in memory. The parts in a batch need no copy,
// because the node joins them at once.
func merge(b []byte, m proto.Message) error {
	if _, ok := m.(*api.PeerBatch); ok && len(b) > lookahead {
		return inplace.Unmarshal(b, m)
	}
	return proto.UnmarshalOptions{Merge: true}.Unmarshal(b, m)
}

// lookahead covers the fields that precede a batch's raft messages.
const lookahead = 256

// find looks for a length-delimited field at the start of the next n bytes. It returns the sizes of some whole
// fields before it, of its tag and length, and of its value. The last two are 0 if it has not come yet.
func (r *frameReader) find(n int, field protowire.Number) (before, header, length int) {
	b := r.head(min(n, lookahead))
	for before < len(b) {
		number, kind, tag := protowire.ConsumeTag(b[before:])
		rest, value, size := b[before+max(tag, 0):], uint64(0), 0
		if kind == protowire.BytesType {
			value, size = protowire.ConsumeVarint(rest)
		} else {
			size = protowire.ConsumeFieldValue(number, kind, rest)
		}
		switch {
		case tag < 0 || size < 0 || value > uint64(n-before-tag-size):
			return cmp.Or(before, n), 0, 0 // the library judges what is still malformed at the next call
		case number == field && kind == protowire.BytesType:
			return before, tag + size, int(value)
		}
		before += tag + size + int(value)
	}
	return before, 0, 0
}

// take copies the next n bytes into memory of their own.
func (r *frameReader) take(n int) []byte { return r.skip(pages.Join(r.peek(n)...)) }

// borrow is take, but a few bytes are valid only until the reader is used again.
func (r *frameReader) borrow(n int) []byte {
	if n > lookahead {
		return r.take(n)
	}
	return r.skip(r.head(n))
}

// head copies the next n bytes into r.scratch.
func (r *frameReader) head(n int) []byte {
	b := r.scratch[:0]
	for _, view := range r.peek(n) {
		b = append(b, view...)
	}
	return b
}

// skip moves past the next bytes, of which b is a copy, and sums them.
func (r *frameReader) skip(b []byte) []byte {
	_, _ = r.Discard(len(b)) // there are that many
	r.sum = crc.Update(r.sum, b)
	return b
}

func (r *frameReader) peek(n int) [][]byte {
	r.views, _ = r.Peek(n, r.views[:0]) // there are that many
	return r.views
}
