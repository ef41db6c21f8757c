package format

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/twmb/avro"
)

// avroType is a type whose names are resolved. All uses of a named type share one avroType. The
// library's own tree does not serve here: it has neither these links nor the order of properties.
type avroType struct {
	kind    string   // a primitive's name, "record", "enum", "fixed", "array", "map" or "union"
	source  *object  // the definition; nil for a union, and for a primitive given as a string
	name    string   // the full name of a record, enum or fixed
	aliases []string // as written

	fields   []avroField
	field    map[string]int // the index in fields, by name
	symbols  []string
	symbol   map[string]bool
	size     uint64
	element  *avroType // of an array or map
	branches []*avroType
}

type avroField struct {
	name    string
	aliases []string
	of      *avroType
	source  *object
}

var (
	avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}
	avroElementKey = map[string]string{"array": "items", "map": "values"}
)

// Avro returns an Avro schema in the form that encodes and decodes data. Each call builds it anew.
// Its String is the schema with the types of its references written out.
func (s *Schema) Avro() (*avro.Schema, error) {
	if s.kind != Avro {
		return nil, fmt.Errorf("the schema is of type %s, not AVRO", s.kind)
	}
	// The library refuses some defaults and logical types that Java lets pass. Data can do without them.
	for _, form := range []avroForm{avroForData, avroWithoutDefaults} {
		if parsed, err := avro.Parse(s.printAvro(form), avro.WithLaxNames(nil)); err == nil {
			return parsed, nil
		}
	}
	return avro.Parse(s.printAvro(avroStructure), avro.WithLaxNames(nil))
}

func (s *Schema) parseAvro() error {
	tree, commented, err := readJSON(s.text)
	if err != nil {
		return err
	}
	s.avroNames = map[string]*avroType{}
	l := avroLinker{defined: s.avroNames}
	if err := l.build(&s.avro, tree, ""); err != nil {
		return err
	}
	if err := l.resolve(s.allReferences()); err != nil {
		return err
	}
	// The library judges the structure. It sees no defaults or logical types, because Confluent's
	// registry accepts wrong ones, and registries are full of them.
	if _, err := avro.Parse(s.printAvro(avroStructure), avro.WithLaxNames(nil)); err != nil {
		return err
	}
	s.canonical = s.printAvro(avroCanonical)
	s.normalized = s.printAvro(avroNormalized)
	if commented {
		s.text = s.canonical
	}
	return nil
}

// avroLinker turns JSON into linked types. It resolves names last, because Java allows the use of a
// name before its definition.
type avroLinker struct {
	defined map[string]*avroType
	uses    []avroUse
}

// avroUse is a place where a type is given by its name.
type avroUse struct {
	at              **avroType
	name, namespace string
}

// build stores at a place the type that a JSON value describes.
func (l *avroLinker) build(at **avroType, value any, namespace string) error {
	t := &avroType{}
	*at = t
	switch value := value.(type) {
	case string:
		t.kind = value
	case *object:
		t.kind = value.text("type")
		t.source = value
	case []any:
		t.kind = "union"
		t.branches = make([]*avroType, len(value))
		for i, branch := range value {
			if err := l.build(&t.branches[i], branch, namespace); err != nil {
				return err
			}
		}
		return nil
	}
	switch {
	case t.kind == "":
		return fmt.Errorf(`a type must be a name, a union, or an object with a name as its "type", but is %s`,
			shorten(writeJSON(value, false), 200))
	case slices.Contains(avroPrimitives, t.kind):
		return nil
	case t.source != nil && avroElementKey[t.kind] != "":
		if !t.source.has(avroElementKey[t.kind]) {
			return fmt.Errorf("the type %s needs %q", t.kind, avroElementKey[t.kind])
		}
		return l.build(&t.element, t.source.values[avroElementKey[t.kind]], namespace)
	case t.source != nil && slices.Contains([]string{"record", "error", "enum", "fixed"}, t.kind):
		return l.define(t, namespace)
	}
	l.uses = append(l.uses, avroUse{at, t.kind, namespace})
	return nil
}

