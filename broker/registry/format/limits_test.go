package format

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// repeat joins n copies of a text, in which @ stands for the copy's number and ^ for the one before.
// If backwards, the numbers descend.
func repeat(n int, text, separator string, backwards bool) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.ReplaceAll(strings.ReplaceAll(text, "@", strconv.Itoa(i+1)), "^", strconv.Itoa(i))
	}
	if backwards {
		slices.Reverse(parts)
	}
	return strings.Join(parts, separator)
}

// shapes has schemas on which a naive check takes quadratic or exponential time. The new version of each
// can read the old one.
var shapes = []struct {
	name string
	kind Type
	text func(n int, isNew bool) string
}{
	{"wide record", Avro, func(n int, isNew bool) string {
		return record("R", repeat(n, `{"name":"f@","type":"int"}`, ",", isNew))
	}},
	{"wide union", Avro, func(n int, isNew bool) string {
		return "[" + repeat(n, record("n@.Value", ""), ",", isNew) + "]"
	}},
	{"diamonds", Avro, func(n int, isNew bool) string {
		level := record("R@", `{"name":"a","type":"R^"},{"name":"b","type":"R^"}`)
		return "[" + record("R0", `{"name":"v","type":"`+either(isNew, "long", "int")+`"}`) + "," + repeat(n, level, ",", false) + "]"
	}},
	{"wide message", Protobuf, func(n int, isNew bool) string {
		return proto3(repeat(n, either(isNew, "int64", "int32")+" f@ = 2@;", " ", isNew))
	}},
	{"wide oneof", Protobuf, func(n int, isNew bool) string {
		return proto3("oneof o {" + repeat(n, either(isNew, "int64", "int32")+" f@ = 2@;", " ", isNew) + "}")
	}},
	{"wide enum", Protobuf, func(n int, isNew bool) string {
		return proto3("enum E { Z = 0; " + repeat(n, "VALUE_@ = @;", " ", isNew) + "}")
	}},
	{"diamonds", Protobuf, func(n int, isNew bool) string {
		return `syntax = "proto3"; message M0 { ` + either(isNew, "int64", "int32") + " v = 1; }" +
			repeat(n, "message M@ { M^ a = 1; M^ b = 2; }", " ", true)
	}},
	{"wide object", JSON, func(n int, isNew bool) string {
		return closed(repeat(n, `"p@":{"maxLength":`+either(isNew, "9", "")+`@}`, ",", isNew))
	}},
	{"wide oneOf", JSON, func(n int, isNew bool) string {
		return `{"oneOf":[` + either(isNew, event("new", "")+",", "") + repeat(n, event("k@", ""), ",", isNew) + `]}`
	}},
	{"wide oneOf, all changed", JSON, func(n int, isNew bool) string {
		return `{"oneOf":[` + repeat(n, event("k@", `,"v":{"type":"`+either(isNew, "number", "integer")+`"}`), ",", isNew) + `]}`
	}},
	{"wide enum", JSON, func(n int, isNew bool) string {
		return `{"enum":[` + repeat(n, `"v@"`, ",", isNew) + `]}`
	}},
	{"diamonds", JSON, func(n int, isNew bool) string {
		level := `"d@":{"properties":{"a":{"$ref":"#/$defs/d^"},"b":{"$ref":"#/$defs/d^"}}}`
		return fmt.Sprintf(`{"$ref":"#/$defs/d%d","$defs":{"d0":{"type":%q},%s}}`, n, either(isNew, "number", "integer"), repeat(n, level, ",", false))
	}},
	{"diamonds of allOf", JSON, func(n int, isNew bool) string {
		level := `"d@":{"allOf":[{"$ref":"#/$defs/d^"},{"$ref":"#/$defs/d^"}]}`
		return fmt.Sprintf(`{"$ref":"#/$defs/d%d","$defs":{"d0":{"maximum":%s},%s}}`, n, either(isNew, "2", "1"), repeat(n, level, ",", false))
	}},
}

