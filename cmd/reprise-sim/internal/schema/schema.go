// Package schema gives each run of 'reprise-sim exec' a schema registry with Confluent's API, and converts
// between JSON and the Avro and Protobuf of Confluent's serializers. It never checks whether two versions
// of a schema are compatible.
//
// A key or value has this form:
//
//	| 0 | the schema's id, 4 bytes | Protobuf only: the message's position in its file | the data |
//
// A serializer may move all before the data into a header, and then name the schema by 1 and its GUID of 16 bytes.
//
// Neither direction changes a meaning. JSON that a schema cannot hold exactly is refused, and two different values
// never decode to the same JSON. So a record's JSON ends with its type, as in {"id":3,"@type":"shop.Order"}.
package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
)

// codec is a parsed schema. Its data is what follows the schema's id.
type codec interface {
	// decode returns the same JSON for equal values, however they were encoded.
	decode(data []byte) (text []byte, _ error)
	// layout is the same for two spellings of a schema.
	layout() string
}

var header sr.ConfluentHeader

var errOtherSchema = errors.New("the data was not written with this schema")

// Catalog has the schemas that are registered at the start of each run.
type Catalog struct {
	read func(path string) ([]byte, error)
	// numbering assigns the ids and versions.
	numbering *srfake.Registry
	// entries is in dependency order, because a schema can only refer to registered schemas.
	entries []entry
}

type entry struct {
	sr.SubjectSchema
	layout string
}

// NewCatalog returns an empty catalog that gets its files from read.
func NewCatalog(read func(path string) ([]byte, error)) *Catalog {
	return &Catalog{read: read, numbering: srfake.NewRegistry()}
}

// Add registers a file under a subject. The file is NAME.avsc, NAME.proto or NAME.proto#MESSAGE.
func (c *Catalog) Add(subject, file string) (*Encoder, error) {
	if path, message, found := strings.Cut(file, ".proto#"); found {
		return c.addProtobuf(subject, path+".proto", message)
	}
	switch strings.ToLower(filepath.Ext(file)) {
	case ".proto":
		return c.addProtobuf(subject, file, "")
	case ".avsc":
		return c.addAvro(subject, file)
	}
	return nil, errors.New("give an Avro schema as NAME.avsc, or a Protobuf schema as NAME.proto or NAME.proto#MESSAGE")
}

func (c *Catalog) register(subject string, s sr.Schema, parsed codec) (entry, error) {
	id, version, err := c.numbering.RegisterSchema(subject, s)
	if err != nil {
		return entry{}, fmt.Errorf("subject %q: %w", subject, err)
	}
	added := entry{sr.SubjectSchema{Subject: subject, Version: version, ID: id, Schema: s}, parsed.layout()}
	if !slices.ContainsFunc(c.entries, func(e entry) bool { return e.Subject == subject && e.ID == id }) {
		c.entries = append(c.entries, added)
	}
	return added, nil
}

// find returns a schema with a layout. It prefers that of the subject.
func (c *Catalog) find(subject, layout string) (s sr.Schema, found bool) {
	for _, e := range c.entries {
		if e.layout == layout && (!found || e.Subject == subject) {
			s, found = e.Schema, true
		}
	}
	return s, found
}

// Encoder writes the keys or values of one schema.
type Encoder struct {
	// Format is "Avro" or "Protobuf".
	Format string
	codec  codec
	id     int
	encode func(text []byte) ([]byte, error)
	// takesObjects: a JSON object is never meant as a string.
	takesObjects bool
	// usualType is that of a value that names none.
	usualType string
}

// Encode converts JSON. A string needs no quotes. Nil stays nil, because a tombstone has no schema. A nil
// Encoder changes nothing.
func (e *Encoder) Encode(text []byte) ([]byte, error) {
	if e == nil || text == nil {
		return text, nil
	}
	data, err := e.encodeValueOrString(text)
	if err != nil {
		return nil, err
	}
	prefix, err := header.AppendEncode(nil, e.id, nil)
	return append(prefix, data...), err
}

func (e *Encoder) encodeValueOrString(text []byte) ([]byte, error) {
	if !utf8.Valid(text) {
		return nil, errors.New("it is not UTF-8")
	}
	data, err := e.encode(text)
	isObject := bytes.HasPrefix(bytes.TrimSpace(text), []byte("{"))
	if err == nil || isObject && e.takesObjects {
		return data, err
	}
	quoted, _ := json.Marshal(string(text)) // a string always has a JSON form
	if data, noString := e.encode(quoted); noString == nil {
		return data, nil
	}
	return nil, err
}

// Decode returns a result of Encode as a feed would have it. So it names a type only if the feed has chosen that.
func (e *Encoder) Decode(data []byte) []byte {
	_, rest, _ := header.DecodeID(data) // Encode has written it
	text, ok := decode(e.codec, rest)
	if !ok {
		return data
	}
	if fields, usual := bytes.CutSuffix(text, fmt.Appendf(nil, ",%q:%q}", typeField, e.usualType)); usual {
		return append(fields, '}')
	}
	return text
}

func decode(c codec, data []byte) (text []byte, ok bool) {
	text, err := c.decode(data)
	if err != nil {
		return nil, false
	}
	var plain string
	if bytes.HasPrefix(text, []byte(`"`)) && json.Unmarshal(text, &plain) == nil {
		return []byte(plain), true
	}
	return text, true
}

// typeField is the member of a JSON object that names its record's or message's type.
const typeField = "@type"

// withType names the type of a JSON object. The name comes last, so that an excerpt shows the fields.
func withType(object []byte, name string) []byte {
	fields := bytes.TrimSuffix(object, []byte("}"))
	if len(fields) > len("{") {
		fields = append(fields, ',')
	}
	return fmt.Appendf(fields, "%q:%q}", typeField, name)
}
