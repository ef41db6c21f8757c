package format

import (
	"encoding/json"
	"slices"
	"strconv"
)

// avroPromotions lists for a reader's type the other types that it reads.
var avroPromotions = map[string][]string{
	"long":   {"int"},
	"float":  {"int", "long"},
	"double": {"int", "long", "float"},
	"bytes":  {"string"},
	"string": {"bytes"},
}

// avroCheck gives the verdicts of SchemaCompatibility in Avro's Java library. Like that class, it
// ignores logical types.
type avroCheck struct {
	search[*avroType]
	unions map[*avroType]map[string][]*avroType // a union's branches, by the labels that they can read
}

func checkAvro(v *verdict, reader, writer *avroType) {
	c := avroCheck{unions: map[*avroType]map[string][]*avroType{}}
	c.search = newSearch(v, c.compare)
	_, root := splitName(reader.label())
	c.run(root, reader, writer)
}

func (c *avroCheck) compare(r, w *avroType) {
	switch {
	case w.kind == "union":
		for _, branch := range w.branches {
			c.descend("", r, branch)
		}
	case r.kind == "union":
		if !c.readsAny(c.candidates(r, w), w) {
			c.fail("MISSING_UNION_BRANCH", "no branch of the reader's union can read the writer's %s", w.label())
		}
	case r.kind != w.kind:
		if !slices.Contains(avroPromotions[r.kind], w.kind) {
			c.fail("TYPE_MISMATCH", "the reader's %s cannot read the writer's %s", r.label(), w.label())
		}
	case r.element != nil:
		c.descend("[]", r.element, w.element)
	case r.name != "":
		c.compareNamed(r, w)
	}
}

// readsAny reports whether one of some types can read a writer. If there is just one and it cannot,
// the verdict gets its reasons.
func (c *avroCheck) readsAny(readers []*avroType, w *avroType) bool {
	if len(readers) == 1 {
		return c.visit("", readers[0], w)
	}
	c.spend(len(readers))
	return slices.ContainsFunc(readers, func(r *avroType) bool { return c.try(r, w) })
}

// label names a type in a reason, and tells it from the other branches of a union.
func (t *avroType) label() string {
	if t.name != "" {
		return t.name
	}
	return t.kind
}

// candidates returns the branches of a union that might read a type. An index finds them, so that two
// wide unions do not cost the product of their widths.
func (c *avroCheck) candidates(union, w *avroType) []*avroType {
	index := c.unions[union]
	if index == nil {
		index = map[string][]*avroType{}
		for _, branch := range union.branches {
			_, short := splitName(branch.label())
			for _, label := range slices.Concat([]string{short}, branch.aliases, avroPromotions[branch.kind]) {
				index[label] = append(index[label], branch)
			}
		}
		// Full names have a prefix, since they must not repeat the entries of short names.
		for _, branch := range union.branches {
			index[" "+branch.label()] = []*avroType{branch}
		}
		c.unions[union] = index
	}
	_, short := splitName(w.label())
	if same := index[" "+w.label()]; same != nil && c.try(same[0], w) {
		return same
	}
	if short == w.label() {
		return index[short]
	}
	return slices.Concat(index[short], index[w.name])
}

func (c *avroCheck) compareNamed(r, w *avroType) {
	_, readerName := splitName(r.name)
	_, writerName := splitName(w.name)
	c.spend(len(r.aliases) + len(r.fields) + len(w.symbols))
	if readerName != writerName && !slices.Contains(r.aliases, w.name) {
		c.fail("NAME_MISMATCH", "the reader's %s %s has neither the name nor an alias of the writer's %s", r.kind, r.name, w.name)
	}
	switch r.kind {
	case "fixed":
		if r.size != w.size {
			c.fail("FIXED_SIZE_MISMATCH", "the reader's %s has %d bytes, and the writer's has %d", r.name, r.size, w.size)
		}
	case "enum":
		missing := slices.DeleteFunc(slices.Clone(w.symbols), func(symbol string) bool { return r.symbol[symbol] })
		if len(missing) > 0 && r.source.text("default") == "" {
			c.fail("MISSING_ENUM_SYMBOLS", "the reader's enum %s has no default, and lacks the symbols %v", r.name, missing)
		}
	case "record":
		for _, f := range r.fields {
			c.compareField(f, w)
		}
	}
}

func (c *avroCheck) compareField(f avroField, w *avroType) {
	c.spend(len(f.aliases))
	var matches []int
	for _, name := range append([]string{f.name}, f.aliases...) {
		if at, ok := w.field[name]; ok {
			matches = append(matches, at)
		}
	}
	slices.Sort(matches)
	matches = slices.Compact(matches)
	if len(matches) == 1 {
		c.descend("."+f.name, f.of, w.fields[matches[0]].of)
		return
	}
	c.enter("." + f.name)
	defer c.leave()
	value, hasDefault := f.source.values["default"]
	switch {
	case len(matches) > 1:
		// Java throws an exception here.
		c.fail("AMBIGUOUS_ALIAS", "the reader's field matches both %s and %s of the writer",
			w.fields[matches[0]].name, w.fields[matches[1]].name)
	case !hasDefault:
		c.fail("READER_FIELD_MISSING_DEFAULT_VALUE", "the writer lacks this field, and the reader has no default for it")
	case !f.of.accepts(value, &c.budget):
		c.fail("READER_FIELD_MISSING_DEFAULT_VALUE", "the writer lacks this field, and the reader's default is not a valid %s",
			f.of.label())
	}
}

// accepts reports whether Java takes a JSON value as a default of this type.
func (t *avroType) accepts(value any, b *budget) bool {
	return t.acceptsAt(value, b, 0)
}

func (t *avroType) acceptsAt(value any, b *budget, depth int) bool {
	// A record's missing field takes its own default, which can lead in a circle.
	if !b.spend(1) || depth > MaxDepth {
		return false
	}
	if t.kind == "union" {
		return slices.ContainsFunc(t.branches, func(branch *avroType) bool { return branch.acceptsAt(value, b, depth) })
	}
	refused := func(item any) bool { return !t.element.acceptsAt(item, b, depth+1) }
	switch value := value.(type) {
	case bool:
		return t.kind == "boolean"
	case string:
		notFinite := slices.Contains([]string{"NaN", "Infinity", "-Infinity"}, value)
		return slices.Contains([]string{"string", "bytes", "fixed", "enum"}, t.kind) ||
			notFinite && (t.kind == "float" || t.kind == "double")
	case json.Number:
		n, err := strconv.ParseInt(string(value), 10, 64)
		return t.kind == "float" || t.kind == "double" || err == nil && (t.kind == "long" || t.kind == "int" && n == int64(int32(n)))
	case []any:
		return t.kind == "array" && !slices.ContainsFunc(value, refused)
	case *object:
		if t.kind == "map" {
			return !slices.ContainsFunc(value.keys, func(key string) bool { return refused(value.values[key]) })
		}
		return t.kind == "record" && !slices.ContainsFunc(t.fields, func(f avroField) bool {
			item, ok := value.values[f.name]
			if !ok {
				item, ok = f.source.values["default"]
			}
			return !ok || !f.of.acceptsAt(item, b, depth+1)
		})
	}
	return t.kind == "null"
}
