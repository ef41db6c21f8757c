package recordtext

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/histories/textfile"
)

// Schemas has the ids of the schemas of a record's key and value, each a number or a GUID. A part with an id holds the
// JSON that it decodes to. The id of any other part is "".
type Schemas struct{ Key, Value string }

// DecodedView is a View whose key or value may be any JSON. Its own fields hide those of the View.
type DecodedView struct {
	View
	Key         json.RawMessage `json:"key"`
	KeySchema   json.RawMessage `json:"key_schema_id,omitempty"`
	Value       json.RawMessage `json:"value"`
	ValueSchema json.RawMessage `json:"value_schema_id,omitempty"`
}

// DecodedViewOf returns the JSON form of a record with decoded parts.
func DecodedViewOf(r client.GroupRecord, s Schemas) DecodedView {
	v := DecodedView{View: ViewOf(r)}
	v.Key, v.KeySchema = partView(v.View.Key, s.Key)
	v.Value, v.ValueSchema = partView(v.View.Value, s.Value)
	return v
}

func partView(text *string, id string) (part, schema json.RawMessage) {
	switch {
	case id == "":
		part, _ = json.Marshal(text) // a string always has a JSON form
		return part, nil
	case strings.Contains(id, "-"):
		return json.RawMessage(*text), fmt.Appendf(nil, "%q", id)
	}
	return json.RawMessage(*text), json.RawMessage(id)
}

// ParseDecoded is ParseJSON for a line whose key or value may be any JSON. That holds for a part if the line has the
// id of its schema, or if the caller says so. A null without an id is no JSON, but a missing key or a tombstone.
func ParseDecoded(line []byte, keyIsJSON, valueIsJSON bool) (r client.Record, s Schemas, err error) {
	var v DecodedView
	if keyIsJSON || valueIsJSON || bytes.Contains(line, []byte(`_schema_id"`)) {
		// The parts keep their numbers as they are written. Errors come from the second reading.
		_ = json.Unmarshal(line, &v)
		s = Schemas{idOf(v.KeySchema), idOf(v.ValueSchema)}
	}
	if !keyIsJSON && !valueIsJSON && s == (Schemas{}) {
		r, err = ParseJSON(line)
		return r, s, err
	}
	if err := textfile.Check(line); err != nil {
		return r, s, err
	}
	var rest DecodedView
	if err := json.Unmarshal(textfile.WholeNumbers(line), &rest); err != nil {
		return r, s, fmt.Errorf("it is no record in JSON, one object a line: %w", err)
	}
	if v.Value == nil && rest.ValueBase64 == nil {
		return r, s, errors.New(`"value" is missing; a record without one has null there`)
	}
	r = rest.record()
	if r.Key, err = partOf("key", v.Key, rest.KeyBase64, keyIsJSON, s.Key); err != nil {
		return r, s, err
	}
	r.Value, err = partOf("value", v.Value, rest.ValueBase64, valueIsJSON, s.Value)
	return r, s, err
}

func idOf(field json.RawMessage) string {
	if string(field) == "null" {
		return ""
	}
	return strings.Trim(string(field), `"`)
}

func partOf(name string, field json.RawMessage, inBase64 []byte, isJSON bool, id string) ([]byte, error) {
	switch {
	case !isJSON && id == "":
		var text *string
		if field != nil && json.Unmarshal(field, &text) != nil {
			return nil, fmt.Errorf("the %s has no schema, so it must be a string or null", name)
		}
		return bytesOf(text, inBase64), nil
	case inBase64 != nil:
		return nil, fmt.Errorf("%s_base64 cannot be encoded with a schema; give the %s as JSON", name, name)
	case id == "" && string(field) == "null":
		return nil, nil
	}
	return field, nil
}
