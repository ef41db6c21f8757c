// Package format parses Avro, Protobuf and JSON schemas, says when two are the same, and decides
// whether one can read the data of another. It follows the rules of Confluent's schema registry.
//
// Its functions are pure. They never read a file or the network, whatever a schema imports.
//
// This package is not a stable API.
package format

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/reprise-mq/reprise/broker/registry/language"
)

// Type is the language of a schema, under its name in Confluent's API.
type Type = language.Type

// The types of schemas.
const (
	Avro     = language.Avro
	Protobuf = language.Protobuf
	JSON     = language.JSON
)

// The limits on a schema.
const (
	// MaxBytes limits the text of one schema.
	MaxBytes = 4 << 20
	// MaxTotalBytes limits the texts of a schema and of all that it refers to, directly or not.
	MaxTotalBytes = language.MaxTotalBytes
	// MaxParts limits the parts of a schema and of all that it refers to.
	MaxParts = language.MaxParts
	// MaxReferences limits how many schemas a schema refers to, directly or not.
	MaxReferences = language.MaxReferences
	// MaxDepth limits how deeply the brackets and braces in a schema's text are nested.
	MaxDepth = 400
	// maxNameBytes limits a full name or URL, which all that is defined under it repeats.
	maxNameBytes = 1000
	// maxPatternBytes limits a regular expression, each byte of which may become a node of a tree.
	maxPatternBytes = 100_000
)

// ErrLimit is wrapped by the error for a schema that exceeds a limit. Only a smaller schema helps.
var ErrLimit = errors.New("the schema exceeds a limit")

// Reference is a schema that another one uses.
type Reference struct {
	// Name is the path of a Protobuf import, or the URL in a JSON Schema's $ref. Avro ignores it.
	Name   string
	Schema *Schema
}

// Schema is a valid schema. It never changes, and is safe for concurrent use.
type Schema struct {
	kind       Type
	text       string
	canonical  string
	normalized string
	references []Reference // the direct ones
	parts      int         // of the form that has most, without the references

	avro      *avroType
	avroNames map[string]*avroType // the types that this text defines, by full name

	protobuf *descriptorpb.FileDescriptorProto // with full type names, and without comments

	jsonID string // the $id, by which other schemas may refer to this one
}

// Parse parses a schema, given the schemas that it refers to directly. An empty type means Avro. The
// text of a Protobuf schema is either a .proto file or a FileDescriptorProto in base64.
func Parse(t Type, text string, references []Reference) (*Schema, error) {
	if t == "" {
		t = Avro
	}
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("%w: it has %d bytes, and the most is %d", ErrLimit, len(text), MaxBytes)
	}
	if !utf8.ValidString(text) {
		return nil, errors.New("the schema is not UTF-8 text")
	}
	s := &Schema{kind: t, text: strings.TrimPrefix(text, "\ufeff")}
	s.references = append(s.references, references...)
	if strings.TrimSpace(s.text) == "" {
		return nil, errors.New("the schema is empty")
	}
	err := s.checkReferences()
	if err == nil {
		err = s.admit(s.text)
	}
	if err != nil {
		return nil, err
	}
	switch t {
	case Avro:
		err = s.parseAvro()
	case Protobuf:
		err = s.parseProtobuf()
	case JSON:
		err = s.parseJSON()
	default:
		err = fmt.Errorf("unknown schema type %q: use AVRO, PROTOBUF or JSON", t)
	}
	if err != nil {
		return nil, shortError{err}
	}
	// The registry stores these forms, and must be able to parse them again.
	if size := max(len(s.canonical), len(s.normalized)); size > MaxBytes {
		return nil, fmt.Errorf("%w: its canonical form has %d bytes, and the most is %d", ErrLimit, size, MaxBytes)
	}
	for _, form := range []string{s.canonical, s.normalized} {
		if err := s.admit(form); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// admit counts the parts of one form of the schema, and checks them with those of the references.
func (s *Schema) admit(form string) error {
	parts, err := countParts(s.kind, form)
	if err != nil {
		return err
	}
	s.parts = max(s.parts, parts)
	for _, r := range s.allReferences() {
		parts += r.Schema.parts
	}
	return checkParts(parts)
}

// Parts returns how much of MaxParts the schema takes, without its references.
func (s *Schema) Parts() int { return s.parts }

// Type returns the schema's language.
func (s *Schema) Type() Type { return s.kind }

// Text returns the schema as it was given. What clients could not parse in that form, namely a
// Protobuf descriptor or Avro with comments, is returned in its canonical form.
func (s *Schema) Text() string { return s.text }

// Canonical returns a text that is equal for two schemas if they differ only in spelling, such as
// white space. Documentation, defaults and the order of properties are part of it.
func (s *Schema) Canonical() string { return s.canonical }

// Normalized is like Canonical, but also sorts whatever has no meaningful order.
func (s *Schema) Normalized() string { return s.normalized }

func (s *Schema) checkReferences() error {
	all := s.allReferences()
	if len(all) > MaxReferences {
		return fmt.Errorf("%w: it refers to more than %d schemas, directly or not", ErrLimit, MaxReferences)
	}
	total := len(s.text)
	for _, r := range all {
		if r.Schema.kind != s.kind {
			return fmt.Errorf("the reference %q is of type %s, but the schema is of type %s", r.Name, r.Schema.kind, s.kind)
		}
		total += len(r.Schema.text)
	}
	if total > MaxTotalBytes {
		return fmt.Errorf("%w: with its references it has %d bytes, and the most is %d", ErrLimit, total, MaxTotalBytes)
	}
	return nil
}

// allReferences returns the direct and indirect references, nearest first. As in Confluent's
// registry, a name stands for one schema, so only its first use counts.
func (s *Schema) allReferences() []Reference {
	var all []Reference
	seen := map[string]bool{}
	add := func(references []Reference) {
		for _, r := range references {
			if !seen[r.Name] {
				seen[r.Name] = true
				all = append(all, r)
			}
		}
	}
	add(s.references)
	for i := 0; i < len(all); i++ {
		add(all[i].Schema.references)
	}
	return all
}

func checkNameLength(name string) error {
	if len(name) > maxNameBytes {
		return fmt.Errorf("%w: %q has more than %d bytes", ErrLimit, shorten(name, 100), maxNameBytes)
	}
	return nil
}

// shortError bounds the message of an error, because libraries quote any amount of their input.
type shortError struct{ error }

func (e shortError) Error() string { return shorten(e.error.Error(), 1000) }
func (e shortError) Unwrap() error { return e.error }

// shorten leaves out the middle of a text that has more than limit bytes.
func shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit/2]+"…"+text[len(text)-limit/2:], "")
}
