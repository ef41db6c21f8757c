// Package inplace decodes protobuf messages without copying their large byte strings. Records
// travel in messages within messages, and the protobuf library would copy them at each level.
//
// The package knows no type of message, and leaves all small fields to the library.
//
// This package is not a stable API.
package inplace

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const (
	// largeBytes is the minimum size of a field that points into the input. Smaller fields are
	// copied, because a copy costs less than the reflection needed to avoid it.
	largeBytes = 4 << 10
	// maxDepth limits the recursion. The library decodes the messages that lie deeper.
	maxDepth = 8
)

// Unmarshal decodes b into m without copying large bytes fields: they become slices of b. So the
// caller must not modify b while m is in use, and any such field keeps all of b in memory.
//
// Unlike proto.Unmarshal, it does not reset m first. The message type must have no required fields.
func Unmarshal(b []byte, m proto.Message) error {
	return decoder{large: largeBytes}.merge(b, m)
}

// decoder decodes one message. large is the size threshold: byte strings of at least this size
// point into the input instead of being copied. depth is the message's nesting depth.
type decoder struct{ large, depth int }

var library = proto.UnmarshalOptions{Merge: true}

// merge decodes b into m. It handles the large fields itself, and passes the bytes around them to
// the protobuf library. It keeps their order, because a later field may replace an earlier one.
func (d decoder) merge(b []byte, m proto.Message) error {
	for len(b) >= d.large && d.depth < maxDepth {
		before, f, after := d.cut(b, m.ProtoReflect().Descriptor())
		if f.FieldDescriptor == nil {
			break
		}
		if err := library.Unmarshal(before, m); err != nil {
			return err
		}
		if err := d.set(m.ProtoReflect(), f); err != nil {
			return err
		}
		b = after
	}
	return library.Unmarshal(b, m)
}

// field is a byte string or an encoded message, without its tag and length.
type field struct {
	protoreflect.FieldDescriptor
	content []byte
}

// cut splits b, an encoded message of type m, at its first large field: a byte string or a nested
// message of at least d.large bytes. The results are the large field and the bytes on both sides.
// If the end of b or malformed data comes first, cut returns all of b and a zero f.
func (d decoder) cut(b []byte, m protoreflect.MessageDescriptor) (before []byte, f field, after []byte) {
	for at := 0; at < len(b); {
		number, kind, size := protowire.ConsumeField(b[at:])
		if size < 0 {
			break
		}
		if kind == protowire.BytesType && size >= d.large && canShare(m.Fields().ByNumber(number)) {
			_, _, tag := protowire.ConsumeTag(b[at:])
			content, _ := protowire.ConsumeBytes(b[at+tag:])
			return b[:at], field{m.Fields().ByNumber(number), content[:len(content):len(content)]}, b[at+size:]
		}
		at += size
	}
	return b, field{}, nil
}

func canShare(f protoreflect.FieldDescriptor) bool {
	return f != nil && !f.IsMap() && (f.Kind() == protoreflect.BytesKind || f.Kind() == protoreflect.MessageKind)
}

func (d decoder) set(m protoreflect.Message, f field) error {
	if f.Kind() == protoreflect.MessageKind {
		return decoder{d.large, d.depth + 1}.merge(f.content, nested(m, f.FieldDescriptor).Interface())
	}
	setBytes(m, f.FieldDescriptor, f.content)
	return nil
}

// nested returns the message into which the next value of a field is decoded.
func nested(m protoreflect.Message, f protoreflect.FieldDescriptor) protoreflect.Message {
	if f.IsList() {
		return m.Mutable(f).List().AppendMutable().Message()
	}
	return m.Mutable(f).Message()
}

func setBytes(m protoreflect.Message, f protoreflect.FieldDescriptor, b []byte) {
	if f.IsList() {
		m.Mutable(f).List().Append(protoreflect.ValueOfBytes(b))
	} else {
		m.Set(f, protoreflect.ValueOfBytes(b))
	}
}
