package format

import "slices"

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
	unions map[*avroType]unionIndex
}

type unionIndex struct {
	byLabel     map[string]*avroType
	byShortName map[string][]*avroType // the branches that might read a type with this name
}

func checkAvro(v *verdict, reader, writer *avroType) {
	c := avroCheck{unions: map[*avroType]unionIndex{}}
	c.search = newSearch(v, c.compare)
	c.run(shortName(reader.label()), reader, writer)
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
	index, ok := c.unions[union]
	if !ok {
		index = unionIndex{map[string]*avroType{}, map[string][]*avroType{}}
		for _, branch := range union.branches {
			index.byLabel[branch.label()] = branch
			for _, label := range slices.Concat([]string{branch.label()}, branch.aliases, avroPromotions[branch.kind]) {
				index.byShortName[shortName(label)] = append(index.byShortName[shortName(label)], branch)
			}
		}
		c.unions[union] = index
	}
	if same := index.byLabel[w.label()]; same != nil && c.try(same, w) {
		return []*avroType{same}
	}
	return index.byShortName[shortName(w.label())]
}

func shortName(full string) string {
	_, short := splitName(full)
	return short
}

func (c *avroCheck) compareNamed(r, w *avroType) {
	namespace, name := splitName(r.name)
	isWriter := func(alias string) bool { return qualify(alias, namespace) == w.name }
	c.spend(len(r.aliases) + len(w.symbols))
	if name != shortName(w.name) && !slices.ContainsFunc(r.aliases, isWriter) {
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
	var matches []int
	for _, name := range append([]string{f.name}, f.aliases...) {
		c.spend(1 + len(name)/bytesPerStep)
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
