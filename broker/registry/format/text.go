package format

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// scan checks the nesting of JSON or Protobuf text before a recursive parser sees it. It returns the
// text with spaces in place of its comments, and the number of its parts. A part is a word, a number,
// a string that is not a key, an opening bracket, or an empty statement.
func scan(text string) (string, int, error) {
	bare := []byte(text)
	var depth, parts, dots, comments int
	last := byte(';') // the last byte outside of white space and comments
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch c {
		case ' ', '\t', '\r', '\n', '\f', '\v':
			continue
		case '{', '[', '<':
			parts++
			depth++
			if depth > MaxDepth {
				return "", 0, fmt.Errorf("%w: it is nested more than %d levels deep", ErrLimit, MaxDepth)
			}
		case '}', ']', '>':
			depth = max(depth-1, 0)
		case ':':
			if last == '"' {
				parts-- // a key and its value are one part
			}
		case ';':
			if strings.IndexByte(";{}", last) >= 0 {
				parts++
			}
		case '"', '\'':
			parts++
			for i++; i < len(text) && text[i] != c && text[i] != '\n'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case '/':
			length := commentLength(text[i:])
			copy(bare[i:], strings.Repeat(" ", length))
			i += max(length-1, 0)
			comments++
			continue
		default:
			if inWord(c) && (i == 0 || !inWord(text[i-1])) {
				parts++
			}
			if c == '.' {
				dots++
			}
		}
		last = c
	}
	return string(bare), parts + dots/dotsPerPart + comments/commentsPerPart, nil
}

// inWord reports whether a byte can be in a full name or a number.
func inWord(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '_' || c == '.'
}

// commentLength returns the length of the comment with which a text begins, or 0.
func commentLength(text string) int {
	var end string
	switch {
	case strings.HasPrefix(text, "//"):
		end = "\n"
	case strings.HasPrefix(text, "/*"):
		end = "*/"
	default:
		return 0
	}
	_, rest, _ := strings.Cut(text[2:], end)
	return len(text) - len(rest)
}

// object is a JSON object that remembers the order of its keys, which is part of a schema's identity.
// Its values are nil, bool, json.Number, string, []any and *object.
type object struct {
	keys   []string
	values map[string]any
}

func newObject() *object { return &object{values: map[string]any{}} }

func (o *object) set(key string, value any) {
	if !o.has(key) {
		o.keys = append(o.keys, key)
	}
	o.values[key] = value
}

func (o *object) has(key string) bool {
	_, ok := o.values[key]
	return ok
}

// text returns the value of a key if that is a string, and otherwise "".
func (o *object) text(key string) string {
	text, _ := o.values[key].(string)
	return text
}

// readJSON parses one JSON value. It also reports whether the text has comments.
func readJSON(text string) (value any, commented bool, err error) {
	bare, _, err := scan(text)
	if err != nil {
		return nil, false, err
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(bare), new(json.RawMessage))); ok {
		line := 1 + strings.Count(text[:syntax.Offset], "\n")
		return nil, false, fmt.Errorf("the schema is not JSON: line %d: %w", line, syntax)
	}
	decoder := json.NewDecoder(strings.NewReader(bare))
	decoder.UseNumber()
	value, err = readValue(decoder)
	return value, bare != text, err
}

func readValue(decoder *json.Decoder) (any, error) {
	token, err := decoder.Token()
	if _, nested := token.(json.Delim); !nested {
		return token, err
	}
	items := []any{}
	for decoder.More() {
		item, err := readValue(decoder)
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	if _, err := decoder.Token(); err != nil || token == json.Delim('[') {
		return items, err
	}
	o := newObject()
	for pair := range slices.Chunk(items, 2) {
		o.set(pair[0].(string), pair[1])
	}
	return o, nil
}

// writeJSON returns a value as JSON without white space, and with sorted keys if asked.
func writeJSON(value any, sorted bool) string {
	return writeJSONWith(value, sorted, json.Number.String)
}

func writeJSONWith(value any, sorted bool, spell func(json.Number) string) string {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	var write func(any)
	write = func(value any) {
		switch value := value.(type) {
		case *object:
			keys := value.keys
			if sorted {
				keys = slices.Sorted(maps.Keys(value.values))
			}
			out.WriteByte('{')
			for i, key := range keys {
				if i > 0 {
					out.WriteByte(',')
				}
				write(key)
				out.WriteByte(':')
				write(value.values[key])
			}
			out.WriteByte('}')
		case []any:
			out.WriteByte('[')
			for i, item := range value {
				if i > 0 {
					out.WriteByte(',')
				}
				write(item)
			}
			out.WriteByte(']')
		case json.Number:
			out.WriteString(spell(value))
		default:
			_ = encoder.Encode(value)   // what was read as JSON can be written
			out.Truncate(out.Len() - 1) // the encoder's newline
		}
	}
	write(value)
	return out.String()
}
