package format

import (
	"cmp"
	"slices"

	"github.com/jhump/protoreflect/v2/protoprint"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// print returns a descriptor as a .proto file. It keeps the order of messages, because a record names
// its message by position.
func (im *importer) print(file *descriptorpb.FileDescriptorProto, normalize bool) (string, error) {
	file = proto.CloneOf(file)
	if normalize {
		normalizeFile(file)
	}
	eachMessage(file.MessageType, spellOutMaps)
	linked, err := im.link(file)
	if err != nil {
		return "", err
	}
	printer := protoprint.Printer{Compact: true, ForceFullyQualifiedNames: true}
	return printer.PrintProtoToString(linked)
}

func eachMessage(messages []*descriptorpb.DescriptorProto, visit func(*descriptorpb.DescriptorProto)) {
	for _, m := range messages {
		visit(m)
		eachMessage(m.NestedType, visit)
	}
}

// spellOutMaps makes the printer write the maps of a message as nested messages, as Confluent's
// registry does. A map's entry has a position among the nested messages, so the short form would
// move the others. Without others, the short form stays, since more parsers accept it.
func spellOutMaps(m *descriptorpb.DescriptorProto) {
	if !slices.ContainsFunc(m.NestedType, func(n *descriptorpb.DescriptorProto) bool { return !n.Options.GetMapEntry() }) {
		return
	}
	for _, nested := range m.NestedType {
		if nested.Options.GetMapEntry() {
			name := &descriptorpb.UninterpretedOption_NamePart{NamePart: new("map_entry"), IsExtension: new(false)}
			nested.Options = &descriptorpb.MessageOptions{UninterpretedOption: []*descriptorpb.UninterpretedOption{
				{Name: []*descriptorpb.UninterpretedOption_NamePart{name}, IdentifierValue: new("true")},
			}}
		}
	}
}

// normalizeFile sorts imports by path, and fields by number.
func normalizeFile(file *descriptorpb.FileDescriptorProto) {
	sorted := slices.Sorted(slices.Values(file.Dependency))
	for _, indexes := range [][]int32{file.PublicDependency, file.WeakDependency} {
		for i, index := range indexes {
			at, _ := slices.BinarySearch(sorted, file.Dependency[index])
			indexes[i] = int32(at)
		}
	}
	file.Dependency = sorted
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		// The fields of a oneof must stay together, so all take the place of the lowest.
		lowest := map[int32]int32{}
		sortFields(m, (*descriptorpb.FieldDescriptorProto).GetNumber)
		for _, f := range slices.Backward(m.Field) {
			if f.OneofIndex != nil {
				lowest[*f.OneofIndex] = f.GetNumber()
			}
		}
		sortFields(m, func(f *descriptorpb.FieldDescriptorProto) int32 {
			if f.OneofIndex != nil {
				return lowest[*f.OneofIndex]
			}
			return f.GetNumber()
		})
	})
}

func sortFields(m *descriptorpb.DescriptorProto, by func(*descriptorpb.FieldDescriptorProto) int32) {
	slices.SortStableFunc(m.Field, func(a, b *descriptorpb.FieldDescriptorProto) int { return cmp.Compare(by(a), by(b)) })
}
