package schema

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/avro"
)

func (a *avroCodec) encode(text []byte, _ string) (position, data []byte, _ error) {
	tree, err := parseJSON(text)
	if err != nil {
		return nil, nil, err
	}
	w := avroWriter{avroCodec: a, steps: spareSteps + min(stepsPerByte*len(text), 10*maxValues)}
	err = w.write(a.root, tree)
	if w.exceeded != nil {
		return nil, nil, w.exceeded
	}
	return nil, w.data, err
}

// spareSteps are for the defaults of a short value.
const spareSteps, stepsPerByte = 200_000, 100

var errTooManySteps = fmt.Errorf("its unions leave too many choices, or its defaults are too large; name the type of each record with %q", typeField)

// avroWriter appends a tree of JSON to its data, without any guess.
type avroWriter struct {
	*avroCodec
	data  []byte
	depth int
	// inDefault: the tree is a field's default, which has Go's own numbers and bytes, and no tags.
	inDefault bool
	// steps is how many more values may be tried. Nested unions of similar records double the tries at each level.
	steps int
	// exceeded is the limit that has been reached, or nil. No other branch of a union is taken then.
	exceeded error
}

func (w *avroWriter) spend(steps int) error {
	w.steps -= steps
	switch {
	case w.exceeded != nil:
	case w.steps < 0:
		w.exceeded = errTooManySteps
	case len(w.data) > maxBytes:
		w.exceeded = errTooLarge
	case w.depth > maxDepth:
		w.exceeded = errTooDeep
	}
	return w.exceeded
}

func (w *avroWriter) write(n *avro.SchemaNode, value any) error {
	// A long text costs more, because the branches of unions may convert it again and again.
	text, _ := value.(string)
	raw, _ := value.([]byte)
	if err := w.spend(1 + (len(text)+len(raw))/stepsPerByte); err != nil {
		return err
	}
	n = w.resolve(n)
	if n.Type == "union" {
		return w.union(w.unions[n], value)
	}
	w.depth++
	defer func() { w.depth-- }()
	object, isObject := value.(map[string]any)
	items, isArray := value.([]any)
	switch {
	case n.Type == "record" && isObject:
		return w.record(n, object)
	case n.Type == "map" && isObject:
		return w.entries(n.Values, object)
	case n.Type == "array" && isArray:
		return w.items(n.Items, items)
	}
	data, err := w.appendScalar(w.data, n, value)
	if err == nil {
		w.data = data
	}
	return err
}

func (w *avroWriter) items(n *avro.SchemaNode, items []any) error {
	if len(items) > 0 {
		w.data = appendLong(w.data, int64(len(items)))
	}
	for i, item := range items {
		if err := w.write(n, item); err != nil {
			return within(strconv.Itoa(i), err)
		}
	}
	w.data = appendLong(w.data, 0)
	return nil
}

func (w *avroWriter) entries(n *avro.SchemaNode, object map[string]any) error {
	if err := w.spend(len(object)); err != nil {
		return err
	}
	if len(object) > 0 {
		w.data = appendLong(w.data, int64(len(object)))
	}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		w.data = appendSized(w.data, []byte(key))
		if err := w.write(n, object[key]); err != nil {
			return within(key, err)
		}
	}
	w.data = appendLong(w.data, 0)
	return nil
}

func (w *avroWriter) record(n *avro.SchemaNode, object map[string]any) error {
	// Names come before values, so that a wrong branch fails early.
	keys, err := w.keysOf(n, object)
	if err != nil {
		return err
	}
	for i := range n.Fields {
		f := &n.Fields[i]
		key, given := keys[i]
		nullable := len(f.Type.Branches) > 0 && f.Type.Branches[0].Type == "null"
		switch {
		case given:
			err = w.write(&f.Type, object[key])
		case f.HasDefault || nullable:
			outer := w.inDefault
			w.inDefault = true
			err = w.write(&f.Type, f.Default)
			w.inDefault = outer
		default:
			return fmt.Errorf("%s needs the field %s", nameOf(n), f.Name)
		}
		if err != nil {
			return within(f.Name, err)
		}
	}
	return nil
}