// define completes a record, enum or fixed.
func (l *avroLinker) define(t *avroType, namespace string) (err error) {
	if own, ok := t.source.values["namespace"].(string); ok {
		namespace = own
	}
	t.name = qualify(t.source.text("name"), namespace)
	if err := checkNameLength(t.name); err != nil {
		return err
	}
	namespace, short := splitName(t.name)
	// A namespace may hold anything: Java did not check it before 1.12, and connectors put host names there.
	if err := checkAvroName(short, "a type"); err != nil {
		return err
	}
	if l.defined[t.name] != nil {
		return fmt.Errorf("the type %s is defined twice", t.name)
	}
	l.defined[t.name] = t
	t.aliases, err = stringsAt(t.source, "aliases")
	if err != nil {
		return err
	}
	switch t.kind {
	case "enum":
		return t.defineSymbols()
	case "record", "error":
		t.kind = "record"
		return l.defineFields(t, namespace)
	}
	size, _ := t.source.values["size"].(json.Number)
	t.size, err = strconv.ParseUint(string(size), 10, 31)
	if err != nil {
		return fmt.Errorf(`the fixed %s needs a "size" in bytes`, t.name)
	}
	return nil
}

func (t *avroType) defineSymbols() (err error) {
	t.symbols, err = stringsAt(t.source, "symbols")
	if err != nil {
		return err
	}
	t.symbol = map[string]bool{}
	for _, symbol := range t.symbols {
		t.symbol[symbol] = true
		if err := checkAvroName(symbol, "a symbol"); err != nil {
			return err
		}
	}
	if fallback, ok := t.source.values["default"].(string); ok && !t.symbol[fallback] {
		return fmt.Errorf("the default %q of the enum %s is not one of its symbols", fallback, t.name)
	}
	return nil
}

func (l *avroLinker) defineFields(t *avroType, namespace string) (err error) {
	fields, ok := t.source.values["fields"].([]any)
	if !ok {
		return fmt.Errorf(`the record %s needs a list of "fields"`, t.name)
	}
	t.fields = make([]avroField, len(fields))
	t.field = map[string]int{}
	for i, field := range fields {
		f := &t.fields[i]
		f.source, ok = field.(*object)
		if !ok || !f.source.has("type") {
			return fmt.Errorf(`field %d of the record %s must be an object with a "name" and a "type"`, i+1, t.name)
		}
		f.name = f.source.text("name")
		t.field[f.name] = i
		f.aliases, err = stringsAt(f.source, "aliases")
		if err := errors.Join(err, checkAvroName(f.name, "a field")); err != nil {
			return fmt.Errorf("in the record %s: %w", t.name, err)
		}
		if err := l.build(&f.of, f.source.values["type"], namespace); err != nil {
			return err
		}
	}
	return nil
}

// resolve replaces each use of a name by its type.
func (l *avroLinker) resolve(references []Reference) error {
	known := map[string]*avroType{}
	for _, r := range slices.Backward(references) {
		maps.Copy(known, r.Schema.avroNames)
	}
	maps.Copy(known, l.defined)
	for _, use := range l.uses {
		*use.at = cmp.Or(known[qualify(use.name, use.namespace)], known[use.name])
		if *use.at == nil {
			return fmt.Errorf("unknown type %q: define it, or add a reference to the schema that does", use.name)
		}
	}
	return nil
}

// checkAvroName applies Java's rule, which allows the letters of any script.
func checkAvroName(name, of string) error {
	if name == "" {
		return fmt.Errorf("%s has no name", of)
	}
	for i, r := range name {
		if r != '_' && !unicode.IsLetter(r) && (i == 0 || !unicode.IsDigit(r)) {
			return fmt.Errorf("%q cannot name %s: use letters, digits and _, and no digit first", name, of)
		}
	}
	return checkNameLength(name)
}

// qualify returns the full name that a name has in a namespace.
func qualify(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func splitName(full string) (namespace, short string) {
	dot := strings.LastIndexByte(full, '.')
	return full[:max(dot, 0)], full[dot+1:]
}

// stringsAt returns the list of strings that an object has under a key, if it has the key.
func stringsAt(o *object, key string) ([]string, error) {
	items, ok := o.values[key].([]any)
	texts := make([]string, len(items))
	for i := 0; ok && i < len(items); i++ {
		texts[i], ok = items[i].(string)
	}
	if !ok && o.has(key) {
		return nil, fmt.Errorf("the %s of %q must be a list of strings", key, o.text("name"))
	}
	return texts, nil
}
