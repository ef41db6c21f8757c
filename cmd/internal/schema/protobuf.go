package schema

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

// maxProtobufDepth is the limit of Protobuf's libraries for Java and C++.
const maxProtobufDepth = 100

const anyMessage = "google.protobuf.Any"

type protobufCodec struct {
	file protoreflect.FileDescriptor
	// messages has those of the file, with the nested ones, in their order.
	messages []protoreflect.MessageDescriptor
	// types has the messages and extensions of the file and its imports.
	types *dynamicpb.Types
}

func newProtobufCodec(file protoreflect.FileDescriptor) *protobufCodec {
	files := &protoregistry.Files{}
	seen := map[string]bool{}
	for queue := []protoreflect.FileDescriptor{file}; len(queue) > 0; queue = queue[1:] {
		if seen[queue[0].Path()] {
			continue
		}
		seen[queue[0].Path()] = true
		_ = files.RegisterFile(queue[0]) // the files have been linked, so their names do not clash
		for i := range queue[0].Imports().Len() {
			queue = append(queue, queue[0].Imports().Get(i).FileDescriptor)
		}
	}
	return &protobufCodec{file: file, messages: withNested(file.Messages()), types: dynamicpb.NewTypes(files)}
}

func withNested(messages protoreflect.MessageDescriptors) (all []protoreflect.MessageDescriptor) {
	for i := range messages.Len() {
		if m := messages.Get(i); !m.IsMapEntry() {
			all = append(append(all, m), withNested(m.Messages())...)
		}
	}
	return all
}

func (p *protobufCodec) takes(form string) bool { return form == "object" }

// message finds a message by its name, with or without the package. The empty name means the first.
func (p *protobufCodec) message(name string) (protoreflect.MessageDescriptor, error) {
	var names []string
	for _, m := range p.messages {
		short := strings.TrimPrefix(string(m.FullName()), string(p.file.Package())+".")
		if name == "" || name == short || name == string(m.FullName()) {
			return m, nil
		}
		names = append(names, short)
	}
	return nil, fmt.Errorf("it has no message %.80q; its messages are %.1000s", name, fmt.Sprintf("%q", names))
}

// fieldByName returns the field or extension that a key of JSON names, or nil.
func (p *protobufCodec) fieldByName(message protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	if field := message.Fields().ByJSONName(name); field != nil {
		return field
	}
	if extension, err := p.types.FindExtensionByName(protoreflect.FullName(strings.Trim(name, "[]"))); err == nil && name[0] == '[' {
		return extension.TypeDescriptor()
	}
	return message.Fields().ByTextName(name)
}

// positionOf returns the count and the list of the indexes that lead to a message. The first message is a single 0.
func positionOf(message protoreflect.MessageDescriptor) []byte {
	var indexes []int
	for d := protoreflect.Descriptor(message); d.Parent() != nil; d = d.Parent() {
		indexes = slices.Insert(indexes, 0, d.Index())
	}
	if slices.Equal(indexes, []int{0}) {
		return []byte{0}
	}
	position := binary.AppendVarint(nil, int64(len(indexes)))
	for _, i := range indexes {
		position = binary.AppendVarint(position, int64(i))
	}
	return position
}

var errNoMessage = errors.New("its message indexes name no message of the schema")

// cutPosition is the reverse of positionOf.
func (p *protobufCodec) cutPosition(data []byte) (message protoreflect.MessageDescriptor, rest []byte, _ error) {
	count, size := binary.Varint(data)
	if size <= 0 || count < 0 || len(p.messages) == 0 {
		return nil, nil, errNoMessage
	}
	message, rest = p.messages[0], data[size:]
	choices := p.file.Messages()
	for range count {
		i, size := binary.Varint(rest)
		if size <= 0 || i < 0 || i >= int64(choices.Len()) || choices.Get(int(i)).IsMapEntry() {
			return nil, nil, errNoMessage
		}
		message = choices.Get(int(i))
		choices = message.Messages()
		rest = rest[size:]
	}
	return message, rest, nil
}
