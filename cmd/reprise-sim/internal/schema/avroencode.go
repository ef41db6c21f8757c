package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/avro"
)

func (a *avroCodec) encode(text []byte) ([]byte, error) {
	tree, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	c := conversion{avroCodec: a, steps: stepsPerByte * (len(text) + 1)}
	value, err := c.convert(a.root, tree)
	if c.steps < 0 {
		return nil, fmt.Errorf("its unions leave too many choices; name the type of each record with %q", typeField)
	}
	if err != nil {
		return nil, err
	}
	return a.schema.Encode(value)
}

// conversion turns a tree of JSON into the values that the library encodes without any guess.
type conversion struct {
	*avroCodec
	// steps is how many more values may be tried. Nested unions of similar records double the tries at each level.
	steps int
}

const stepsPerByte = 100

var errTooManySteps = errors.New("too many steps")

func (c *conversion) convert(n *avro.SchemaNode, value any) (any, error) {
	c.steps--
	if c.steps < 0 {
		return nil, errTooManySteps
	}
	n = c.resolve(n)
	object, isObject := value.(map[string]any)
	items, isArray := value.([]any)
	switch {
	case n.Type == "union":
		return c.union(n, value)
	case n.Type == "record" && isObject:
		return c.record(n, object)
	case n.Type == "map" && isObject:
		return c.entries(n.Values, object)
	case n.Type == "array" && isArray:
		return c.items(n.Items, items)
	}
	return scalar(n, value)
}

func (c *conversion) items(n *avro.SchemaNode, items []any) (_ []any, err error) {
	converted := make([]any, len(items))
	for i, item := range items {
		if converted[i], err = c.convert(n, item); err != nil {
			return nil, within(strconv.Itoa(i), err)
		}
	}
	return converted, nil
}

func (c *conversion) entries(n *avro.SchemaNode, object map[string]any) (_ map[string]any, err error) {
	converted := map[string]any{}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		if converted[key], err = c.convert(n, object[key]); err != nil {
			return nil, within(key, err)
		}
	}
	return converted, nil
}

// record leaves the fields with a default to the library.
func (c *conversion) record(n *avro.SchemaNode, object map[string]any) (_ map[string]any, err error) {
	if name, named := object[typeField]; named && !isCalled(n, fmt.Sprint(name)) {
		return nil, fmt.Errorf("%s is %s, and not %s", typeField, describe(name), nameOf(n))
	}
	// keys has the object's key for each field. Names come before values, so that a wrong branch fails early.
	keys := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		at := slices.IndexFunc(n.Fields, func(f avro.SchemaField) bool { return f.Name == key })
		if at < 0 {
			at = slices.IndexFunc(n.Fields, func(f avro.SchemaField) bool { return slices.Contains(f.Aliases, key) })
		}
		switch {
		case key == typeField:
		case at < 0:
			return nil, fmt.Errorf("%s has no field %.40q", nameOf(n), key)
		case keys[n.Fields[at].Name] != "":
			return nil, fmt.Errorf("the field %s is given twice", n.Fields[at].Name)
		default:
			keys[n.Fields[at].Name] = key
		}
	}

	converted := map[string]any{}
	for i := range n.Fields {
		f := &n.Fields[i]
		key, given := keys[f.Name]
		nullable := len(f.Type.Branches) > 0 && f.Type.Branches[0].Type == "null"
		if !given && !f.HasDefault && !nullable {
			return nil, fmt.Errorf("%s needs the field %s", nameOf(n), f.Name)
		}
		if !given {
			continue
		}
		if converted[f.Name], err = c.convert(&f.Type, object[key]); err != nil {
			return nil, within(key, err)
		}
	}
	return converted, nil
}

// isCalled reports whether a text names a type, with or without its namespace or its logical type.
func isCalled(n *avro.SchemaNode, text string) bool {
	name := nameOf(n)
	return text == name || text == name[strings.LastIndex(name, ".")+1:] || text == n.Type+"."+logicalTypeOf(n)
}

// choice is a branch of a union, with a value that fits it.
type choice struct {
	branch *avro.SchemaNode
	value  any
}

func (c *conversion) union(n *avro.SchemaNode, value any) (any, error) {
	object, _ := value.(map[string]any)
	var tagged, bare []choice
	for _, branch := range c.branchesOf(n) {
		if key := soleKey(object); isCalled(branch, key) {
			tagged = append(tagged, choice{branch, object[key]})
		}
		bare = append(bare, choice{branch, value})
	}
	fits, refusals := c.try(tagged)
	if len(fits) == 0 {
		var more []string
		fits, more = c.try(bare)
		if len(tagged) == 0 {
			refusals = more
		}
	}
	if len(fits) == 0 && len(refusals) == 0 {
		return nil, fmt.Errorf("%s is not null", describe(value))
	}
	if len(fits) == 0 {
		return nil, fmt.Errorf("%.500s", strings.Join(refusals, "; "))
	}
	chosen, err := choose(fits, value)
	if err != nil || chosen.branch.Type == "null" {
		return nil, err
	}
	return map[string]any{nameOf(chosen.branch): chosen.value}, nil
}

func soleKey(object map[string]any) string {
	if len(object) != 1 {
		return ""
	}
	return slices.Collect(maps.Keys(object))[0]
}

