package format

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// protobufEncodings groups the scalar types that can read one another. Any other type stands alone.
var protobufEncodings = map[protoreflect.Kind]protoreflect.Kind{
	protoreflect.Int64Kind: protoreflect.Int32Kind, protoreflect.Uint32Kind: protoreflect.Int32Kind,
	protoreflect.Uint64Kind: protoreflect.Int32Kind, protoreflect.BoolKind: protoreflect.Int32Kind,
	protoreflect.EnumKind: protoreflect.Int32Kind,

	protoreflect.Sint64Kind:   protoreflect.Sint32Kind,
	protoreflect.Sfixed32Kind: protoreflect.Fixed32Kind,
	protoreflect.Sfixed64Kind: protoreflect.Fixed64Kind,
	protoreflect.BytesKind:    protoreflect.StringKind,
}

// protobufCheck applies Confluent's rules. They match messages by name, and fields by number.
type protobufCheck struct {
	search[protoreflect.MessageDescriptor]
}

func checkProtobuf(v *verdict, reader, writer *Schema) {
	r := reader.Protobuf()
	w := writer.Protobuf()
	var c protobufCheck
	c.search = newSearch(v, c.compare)
	if r.Package() != w.Package() {
		c.failAt("package", "PACKAGE_CHANGED", "the reader's package is %q, and the writer's is %q", r.Package(), w.Package())
	}
	c.compareMessages("", r.Messages(), w.Messages())
}

func (c *protobufCheck) compareMessages(prefix string, ours, theirs protoreflect.MessageDescriptors) {
	for i := range theirs.Len() {
		w := theirs.Get(i)
		step := prefix + string(w.Name())
		switch r := ours.ByName(w.Name()); {
		case w.IsMapEntry():
		case r == nil:
			c.failAt(step, "MESSAGE_REMOVED", "the reader lacks this message of the writer")
		default:
			c.descend(step, r, w)
			c.compareMessages(step+".", r.Messages(), w.Messages())
		}
	}
}

func (c *protobufCheck) compare(r, w protoreflect.MessageDescriptor) {
	c.spend(r.Fields().Len() + w.Fields().Len())
	for i := range r.Fields().Len() {
		ours := r.Fields().Get(i)
		theirs := w.Fields().ByNumber(ours.Number())
		if isRequired(ours) && !isRequired(theirs) {
			c.failAt(fieldStep(ours), "REQUIRED_FIELD_ADDED", "the reader requires field %d, and the writer does not", ours.Number())
		}
		if theirs != nil {
			c.enter(fieldStep(ours))
			c.compareFields(ours, theirs)
			c.leave()
		}
	}
	for i := range w.Fields().Len() {
		theirs := w.Fields().Get(i)
		if isRequired(theirs) && r.Fields().ByNumber(theirs.Number()) == nil {
			c.failAt(fieldStep(theirs), "REQUIRED_FIELD_REMOVED", "the reader lacks the writer's required field %d", theirs.Number())
		}
	}
	for i := range r.Oneofs().Len() {
		c.compareOneof(r.Oneofs().Get(i), w)
	}
}

func isRequired(f protoreflect.FieldDescriptor) bool {
	return f != nil && f.Cardinality() == protoreflect.Required
}

func fieldStep(f protoreflect.FieldDescriptor) string { return "." + string(f.Name()) }

func (c *protobufCheck) compareFields(r, w protoreflect.FieldDescriptor) {
	encoding := cmp.Or(protobufEncodings[r.Kind()], r.Kind())
	code := ""
	switch {
	case r.IsMap() && w.IsMap():
		c.compareFields(r.MapKey(), w.MapKey())
		c.compareFields(r.MapValue(), w.MapValue())
	case r.IsMap() != w.IsMap() || r.Kind() != w.Kind() && (r.Message() != nil || w.Message() != nil):
		code = "FIELD_KIND_CHANGED"
	case r.Message() != nil && localName(r.Message()) != localName(w.Message()):
		code = "FIELD_NAMED_TYPE_CHANGED"
	case r.Message() != nil:
		c.descend("", r.Message(), w.Message())
	case encoding != cmp.Or(protobufEncodings[w.Kind()], w.Kind()):
		code = "FIELD_SCALAR_KIND_CHANGED"
	case r.Cardinality() == w.Cardinality() || encoding == protoreflect.StringKind:
	case w.IsPacked() || hasLabel(r) && hasLabel(w):
		// A packed list has another wire type. Confluent refuses any change between two written labels.
		code = "FIELD_NUMERIC_LABEL_CHANGED"
	}
	if code != "" {
		c.fail(code, "the reader's %s cannot read the writer's %s in field %d", fieldType(r), fieldType(w), r.Number())
	}
}

func hasLabel(f protoreflect.FieldDescriptor) bool {
	return f.IsList() || f.HasOptionalKeyword() || isRequired(f)
}

// localName returns the name of a message within its package.
func localName(m protoreflect.MessageDescriptor) string {
	return strings.TrimPrefix(string(m.FullName()), string(m.ParentFile().Package())+".")
}

func fieldType(f protoreflect.FieldDescriptor) string {
	name := f.Kind().String()
	switch {
	case f.IsMap():
		return fmt.Sprintf("map<%s, %s>", fieldType(f.MapKey()), fieldType(f.MapValue()))
	case f.Message() != nil:
		name = string(f.Message().FullName())
	case f.Enum() != nil:
		name = string(f.Enum().FullName())
	}
	if f.IsList() {
		return "repeated " + name
	}
	return name
}

// compareOneof makes sure that the writer sets at most one field of a reader's oneof, and none that the
// oneof has lost.
func (c *protobufCheck) compareOneof(r protoreflect.OneofDescriptor, w protoreflect.MessageDescriptor) {
	if r.IsSynthetic() {
		return
	}
	step := "." + string(r.Name())
	var first protoreflect.FieldDescriptor
	for i := range r.Fields().Len() {
		theirs := w.Fields().ByNumber(r.Fields().Get(i).Number())
		if theirs == nil {
			continue
		}
		if first == nil {
			first = theirs
		} else if first.ContainingOneof() == nil || first.ContainingOneof() != theirs.ContainingOneof() {
			code := "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
			if w.Oneofs().ByName(r.Name()) != nil {
				code = "FIELD_MOVED_TO_EXISTING_ONEOF"
			}
			c.failAt(step, code, "the writer can set both %s and %s, and the reader's oneof keeps only one",
				first.Name(), theirs.Name())
		}
	}
	same := w.Oneofs().ByName(r.Name())
	for i := 0; same != nil && !same.IsSynthetic() && i < same.Fields().Len(); i++ {
		theirs := same.Fields().Get(i)
		if r.Fields().ByNumber(theirs.Number()) == nil {
			c.failAt(step, "ONEOF_FIELD_REMOVED", "the reader's oneof lacks the writer's field %s", theirs.Name())
		}
	}
}
