package memconn

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// scanner finds the starts of Kafka requests in a stream, however it is divided into writes. A request
// begins with its size and its API key. The size includes the key.
type scanner struct {
	header []byte // of the next request, while it is incomplete
	skip   int64  // bytes that are left of the current request
	// produce has the bytes after the key of the current request if that is a produce, and is nil otherwise.
	produce []byte
	// noAcks: a produce has had acks=0.
	noAcks bool
}

// maxProduceHead is how much of a produce the scanner keeps to find its acks, which follow the client id.
const maxProduceHead = 1024

func (s *scanner) scan(data []byte, found func(kmsg.Key)) {
	const sizeBytes, keyBytes = 4, 2
	for len(data) > 0 {
		if n := min(s.skip, int64(len(data))); n > 0 {
			if s.produce != nil {
				s.produce = append(s.produce, data[:min(int(n), maxProduceHead-len(s.produce))]...)
				s.noAcks = s.noAcks || WantsNoAcks(s.produce)
			}
			s.skip, data = s.skip-n, data[n:]
			continue
		}
		s.header, data = append(s.header, data[0]), data[1:]
		if len(s.header) == sizeBytes+keyBytes {
			key := kmsg.Key(binary.BigEndian.Uint16(s.header[sizeBytes:]))
			if s.produce = nil; key == kmsg.Produce {
				s.produce = []byte{}
			}
			found(key)
			s.skip, s.header = int64(binary.BigEndian.Uint32(s.header))-keyBytes, s.header[:0]
		}
	}
}

// WantsNoAcks reads the beginning of a produce: version, correlation id, client id, transactional id, acks.
func WantsNoAcks(head []byte) bool {
	const atClientID, firstFlexible = 8, 9
	if len(head) < atClientID {
		return false
	}
	idBytes := max(int(int16(binary.BigEndian.Uint16(head[atClientID-2:]))), 0)
	want := []byte{0xff, 0xff, 0, 0} // a null string, and 0
	if binary.BigEndian.Uint16(head) >= firstFlexible {
		want = []byte{0, 0, 0, 0} // no tags, a compact null string, and 0
	}
	return bytes.HasPrefix(head[min(atClientID+idBytes, len(head)):], want)
}
