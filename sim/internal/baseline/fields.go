package baseline

import (
	"bytes"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Field is a part of a record that is compared or left out as a whole. Its name is "key" or "value", followed by a
// path into JSON, as in "value.items.*.price", or by the number of a word in a text, as in "value.3".
type Field struct{ Name, Text string }

// What lies deeper in JSON, or later in a text, is one field.
const maxDepth, maxWords = 8, 64

// Fields splits a record. A nil key or value has no field.
func Fields(key, value []byte) []Field { return split(split(nil, "key", key), "value", value) }

var separator = regexp.MustCompile(`[\s,;|]`)

func split(fields []Field, name string, data []byte) []Field {
	const schemaPrefix = 5 // a schema registry's serializer begins with a zero and the schema's id
	switch {
	case data == nil:
		return fields
	case json.Valid(data):
		return splitJSON(fields, name, bytes.TrimSpace(data), maxDepth)
	case len(data) > schemaPrefix && data[0] == 0 && data[schemaPrefix] == '{' && json.Valid(data[schemaPrefix:]):
		return splitJSON(fields, name, data[schemaPrefix:], maxDepth)
	case !isText(data) || !separator.Match(data):
		return append(fields, Field{name, string(Readable(data))})
	}
	for i, word := range separator.Split(string(data), maxWords) {
		fields = append(fields, Field{name + "." + strconv.Itoa(i+1), rounded(word)})
	}
	return fields
}

func splitJSON(fields []Field, name string, data []byte, depth int) []Field {
	var (
		object map[string]json.RawMessage
		list   []json.RawMessage
		text   string
	)
	switch {
	case depth > 0 && data[0] == '{' && json.Unmarshal(data, &object) == nil && len(object) > 0:
		for _, key := range slices.Sorted(maps.Keys(object)) {
			fields = splitJSON(fields, name+"."+key, object[key], depth-1)
		}
		return fields
	case depth > 0 && data[0] == '[' && json.Unmarshal(data, &list) == nil && len(list) > 0:
		for _, element := range list {
			fields = splitJSON(fields, name+".*", element, depth-1)
		}
		return fields
	case data[0] == '"' && json.Unmarshal(data, &text) == nil:
		return append(fields, Field{name, text})
	}
	return append(fields, Field{name, rounded(string(data))})
}

func isText(data []byte) bool {
	return utf8.Valid(data) && !bytes.ContainsFunc(data, func(c rune) bool { return unicode.IsControl(c) && !unicode.IsSpace(c) })
}

// isWithin reports whether a field's name is a path, or lies below it. The path may lack "value.".
func isWithin(name, path string) bool {
	return strings.HasPrefix(name+".", path+".") || strings.HasPrefix(name+".", "value."+path+".")
}
