package clients

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/registry/format"
)

var avroPairs = flag.Int("avro-pairs", 1000, "how many pairs of Avro schemas TestAvroVerdicts generates")

// The registry's verdicts on generated pairs of schemas equal those of Apache Avro's Java library, and its
// canonical form equals what that library prints.
func TestAvroVerdicts(t *testing.T) {
	t.Parallel()
	classpath, err := os.ReadFile(installed(t, "avro-classpath"))
	check(t, err)
	var pairs []string
	for seed := range *avroPairs {
		pairs = append(pairs, avroPair(uint64(seed)))
	}
	var stderr strings.Builder
	oracle := exec.Command("java", slices.Concat(jvm, []string{"-cp", string(classpath), "testdata/AvroVerdicts.java"})...)
	oracle.Stdin = strings.NewReader(strings.Join(pairs, "\n"))
	oracle.Stderr = &stderr
	out, err := oracle.Output()
	answers := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
	if err != nil || len(answers) != len(pairs) {
		t.Fatalf("Java gave %d answers, and ended with %v:\n%s", len(answers), err, &stderr)
	}

	counts := map[string]int{}
	for seed, pair := range pairs {
		var schemas []*format.Schema
		for text := range strings.SplitSeq(pair, "\t") {
			s, err := format.Parse(format.Avro, text, nil)
			if err != nil {
				t.Fatalf("seed %d: %v in %s", seed, err, text)
			}
			schemas = append(schemas, s)
		}
		kinds, printed, _ := strings.Cut(answers[seed], "\t")
		if reasons := format.Check(schemas[0], schemas[1]); (kinds == "") != (len(reasons) == 0) {
			t.Errorf("seed %d: Java finds %q, and the registry %q, for the reader and writer\n%s", seed, kinds, reasons, pair)
		}
		if got := schemas[0].Canonical(); got != printed {
			t.Errorf("seed %d: Java prints\n%s\nand the registry\n%s", seed, printed, got)
		}
		for kind := range strings.FieldsSeq(kinds) {
			counts[kind]++
		}
		if kinds == "" {
			counts["compatible"]++
		}
	}
	t.Logf("of %d pairs: %v", len(pairs), counts)
	const kindsOfIncompatibility = 6
	if share := 100 * counts["compatible"] / len(pairs); share < 30 || share > 70 || len(counts) != 1+kindsOfIncompatibility {
		t.Error("the pairs do not cover both verdicts and each kind of incompatibility")
	}
}

// avroPair returns a reader's and a writer's schema, one of which is a mutation of the other.
func avroPair(seed uint64) string {
	g := &avroGenerator{Rand: rand.New(rand.NewPCG(seed, 0))}
	root := g.draw(3, "record")
	if g.IntN(5) == 0 {
		root = g.draw(3, "")
	}
	texts := []string{root.text(), ""}
	for texts[1] == "" || texts[1] == texts[0] {
		for range 1 + g.IntN(2) {
			g.mutate(oneOf(g, g.types...))
		}
		texts[1] = root.text()
	}
	if g.IntN(2) == 0 {
		slices.Reverse(texts)
	}
	return strings.Join(texts, "\t")
}

// avroDraft is a type that can be mutated. Named types may be shared, and may contain themselves.
type avroDraft struct {
	kind, name, logical string
	aliases, symbols    []string
	size                int
	hasDefault          bool         // of an enum
	parts               []*avroDraft // the element, or the branches
	fields              []*avroDraftField
}

type avroDraftField struct {
	name, alias string
	of          *avroDraft
	hasDefault  bool
}

type avroGenerator struct {
	*rand.Rand
	types []*avroDraft
	names int
}

func oneOf[T any](g *avroGenerator, from ...T) T { return from[g.IntN(len(from))] }

// name returns a new name, which begins with a prefix.
func (g *avroGenerator) name(prefix string) string {
	g.names++
	return fmt.Sprint(prefix, g.names)
}

// typeName returns a new full name. Its last part is often that of other types, because only that part
// decides whether two names match.
func (g *avroGenerator) typeName() string { return g.name("n") + "." + oneOf(g, "A", "B", g.name("T")) }

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

func (g *avroGenerator) draw(depth int, kind string) *avroDraft {
	if kind == "" {
		if len(g.types) > 0 && g.IntN(3) == 0 {
			if earlier := oneOf(g, g.types...); earlier.name != "" {
				return earlier
			}
		}
		kind = oneOf(g, oneOf(g, avroPrimitives...), oneOf(g, avroPrimitives...), oneOf(g, "enum", "fixed"))
		if depth > 0 {
			kind = oneOf(g, kind, kind, "record", "union", oneOf(g, "array", "map"))
		}
	}
	d := &avroDraft{kind: kind, size: 4, symbols: []string{"X", "Y"}, hasDefault: g.IntN(3) == 0}
	g.types = append(g.types, d)
	switch kind {
	case "record":
		d.name = g.typeName()
		for range 1 + g.IntN(4) {
			g.addField(d, depth-1)
		}
	case "enum", "fixed":
		d.name = g.typeName()
	case "array", "map":
		d.parts = []*avroDraft{g.draw(depth-1, "")}
	case "union":
		for range 1 + g.IntN(4) {
			d.parts = append(d.parts, g.draw(depth-1, ""))
		}
	}
	return d
}

