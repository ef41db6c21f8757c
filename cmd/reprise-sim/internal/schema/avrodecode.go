package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/avro"
)

func (a *avroCodec) decode(data []byte) ([]byte, error) {
	var value any
	if rest, err := a.schema.Decode(data, &value, avro.TaggedUnions()); err != nil || len(rest) > 0 {
		return nil, errOtherSchema
	}
	// A whole record always names its type, because a topic's records can have different schemas.
	root := a.root
	if root.Type == "union" && value != nil {
		if branch, inner := a.untag(root, value); branch != nil && branch.Type == "record" {
			root = branch
			value = inner
		}
	}
	readable, err := a.readable(root, value)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // "R&D" must equal the same text in Protobuf or plain JSON
	if err := encoder.Encode(readable); err != nil {
		return nil, err
	}
	if root.Type == "record" {
		return withType(bytes.TrimSpace(text.Bytes()), nameOf(root)), nil
	}
	return bytes.TrimSpace(text.Bytes()), nil
}

// readable prepares a value for encoding/json. Avro's own JSON would have decimals as bytes, and the keys
// of a map in random order.
func (a *avroCodec) readable(n *avro.SchemaNode, value any) (_ any, err error) {
	n = a.resolve(n)
	if n.Type == "union" && value != nil {
		branch, inner := a.untag(n, value)
		if branch == nil {
			return nil, errOtherSchema
		}
		return a.readableBranch(n, branch, inner)
	}
	switch v := value.(type) {
	case map[string]any:
		return v, a.makeFieldsReadable(n, v)
	case []any:
		for i := 0; i < len(v) && err == nil; i++ {
			v[i], err = a.readable(n.Items, v[i])
		}
	case string:
		if !utf8.ValidString(v) { // JSON has one character for all such bytes
			return nil, errOtherSchema
		}
	case *big.Rat:
		digits, _ := v.FloatPrec()
		return json.Number(v.FloatString(digits)), nil
	case time.Time:
		return v.Format(time.RFC3339Nano), nil // its MarshalJSON refuses years beyond 9999
	case time.Duration:
		if v < 0 || v >= day {
			return v.String(), nil
		}
		return time.Time{}.Add(v).Format(timeOfDay), nil
	case [16]byte:
		return uuidText(v), nil
	case float32, float64:
		if text := fmt.Sprint(v); !json.Valid([]byte(text)) {
			return text, nil // NaN or infinite
		}
	}
	return value, err
}

// makeFieldsReadable is for a record or a map.
func (a *avroCodec) makeFieldsReadable(n *avro.SchemaNode, fields map[string]any) (err error) {
	if n.Type == "record" {
		for i := 0; i < len(n.Fields) && err == nil; i++ {
			f := &n.Fields[i]
			fields[f.Name], err = a.readable(&f.Type, fields[f.Name])
		}
		return err
	}
	for key, value := range fields {
		fields[key], err = a.readable(n.Values, value)
		if err != nil || !utf8.ValidString(key) {
			return errOtherSchema
		}
	}
	return nil
}

// untag returns the branch of a union that the library has tagged a value with, or nil, and the value.
func (a *avroCodec) untag(union *avro.SchemaNode, tagged any) (branch *avro.SchemaNode, value any) {
	tags, _ := tagged.(map[string]any)
	for i := range union.Branches {
		branch := a.resolve(&union.Branches[i])
		if value, found := tags[nameOf(branch)]; found {
			return branch, value
		}
	}
	return nil, nil
}

// readableBranch names the branch of a union wherever the JSON alone could stand for another one.
func (a *avroCodec) readableBranch(union, branch *avro.SchemaNode, value any) (any, error) {
	readable, err := a.readable(branch, value)
	alike := slices.DeleteFunc(a.branchesOf(union), func(other *avro.SchemaNode) bool { return formOf(other) != formOf(branch) })
	fields, _ := readable.(map[string]any)
	switch {
	case err != nil || len(alike) == 1:
	case branch.Type == "record":
		fields[typeField] = nameOf(branch) // the paths of the fields stay the same
	case branch != alike[0]:
		readable = map[string]any{nameOf(branch): readable}
	}
	return readable, err
}

func (a *avroCodec) branchesOf(union *avro.SchemaNode) (branches []*avro.SchemaNode) {
	for i := range union.Branches {
		branches = append(branches, a.resolve(&union.Branches[i]))
	}
	return branches
}

// formOf returns the kind of JSON that a type decodes to.
func formOf(n *avro.SchemaNode) string {
	logical := logicalTypeOf(n)
	switch {
	case logical == "decimal" || logical == "big-decimal":
		return "number"
	case logical == "duration" || n.Type == "record" || n.Type == "map":
		return "object"
	case logical != "" || n.Type == "enum" || n.Type == "bytes" || n.Type == "fixed":
		return "string"
	case n.Type == "int" || n.Type == "long" || n.Type == "float" || n.Type == "double":
		return "number"
	}
	return n.Type
}
