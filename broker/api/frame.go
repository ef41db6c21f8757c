package api

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"google.golang.org/protobuf/proto"
)

// A frame carries one message over a link between nodes:
//
//	0       4
//	+-------+---------------------+
//	| crc   | Message (protobuf)  |
//	+-------+---------------------+
//
// crc is the CRC-32C of what follows, little-endian.

// ErrFrame: the bytes are not a valid frame, for example because they are cut short. The receiver
// drops them. Raft and clients repeat messages that matter.
var ErrFrame = errors.New("bad frame")

const frameHeader = 4

// A PeerBatch stores its heartbeats as one list of numbers, and the answers to heartbeats as
// another list. One heartbeat takes HeartbeatNumbers of these numbers, and one answer takes
// HeartbeatAnswerNumbers.
const (
	HeartbeatNumbers       = 5
	HeartbeatAnswerNumbers = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// EncodeFrame returns the frame of a message.
func EncodeFrame(m *Message) []byte { return AppendFrame(nil, m) }

// FrameSize returns the length of a message's frame, in bytes.
func FrameSize(m *Message) int { return frameHeader + proto.Size(m) }

// AppendFrame appends the frame of a message to b.
func AppendFrame(b []byte, m *Message) []byte {
	start := len(b)
	b = slices.Grow(b, FrameSize(m))[:start+frameHeader]
	b, err := proto.MarshalOptions{Deterministic: true, UseCachedSize: true}.MarshalAppend(b, m)
	if err != nil {
		panic(fmt.Sprintf("api: message cannot be encoded: %T", m.Body))
	}
	writeChecksum(b[start:])
	return b
}

// writeChecksum writes the checksum of the bytes after the header into the header.
func writeChecksum(b []byte) []byte {
	binary.LittleEndian.PutUint32(b, crc32.Checksum(b[frameHeader:], castagnoli))
	return b
}

// DecodeFrame returns the message of a frame. The message does not alias b. DecodeFrame refuses a
// PeerBatch that contains an incomplete heartbeat or heartbeat response.
func DecodeFrame(b []byte) (*Message, error) {
	if len(b) < frameHeader {
		return nil, ErrFrame
	}
	if crc32.Checksum(b[frameHeader:], castagnoli) != binary.LittleEndian.Uint32(b) {
		return nil, ErrFrame
	}
	m := &Message{}
	// Drop the protobuf error: its text varies from binary to binary, which would break
	// determinism.
	if proto.Unmarshal(b[frameHeader:], m) != nil || !m.GetPeer().IsWhole() {
		return nil, ErrFrame
	}
	return m, nil
}

// IsWhole reports whether all heartbeats and heartbeat responses of a batch are complete. A nil batch is whole.
func (x *PeerBatch) IsWhole() bool {
	return len(x.GetHeartbeats())%HeartbeatNumbers == 0 && len(x.GetHeartbeatAnswers())%HeartbeatAnswerNumbers == 0
}
