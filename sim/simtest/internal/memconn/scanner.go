package memconn

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// scanner finds the starts of Kafka requests in a stream, however it is divided into writes. A request
// begins with its size and its API key. The size includes the key.
type scanner struct {
	header []byte // of the next request, while it is incomplete
	skip   int64  // bytes that are left of the current request
}

func (s *scanner) scan(data []byte, found func(kmsg.Key)) {
	const sizeBytes, keyBytes = 4, 2
	for len(data) > 0 {
		if n := min(s.skip, int64(len(data))); n > 0 {
			s.skip, data = s.skip-n, data[n:]
			continue
		}
		s.header, data = append(s.header, data[0]), data[1:]
		if len(s.header) == sizeBytes+keyBytes {
			found(kmsg.Key(binary.BigEndian.Uint16(s.header[sizeBytes:])))
			s.skip, s.header = int64(binary.BigEndian.Uint32(s.header))-keyBytes, s.header[:0]
		}
	}
}