// keysOf returns an object's key for the position of each field that it has.
func (w *avroWriter) keysOf(n *avro.SchemaNode, object map[string]any) (map[int]string, error) {
	if name, named := object[typeField]; named && !slices.Contains(spellingsOf(n), typeNameOf(object)) {
		return nil, fmt.Errorf("%s is %s, and not %s", typeField, describe(name), nameOf(n))
	}
	if err := w.spend(len(object)); err != nil {
		return nil, err
	}
	keys := map[int]string{}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		at, known := w.positions[n][key]
		switch {
		case key == typeField, !known && w.inDefault:
		case !known:
			return nil, fmt.Errorf("%s has no field %.40q", nameOf(n), key)
		case keys[at] != "":
			return nil, fmt.Errorf("the field %s is given twice", n.Fields[at].Name)
		default:
			keys[at] = key
		}
	}
	return keys, nil
}

func typeNameOf(object map[string]any) string {
	name, _ := object[typeField].(string)
	return name
}

// fit is a branch of a union that a value fits.
type fit struct {
	branch *avro.SchemaNode
	// data begins with the number of the branch.
	data []byte
	// complete: the branch is a record, and the value has all its fields.
	complete bool
}

func (w *avroWriter) union(u *union, value any) error {
	object, _ := value.(map[string]any)
	var fits []fit
	var refusals []error
	if len(object) == 1 && !w.inDefault {
		tag := slices.Collect(maps.Keys(object))[0]
		fits, refusals = w.try(u, u.byName[tag], object[tag])
	}
	if len(fits) == 0 {
		branches := u.byName[typeNameOf(object)]
		if branches == nil {
			branches = u.all
		}
		var more []error
		fits, more = w.try(u, branches, value)
		if len(refusals) == 0 {
			refusals = more
		}
	}
	if len(fits) == 0 {
		return joinRefusals(refusals, value)
	}
	chosen := fits[0]
	if !w.inDefault {
		var err error
		if chosen, err = choose(fits, value); err != nil {
			return err
		}
	}
	w.data = append(w.data, chosen.data...)
	return nil
}

// try writes a value as each of some branches of a union, and takes the data back.
func (w *avroWriter) try(u *union, branches []int, value any) (fits []fit, refusals []error) {
	start := len(w.data)
	object, _ := value.(map[string]any)
	for _, at := range branches {
		branch := u.branches[at]
		w.data = appendLong(w.data, int64(at))
		err := w.write(branch, value)
		if err == nil {
			err = w.spend(len(w.data[start:]) / 1000) // for the copy
		}
		switch {
		case w.exceeded != nil:
			return nil, []error{w.exceeded}
		case err == nil:
			fits = append(fits, fit{branch, bytes.Clone(w.data[start:]), len(object) >= len(branch.Fields)})
		case branch.Type != "null":
			refusals = append(refusals, err)
		}
		w.data = w.data[:start]
	}
	return fits, refusals
}

func joinRefusals(refusals []error, value any) error {
	const mostShown = 10
	switch len(refusals) {
	case 0:
		return fmt.Errorf("%s is not null", describe(value))
	case 1:
		return refusals[0]
	}
	var texts []string
	for _, err := range refusals[:min(len(refusals), mostShown)] {
		texts = append(texts, err.Error())
	}
	return errors.New(shortened(strings.Join(texts, "; ")))
}

// choose takes the first of the branches that a value fits, except that it never guesses the type of a record.
func choose(fits []fit, written any) (fit, error) {
	// A text in quotes is a number only if it cannot be a text, and a number is a time only if it cannot be a number.
	form := "number"
	if _, isText := written.(string); isText {
		form = "string"
	}
	if at := slices.IndexFunc(fits, func(f fit) bool { return formOf(f.branch) == form }); at >= 0 {
		return fits[at], nil
	}
	records := slices.DeleteFunc(slices.Clone(fits), func(f fit) bool { return f.branch.Type != "record" })
	if len(records) == 0 {
		return fits[0], nil
	}
	complete := slices.DeleteFunc(slices.Clone(records), func(f fit) bool { return !f.complete })
	if len(complete) > 0 {
		records = complete
	}
	if len(records) > 1 {
		first, second := nameOf(records[0].branch), nameOf(records[1].branch)
		return fit{}, fmt.Errorf("it fits both %s and %s; add its type, as in %q: %q", first, second, typeField, second)
	}
	return records[0], nil
}
