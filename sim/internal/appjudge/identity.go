package appjudge

import (
	"bytes"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
)

// of returns the identity of a record, if the record has that part.
func (by Identity) of(r *record) (_ string, found bool) {
	if by.learned != nil {
		return (*by.learned)(r)
	}
	var id []byte
	switch by.Part {
	case "key":
		id = r.Key
	case "value":
		id = r.Value
	case "header":
		id = r.Header(by.Name)
	case "field":
		id = field(r.Value, by.path())
	}
	if !by.typed && (by.Part == "key" || by.Part == "value") {
		id, _ = cutType(id)
	}
	return string(id), id != nil
}

// typeAtEnd matches the member with which the JSON of an Avro record or Protobuf message ends.
var typeAtEnd = regexp.MustCompile(`^"@type":"[^"]*"}$`)

// cutType separates the JSON of a decoded key or value from its type. It returns other data with the type "".
func cutType(data []byte) (fields []byte, typeName string) {
	at := bytes.LastIndex(data, []byte(`"@type":"`))
	if at < 0 || !typeAtEnd.Match(data[at:]) {
		return data, ""
	}
	return slices.Concat(bytes.TrimSuffix(data[:at], []byte(",")), []byte("}")), string(data[at:])
}

// keepsTypes reports whether some result has the type of an input, in the part that identifies both. Then a result
// of another type is no copy of its input. Otherwise the program converts records, and only their fields can match.
func (v *evidence) keepsTypes(rule Rule) bool {
	by := rule.By
	if by.learned != nil || by.Part != "key" && by.Part != "value" {
		return false
	}
	if len(rule.Inputs) == 0 {
		return true // results are compared only with each other
	}
	by.typed = true
	typesIn := func(topics []string) map[string]bool {
		types := map[string]bool{}
		for _, p := range v.partitions {
			if !slices.Contains(topics, p.Topic) {
				continue
			}
			for _, r := range v.Stored[p] {
				id, _ := by.of(r)
				_, name := cutType([]byte(id))
				types[name] = true
			}
		}
		return types
	}
	inputs := typesIn(rule.Inputs)
	delete(inputs, "")
	if len(inputs) == 0 {
		return false
	}
	return slices.ContainsFunc(slices.Sorted(maps.Keys(typesIn(rule.Outputs))), func(name string) bool { return inputs[name] })
}

// field returns a part of a JSON value in a form that ignores spaces, escapes and the order of keys, or
// nil. The string "7" equals the number 7.
func field(data []byte, path []string) []byte {
	const schemaPrefix = 5 // a schema registry's serializer begins with a zero and the schema's id
	if len(data) > schemaPrefix && data[0] == 0 {
		data = data[schemaPrefix:]
	}
	var value any
	decoder := json.NewDecoder(bytes.NewReader(data))
	if decoder.UseNumber(); decoder.Decode(&value) != nil {
		return nil
	}
	for _, step := range path {
		object, _ := value.(map[string]any)
		list, _ := value.([]any)
		value = object[step]
		if i, err := strconv.Atoi(step); err == nil && i >= 0 && i < len(list) {
			value = list[i]
		}
	}
	switch value := value.(type) {
	case nil:
		return nil
	case string:
		return []byte(value)
	}
	text, _ := json.Marshal(value) // it was decoded from JSON
	return text
}
