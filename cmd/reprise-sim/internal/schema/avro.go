package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
)

type avroCodec struct{ schema *avro.Schema }

// parseAvro parses a schema that may use the named types of others, which come in any order.
func parseAvro(text string, others []string) (*avroCodec, error) {
	var known avro.SchemaCache
	for {
		s, err := known.Parse(text)
		if err == nil {
			return &avroCodec{s}, nil
		}
		before := len(others)
		others = slices.DeleteFunc(others, func(other string) bool {
			_, err := known.Parse(other)
			return err == nil
		})
		if len(others) == before {
			return nil, err
		}
	}
}

func (c *Catalog) addAvro(subject, path string) (*Encoder, error) {
	text, err := c.read(path)
	if err != nil {
		return nil, err
	}
	parsed, err := parseAvro(string(text), c.avroBeside(path))
	if err != nil {
		return nil, err
	}
	e, err := c.register(subject, sr.Schema{Schema: parsed.schema.String()}, parsed)
	return &Encoder{Format: "Avro", codec: parsed, id: e.ID, encode: parsed.encode}, err
}

// avroBeside returns the other schemas in a file's folder. One that cannot be read shows as an unknown type.
func (c *Catalog) avroBeside(path string) (texts []string) {
	files, _ := os.ReadDir(filepath.Dir(path))
	for _, f := range files {
		if filepath.Ext(f.Name()) == ".avsc" && f.Name() != filepath.Base(path) {
			text, _ := c.read(filepath.Join(filepath.Dir(path), f.Name()))
			texts = append(texts, string(text))
		}
	}
	return texts
}

func (a *avroCodec) layout() string { return string(a.schema.Canonical()) }

func (a *avroCodec) encode(text []byte) ([]byte, error) {
	var value any
	if err := a.schema.DecodeJSON(text, &value, avro.TaggedUnions(), avro.RejectUnknownKeys()); err != nil {
		return nil, err
	}
	return a.schema.Encode(value)
}

func (a *avroCodec) decode(data []byte) ([]byte, error) {
	var value any
	if rest, err := a.schema.Decode(data, &value); err != nil || len(rest) > 0 {
		return nil, errOtherSchema
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // "R&D" must equal the same text in Protobuf or plain JSON
	err := encoder.Encode(readable(value))
	return bytes.TrimSpace(text.Bytes()), err
}

// readable prepares a value for encoding/json. Avro's own JSON would have decimals as bytes, and the keys
// of a map in random order.
func readable(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for name := range v {
			v[name] = readable(v[name])
		}
	case []any:
		for i := range v {
			v[i] = readable(v[i])
		}
	case *big.Rat:
		digits, _ := v.FloatPrec()
		return json.Number(v.FloatString(digits))
	case time.Time:
		return v.Format(time.RFC3339Nano) // its MarshalJSON refuses years beyond 9999
	case float32, float64:
		if text := fmt.Sprint(v); !json.Valid([]byte(text)) {
			return text // NaN or infinite
		}
	}
	return value
}
