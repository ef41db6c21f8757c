// Package schema converts between JSON and the Avro, Protobuf and JSON Schema data of Confluent's serializers. It gets
// schemas from files, and from any registry with Confluent's API. It leaves the parsing of schemas to package format.
//
// A key or value has this form:
//
//	| 0 | the schema's id, 4 bytes | Protobuf only: the message's position in its file | the data |
//
// A serializer may move all before the data into a header, and then name the schema by 1 and its GUID of 16 bytes.
//
// Neither direction changes a meaning. JSON that a schema cannot hold exactly is refused, and two different values
// never decode to the same JSON.
package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/broker/registry/format"
)

// Limits of one key or value, in both directions. A few bytes of data can stand for any number of values, so
// the size of a record bounds nothing.
const (
	maxBytes  = 64 << 20
	maxValues = 2_000_000
	// maxDepth is for JSON and Avro. Protobuf has a lower one.
	maxDepth = 1000
)

var (
	errTooLarge = fmt.Errorf("it has more than %d values, or more than %d MiB", maxValues, maxBytes>>20)
	errTooDeep  = fmt.Errorf("it is nested more than %d levels deep", maxDepth)
	errCutShort = errors.New("the data ends too early")
)

// budget counts what a conversion has made.
type budget struct{ values, bytes int }

func (b *budget) spend(values, bytes int) error {
	b.values += values
	b.bytes += bytes
	if b.values > maxValues || b.bytes > maxBytes {
		return errTooLarge
	}
	return nil
}

// style is a form of decoded JSON.
type style int

const (
	// forPeople encodes to the same value again.
	forPeople style = iota
	// forRules is for comparing the bytes of records, also across formats. A record's JSON ends with its type, as in
	// {"id":3,"@type":"shop.Order"}. Avro's fields are sorted, and its bytes and dates look like those of Protobuf.
	forRules
)

// codec is a parsed schema. Its data is what follows the schema's id.
type codec interface {
	// encode returns Protobuf's position apart from the data. message is that of JSON that names none.
	encode(text []byte, message string) (position, data []byte, _ error)
	decode(data []byte, _ style) (text []byte, _ error)
	// takes reports whether a whole value can be an "object", an "array" or a "number".
	takes(form string) bool
}

func newCodec(s *format.Schema) (codec, error) {
	switch s.Type() {
	case format.Protobuf:
		return newProtobufCodec(s.Protobuf()), nil
	case format.JSON:
		return &jsonCodec{source: s}, nil
	}
	parsed, err := s.Avro()
	if err != nil {
		return nil, err
	}
	return newAvroCodec(parsed), nil
}

// Encoder writes the keys or values of one schema. Only one goroutine may use it.
type Encoder struct {
	// Format is "Avro", "Protobuf" or "JSON".
	Format  string
	id      ID
	codec   codec
	message string
}

func newEncoder(id ID, c codec, message string) (*Encoder, error) {
	e := &Encoder{Format: "Avro", id: id, codec: c, message: message}
	switch c := c.(type) {
	case *protobufCodec:
		e.Format = "Protobuf"
		_, err := c.message(message)
		return e, err
	case *jsonCodec:
		e.Format = "JSON"
		if err := c.compile(); err != nil {
			return nil, err
		}
	}
	if message != "" {
		return nil, fmt.Errorf("#%.80s chooses a message of Protobuf, but the schema is %s", message, e.Format)
	}
	return e, nil
}

// Encode is EncodeText with the prefix before the data. Nil stays nil, because a tombstone has no schema. A nil
// Encoder changes nothing.
func (e *Encoder) Encode(text []byte) ([]byte, error) {
	if e == nil || text == nil {
		return text, nil
	}
	prefix, data, err := e.EncodeText(text)
	return append(prefix, data...), err
}

// EncodeText is EncodeJSON, except that a string needs no quotes.
func (e *Encoder) EncodeText(text []byte) (prefix, data []byte, err error) {
	prefix, data, err = e.EncodeJSON(text)
	if err != nil && utf8.Valid(text) && e.mayBeString(text) {
		if prefix, data, noString := e.EncodeJSON(quote(string(text))); noString == nil {
			return prefix, data, nil
		}
	}
	return prefix, data, err
}

// EncodeJSON returns the data apart from its prefix, which a record may have in a header.
func (e *Encoder) EncodeJSON(text []byte) (prefix, data []byte, _ error) {
	if !utf8.Valid(text) {
		return nil, nil, errors.New("it is not UTF-8")
	}
	position, data, err := e.codec.encode(text, e.message)
	if err != nil {
		return nil, nil, errors.New(printable(err.Error())) // a namespace may have any character
	}
	return slices.Concat([]byte(e.id.prefix), position), data, nil
}

// mayBeString reports whether a text that does not fit as JSON may be meant as a string without quotes. A wrong
// object or number must not become a string, only because the schema allows those too.
func (e *Encoder) mayBeString(text []byte) bool {
	text = bytes.TrimSpace(text)
	switch {
	case bytes.HasPrefix(text, []byte("{")):
		return !e.codec.takes("object")
	case bytes.HasPrefix(text, []byte("[")):
		return !e.codec.takes("array")
	case bytes.HasPrefix(text, []byte(`"`)):
		return !json.Valid(text)
	case json.Valid(text) && number.Match(text):
		return !e.codec.takes("number")
	}
	return true
}

// Decode returns a result of Encode as JSON, but a string without its quotes.
func (e *Encoder) Decode(data []byte) []byte {
	text, err := e.codec.decode(data[len(e.id.prefix):], forPeople)
	if err != nil {
		return data
	}
	return unquoted(text)
}

// typeField is the member of a JSON object that names its record's or message's type.
const typeField = "@type"

// withType names the type of a JSON object. The name comes last, so that an excerpt shows the fields.
func withType(object []byte, name string) []byte {
	fields := bytes.TrimSuffix(object, []byte("}"))
	if len(fields) > len("{") {
		fields = append(fields, ',')
	}
	return fmt.Appendf(fields, "%q:%s}", typeField, quote(name))
}

// fieldError is an error in a part of a value.
type fieldError struct {
	// path has the innermost name first.
	path  []string
	cause error
}

func within(name string, err error) error {
	inner, nested := err.(*fieldError)
	if !nested {
		inner = &fieldError{cause: err}
	}
	inner.path = append(inner.path, fmt.Sprintf("%.100s", name))
	return inner
}

func (e *fieldError) Error() string {
	path := slices.Clone(e.path)
	slices.Reverse(path)
	return fmt.Sprintf("field %.100q: %v", strings.Join(path, "."), e.cause)
}

// shortened makes a text that others have written fit for an error.
func shortened(text string) string { return printable(fmt.Sprintf("%.500s", text)) }
