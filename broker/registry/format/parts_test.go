package format

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

func TestCountParts(t *testing.T) {
	for text, want := range map[string]int{
		`"int"`:                              1,
		`{"a" : [1.5, null, "{x y}"]}`:       5,
		`message M { a.b.C f = 1; } // x y`:  6,
		`;;;`:                                3,
		`a.a.a.a.a`:                          2,
		strings.Repeat("/* x y */", 8) + "a": 2,
	} {
		if _, got, err := scan(text); got != want || err != nil {
			t.Errorf("%s: got %d parts and %v, want %d", text, got, err, want)
		}
	}
}

// encoded returns a field of an encoded Protobuf message.
func encoded(number protowire.Number, content string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), content))
}

func inBase64(data string) string { return base64.StdEncoding.EncodeToString([]byte(data)) }

// allocated returns how many bytes a function allocates, including those that become garbage.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// Each shape is parsed near the limit, and refused beyond it before a library has seen it.
func TestPartsBoundMemory(t *testing.T) {
	const mostToParse, mostToRefuse = 256 << 20, 8 << 20
	for _, shape := range []struct {
		name string
		kind Type
		each int // the parts of one repetition
		text func(n int) string
	}{
		{"messages", Protobuf, 3, func(n int) string { return repeat(n, "message M@{}", "", false) }},
		{"fields", Protobuf, 3, func(n int) string { return proto3(repeat(n, "int32 f@=2000@;", "", false)) }},
		{"enum values", Protobuf, 2, func(n int) string { return "enum E{" + repeat(n, "V@=@;", "", false) + "}" }},
		{"empty statements", Protobuf, 1, func(n int) string { return "message M{}" + strings.Repeat(";", n) }},
		{"descriptor", Protobuf, 3, func(n int) string {
			var file strings.Builder
			for name := range strings.SplitSeq(repeat(n, "M@", " ", false), " ") {
				file.WriteString(encoded(4, encoded(1, name)))
			}
			return inBase64(file.String())
		}},
		{"anyOf", JSON, 1, func(n int) string { return `{"anyOf":[` + repeat(n, "{}", ",", false) + "]}" }},
		{"properties", JSON, 1, func(n int) string { return `{"properties":{` + repeat(n, `"p@":{}`, ",", false) + "}}" }},
		{"fields", Avro, 3, func(n int) string { return record("R", repeat(n, `{"name":"f@","type":"int"}`, ",", false)) }},
	} {
		var err error
		text := shape.text(MaxParts/shape.each - 10)
		bytes := allocated(func() { _, err = Parse(shape.kind, text, nil) })
		t.Logf("%s %s: %d MiB", shape.kind, shape.name, bytes>>20)
		if err != nil || bytes > mostToParse {
			t.Errorf("%s %s near the limit: got %v after allocating %d bytes", shape.kind, shape.name, err, bytes)
		}
		text = shape.text(2 * MaxParts / shape.each)
		bytes = allocated(func() { _, err = Parse(shape.kind, text, nil) })
		if !errors.Is(err, ErrLimit) || bytes > mostToRefuse {
			t.Errorf("%s %s beyond the limit: got %v after allocating %d bytes", shape.kind, shape.name, err, bytes)
		}
	}
}

func TestWhatCountsAsParts(t *testing.T) {
	half := `{"enum":[` + repeat(MaxParts/2-2, "@", ",", false) + "]}"
	references := []Reference{{"half", mustParse(t, JSON, half)}}
	for name, c := range map[string]struct {
		kind       Type
		text       string
		references []Reference
		fits       bool
	}{
		"exactly the limit": {JSON, half, references, true},
		"one part more":     {JSON, `{"title":"",` + half[1:], references, false},
		"5,000 documented fields": {Avro, record("R",
			repeat(5000, `{"name":"f@","type":["null","string"],"default":null,"doc":"a, b: {c}"}`, ",", false)), nil, true},
		"a long name":       {Protobuf, proto3(strings.Repeat("a.", 400_000) + "a f = 1;"), nil, false},
		"comments":          {Protobuf, proto3(strings.Repeat("//\n", 400_000)), nil, false},
		"a long pattern":    {JSON, `{"patternProperties":{"` + strings.Repeat(".", maxPatternBytes+1) + `":{}}}`, nil, false},
		"packed numbers":    {Protobuf, inBase64(encoded(10, strings.Repeat("\x00", 400_000))), nil, false},
		"custom options":    {Protobuf, inBase64(encoded(8, encoded(5000, strings.Repeat("\x00", 400_000)))), nil, false},
		"places in sources": {Protobuf, inBase64(encoded(4, encoded(1, "M")) + encoded(9, strings.Repeat(encoded(1, ""), MaxParts))), nil, true},
	} {
		if _, err := Parse(c.kind, c.text, c.references); c.fits && err != nil || !c.fits && !errors.Is(err, ErrLimit) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// Two layered graphs with random edges meet in too many pairs of types, none of them deep.
func TestCheckBoundsMemory(t *testing.T) {
	const width, layers, most = 260, 25, 300 << 20
	graph := func(seed uint64) *Schema {
		random := rand.New(rand.NewPCG(seed, 0))
		var types []string
		for i := range width * (layers - 1) {
			next := (i/width + 1) * width
			types = append(types, fmt.Sprintf(`"d%d":{"properties":{"a":{"$ref":"#/$defs/d%d"},"b":{"$ref":"#/$defs/d%d"}}}`,
				i, next+random.IntN(width), next+random.IntN(width)))
		}
		for i := range width {
			types = append(types, fmt.Sprintf(`"d%d":{}`, width*(layers-1)+i))
		}
		roots := repeat(width, `"p@":{"$ref":"#/$defs/d^"}`, ",", false)
		return mustParse(t, JSON, `{"properties":{`+roots+`},"$defs":{`+strings.Join(types, ",")+"}}")
	}
	reader, writer := graph(1), graph(2)
	var reasons []string
	bytes := allocated(func() { reasons = Check(reader, writer) })
	t.Logf("%d MiB", bytes>>20)
	if len(reasons) != 1 || !strings.HasPrefix(reasons[0], undecided) || bytes > most {
		t.Errorf("got %q after allocating %d bytes", reasons, bytes)
	}
}
