package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
)

// parseJSON returns a tree of nil, bool, json.Number, string, []any and map[string]any. It refuses what
// encoding/json would silently change: a key that an object has twice, and half of a surrogate pair.
func parseJSON(text []byte) (any, error) {
	if len(text) > maxBytes {
		return nil, errTooLarge
	}
	if !json.Valid(text) {
		return nil, fmt.Errorf("%.40q is no JSON: %w", text, json.Unmarshal(text, new(json.RawMessage)))
	}
	if half := loneSurrogate(text); half != nil {
		return nil, fmt.Errorf("%s is half of a character", half)
	}
	p := jsonParser{tokens: json.NewDecoder(bytes.NewReader(text))}
	p.tokens.UseNumber()
	return p.value(0)
}

// loneSurrogate returns the first escape of valid JSON that is a surrogate without its partner, or nil.
func loneSurrogate(text []byte) []byte {
	const length = len(`\ud83d`)
	codeAt := func(at int) rune {
		if !bytes.HasPrefix(text[at:], []byte(`\u`)) {
			return 0
		}
		code, _ := strconv.ParseUint(string(text[at+2:at+length]), 16, 16) // the text is valid
		return rune(code)
	}
	for at := 0; at < len(text); at++ {
		switch {
		case text[at] != '\\':
		case !utf16.IsSurrogate(codeAt(at)):
			at++ // this may be a second backslash
		case utf16.DecodeRune(codeAt(at), codeAt(at+length)) == unicode.ReplacementChar:
			return text[at : at+length]
		default:
			at += length + 1
		}
	}
	return nil
}

type jsonParser struct {
	tokens *json.Decoder
	budget
}

func (p *jsonParser) value(depth int) (any, error) {
	if depth > maxDepth {
		return nil, errTooDeep
	}
	if err := p.spend(1, 0); err != nil {
		return nil, err
	}
	token, err := p.tokens.Token()
	switch token {
	case json.Delim('['):
		return p.array(depth)
	case json.Delim('{'):
		return p.object(depth)
	}
	if n, isNumber := token.(json.Number); isNumber && !isShortNumber(string(n)) {
		return nil, fmt.Errorf("the number %.40s has more than %d characters, or an exponent beyond 999", n, maxNumberBytes)
	}
	return token, err
}

func (p *jsonParser) array(depth int) (any, error) {
	items := []any{}
	for p.tokens.More() {
		item, err := p.value(depth + 1)
		if err != nil {
			return nil, within(strconv.Itoa(len(items)), err)
		}
		items = append(items, item)
	}
	_, err := p.tokens.Token()
	return items, err
}

func (p *jsonParser) object(depth int) (any, error) {
	object := map[string]any{}
	for p.tokens.More() {
		token, _ := p.tokens.Token() // the text is valid
		key := token.(string)
		if _, twice := object[key]; twice {
			return nil, fmt.Errorf("the field %.40q is given twice", key)
		}
		value, err := p.value(depth + 1)
		if err != nil {
			return nil, within(key, err)
		}
		object[key] = value
	}
	_, err := p.tokens.Token()
	return object, err
}

// quote returns a text of valid UTF-8 as JSON.
func quote(text string) []byte {
	var quoted bytes.Buffer
	encoder := json.NewEncoder(&quoted)
	encoder.SetEscapeHTML(false) // "R&D" must equal the same text in Protobuf or plain JSON
	_ = encoder.Encode(text)     // a string always has a JSON form
	return bytes.TrimSuffix(quoted.Bytes(), []byte("\n"))
}

// unquoted returns the contents of a JSON string, and any other JSON as it is.
func unquoted(text []byte) []byte {
	var plain string
	if bytes.HasPrefix(text, []byte(`"`)) && json.Unmarshal(text, &plain) == nil {
		return []byte(plain)
	}
	return text
}

// printable escapes the characters that a terminal would obey, or that would turn a line around. JSON without
// spaces between its tokens keeps its meaning.
func printable(text string) string {
	var escaped strings.Builder
	for _, r := range text {
		if unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			fmt.Fprintf(&escaped, `\u%04x`, r)
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.String()
}

// describe names a part of such a tree in an error.
func describe(value any) string {
	switch v := value.(type) {
	case nil:
		return "null"
	case string:
		return fmt.Sprintf("%.40q", v)
	case []any:
		return "an array"
	case map[string]any:
		return "an object"
	}
	return fmt.Sprintf("%.40s", fmt.Sprint(value))
}

var number = regexp.MustCompile(`^[-+]?\d+(\.\d+)?([eE][-+]?\d+)?$`)

// maxNumberBytes has room for a decimal of 1,000 digits.
const maxNumberBytes = 1100

// isShortNumber limits the digits and the exponent, because exact arithmetic takes as long as a number is large.
func isShortNumber(text string) bool {
	_, exponent, _ := strings.Cut(strings.ToLower(text), "e")
	return len(text) <= maxNumberBytes && len(strings.TrimLeft(exponent, "+-0")) <= len("999")
}

// parseNumber returns nil unless a value is a number, with or without quotes.
func parseNumber(value any) *big.Rat {
	var text string
	switch v := value.(type) {
	case json.Number:
		text = string(v)
	case string:
		text = v
	}
	if !isShortNumber(text) || !number.MatchString(text) {
		return nil
	}
	exact, _ := new(big.Rat).SetString(text) // it reads "010" as ten, too
	return exact
}

// nearestFloat returns a number as a float of 32 or 64 bits, if that keeps all its written digits.
func nearestFloat(text string, bits int) (float64, error) {
	written := parseNumber(text)
	nearest, err := strconv.ParseFloat(text, bits)
	if written == nil || err != nil {
		return 0, fmt.Errorf("%.40s is beyond the range of a float of %d bits", text, bits)
	}
	mantissa, _, _ := strings.Cut(strings.ToLower(text), "e")
	digits := len(strings.Trim(strings.Replace(mantissa, ".", "", 1), "+-0"))
	shortest := strconv.FormatFloat(nearest, 'g', -1, bits)
	// Other programs print the same float with more digits than it needs.
	for _, printed := range []string{shortest, strconv.FormatFloat(nearest, 'g', max(digits, 1), 64)} {
		if parseNumber(printed).Cmp(written) == 0 {
			return nearest, nil
		}
	}
	return 0, fmt.Errorf("%.40s has more digits than a float of %d bits holds; the nearest is %s", text, bits, shortest)
}