func either(first bool, a, b string) string {
	if first {
		return a
	}
	return b
}

// At this size, a check that compared all pairs would run out of steps.
func TestLargeSchemasAreDecided(t *testing.T) {
	for _, shape := range shapes {
		writer := mustParse(t, shape.kind, shape.text(3000, false))
		reader := mustParse(t, shape.kind, shape.text(3000, true))
		if reasons := Check(reader, writer); reasons != nil {
			t.Errorf("%s, %s: %s", shape.kind, shape.name, reasons)
		}
	}
}

// BenchmarkLimits parses and checks each shape at a quarter of MaxParts, and near the limit.
func BenchmarkLimits(b *testing.B) {
	for _, shape := range shapes {
		most := 1000 * MaxParts / mustParse(b, shape.kind, shape.text(1000, true)).Parts() * 99 / 100
		for _, n := range []int{most / 4, most} {
			b.Run(fmt.Sprint(shape.kind, "/", shape.name, "/", n), func(b *testing.B) {
				text := shape.text(n, true)
				reader := mustParse(b, shape.kind, text)
				writer := mustParse(b, shape.kind, shape.text(n, false))
				b.Run("parse", func(b *testing.B) {
					b.SetBytes(int64(len(text)))
					for b.Loop() {
						mustParse(b, shape.kind, text)
					}
				})
				b.Run("check", func(b *testing.B) {
					for b.Loop() {
						if reasons := Check(reader, writer); reasons != nil {
							b.Fatal(reasons)
						}
					}
				})
			})
		}
	}
}

func TestLimits(t *testing.T) {
	arrays := func(depth int) string {
		return strings.Repeat(`{"type":"array","items":`, depth-1) + text + strings.Repeat("}", depth-1)
	}
	references := func(n int, text string) (all []Reference) {
		s := mustParse(t, Avro, text)
		for i := range n {
			all = append(all, Reference{strconv.Itoa(i), s})
		}
		return all
	}
	largest := text + strings.Repeat(" ", MaxBytes-len(text))
	long := strings.Repeat("n", maxNameBytes+1)
	for i, c := range []struct {
		kind       Type
		text       string
		references []Reference
		fits       bool
	}{
		{Avro, largest, references(3, largest), true},
		{Avro, largest + " ", nil, false},
		{Avro, text, references(4, largest), false},
		{Avro, text, references(MaxReferences, text), true},
		{Avro, text, references(MaxReferences+1, text), false},
		{Avro, arrays(MaxDepth), nil, true},
		{JSON, arrays(MaxDepth), nil, true},
		{JSON, arrays(MaxDepth + 1), nil, false},
		{Protobuf, "option a = {" + strings.Repeat("a<", MaxBytes/4), nil, false},
		{Protobuf, strings.Repeat("message M {", 31) + strings.Repeat("}", 31), nil, true},
		{Avro, record(long, ""), nil, false},
		{Protobuf, "message " + long + " {}", nil, false},
		{JSON, `{"$ref":"` + long + `"}`, nil, false},
	} {
		if _, err := Parse(c.kind, c.text, c.references); c.fits && err != nil || !c.fits && !errors.Is(err, ErrLimit) {
			t.Errorf("case %d: got %v", i, err)
		}
	}
}

// Cycles of 2,003 and 2,011 schemas meet in four million pairs.
func TestCheckGivesUp(t *testing.T) {
	cycle := func(n int) *Schema {
		return mustParse(t, JSON, fmt.Sprintf(`{"$ref":"#/$defs/d0","$defs":{"d0":{"items":{"$ref":"#/$defs/d%d"}},%s}}`,
			n-1, repeat(n-1, `"d@":{"items":{"$ref":"#/$defs/d^"}}`, ",", false)))
	}
	change{want: "CANNOT_DECIDE: comparing the schemas takes more"}.test(t, cycle(2003), cycle(2011))
}
