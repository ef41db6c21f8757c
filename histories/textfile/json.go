package textfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
)

// MaxUnknown is the maximum number of unknown field names that are returned for a file.
const MaxUnknown = 20

// DecodeJSON reads a file with one JSON object, and validates the object with check(). Fields
// unknown to T are ignored, and their names returned. An error in the text is reported with its
// line number.
//
// If check() requires a field, give the field the tag `needed:"true"`. Then the error names the
// field when it is missing.
func DecodeJSON[T any](from io.Reader, check func(*T) error) (value *T, unknown []string, err error) {
	text, err := io.ReadAll(NewReader(from))
	if err != nil {
		return nil, nil, err
	}
	line := 0
	for l := range bytes.Lines(text) {
		line++
		if err := Check(l); err != nil {
			return nil, nil, fmt.Errorf("line %d: %w", line, err)
		}
	}
	value = new(T)
	if !json.Valid(text) { // cheap on garbage: Valid stops at the first error
		return nil, nil, explain(text, json.Unmarshal(text, value))
	}
	text = WholeNumbers(text)
	strict := json.NewDecoder(bytes.NewReader(text))
	strict.DisallowUnknownFields()
	if strict.Decode(value) == nil && check(value) == nil {
		return value, nil, nil
	}
	// A field is unknown, invalid or missing. Read the text again to find out which. This is
	// slower, but few files need it.
	value = new(T)
	if err := json.Unmarshal(text, value); err != nil {
		return nil, nil, explain(text, err)
	}
	s := survey{text: text, tokens: json.NewDecoder(bytes.NewReader(text))}
	s.value(reflect.TypeFor[T]())
	if s.missing != nil {
		return nil, nil, s.missing
	}
	return value, s.unknown, check(value)
}

// explain adds the line number to an error of encoding/json, and leaves out Go's type names.
func explain(text []byte, err error) error {
	if fault := (*json.SyntaxError)(nil); errors.As(err, &fault) {
		return fmt.Errorf("line %d: %w", lineAt(text, fault.Offset), err)
	}
	if wrong := (*json.UnmarshalTypeError)(nil); errors.As(err, &wrong) {
		return fmt.Errorf("line %d: unexpected %s in %q", lineAt(text, wrong.Offset), wrong.Value, wrong.Field)
	}
	return err
}

func lineAt(text []byte, offset int64) int { return 1 + bytes.Count(text[:offset], []byte("\n")) }

// survey compares a valid JSON text with the type that it was read into, to find unknown and
// missing fields.
type survey struct {
	text    []byte
	tokens  *json.Decoder
	unknown []string
	missing error // names the first required field that is missing
}

// next returns the next token.
func (s *survey) next() json.Token {
	token, err := s.tokens.Token()
	if err != nil {
		panic(fmt.Sprintf("textfile: valid JSON ends early: %v", err))
	}
	return token
}

// skip passes over the next value.
func (s *survey) skip() {
	var value json.RawMessage
	if err := s.tokens.Decode(&value); err != nil {
		panic(fmt.Sprintf("textfile: valid JSON ends early: %v", err))
	}
}

// value consumes the next JSON value, whose Go type is t, and records the unknown and missing
// fields of any objects in it.
func (s *survey) value(t reflect.Type) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct && t.Kind() != reflect.Slice {
		s.skip()
		return
	}
	switch s.next() {
	case json.Delim('['):
		for s.tokens.More() {
			s.value(t.Elem())
		}
		s.next()
	case json.Delim('{'):
		s.object(t)
		s.next()
	}
}

// object compares the fields of a JSON object with those of the struct type t, and records the
// unknown and missing ones.
func (s *survey) object(t reflect.Type) {
	start := s.tokens.InputOffset()
	fields := reflect.VisibleFields(t)
	given := make([]bool, len(fields))
	for s.tokens.More() {
		name := s.next().(string)
		i := slices.IndexFunc(fields, func(f reflect.StructField) bool {
			return strings.EqualFold(nameOf(f), name) // as encoding/json does
		})
		if i >= 0 {
			given[i] = true
			s.value(fields[i].Type)
			continue
		}
		if len(s.unknown) < MaxUnknown && !slices.Contains(s.unknown, name) {
			s.unknown = append(s.unknown, name)
		}
		s.skip()
	}
	for i, f := range fields {
		if f.Tag.Get("needed") == "true" && !given[i] && s.missing == nil {
			s.missing = fmt.Errorf("line %d: %q is missing", lineAt(s.text, start), nameOf(f))
		}
	}
}

func nameOf(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return cmp.Or(name, f.Name)
}