// try converts the value of each choice, and returns those that fit.
func (c *conversion) try(choices []choice) (fits []choice, refusals []string) {
	for _, one := range choices {
		value, err := c.convert(one.branch, one.value)
		switch {
		case err == nil:
			fits = append(fits, choice{one.branch, value})
		case one.branch.Type != "null":
			refusals = append(refusals, err.Error())
		}
	}
	return fits, refusals
}

// choose takes the first of the branches that a value fits, except that it never guesses the type of a record.
func choose(fits []choice, written any) (choice, error) {
	// A text in quotes is a number only if it cannot be a text.
	_, isText := written.(string)
	if at := slices.IndexFunc(fits, func(c choice) bool { return formOf(c.branch) == "string" }); isText && at >= 0 {
		return fits[at], nil
	}
	records := slices.DeleteFunc(slices.Clone(fits), func(c choice) bool { return c.branch.Type != "record" })
	if len(records) == 0 {
		return fits[0], nil
	}
	complete := slices.DeleteFunc(slices.Clone(records), func(c choice) bool {
		return len(c.value.(map[string]any)) < len(c.branch.Fields)
	})
	if len(complete) > 0 {
		records = complete
	}
	if len(records) > 1 {
		first, second := nameOf(records[0].branch), nameOf(records[1].branch)
		return choice{}, fmt.Errorf("it fits both %s and %s; add its type, as in %q: %q", first, second, typeField, second)
	}
	return records[0], nil
}

// fieldError is an error in a part of a value.
type fieldError struct {
	// path has the innermost name first.
	path  []string
	cause error
}

func within(name string, err error) error {
	inner, nested := err.(*fieldError)
	if !nested {
		inner = &fieldError{cause: err}
	}
	inner.path = append(inner.path, name)
	return inner
}

func (e *fieldError) Error() string {
	path := slices.Clone(e.path)
	slices.Reverse(path)
	return fmt.Sprintf("field %.100q: %v", strings.Join(path, "."), e.cause)
}

func scalar(n *avro.SchemaNode, value any) (any, error) {
	text, isText := value.(string)
	written, isNumber := value.(json.Number)
	_, isBool := value.(bool)
	logical := logicalTypeOf(n)
	switch {
	case n.Type == "null" && value == nil, n.Type == "boolean" && isBool, n.Type == "string" && isText:
		return value, nil
	case n.Type == "enum" && isText && slices.Contains(n.Symbols, text):
		return text, nil
	case logical == "decimal" || logical == "big-decimal":
		return decimal(n, value)
	case logical == "uuid" && len(text) == len(uuidText([16]byte{})):
		return text, nil
	case (n.Type == "bytes" || n.Type == "fixed") && isText:
		return bytesOf(n, text)
	case (n.Type == "int" || n.Type == "long") && isNumber:
		return integer(n, parseNumber(written), value)
	case (n.Type == "int" || n.Type == "long") && isText && logical != "":
		ticks, err := parseTime(logical, text)
		if err != nil {
			return nil, err
		}
		return integer(n, ticks, value)
	case n.Type == "float" && isNumber:
		return nearestFloat(string(written), 32)
	case n.Type == "double" && isNumber:
		return nearestFloat(string(written), 64)
	case (n.Type == "float" || n.Type == "double") && slices.Contains([]string{"NaN", "Infinity", "-Infinity"}, text):
		return strconv.ParseFloat(text, 64)
	}
	return nil, fmt.Errorf("%s is no %s", describe(value), nameOf(n))
}

func integer(n *avro.SchemaNode, exact *big.Rat, written any) (int64, error) {
	if exact != nil && exact.IsInt() && exact.Num().IsInt64() {
		if i := exact.Num().Int64(); n.Type == "long" || i == int64(int32(i)) {
			return i, nil
		}
	}
	return 0, fmt.Errorf("%s is no %s", describe(written), n.Type)
}

func decimal(n *avro.SchemaNode, value any) (*big.Rat, error) {
	exact := parseNumber(value)
	if exact == nil {
		return nil, fmt.Errorf("%s is no decimal; write a number such as 19.99", describe(value))
	}
	if n.LogicalType == "big-decimal" {
		return exact, nil
	}
	if places, _ := exact.FloatPrec(); places > n.Scale {
		return nil, fmt.Errorf("%s has more than %d decimal places", describe(value), n.Scale)
	}
	whole := new(big.Int).Quo(exact.Num(), exact.Denom())
	if digits := len(strings.TrimLeft(whole.String(), "-0")); digits > n.Precision-n.Scale {
		return nil, fmt.Errorf("%s has more than %d digits before the point", describe(value), n.Precision-n.Scale)
	}
	return exact, nil
}

// bytesOf reads bytes as Avro's JSON writes them, with one character for each.
func bytesOf(n *avro.SchemaNode, text string) ([]byte, error) {
	data := []byte{}
	for _, r := range text {
		if r > 0xff {
			return nil, fmt.Errorf(`%q is no byte; write bytes as the characters \u0000 to \u00ff`, r)
		}
		data = append(data, byte(r))
	}
	if n.Type == "fixed" && len(data) != n.Size {
		return nil, fmt.Errorf("%s has %d bytes, and not %d", nameOf(n), n.Size, len(data))
	}
	return data, nil
}