func (g *avroGenerator) addField(d *avroDraft, depth int) {
	d.fields = append(d.fields, &avroDraftField{name: g.name("f"), of: g.draw(depth, ""), hasDefault: g.IntN(2) == 0})
}

func (g *avroGenerator) mutate(d *avroDraft) {
	choice := g.IntN(6)
	switch {
	case d.name != "" && choice == 0:
		if g.IntN(2) == 0 {
			d.aliases = []string{d.name}
		}
		d.name = g.typeName()
	case d.kind == "record" && (choice == 1 || len(d.fields) == 0):
		g.addField(d, 1)
	case d.kind == "record":
		g.Shuffle(len(d.fields), func(i, j int) { d.fields[i], d.fields[j] = d.fields[j], d.fields[i] })
		switch f := d.fields[0]; choice {
		case 2:
			d.fields = d.fields[1:]
		case 3:
			f.alias = oneOf(g, f.name, f.name, "")
			f.name = g.name("f")
		case 4:
			f.of = &avroDraft{kind: "union", parts: []*avroDraft{g.draw(0, ""), f.of}}
		case 5:
			f.of = g.draw(1, "")
		}
	case d.kind == "enum":
		d.symbols = oneOf(g, []string{"X"}, []string{"Y", "X"}, []string{"X", "Y", "Z"}, []string{"Z", "X"})
		d.hasDefault = g.IntN(3) == 0
	case d.kind == "fixed":
		d.size++
	case d.kind == "union" && choice < 3 && len(d.parts) > 0:
		d.parts = d.parts[1:]
	case d.kind == "union":
		d.parts = slices.Insert(d.parts, g.IntN(len(d.parts)+1), g.draw(1, ""))
	case d.parts != nil:
		d.kind = oneOf(g, "array", "map")
	case choice == 0:
		d.logical = oneOf(g, "date", "timestamp-millis", "timestamp-micros", "uuid", "decimal")
	default:
		d.kind = oneOf(g, oneOf(g, avroPrimitives...), oneOf(g, "int", "long", "float", "double"), oneOf(g, "bytes", "string"))
	}
}

func (d *avroDraft) text() string {
	text, _ := json.Marshal(d.tree(map[*avroDraft]bool{}))
	return string(text)
}

// branches leaves out what a union may not hold: other unions, and repetitions.
func (d *avroDraft) branches() []*avroDraft {
	seen := map[string]bool{"union": true}
	return slices.DeleteFunc(slices.Clone(d.parts), func(part *avroDraft) bool {
		repeated := seen[part.kind+part.name]
		seen[part.kind+part.name] = true
		return repeated
	})
}

func (d *avroDraft) tree(complete map[*avroDraft]bool) any {
	if _, begun := complete[d]; begun {
		return d.name
	}
	tree := map[string]any{"type": d.kind}
	if d.name != "" {
		complete[d] = false
		defer func() { complete[d] = true }()
		tree["name"] = d.name
	}
	if d.aliases != nil {
		tree["aliases"] = d.aliases
	}
	if d.logical != "" {
		tree["logicalType"] = d.logical
	}
	switch d.kind {
	case "union":
		branches := []any{}
		for _, branch := range d.branches() {
			branches = append(branches, branch.tree(complete))
		}
		return branches
	case "array":
		tree["items"] = d.parts[0].tree(complete)
	case "map":
		tree["values"] = d.parts[0].tree(complete)
	case "fixed":
		tree["size"] = d.size
	case "enum":
		tree["symbols"] = d.symbols
		if d.hasDefault {
			tree["default"] = "X"
		}
	case "record":
		fields := []any{}
		for _, f := range d.fields {
			field := map[string]any{"name": f.name, "type": f.of.tree(complete)}
			if f.alias != "" {
				field["aliases"] = []string{f.alias}
			}
			if value, ok := f.of.example(3, complete); ok && f.hasDefault {
				field["default"] = value
			}
			fields = append(fields, field)
		}
		tree["fields"] = fields
	}
	return tree
}

// example returns a valid default, unless that would be nested too deeply.
func (d *avroDraft) example(depth int, complete map[*avroDraft]bool) (value any, ok bool) {
	switch d.kind {
	case "union":
		if branches := d.branches(); len(branches) > 0 {
			return branches[0].example(depth, complete)
		}
		return nil, false
	case "record":
		members := map[string]any{}
		ok = depth > 0 && complete[d] // Java's parser fails on a default that has the record in which it stands
		for i := 0; ok && i < len(d.fields); i++ {
			members[d.fields[i].name], ok = d.fields[i].of.example(depth-1, complete)
		}
		return members, ok
	case "fixed":
		return strings.Repeat("x", d.size), true
	}
	return map[string]any{
		"boolean": true, "int": 1, "long": 1, "float": 1.5, "double": 1.5, "bytes": "x", "string": "x", "enum": "X",
		"array": []any{}, "map": map[string]any{},
	}[d.kind], true
}
