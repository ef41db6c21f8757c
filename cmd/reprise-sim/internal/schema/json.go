package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

// parseJSON returns a tree of nil, bool, json.Number, string, []any and map[string]any. It refuses what
// encoding/json would silently change: a key that an object has twice, and half of a surrogate pair.
func parseJSON(text []byte) (any, error) {
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil { // this also limits the depth
		return nil, fmt.Errorf("%.40q is no JSON: %w", text, err)
	}
	for _, escape := range escapes.FindAllSubmatch(text, -1) {
		if escape[1] != nil {
			return nil, fmt.Errorf("%s is half of a character", escape[0])
		}
	}
	tokens := json.NewDecoder(bytes.NewReader(text))
	tokens.UseNumber()
	return nextValue(tokens)
}

// escapes matches each escape of a JSON string. The group is a surrogate without its partner.
var escapes = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)|\\.`)

func nextValue(tokens *json.Decoder) (any, error) {
	token, err := tokens.Token()
	if err != nil || token != json.Delim('[') && token != json.Delim('{') {
		return token, err
	}
	items := []any{}
	for tokens.More() {
		item, err := nextValue(tokens)
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	if _, err := tokens.Token(); err != nil || token == json.Delim('[') {
		return items, err
	}
	object := map[string]any{}
	for i := 0; i < len(items); i += 2 {
		key := items[i].(string) // the text is valid
		if _, twice := object[key]; twice {
			return nil, fmt.Errorf("the field %.40q is given twice", key)
		}
		object[key] = items[i+1]
	}
	return object, nil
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

// number limits the digits and the exponent, because exact arithmetic takes as long as a number is large.
var number = regexp.MustCompile(`^[-+]?\d{1,400}(\.\d{1,400})?([eE][-+]?\d{1,3})?$`)

// parseNumber returns nil unless a value is a number, with or without quotes.
func parseNumber(value any) *big.Rat {
	var text string
	switch v := value.(type) {
	case json.Number:
		text = string(v)
	case string:
		text = v
	}
	if !number.MatchString(text) {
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
