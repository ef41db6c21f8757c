package schema

import (
	"bytes"
	"cmp"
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
	if _, err := r.read(root, 0); err != nil {
		return nil, err
	}
	if len(r.data) > 0 {
		return nil, fmt.Errorf("%d bytes follow the end of the value", len(r.data))
	}
	if root.Type == "record" && s == forRules {
		return withType(r.json, nameOf(root)), nil
	}
	return r.json, nil
}

// avroReader takes values from the front of its data, and appends them to its JSON.
type avroReader struct {
	*avroCodec
	data, json []byte
	style      style
	budget
}

// member is where a key and its value stand in the JSON.
type member struct {
	key        string
	start, end int
}

// read returns the members of a value that is a record or a map.
func (r *avroReader) read(n *avro.SchemaNode, depth int) ([]member, error) {
	if depth > maxDepth {
		return nil, errTooDeep
	}
	n = r.resolve(n)
	if n.Type == "union" {
		return nil, r.union(r.unions[n], depth)
	}
	if err := r.spend(1, 0); err != nil {
		return nil, err
	}
	switch n.Type {
	case "record":
		return r.record(n, depth+1)
	case "map":
		return r.entries(n.Values, depth+1)
	case "array":
		return nil, r.items(n.Items, depth+1)
	}
	text, err := r.scalar(n)
	if err != nil {
		return nil, err
	}
	r.json = append(r.json, text...)
	return nil, r.spend(0, len(text))
}

func (r *avroReader) record(n *avro.SchemaNode, depth int) (fields []member, _ error) {
	r.json = append(r.json, '{')
	for i := range n.Fields {
		field, err := r.member(n.Fields[i].Name, &n.Fields[i].Type, depth)
		if err != nil {
			return nil, err
		}
		fields = append(fields, field)
	}
	if r.style == forRules {
		return r.closeSorted(fields)
	}
	r.close('}')
	return fields, nil
}

func (r *avroReader) entries(n *avro.SchemaNode, depth int) (entries []member, _ error) {
	r.json = append(r.json, '{')
	err := r.blocks(func() error {
		key, err := r.text()
		if err != nil {
			return err
		}
		entry, err := r.member(key, n, depth)
		entries = append(entries, entry)
		return err
	})
	if err != nil {
		return nil, err
	}
	return r.closeSorted(entries) // equal maps must give the same JSON
}

func (r *avroReader) items(n *avro.SchemaNode, depth int) error {
	r.json = append(r.json, '[')
	position := 0
	err := r.blocks(func() error {
		if _, err := r.read(n, depth); err != nil {
			return within(strconv.Itoa(position), err)
		}
		r.json = append(r.json, ',')
		position++
		return nil
	})
	r.close(']')
	return err
}

// blocks calls read for each item of an array, or each entry of a map.
func (r *avroReader) blocks(read func() error) error {
	for {
		count, err := r.long()
		if err == nil && count < 0 {
			count = -max(count, -math.MaxInt64)
			_, err = r.long() // the block's size, for readers that skip it
		}
		if err != nil || count == 0 {
			return err
		}
		for range count {
			if err := read(); err != nil {
				return err
			}
		}
	}
}

// member appends a key, its value and a comma.
func (r *avroReader) member(key string, n *avro.SchemaNode, depth int) (member, error) {
	start := len(r.json)
	r.json = append(append(r.json, quote(key)...), ':')
	if err := r.spend(0, len(r.json)-start); err != nil {
		return member{}, err
	}
	if _, err := r.read(n, depth); err != nil {
		return member{}, within(key, err)
	}
	r.json = append(r.json, ',')
	return member{key, start, len(r.json)}, nil
}

// close ends an object or an array, in place of its last comma.
func (r *avroReader) close(bracket byte) {
	r.json = append(bytes.TrimSuffix(r.json, []byte(",")), bracket)
}

// closeSorted ends an object with its members sorted. Of two with one key it keeps the last, as Avro's readers do.
func (r *avroReader) closeSorted(members []member) (_ []member, err error) {
	if len(members) > 1 {
		start := members[0].start
		slices.SortFunc(members, func(a, b member) int { return cmp.Or(strings.Compare(a.key, b.key), b.start-a.start) })
		members = slices.CompactFunc(members, func(a, b member) bool { return a.key == b.key })
		var sorted []byte
		for _, m := range members {
			sorted = append(sorted, r.json[m.start:m.end]...)
		}
		err = r.replace(start, len(r.json), sorted)
	}
	r.close('}')
	return members, err
}

// replace changes a part of the JSON. That costs a little, because each level of a nested value may move it again.
func (r *avroReader) replace(start, end int, text []byte) error {
	const movesPerByte = 100
	r.json = slices.Replace(r.json, start, end, text...)
	return r.spend(0, max(len(text)-(end-start), 0)+(len(r.json)-start)/movesPerByte)
}

func (r *avroReader) branch(u *union) (*avro.SchemaNode, error) {
	at, err := r.position(len(u.branches), "branch of the union")
	if err != nil {
		return nil, err
	}
	return u.branches[at], nil
}

// union names the branch wherever the JSON alone could stand for another one.
func (r *avroReader) union(u *union, depth int) error {
	branch, err := r.branch(u)
	if err != nil {
		return err
	}
	start := len(r.json)
	members, err := r.read(branch, depth)
	if err != nil {
		return err
	}
	form := formOf(branch)
	alike := u.byForm[form]
	var needsTag bool
	switch actual := formOfJSON(r.json[start]); {
	case branch.Type == "record" && len(alike) > 1:
		// The paths of the fields stay the same.
		name := fmt.Appendf(nil, "{%q:%s", typeField, quote(nameOf(branch)))
		if len(members) > 0 {
			name = append(name, ',')
		}
		return r.replace(start, start+len("{"), name)
	case actual != form: // NaN, or a time beyond the calendar
		needsTag = len(alike) > 1 || u.byForm[actual] != nil
	case form == "object":
		looksTagged := len(members) == 1 && u.byName[members[0].key] != nil
		needsTag = len(alike) > 1 || looksTagged
	default:
		needsTag = branch != u.branches[alike[0]]
	}
	if !needsTag {
		return nil
	}
	r.json = append(r.json, '}')
	return r.replace(start, start, fmt.Appendf(nil, "{%s:", quote(nameOf(branch))))
}

func formOfJSON(first byte) string {
	switch first {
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
