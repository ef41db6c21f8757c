package rpc

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/inplace"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// This file encodes and decodes the messages between nodes. Package api defines a frame.

// Numbers of the fields of Frames; see service.proto.
const (
	fieldFrom   = 1
	fieldFrames = 2
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encodeFrames is like encode, for a Frames message with m as its only frame. It writes the
// protobuf fields by hand, so that m is encoded straight into the buffer, without a copy.
func encodeFrames(from env.Endpoint, m *api.Message) mem.Buffer {
	const tags = 2
	size := api.FrameSize(m)
	b := buffers.Get(tags + protowire.SizeBytes(len(from)) + protowire.SizeBytes(size))
	*b = api.AppendFrame(beginFrames((*b)[:0], from, size), m)
	return mem.NewBuffer(b, buffers)
}

// lendFrames is encodeFrames for an encoded message, which it does not read. seal fills in the CRC.
func lendFrames(from env.Endpoint, m inplace.Pieces) (frames mem.BufferSlice, seal func()) {
	head := append(beginFrames(nil, from, crc32.Size+m.Len()), make([]byte, crc32.Size)...)
	frames = append(make(mem.BufferSlice, 0, 1+len(m)), mem.SliceBuffer(head))
	for _, b := range m {
		frames = append(frames, mem.SliceBuffer(b))
	}
	return frames, func() { binary.LittleEndian.PutUint32(head[len(head)-crc32.Size:], checksum(m)) }
}

func beginFrames(b []byte, from env.Endpoint, frameBytes int) []byte {
	b = protowire.AppendString(protowire.AppendTag(b, fieldFrom, protowire.BytesType), string(from))
	return protowire.AppendVarint(protowire.AppendTag(b, fieldFrames, protowire.BytesType), uint64(frameBytes))
}

func checksum(p inplace.Pieces) (sum uint32) {
	for _, b := range p {
		sum = crc32.Update(sum, castagnoli, b)
	}
	return sum
}

// borrowedFrames are Frames that point into gRPC's buffers, and are valid until those are freed.
type borrowedFrames struct {
	from    env.Endpoint
	frames  []inplace.Pieces
	buffers mem.BufferSlice
}

func (f *borrowedFrames) unmarshal(data mem.BufferSlice) error {
	var m Frames
	for run := range piecesOf(data).Runs() {
		if run.Number == fieldFrames {
			f.frames = append(f.frames, run.Content())
		} else if err := f.addFields(run.Bytes(), &m); err != nil {
			return err
		}
	}
	data.Ref()
	f.from, f.buffers = env.Endpoint(m.From), data
	return nil
}

// addFields borrows the frames among some encoded fields, and decodes the other fields into m.
func (f *borrowedFrames) addFields(b []byte, m *Frames) error {
	for len(b) > 0 {
		number, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			return protowire.ParseError(size)
		}
		if number == fieldFrames && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(b)
			frame, _ := protowire.ConsumeBytes(b[tag:])
			f.frames = append(f.frames, inplace.Pieces{frame})
		} else if err := inplace.Unmarshal(b[:size], m); err != nil {
			return err
		}
		b = b[size:]
	}
	return nil
}

// appendWhole appends frames that are in one piece each.
func appendWhole(frames []inplace.Pieces, whole [][]byte) []inplace.Pieces {
	for i := range whole {
		frames = append(frames, whole[i:i+1])
	}
	return frames
}

// decodeFrame is api.DecodeFrame for a frame in pieces.
func decodeFrame(frame inplace.Pieces) (*api.Message, error) {
	if len(frame) == 1 {
		return api.DecodeFrame(frame[0])
	}
	if frame.Len() < crc32.Size {
		return nil, api.ErrFrame
	}
	sum, body := frame.Cut(crc32.Size)
	m := &api.Message{}
	if checksum(body) != binary.LittleEndian.Uint32(sum.Join()) || inplace.Gather(body, m) != nil || !m.GetPeer().IsWhole() {
		return nil, api.ErrFrame
	}
	return m, nil
}
