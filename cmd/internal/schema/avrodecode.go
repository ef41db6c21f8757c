package schema

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/avro"
)

func (a *avroCodec) decode(data []byte, s style) ([]byte, error) {
	r := avroReader{avroCodec: a, data: data, style: s}
	root := a.root
	if root.Type == "union" && s == forRules {
		// A whole record always names its type, because a topic's records can have different schemas.
		if branch, err := r.branch(a.unions[root]); err == nil && branch.Type == "record" {
			root = branch
		} else {
			r.data = data
		}
	}
	value, err := r.read(root, 0)
	if err != nil {
		return nil, err
	}
	if len(r.data) > 0 {
		return nil, fmt.Errorf("%d bytes follow the end of the value", len(r.data))
	}
	text := value.appendJSON(nil)
	if root.Type == "record" && s == forRules {
		return withType(text, nameOf(root)), nil
	}
	return text, nil
}

// decoded is a JSON value whose objects keep their order.
type decoded struct {
	// key is its name in an object.
	key string
	// text is the JSON of a scalar, or else "{}" or "[]", which go around the parts.
	text  string
	parts []decoded
}

func (d *decoded) appendJSON(to []byte) []byte {
	if len(d.parts) == 0 {
		return append(to, d.text...)
	}
	to = append(to, d.text[0])
	for i := range d.parts {
		if i > 0 {
			to = append(to, ',')
		}
		if d.text == "{}" {
			to = append(append(to, quote(d.parts[i].key)...), ':')
		}
		to = d.parts[i].appendJSON(to)
	}
	return append(to, d.text[1])
}

func byKey(a, b decoded) int { return strings.Compare(a.key, b.key) }

// avroReader takes values from the front of its data.
type avroReader struct {
	*avroCodec
	data  []byte
	style style
	budget
}

func (r *avroReader) read(n *avro.SchemaNode, depth int) (decoded, error) {
	if depth > maxDepth {
		return decoded{}, errTooDeep
	}
	n = r.resolve(n)
	if n.Type == "union" {
		return r.union(r.unions[n], depth)
	}
	if err := r.spend(1, 0); err != nil {
		return decoded{}, err
	}
	switch n.Type {
	case "record":
		return r.record(n, depth)
	case "array":
		items, err := r.blocks(n, depth)
		return decoded{text: "[]", parts: items}, err
	case "map":
		entries, err := r.blocks(n, depth)
		// Equal maps must give the same JSON. Of two entries with one key, Avro's readers keep the last.
		slices.Reverse(entries)
		slices.SortStableFunc(entries, byKey)
		return decoded{text: "{}", parts: slices.CompactFunc(entries, func(a, b decoded) bool { return a.key == b.key })}, err
	}
	text, err := r.scalar(n)
	if err != nil {
		return decoded{}, err
	}
	return decoded{text: text}, r.spend(0, len(text))
}

func (r *avroReader) record(n *avro.SchemaNode, depth int) (decoded, error) {
	var fields []decoded
	for i := range n.Fields {
		f := &n.Fields[i]
		value, err := r.read(&f.Type, depth+1)
		if err == nil {
			err = r.spend(0, len(f.Name))
		}
		if err != nil {
			return decoded{}, within(f.Name, err)
		}
		value.key = f.Name
		fields = append(fields, value)
	}
	if r.style == forRules {
		slices.SortFunc(fields, byKey)
	}
	return decoded{text: "{}", parts: fields}, nil
}

// blocks reads the items of an array, or the entries of a map.
func (r *avroReader) blocks(n *avro.SchemaNode, depth int) (parts []decoded, _ error) {
	for {
		count, err := r.long()
		if err == nil && count < 0 {
			count = -max(count, -math.MaxInt64)
			_, err = r.long() // the block's size, for readers that skip it
		}
		if err != nil || count == 0 {
			return parts, err
		}
		for range count {
			part, err := r.part(n, len(parts), depth+1)
			if err != nil {
				return nil, err
			}
			parts = append(parts, part)
		}
	}
}

func (r *avroReader) part(n *avro.SchemaNode, position, depth int) (decoded, error) {
	if n.Type == "array" {
		item, err := r.read(n.Items, depth)
		if err != nil {
			return item, within(strconv.Itoa(position), err)
		}
		return item, nil
	}
	key, err := r.text()
	if err != nil {
		return decoded{}, err
	}
	entry, err := r.read(n.Values, depth)
	if err != nil {
		return entry, within(key, err)
	}
	entry.key = key
	return entry, r.spend(0, len(key))
}

func (r *avroReader) branch(u *union) (*avro.SchemaNode, error) {
	at, err := r.position(len(u.branches), "branch of the union")
	if err != nil {
		return nil, err
	}
	return u.branches[at], nil
}

