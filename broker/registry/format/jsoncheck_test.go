package format

import (
	"encoding/json"
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

var jsonPairs = flag.Int("json-pairs", 1000, "how many pairs of JSON schemas TestJSONIsSound generates")

// jsonGenerator draws schemas and values from so few names and numbers that they often meet.
type jsonGenerator struct {
	*rand.Rand
	modern  bool // draft 2020-12, or else 7
	schemas []map[string]any
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (g *jsonGenerator) name() string { return pick(g.Rand, "a", "b", "ab") }

func (g *jsonGenerator) value(depth int) any {
	switch kind := g.IntN(4); {
	case kind == 0 && depth > 0:
		items := []any{}
		for range g.IntN(4) {
			items = append(items, g.value(depth-1))
		}
		return items
	case kind == 1 && depth > 0:
		members := map[string]any{}
		for range g.IntN(4) {
			members[pick(g.Rand, g.name(), g.name(), "c")] = g.value(depth - 1)
		}
		return members
	}
	return pick[any](g.Rand, nil, true, 0, 1, 2, 3, 0.5, 1.5, "", "a", "b", "ab", "a@b.c")
}

func (g *jsonGenerator) schema(depth int) any {
	if g.IntN(8) == 0 {
		return g.IntN(2) == 0
	}
	s := map[string]any{}
	g.schemas = append(g.schemas, s)
	for range 1 + g.IntN(3) {
		g.addKeyword(s, depth)
	}
	return s
}

// addKeyword sets one keyword. It sets no default, for which Confluent's rule is unsound by intent.
func (g *jsonGenerator) addKeyword(s map[string]any, depth int) {
	types := []string{"null", "boolean", "integer", "number", "string", "array", "object", "object"}
	kind := g.IntN(9)
	if depth > 0 {
		kind = g.IntN(22)
	}
	switch kind {
	case 0, 1:
		s["type"] = pick[any](g.Rand, pick(g.Rand, types...), []string{pick(g.Rand, types...), pick(g.Rand, types...)})
	case 2:
		s["enum"] = []any{g.value(1), g.value(0), g.value(0)}
	case 3:
		s["const"] = g.value(0)
	case 4:
		s[pick(g.Rand, "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf")] = pick(g.Rand, 0.5, 1, 2)
	case 5:
		s[pick(g.Rand, "min", "max")+pick(g.Rand, "Length", "Items", "Properties", "Contains")] = g.IntN(3)
	case 6:
		s["required"] = []string{g.name()}
	case 7:
		maps.Copy(s, pick(g.Rand, map[string]any{"pattern": "^" + g.name()}, map[string]any{"format": "email"},
			map[string]any{"uniqueItems": g.IntN(2) == 0}))
	case 8:
		s[pick(g.Rand, "dependencies", "dependentRequired")] = map[string]any{g.name(): []string{g.name()}}
	case 9, 10:
		s["properties"] = map[string]any{g.name(): g.schema(depth - 1), g.name(): g.schema(depth - 1)}
	case 11:
		s[pick(g.Rand, "patternProperties", "patternProperties", "dependencies", "dependentSchemas")] = map[string]any{g.name(): g.schema(depth - 1)}
	case 12, 13:
		key := pick(g.Rand, "additionalProperties", "additionalProperties", "additionalItems", "unevaluatedProperties", "unevaluatedItems")
		s[key] = pick(g.Rand, false, g.schema(depth-1))
	case 14, 15:
		s[pick(g.Rand, "items", "items", "contains", "propertyNames", "not")] = g.schema(depth - 1)
	case 16:
		s[map[bool]string{true: "prefixItems", false: "items"}[g.modern]] = g.list(depth)
	case 17, 18, 19:
		s[pick(g.Rand, "allOf", "anyOf", "oneOf", "oneOf")] = g.list(depth)
	case 20:
		s["if"] = g.schema(depth - 1)
		s[pick(g.Rand, "then", "else")] = g.schema(depth - 1)
	case 21:
		ref := map[string]any{"$ref": pick(g.Rand, "#", "#/$defs/d")}
		if g.modern {
			maps.Copy(s, ref)
		} else {
			s["allOf"] = []any{ref} // the validator does not ignore all siblings of a $ref, as draft 7 says it must
		}
	}
}

func (g *jsonGenerator) list(depth int) (schemas []any) {
	for range 1 + g.IntN(3) {
		schemas = append(schemas, g.schema(depth-1))
	}
	return schemas
}

func (g *jsonGenerator) mutate() {
	s := pick(g.Rand, g.schemas...)
	keys := slices.Sorted(maps.Keys(s))
	if len(keys) == 0 || g.IntN(3) == 0 {
		g.addKeyword(s, 1)
		return
	}
	key := pick(g.Rand, keys...)
	list, isList := s[key].([]any)
	switch {
	case isList && strings.HasSuffix(key, "Of") && g.IntN(3) == 0:
		delete(s, key)
		s[pick(g.Rand, "allOf", "anyOf", "oneOf")] = list
	case isList && key != "enum" && g.IntN(2) == 0:
		s[key] = slices.Insert(list, g.IntN(len(list)+1), g.schema(1))
	case key != "$schema" && key != "$defs":
		delete(s, key)
	}
}

// The validator is the oracle: what it accepts for a writer, it must accept for a compatible reader.
// And whatever its keywords, a schema can read itself when only an annotation has changed.
func TestJSONIsSound(t *testing.T) {
	verdicts := map[bool]int{}
	for seed := range *jsonPairs {
		g := &jsonGenerator{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), modern: seed%2 == 0}
		root := map[string]any{"$defs": map[string]any{"d": g.schema(1)}}
		g.schemas = append(g.schemas, root)
		if g.modern {
			root["$schema"] = "https://json-schema.org/draft/2020-12/schema"
		}
		for range 1 + g.IntN(3) {
			g.addKeyword(root, 2)
		}
		parse := func() *Schema {
			text, _ := json.Marshal(root)
			s, err := Parse(JSON, string(text), nil)
			if err != nil && !strings.Contains(err.Error(), "circle") {
				t.Fatalf("seed %d: %v in %s", seed, err, text)
			}
			return s
		}
		a := parse()
		root["title"] = "changed"
		retitled := parse()
		for range 1 + g.IntN(3) {
			g.mutate()
		}
		b := parse()
		if a == nil || b == nil {
			continue
		}
		if reasons := Check(retitled, a); reasons != nil {
			t.Fatalf("seed %d: %s cannot read itself: %s", seed, a.Text(), reasons)
		}
		for _, pair := range [][2]*Schema{{a, b}, {b, a}} {
			compatible := Check(pair[0], pair[1]) == nil
			verdicts[compatible]++
			if !compatible {
				continue
			}
			reader, writer := mustValidator(t, pair[0]), mustValidator(t, pair[1])
			for range 100 {
				if value := g.value(2); writer.Validate(value) == nil && reader.Validate(value) != nil {
					text, _ := json.Marshal(value)
					t.Fatalf("seed %d: the reader\n%s\nrefuses %s of the writer\n%s", seed, pair[0].Text(), text, pair[1].Text())
				}
			}
		}
	}
	t.Logf("%d compatible, %d not", verdicts[true], verdicts[false])
	if min(verdicts[true], verdicts[false]) < *jsonPairs/4 {
		t.Error("one verdict is too rare")
	}
}

func mustValidator(t *testing.T, s *Schema) *jsonschema.Schema {
	validator, err := s.JSON()
	if err != nil {
		t.Fatalf("%v in %s", err, s.Text())
	}
	return validator
}
