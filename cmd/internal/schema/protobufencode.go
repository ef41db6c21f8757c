package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// placeInValue begins the errors of protojson. A reader would take its line for that of the feed.
var placeInValue = regexp.MustCompile(`^proto:.*?\(line (\d+):(\d+)\): `)

// encode returns the position and the data of a message. The JSON may name another message of the file.
func (p *protobufCodec) encode(text []byte, name string) (position, data []byte, _ error) {
	tree, err := parseJSON(text)
	if err != nil {
		return nil, nil, err
	}
	fields, _ := tree.(map[string]any)
	if own := typeNameOf(fields); own != "" {
		name = own
		delete(fields, typeField)
		text, _ = json.Marshal(fields) // it was decoded from JSON
	}
	message, err := p.message(name)
	if err != nil {
		return nil, nil, fmt.Errorf("the schema: %w", err)
	}

	value := dynamicpb.NewMessage(message)
	if err := (protojson.UnmarshalOptions{Resolver: p.types, RecursionLimit: maxProtobufDepth}).Unmarshal(text, value); err != nil {
		return nil, nil, fmt.Errorf("message %s: %s", message.Name(), explainMisfit(err, text))
	}
	if err := p.checkFloats(message, tree); err != nil {
		return nil, nil, fmt.Errorf("message %s: %w", message.Name(), err)
	}
	if bytes.Contains(text, []byte(`"NaN"`)) {
		_ = protorange.Range(value, quieten) // it never fails
	}
	data, err = proto.MarshalOptions{Deterministic: true}.Marshal(value)
	return positionOf(message), data, err
}

// quieten replaces Go's NaN at the end of a path with that of other languages, so that a copied record keeps its bytes.
func quieten(path protopath.Values) error {
	last := path.Index(-1)
	if f, isDouble := last.Value.Interface().(float64); !isDouble || !math.IsNaN(f) {
		return nil
	}
	parent, quiet := path.Index(-2).Value, protoreflect.ValueOfFloat64(math.Float64frombits(quietNaN))
	switch last.Step.Kind() {
	case protopath.ListIndexStep:
		parent.List().Set(last.Step.ListIndex(), quiet)
	case protopath.MapIndexStep:
		parent.Map().Set(last.Step.MapIndex(), quiet)
	default:
		parent.Message().Set(last.Step.FieldDescriptor(), quiet)
	}
	return nil
}

// explainMisfit replaces the column in an error of protojson with the field that stands there.
func explainMisfit(err error, text []byte) string {
	why := err.Error()
	place := placeInValue.FindStringSubmatch(why)
	if place == nil {
		return shortened(why)
	}
	why = shortened(why[len(place[0]):])
	line, _ := strconv.Atoi(place[1])
	column, _ := strconv.Atoi(place[2])
	offset := 0
	for range line - 1 {
		offset += bytes.IndexByte(text[offset:], '\n') + 1
	}
	for range column - 1 {
		_, size := utf8.DecodeRune(text[offset:])
		offset += size
	}
	if path := pathAt(text[:offset]); path != "" {
		return fmt.Sprintf("field %.100q: %s", path, why)
	}
	return why
}

// pathAt returns the names of the fields that are open at the end of a part of some JSON.
func pathAt(start []byte) string {
	type level struct {
		isObject bool
		key      string // "" between two fields
	}
	open := []level{{}}
	tokens := json.NewDecoder(bytes.NewReader(start))
	tokens.UseNumber()
	for token, err := tokens.Token(); err == nil; token, err = tokens.Token() {
		innermost := &open[len(open)-1]
		key, isText := token.(string)
		switch {
		case token == json.Delim('{') || token == json.Delim('['):
			open = append(open, level{isObject: token == json.Delim('{')})
		case token == json.Delim('}') || token == json.Delim(']'):
			open = open[:len(open)-1]
			open[len(open)-1].key = ""
		case isText && innermost.isObject && innermost.key == "":
			innermost.key = key
		default:
			innermost.key = ""
		}
	}
	var path []string
	for _, l := range open {
		if l.key != "" {
			path = append(path, l.key)
		}
	}
	return strings.Join(path, ".")
}

// checkFloats refuses the numbers that protojson rounds. protojson has accepted the JSON.
func (p *protobufCodec) checkFloats(message protoreflect.MessageDescriptor, tree any) error {
	fields, _ := tree.(map[string]any)
	switch message.FullName() {
	case anyMessage:
		packed, err := p.types.FindMessageByURL(typeNameOf(fields))
		if err != nil {
			return nil // it is empty
		}
		if packed.Descriptor().ParentFile().Package() == "google.protobuf" && fields["value"] != nil {
			tree = fields["value"]
		}
		return p.checkFloats(packed.Descriptor(), tree)
	case "google.protobuf.FloatValue", "google.protobuf.DoubleValue":
		return p.checkField(message.Fields().Get(0), tree)
	case "google.protobuf.Struct", "google.protobuf.Value", "google.protobuf.ListValue":
		return checkDoubles(tree)
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		field := p.fieldByName(message, name)
		if field == nil {
			continue // the type of an Any
		}
		values := []any{fields[name]}
		if field.IsList() || field.IsMap() {
			values = partsOf(fields[name])
		}
		if field.IsMap() {
			field = field.MapValue()
		}
		for _, value := range values {
			if err := p.checkField(field, value); err != nil {
				return within(name, err)
			}
		}
	}
	return nil
}

func (p *protobufCodec) checkField(field protoreflect.FieldDescriptor, value any) (err error) {
	switch {
	case field.Message() != nil:
		err = p.checkFloats(field.Message(), value)
	case value == nil || value == "NaN" || value == "Infinity" || value == "-Infinity":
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