// union names the branch wherever the JSON alone could stand for another one.
func (r *avroReader) union(u *union, depth int) (decoded, error) {
	branch, err := r.branch(u)
	if err != nil {
		return decoded{}, err
	}
	value, err := r.read(branch, depth)
	if err != nil {
		return value, err
	}
	form := formOf(branch)
	alike := u.byForm[form]
	var needsTag bool
	switch actual := formOfJSON(value.text); {
	case branch.Type == "record" && len(alike) > 1:
		// The paths of the fields stay the same.
		name := decoded{key: typeField, text: string(quote(nameOf(branch)))}
		value.parts = slices.Insert(value.parts, 0, name)
		return value, r.spend(1, len(name.text))
	case actual != form: // NaN, or a time beyond the calendar
		needsTag = len(alike) > 1 || u.byForm[actual] != nil
	case form == "object":
		looksTagged := len(value.parts) == 1 && u.byName[value.parts[0].key] != nil
		needsTag = len(alike) > 1 || looksTagged
	default:
		needsTag = branch != u.branches[alike[0]]
	}
	if !needsTag {
		return value, nil
	}
	value.key = nameOf(branch)
	return decoded{text: "{}", parts: []decoded{value}}, r.spend(1, len(value.key))
}

func formOfJSON(text string) string {
	switch text[0] {
	case '{':
		return "object"
	case '[':
		return "array"
	case '"':
		return "string"
	case 't', 'f':
		return "boolean"
	case 'n':
		return "null"
	}
	return "number"
}

// scalar returns JSON.
func (r *avroReader) scalar(n *avro.SchemaNode) (string, error) {
	switch n.Type {
	case "null":
		return "null", nil
	case "boolean":
		b, err := r.take(1)
		if err == nil && b[0] > 1 {
			err = fmt.Errorf("%d is no boolean", b[0])
		}
		return strconv.FormatBool(bytes.Equal(b, []byte{1})), err
	case "int", "long":
		return r.integer(n)
	case "float", "double":
		return r.float(n)
	case "string":
		text, err := r.text()
		return string(quote(text)), err
	case "enum":
		at, err := r.position(len(n.Symbols), "symbol of the enum")
		if err != nil {
			return "", err
		}
		return string(quote(n.Symbols[at])), nil
	case "bytes", "fixed":
		return r.binary(n)
	}
	return "", fmt.Errorf("the type %.80q is not defined", n.Type)
}

func (r *avroReader) integer(n *avro.SchemaNode) (string, error) {
	i, err := r.long()
	if n.Type == "int" && i != int64(int32(i)) {
		return "", fmt.Errorf("%d is no int", i)
	}
	if logical := logicalTypeOf(n); logical != "" {
		if text, ok := formatTime(logical, i, r.style); ok {
			return `"` + text + `"`, err
		}
	}
	return strconv.FormatInt(i, 10), err
}

func (r *avroReader) float(n *avro.SchemaNode) (string, error) {
	size := int64(8)
	if n.Type == "float" {
		size = 4
	}
	b, err := r.take(size)
	if err != nil {
		return "", err
	}
	var value any
	if n.Type == "float" {
		value = math.Float32frombits(binary.LittleEndian.Uint32(b))
	} else {
		value = math.Float64frombits(binary.LittleEndian.Uint64(b))
	}
	text, err := json.Marshal(value)
	if err != nil {
		return map[string]string{"NaN": `"NaN"`, "+Inf": `"Infinity"`, "-Inf": `"-Infinity"`}[fmt.Sprint(value)], nil
	}
	return string(text), nil
}

func (r *avroReader) binary(n *avro.SchemaNode) (_ string, err error) {
	var b []byte
	if n.Type == "fixed" {
		b, err = r.take(int64(n.Size))
	} else {
		b, err = r.sized()
	}
	if err != nil {
		return "", err
	}
	switch logicalTypeOf(n) {
	case "decimal":
		return formatDecimal(b, int64(n.Scale), r.style)
	case "big-decimal":
		return formatBigDecimal(b, r.style)
	case "uuid":
		return `"` + uuidText(b) + `"`, nil
	case "duration":
		d := avro.DurationFromBytes(b)
		return fmt.Sprintf(`{"months":%d,"days":%d,"milliseconds":%d}`, d.Months, d.Days, d.Milliseconds), nil
	}
	if r.style == forRules {
		return `"` + base64.StdEncoding.EncodeToString(b) + `"`, nil
	}
	var characters strings.Builder
	for _, c := range b {
		characters.WriteRune(rune(c))
	}
	return string(quote(characters.String())), nil
}

func (r *avroReader) text() (string, error) {
	b, err := r.sized()
	if !utf8.Valid(b) { // JSON has one character for all such bytes
		return "", fmt.Errorf("the string %.40q is not UTF-8", b)
	}
	return string(b), err
}

// position reads the number of one of so many choices.
func (r *avroReader) position(choices int, what string) (int64, error) {
	at, err := r.long()
	if err == nil && (at < 0 || at >= int64(choices)) {
		err = fmt.Errorf("%d is no %s", at, what)
	}
	return at, err
}

func (r *avroReader) sized() ([]byte, error) {
	size, err := r.long()
	if err != nil {
		return nil, err
	}
	return r.take(size)
}

func (r *avroReader) take(size int64) ([]byte, error) {
	if size < 0 {
		return nil, errors.New("a length is negative")
	}
	if size > int64(len(r.data)) {
		return nil, errCutShort
	}
	taken := r.data[:size]
	r.data = r.data[size:]
	return taken, nil
}

func (r *avroReader) long() (int64, error) {
	i, size := binary.Varint(r.data)
	if size == 0 {
		return 0, errCutShort
	}
	if size < 0 {
		return 0, errors.New("a number has more than 64 bits")
	}
	r.data = r.data[size:]
	return i, nil
}
