package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// placeInValue begins the errors of protojson. A reader would take its line for that of the feed.
var placeInValue = regexp.MustCompile(`^proto:.*?\(line \d+:\d+\): `)

// encode returns the position and the data of a message. The JSON may name another message of the file.
func (p protobufCodec) encode(message protoreflect.MessageDescriptor, text []byte) ([]byte, error) {
	tree, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	fields, _ := tree.(map[string]any)
	if name, named := fields[typeField].(string); named {
		if message, err = p.message(name); err != nil {
			return nil, fmt.Errorf("the schema: %w", err)
		}
		delete(fields, typeField)
		text, _ = json.Marshal(fields) // it was decoded from JSON
	}

	value := dynamicpb.NewMessage(message)
	if err := (protojson.UnmarshalOptions{Resolver: linker.ResolverFromFile(p.file)}).Unmarshal(text, value); err != nil {
		return nil, fmt.Errorf("message %s: %s", message.Name(), placeInValue.ReplaceAllString(err.Error(), ""))
	}
	if err := checkFloats(message, tree); err != nil {
		return nil, fmt.Errorf("message %s: %w", message.Name(), err)
	}

	var index []int
	for d := protoreflect.Descriptor(message); d.Parent() != nil; d = d.Parent() {
		index = slices.Insert(index, 0, d.Index())
	}
	prefix, err := header.AppendEncode(nil, 0, index)
	if err != nil {
		return nil, err
	}
	_, position, _ := header.DecodeID(prefix) // the Encoder writes the id
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(position, value)
}

// checkFloats refuses the numbers that protojson rounds. protojson has accepted the JSON.
func checkFloats(message protoreflect.MessageDescriptor, tree any) error {
	switch message.FullName() {
	case "google.protobuf.FloatValue", "google.protobuf.DoubleValue":
		return checkField(message.Fields().Get(0), tree)
	case "google.protobuf.Struct", "google.protobuf.Value", "google.protobuf.ListValue":
		return checkDoubles(tree)
	}
	fields, _ := tree.(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		field := message.Fields().ByJSONName(name)
		if field == nil {
			field = message.Fields().ByTextName(name)
		}
		if field == nil {
			continue // an extension, or a part of an Any
		}
		values := []any{fields[name]}
		if field.IsList() || field.IsMap() {
			values = partsOf(fields[name])
		}
		if field.IsMap() {
			field = field.MapValue()
		}
		for _, value := range values {
			if err := checkField(field, value); err != nil {
				return fmt.Errorf("field %s: %w", name, err)
			}
		}
	}
	return nil
}

func checkField(field protoreflect.FieldDescriptor, value any) (err error) {
	switch {
	case field.Message() != nil:
		err = checkFloats(field.Message(), value)
	case parseNumber(value) == nil:
	case field.Kind() == protoreflect.FloatKind:
		_, err = nearestFloat(fmt.Sprint(value), 32)
	case field.Kind() == protoreflect.DoubleKind:
		_, err = nearestFloat(fmt.Sprint(value), 64)
	}
	return err
}

// checkDoubles is for JSON of any form, whose numbers Protobuf keeps as doubles.
func checkDoubles(tree any) error {
	if n, isNumber := tree.(json.Number); isNumber {
		_, err := nearestFloat(string(n), 64)
		return err
	}
	for _, part := range partsOf(tree) {
		if err := checkDoubles(part); err != nil {
			return err
		}
	}
	return nil
}

// partsOf returns the items of an array, or the values of an object.
func partsOf(tree any) []any {
	parts, _ := tree.([]any)
	object, _ := tree.(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(object)) {
		parts = append(parts, object[key])
	}
	return parts
}

func (p protobufCodec) decode(data []byte) ([]byte, error) {
	const maxNesting = 32
	index, data, err := header.DecodeIndex(data, maxNesting)
	if err != nil {
		return nil, err
	}
	var message protoreflect.MessageDescriptor
	choices := p.file.Messages()
	for _, i := range index {
		if i < 0 || i >= choices.Len() {
			return nil, errOtherSchema
		}
		message = choices.Get(i)
		choices = message.Messages()
	}
	// JSON would drop unknown fields, and so hide a difference between two records.
	value, known := dynamicpb.NewMessage(message), dynamicpb.NewMessage(message)
	err = errors.Join(proto.Unmarshal(data, value), proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(data, known))
	if err != nil || !proto.Equal(value, known) {
		return nil, errOtherSchema
	}
	options := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true, Resolver: linker.ResolverFromFile(p.file)}
	text, err := options.Marshal(value)
	if err != nil {
		return nil, err
	}
	var compact bytes.Buffer // protojson varies its spaces on purpose
	if err := json.Compact(&compact, text); err != nil {
		return nil, err
	}
	name := string(message.FullName())
	if strings.HasPrefix(name, "google.protobuf.") { // these stand for plain JSON
		return compact.Bytes(), nil
	}
	return withType(compact.Bytes(), name), nil
}
