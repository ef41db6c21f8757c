package format

import (
	"maps"
	"slices"
	"strings"
)

// avroForm is a way to print an Avro schema.
type avroForm int

const (
	avroCanonical       avroForm = iota // as Java prints it, with the types of references by name
	avroNormalized                      // the same, with properties and aliases sorted
	avroForData                         // with the types of references, and without wrong defaults
	avroWithoutDefaults                 // with the types of references, and without any default
	avroStructure                       // with the types of references, and without any property or default
)

type avroPrinter struct {
	form    avroForm
	own     map[string]*avroType
	printed map[string]bool
	steps   budget // for checking defaults
}

func (s *Schema) printAvro(form avroForm) string {
	p := avroPrinter{form: form, own: s.avroNames, printed: map[string]bool{}}
	return writeJSON(p.tree(s.avro, ""), false)
}

// tree returns the JSON value of a type that stands in a namespace.
func (p *avroPrinter) tree(t *avroType, namespace string) any {
	switch {
	case t.kind == "union":
		branches := make([]any, len(t.branches))
		for i, branch := range t.branches {
			branches[i] = p.tree(branch, namespace)
		}
		return branches
	case t.name != "":
		return p.named(t, namespace)
	case t.source == nil:
		return t.kind
	}
	o := newObject()
	o.set("type", t.kind)
	if t.element != nil {
		o.set(avroElementKey[t.kind], p.tree(t.element, namespace))
	}
	p.properties(o, t.source, "doc", "name", "namespace", "aliases")
	if len(o.keys) == 1 {
		return t.kind
	}
	return o
}

func (p *avroPrinter) named(t *avroType, outer string) any {
	namespace, short := splitName(t.name)
	foreign := p.form <= avroNormalized && p.own[t.name] != t
	if foreign || p.printed[t.name] {
		if namespace == outer && !slices.Contains(avroPrimitives, short) {
			return short
		}
		return t.name
	}
	p.printed[t.name] = true
	o := newObject()
	o.set("type", t.source.text("type"))
	o.set("name", short)
	if namespace != outer {
		o.set("namespace", namespace)
	}
	p.doc(o, t.source)
	switch t.kind {
	case "record":
		fields := make([]any, len(t.fields))
		for i, f := range t.fields {
			fields[i] = p.field(f, namespace)
		}
		o.set("fields", fields)
	case "enum":
		o.set("symbols", t.source.values["symbols"])
		if t.source.text("default") != "" {
			o.set("default", t.source.text("default"))
		}
	case "fixed":
		o.set("size", t.size)
	}
	p.properties(o, t.source, "doc", "namespace", "aliases", "default")
	aliases := slices.Clone(t.aliases)
	for i, alias := range aliases {
		switch space, short := splitName(qualify(alias, namespace)); space {
		case namespace:
			aliases[i] = short
		case "":
			aliases[i] = "." + short
		}
	}
	p.aliases(o, aliases)
	return o
}

func (p *avroPrinter) field(f avroField, namespace string) *object {
	o := newObject()
	o.set("name", f.name)
	o.set("type", p.tree(f.of, namespace))
	p.doc(o, f.source)
	value, has := f.source.values["default"]
	if has && (p.form <= avroNormalized || p.form == avroForData && f.of.accepts(value, &p.steps)) {
		o.set("default", value)
	}
	if order := strings.ToLower(f.source.text("order")); order != "" && order != "ascending" {
		o.set("order", order)
	}
	p.aliases(o, slices.Clone(f.aliases))
	p.properties(o, f.source, "doc", "default", "order", "aliases")
	return o
}

func (p *avroPrinter) doc(to, from *object) {
	if doc, ok := from.values["doc"].(string); ok && p.form != avroStructure {
		to.set("doc", doc)
	}
}

func (p *avroPrinter) aliases(to *object, aliases []string) {
	if p.form == avroNormalized {
		slices.Sort(aliases)
	}
	if len(aliases) > 0 && p.form != avroStructure {
		to.set("aliases", aliases)
	}
}

// properties copies the keys that are neither set already nor among those to skip.
func (p *avroPrinter) properties(to, from *object, skip ...string) {
	if p.form == avroStructure {
		return
	}
	for _, key := range p.keys(from) {
		if !to.has(key) && !slices.Contains(skip, key) {
			to.set(key, from.values[key])
		}
	}
}

func (p *avroPrinter) keys(o *object) []string {
	if p.form == avroNormalized {
		return slices.Sorted(maps.Keys(o.values))
	}
	return o.keys
}
