package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

func (p *protobufCodec) decode(data []byte, s style) ([]byte, error) {
	message, data, err := p.cutPosition(data)
	if err != nil {
		return nil, err
	}
	survey := protobufSurvey{types: p.types}
	if err := survey.message(message, data, 0); err != nil {
		return nil, err
	}
	value := dynamicpb.NewMessage(message)
	if err := (proto.UnmarshalOptions{Resolver: p.types}).Unmarshal(data, value); err != nil {
		return nil, errors.New(shortened(err.Error()))
	}
	text, err := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true, Resolver: p.types}.Marshal(value)
	if err != nil {
		return nil, errors.New(shortened(err.Error()))
	}
	var compact bytes.Buffer // protojson varies its spaces on purpose
	if err := json.Compact(&compact, text); err != nil {
		return nil, err
	}
	isPlainJSON := p.file.Package() == "google.protobuf"
	if isPlainJSON || s == forPeople && message == p.messages[0] {
		return compact.Bytes(), nil
	}
	return withType(compact.Bytes(), string(message.FullName())), nil
}

// protobufSurvey walks data before the library gets it. The library has no limit for the size of its result, and its
// JSON leaves out the fields that the schema lacks.
type protobufSurvey struct {
	types *dynamicpb.Types
	budget
}

func (s *protobufSurvey) message(message protoreflect.MessageDescriptor, data []byte, depth int) error {
	if depth >= maxProtobufDepth {
		return fmt.Errorf("it is nested more than %d levels deep", maxProtobufDepth)
	}
	for i := range message.Fields().Len() {
		// The JSON has the fields that the data leaves out, too.
		if err := s.spend(0, sizeWhenUnset(message.Fields().Get(i))); err != nil {
			return err
		}
	}
	var typeURL, packed []byte
	for len(data) > 0 {
		number, wireType, tagSize := protowire.ConsumeTag(data)
		size := protowire.ConsumeFieldValue(number, wireType, data[max(tagSize, 0):])
		if tagSize < 0 || size < 0 {
			return fmt.Errorf("the data is no %s", message.Name())
		}
		content := data[tagSize : tagSize+size]
		data = data[tagSize+size:]
		switch wireType {
		case protowire.BytesType:
			content, _ = protowire.ConsumeBytes(content)
		case protowire.StartGroupType:
			content, _ = protowire.ConsumeGroup(number, content)
		}
		field := s.fieldByNumber(message, number)
		if field == nil {
			return fmt.Errorf("%s has no field with the number %d", message.Name(), number)
		}
		if err := s.field(field, wireType, content, depth); err != nil {
			return within(string(field.Name()), err)
		}
		if number == 1 {
			typeURL = content
		} else {
			packed = content
		}
	}
	if message.FullName() != anyMessage || len(typeURL) == 0 {
		return nil
	}
	inner, err := s.types.FindMessageByURL(string(typeURL))
	if err != nil {
		return fmt.Errorf("the Any holds a %.100q, which the schema does not import", typeURL)
	}
	return s.message(inner.Descriptor(), packed, depth+1)
}

func (s *protobufSurvey) fieldByNumber(message protoreflect.MessageDescriptor, n protowire.Number) protoreflect.FieldDescriptor {
	if extension, err := s.types.FindExtensionByNumber(message.FullName(), n); err == nil {
		return extension.TypeDescriptor()
	}
	return message.Fields().ByNumber(n)
}

func (s *protobufSurvey) field(field protoreflect.FieldDescriptor, wireType protowire.Type, content []byte, depth int) error {
	expected := wireTypeOf(field.Kind())
	isPacked := wireType == protowire.BytesType && field.IsList() && expected != protowire.BytesType && field.Message() == nil
	if wireType != expected && !isPacked {
		return fmt.Errorf("the data is no %s", field.Kind())
	}
	if err := s.spend(1, len(field.TextName())); err != nil {
		return err
	}
	switch {
	case field.Message() != nil:
		return s.message(field.Message(), content, depth+1)
	case expected != protowire.VarintType:
		return s.spend(countFixed(expected, content), len(content))
	}
	for len(content) > 0 {
		value, size := protowire.ConsumeVarint(content)
		if size < 0 {
			return errCutShort
		}
		content = content[size:]
		if !holds(field.Kind(), value) {
			return fmt.Errorf("%d is no %s", int64(value), field.Kind())
		}
		if err := s.spend(1, size+len(symbolOf(field, value))); err != nil {
			return err
		}
	}
	return nil
}

// holds reports whether a type has room for a number. The library would cut off the upper bits.
func holds(kind protoreflect.Kind, value uint64) bool {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.EnumKind:
		return value <= math.MaxUint32 || int64(value) == int64(int32(value))
	case protoreflect.Uint32Kind, protoreflect.Sint32Kind:
		return value <= math.MaxUint32
	}
	return true
}

// symbolOf returns "" unless the field is an enum with that value.
func symbolOf(field protoreflect.FieldDescriptor, value uint64) protoreflect.Name {
	if field.Enum() == nil {
		return ""
	}
	if symbol := field.Enum().Values().ByNumber(protoreflect.EnumNumber(value)); symbol != nil {
		return symbol.Name()
	}
	return ""
}

func sizeWhenUnset(field protoreflect.FieldDescriptor) int {
	if field.HasPresence() {
		return 1 // it is not printed, but the library takes the time to look at it
	}
	return len(`"":0,`) + len(field.Name()) + len(symbolOf(field, 0))
}

// countFixed returns how many numbers of a fixed size some data holds, or 0 for a string.
func countFixed(wireType protowire.Type, content []byte) int {
	switch wireType {
	case protowire.Fixed32Type:
		return len(content) / 4
	case protowire.Fixed64Type:
		return len(content) / 8
	}
	return 0
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return protowire.Fixed32Type
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return protowire.Fixed64Type
	}
	return protowire.VarintType
}
