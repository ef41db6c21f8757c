package rpc

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/inplace"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// maxParts limits the number of parts (nested messages, strings and byte slices) in a client's
// message. An empty part takes two bytes in the encoded message, but several hundred bytes in
// memory. So without this limit, one message could take more than a gigabyte.
const maxParts = 1 << 18

// unmarshalLimited decodes a message, unless it contains more than maxParts nested messages,
// strings and byte slices. Large byte slices of m point into b.
func unmarshalLimited(b []byte, m proto.Message) error {
	left := maxParts
	if subtractParts(b, m.ProtoReflect().Descriptor(), &left); left < 0 {
		return fmt.Errorf("the message is made of more than %d parts", maxParts)
	}
	return inplace.Unmarshal(b, m)
}

// subtractParts counts the parts (nested messages, strings and byte slices) of an encoded message
// against the budget *left, and stops once that is negative. Malformed data is ignored here,
// because the decoder reports it.
func subtractParts(b []byte, m protoreflect.MessageDescriptor, left *int) {
	fields := m.Fields()
	for len(b) > 0 && *left >= 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return
		}
		b = b[n:]
		if n = protowire.ConsumeFieldValue(number, kind, b); n < 0 {
			return
		}
		if kind == protowire.BytesType {
			*left--
			field, part := fields.ByNumber(number), b[:n]
			switch {
			case field == nil:
			case field.Message() != nil:
				part, _ = protowire.ConsumeBytes(part)
				subtractParts(part, field.Message(), left)
			case field.IsPacked():
				*left -= len(part) / 16 // 16 packed bytes take at most 128 bytes in memory
			}
		}
		b = b[n:]
	}
}
