package format

import (
	"encoding/base64"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

const (
	// dotsPerPart is how many dots in a Protobuf name cost as much as a part.
	dotsPerPart = 4
	// commentsPerPart is how many comments cost as much as a part.
	commentsPerPart = 8
	// optionBytesPerPart is how many bytes of a descriptor's custom options count as a part.
	optionBytesPerPart = 4
)

// checkParts refuses a number of parts, those of a schema and its references, that exceeds MaxParts.
func checkParts(parts int) error {
	if parts > MaxParts {
		return fmt.Errorf("%w: with its references it has more than %d parts (JSON values, or Protobuf names, numbers, "+
			"strings and blocks)", ErrLimit, MaxParts)
	}
	return nil
}

// countParts returns the parts of a schema in any form, without building anything from them.
func countParts(t Type, text string) (int, error) {
	if t == Protobuf {
		if data, ok := decodeDescriptor(text); ok {
			return descriptorParts(data, new(descriptorpb.FileDescriptorProto).ProtoReflect().Descriptor(), 0), nil
		}
	}
	_, parts, err := scan(text)
	return parts, err
}

// decodeDescriptor returns the FileDescriptorProto in a text, if that is base64. It leaves out the
// places in the source, which outnumber the declarations and mean nothing here.
func decodeDescriptor(text string) (data []byte, ok bool) {
	const sourceCodeInfo = 9
	rest, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil {
		return nil, false
	}
	for len(rest) > 0 {
		number, _, length := protowire.ConsumeField(rest)
		if length < 0 {
			return append(data, rest...), true // Unmarshal will refuse it
		}
		if number != sourceCodeInfo {
			data = append(data, rest[:length]...)
		}
		rest = rest[length:]
	}
	return data, true
}

// descriptorParts estimates the parts of the text that an encoded descriptor stands for. It stops
// where Unmarshal would fail.
func descriptorParts(data []byte, of protoreflect.MessageDescriptor, depth int) (parts int) {
	for len(data) > 0 && depth <= MaxDepth {
		number, wire, length := protowire.ConsumeField(data)
		if length < 0 {
			break
		}
		_, _, tagLength := protowire.ConsumeTag(data)
		field := of.Fields().ByNumber(number)
		switch {
		case field == nil:
			parts += 1 + length/optionBytesPerPart
		case field.Message() != nil && wire == protowire.BytesType:
			inner, _ := protowire.ConsumeBytes(data[tagLength:])
			parts += 2 + descriptorParts(inner, field.Message(), depth+1) // a declaration has two parts or more
		case field.IsList() && field.Kind() == protoreflect.StringKind:
			parts++
		case field.IsList():
			parts += length - tagLength // packed numbers may have one byte each
		}
		data = data[length:]
	}
	return parts
}
