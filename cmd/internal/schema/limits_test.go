package schema

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// doubling returns a record in which each level has the one below twice, with that as its default.
func doubling(levels int, extra string) string {
	text := `{"type": "record", "name": "R0", "fields": []}`
	for i := 1; i <= levels; i++ {
		text = fmt.Sprintf(`{"type": "record", "name": "R%d", "fields": [{"name": "a", "type": %s%s}, {"name": "b", "type": "R%d"%s}]}`,
			i, text, extra, i-1, extra)
	}
	return text
}

func TestDataBeyondTheLimits(t *testing.T) {
	wide := `syntax = "proto3"; message W { repeated W w = 1; int32 ` + strings.Repeat("n", 1000) + ` = 2; }`
	var nested []byte
	for range maxProtobufDepth {
		nested = protowire.AppendBytes([]byte{0x4a}, nested)
	}
	huge := string(appendLong(nil, 1<<62))
	for _, c := range []struct{ schema, data, says string }{
		{inArray(`"null"`), huge, "more than 2000000 values"},
		{inArray(`"int"`), huge, `field "0": the data ends too early`},
		{`"bytes"`, huge, "ends too early"},
		{`"string"`, "\x01", "negative"},
		{doubling(60, ""), "", "more than 2000000 values"},
		{inArray(`{"type": "enum", "name": "E", "symbols": ["` + strings.Repeat("A", 1000) + `"]}`), huge + strings.Repeat("\x00", 100_000), "64 MiB"},
		{chain, strings.Repeat("\x02", 1<<20), "levels deep"},
		{amount, string(appendSized(nil, make([]byte, 1<<20))), "more than 1000 digits"},
		{`{"type": "bytes", "logicalType": "big-decimal"}`, string(appendSized(nil, []byte("\x02\x01"+huge))), "more than 1000 digits"},
		{wide, "\x00" + strings.Repeat("\x0a\x00", 100_000), "64 MiB"},
		{scalars, "\x00" + string(nested), "levels deep"},
		{scalars, huge, "message indexes"},
		{scalars, "\x00\x4a\x02\x78\x01", `field "s": S has no field with the number 15`},
		{scalars, "\x00\x0a\x00", `field "i": the data is no int64`},
		{events, "\x00\x08\x80\x80\x80\x80\x10", "4294967296 is no int32"},
		{`JSON{}`, strings.Repeat("[", 1<<20), "no JSON"},
	} {
		_, err := encoderOf(t, c.schema).codec.decode([]byte(c.data), forPeople)
		if err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%.60s, %.20q: %.300v; want %q", c.schema, c.data, err, c.says)
		}
	}
}

func TestJSONBeyondTheLimits(t *testing.T) {
	var alternatives []string
	for i := range 60 {
		alternatives = append(alternatives, fmt.Sprintf(`"d%d": {"anyOf": [{"$ref": "#/definitions/d%d"}, {"$ref": "#/definitions/d%[2]d"}]}`, i, i+1))
	}
	longDefault := `{"type": "record", "name": "L", "fields": [{"name": "s", "type": "string", "default": "` + strings.Repeat("a", 1<<20) + `"}]}`
	for _, c := range []struct{ schema, text, says string }{
		{doubling(12, `, "default": {}`), "{}", ""},
		{inArray(doubling(12, `, "default": {}`)), "[" + strings.Repeat("{},", 100) + "{}]", "defaults are too large"},
		{inArray(longDefault), "[" + strings.Repeat("{},", 10_000) + "{}]", "64 MiB"},
		{`JSON{"$ref": "#/definitions/d0", "definitions": {"d60": false, ` + strings.Join(alternatives, ",") + `}}`, "1", "too many choices"},
		{`JSON{}`, strings.Repeat("[", 5000) + strings.Repeat("]", 5000), "levels deep"},
		{scalars, strings.Repeat(`{"s":`, 200) + "{}" + strings.Repeat("}", 200), "recursion depth"},
	} {
		_, err := encoderOf(t, c.schema).Encode([]byte(c.text))
		if (err == nil) != (c.says == "") || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%.60s, %.20s: %.300v; want %q", c.schema, c.text, err, c.says)
		}
	}
}

// Users compile the Go client into their own programs.
func TestClientLinksNoSchemaLibrary(t *testing.T) { checkLinksNoSchemaLibrary(t, "broker/client") }

// Users compile simtest into their own tests.
func TestSimtestLinksNoSchemaLibrary(t *testing.T) { checkLinksNoSchemaLibrary(t, "sim/simtest") }

func checkLinksNoSchemaLibrary(t *testing.T, folder string) {
	t.Helper()
	library := regexp.MustCompile(`.*(avro|protocompile|jhump/protoreflect|jsonschema|franz-go/pkg/sr).*`)
	linked, err := exec.Command("go", "list", "-deps", "../../../"+folder).Output()
	if found := library.FindAll(linked, -1); err != nil || found != nil {
		t.Errorf("it links %s; error: %v", found, err)
	}
}
