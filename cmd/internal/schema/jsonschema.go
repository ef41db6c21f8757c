package schema

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/reprise-mq/reprise/broker/registry/format"
)

// jsonCodec is a JSON Schema, whose data is JSON already. As in Confluent's serializers, only writing validates it.
type jsonCodec struct {
	source *format.Schema
	// schema is nil until compile, because reading does not need it.
	schema *jsonschema.Schema
	// steps is how many more parts of the schema the current validation may apply.
	steps int
}

func (j *jsonCodec) compile() (err error) {
	if j.schema != nil {
		return nil
	}
	j.schema, err = j.source.JSON()
	if err != nil {
		return errors.New(shortened(err.Error()))
	}
	j.countSteps(reflect.ValueOf(j.schema), map[*jsonschema.Schema]bool{})
	return nil
}

// countSteps makes each schema below a value spend a step when it is applied. References to alternatives can
// double the work at each level, and the library has no way to stop a validation but a panic in a format.
func (j *jsonCodec) countSteps(v reflect.Value, seen map[*jsonschema.Schema]bool) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.Type() == reflect.TypeOf(j.schema) {
			// Interface() would refuse the targets of $dynamicRef, which are in an unexported field.
			s := (*jsonschema.Schema)(v.UnsafePointer())
			if s == nil || seen[s] {
				return
			}
			seen[s] = true
			s.Format = j.counting(s.Format)
		}
		j.countSteps(v.Elem(), seen)
	case reflect.Struct:
		for i := 0; i < v.NumField() && v.Type().PkgPath() == reflect.TypeFor[jsonschema.Schema]().PkgPath(); i++ {
			j.countSteps(v.Field(i), seen)
		}
	case reflect.Slice, reflect.Map:
		for _, part := range v.Seq2() {
			j.countSteps(part, seen)
		}
	}
}

// outOfSteps is the value of that panic.
type outOfSteps struct{}

func (j *jsonCodec) counting(f *jsonschema.Format) *jsonschema.Format {
	f = cmp.Or(f, &jsonschema.Format{Validate: func(any) error { return nil }})
	return &jsonschema.Format{Name: f.Name, Validate: func(value any) error {
		j.steps -= 1 + sizeOf(value)
		if j.steps < 0 {
			panic(outOfSteps{})
		}
		return f.Validate(value)
	}}
}

// sizeOf estimates the steps that it takes to look at a value, without the parts of its parts.
func sizeOf(value any) int {
	switch v := value.(type) {
	case string:
		return len(v) / stepsPerByte
	case []any:
		return len(v)
	case map[string]any:
		return len(v)
	}
	return 0
}

func (j *jsonCodec) takes(form string) bool {
	isString := j.schema.Types != nil && slices.Equal(j.schema.Types.ToStrings(), []string{"string"})
	return !isString
}

func (j *jsonCodec) encode(text []byte, _ string) (position, data []byte, _ error) {
	tree, err := parseJSON(text)
	if err != nil {
		return nil, nil, err
	}
	// Each step may keep an error in memory, so there are fewer steps than in Avro. The commas tell the number of values.
	j.steps = 2*spareSteps + len(text)/10 + min(20*bytes.Count(text, []byte(",")), 3*maxValues)
	if err := j.validate(tree); err != nil {
		return nil, nil, err
	}
	var compact bytes.Buffer
	err = json.Compact(&compact, text)
	return nil, compact.Bytes(), err
}

func (j *jsonCodec) validate(tree any) (err error) {
	defer func() {
		switch cause := recover(); cause {
		case nil:
		case outOfSteps{}:
			err = errors.New("the alternatives of its schema leave too many choices")
		default:
			panic(cause)
		}
	}()
	invalid, isInvalid := errors.AsType[*jsonschema.ValidationError](j.schema.Validate(tree))
	if !isInvalid {
		return nil
	}
	// Of several causes, the deepest is most likely in the alternative that the user meant.
	cause := *deepest(invalid)
	path := cause.InstanceLocation
	cause.InstanceLocation = nil
	why := shortened(strings.TrimPrefix(cause.Error(), "at '': "))
	if len(path) == 0 {
		return errors.New(why)
	}
	return fmt.Errorf("field %.100q: %s", strings.Join(path, "."), why)
}

func deepest(e *jsonschema.ValidationError) *jsonschema.ValidationError {
	if len(e.Causes) == 0 {
		return e
	}
	var leaves []*jsonschema.ValidationError
	for _, cause := range e.Causes {
		leaves = append(leaves, deepest(cause))
	}
	return slices.MinFunc(leaves, func(a, b *jsonschema.ValidationError) int {
		// The library finds the errors of an object's fields in random order.
		return cmp.Or(len(b.InstanceLocation)-len(a.InstanceLocation), slices.Compare(a.InstanceLocation, b.InstanceLocation))
	})
}

func (*jsonCodec) decode(data []byte, s style) ([]byte, error) {
	var compact bytes.Buffer
	if err := json.Compact(&compact, data); err != nil {
		return nil, fmt.Errorf("it is no JSON: %s", shortened(err.Error()))
	}
	if !utf8.Valid(data) {
		return nil, errors.New("it is not UTF-8")
	}
	if s == forRules {
		return data, nil // it must equal the same text without a schema
	}
	return compact.Bytes(), nil
}
