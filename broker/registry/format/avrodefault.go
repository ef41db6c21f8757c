package format

import (
	"encoding/json"
	"slices"
	"strconv"
)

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
		fits := t.kind == "long" || t.kind == "int" && n == int64(int32(n))
		return err == nil && fits || t.kind == "float" || t.kind == "double"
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
