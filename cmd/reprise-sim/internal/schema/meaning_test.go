package schema

import (
	"bytes"
	"encoding/hex"
	"regexp"
	"strings"
	"testing"
)

const (
	amount   = `{"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}`
	instant  = `{"type": "long", "logicalType": "timestamp-millis"}`
	local    = `{"type": "long", "logicalType": "local-timestamp-micros"}`
	date     = `{"type": "int", "logicalType": "date"}`
	clock    = `{"type": "int", "logicalType": "time-millis"}`
	approved = `{"type": "record", "name": "shop.Approved", "fields": [{"name": "id", "type": "int"}]}`
	rejected = `{"type": "record", "name": "shop.Rejected", "fields": [{"name": "id", "type": "int"}]}`
	excused  = `{"type": "record", "name": "Excused", "fields": [{"name": "id", "type": "int"},
		{"name": "why", "type": "string", "default": "", "aliases": ["reason"]}]}`
	decisions = "[" + approved + "," + rejected + "]"
	// In a chain, each level can be either record, and only the innermost value tells that none fits.
	chain = `{"type": "record", "name": "A", "namespace": "x", "fields": [{"name": "n", "type": ["null", "A",
		{"type": "record", "name": "B", "fields": [{"name": "n", "type": ["null", "A", "B"]}]}]}]}`
	events = `syntax = "proto3"; package shop; import "google/protobuf/struct.proto";
		message Approved { int32 id = 1; } message Rejected { int32 id = 1; }
		message Sizes { float f = 1; repeated double d = 2; map<string, Sizes> m = 3; google.protobuf.Struct s = 4; }`
)

// encoderOf takes Protobuf's source or an Avro schema.
func encoderOf(t testing.TB, schema string) *Encoder {
	t.Helper()
	file := "none/a.avsc"
	if strings.HasPrefix(schema, "syntax") {
		file = "none/a.proto"
	}
	e, err := NewCatalog(func(path string) ([]byte, error) {
		if strings.Contains(path, "google") {
			return nil, errOtherSchema
		}
		return []byte(schema), nil
	}).Add("s", file)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func inArray(schema string) string { return `{"type": "array", "items": ` + schema + "}" }

var faithful = []struct{ schema, text, back string }{
	{inArray(amount), `["19.99", 19.99, "-0.5", 1e2, "010", 9999.990]`, `[19.99,19.99,-0.5,100,10,9999.99]`},
	{amount, `19.99`, `19.99`},
	{inArray(instant), `["2027-01-05T12:30:00.25+01:00", "1969-12-31 23:59:59Z"]`, `["2027-01-05T11:30:00.25Z","1969-12-31T23:59:59Z"]`},
	{local, `2027-01-05T12:30:00.000001`, `2027-01-05T12:30:00.000001Z`},
	{inArray(date), `["2027-01-05", 1, "1969-12-31T00:00:00Z"]`, `["2027-01-05T00:00:00Z","1970-01-02T00:00:00Z","1969-12-31T00:00:00Z"]`},
	{inArray(clock), `["12:30:00.25", 1000, "08:15"]`, `["12:30:00.25","00:00:01","08:15:00"]`},
	{inArray(`"float"`), `[19.99, 19.989999771118164, 1e10, 0, "NaN"]`, `[19.99,19.99,10000000000,0,"NaN"]`},
	{inArray(`"double"`), `[0.10000000000000001, 1e-300]`, `[0.1,1e-300]`},
	{inArray(`"string"`), `["\ud83d\ude00", "\\ud83d"]`, `["😀","\\ud83d"]`},
	{`{"type": "fixed", "name": "U", "size": 16, "logicalType": "uuid"}`, "00112233-4455-6677-8899-aabbccddeeff", "00112233-4455-6677-8899-aabbccddeeff"},
	{`"string"`, `{"a": 1}`, `{"a": 1}`},
	{decisions, `{"Rejected": {"id": 1}}`, `{"id":1,"@type":"shop.Rejected"}`},
	{decisions, `{"id": 1, "@type": "Approved"}`, `{"id":1,"@type":"shop.Approved"}`},
	{inArray(decisions), `[{"shop.Approved": {"id": 1}}, {"id": 1, "@type": "shop.Rejected"}]`, `[{"@type":"shop.Approved","id":1},{"@type":"shop.Rejected","id":1}]`},
	{"[" + excused + "," + approved + "]", `{"id": 1}`, `{"id":1,"@type":"shop.Approved"}`},
	{"[" + approved + "," + excused + "]", `{"id": 1, "reason": "late"}`, `{"id":1,"why":"late","@type":"Excused"}`},
	{inArray(`["null", "int", "long", "string"]`), `[null, 1, {"long": 1}, 4294967296, "1"]`, `[null,1,{"long":1},{"long":4294967296},"1"]`},
	{inArray(`[` + amount + `, "string"]`), `["1.50", 1.50]`, `["1.50",1.5]`},
	{inArray(`["float", "double"]`), `[0.5, 0.123456789012]`, `[0.5,{"double":0.123456789012}]`},
	{inArray(`["null", ` + instant + `]`), `[{"long.timestamp-millis": 0}]`, `["1970-01-01T00:00:00Z"]`},
	{chain, `{"n": {"B": {"n": {"x.A": {}}}}}`, `{"n":{"@type":"x.B","n":{"@type":"x.A","n":null}},"@type":"x.A"}`},
	{`{"type": "record", "name": "Ping", "fields": []}`, `{}`, `{"@type":"Ping"}`},
	{events, `{"id": 1}`, `{"id":1,"@type":"shop.Approved"}`},
	{events, `{"@type": "Rejected", "id": 1}`, `{"id":1,"@type":"shop.Rejected"}`},
	{events, `{"@type": "Sizes", "f": "19.99"}`, `{"f":19.99,"d":[],"m":{},"@type":"shop.Sizes"}`},
}

func TestValuesKeepTheirMeaning(t *testing.T) {
	for _, c := range faithful {
		e := encoderOf(t, c.schema)
		data, err := e.Encode([]byte(c.text))
		if err != nil {
			t.Errorf("%s: %v", c.text, err)
			continue
		}
		back, _ := decode(e.codec, data[len(zeros)+1:])
		if string(back) != c.back {
			t.Errorf("%s has become %s, want %s", c.text, back, c.back)
		}
		if again, err := e.Encode(back); err != nil || !bytes.Equal(again, data) {
			t.Errorf("%s, as a story shows it, is another value in a feed: %q, %v; want %q", back, again, err, data)
		}
	}
}

func TestValuesThatWouldChangeAreRefused(t *testing.T) {
	for _, c := range []struct{ schema, text, says string }{
		{inArray(amount), `["19,99"]`, `field "0": "19,99" is no decimal`},
		{inArray(amount), `["\u0007\u00cf"]`, "is no decimal"},
		{amount, `19.999`, "more than 2 decimal places"},
		{amount, `10000`, "more than 4 digits"},
		{amount, `1e999999999`, "is no decimal"},
		{inArray(instant), `["2027-01-05T12:30:00.0001Z"]`, "more exact than a timestamp-millis"},
		{inArray(instant), `["2027-01-05T12:30:00.0000000001Z"]`, "more exact"},
		{inArray(instant), `["2027-01-05T12:30:00"]`, `such as "2027-01-05T12:30:00Z"`},
		{inArray(local), `["2027-01-05T12:30:00+01:00"]`, "is no local-timestamp-micros"},
		{inArray(date), `["2027-01-05T12:30:00Z"]`, "more exact than a date"},
		{`"int"`, `2147483648`, "is no int"},
		{`"float"`, `16777217`, "the nearest is 1.6777216e+07"},
		{`"float"`, `1e39`, "beyond the range"},
		{`"float"`, `1e-50`, "the nearest is 0"},
		{`"double"`, `9007199254740993`, "more digits"},
		{inArray(`"double"`), `[null]`, "null is no double"},
		{inArray(`"string"`), `["\ud83d"]`, "half of a character"},
		{`"string"`, "caf\xe9", "not UTF-8"},
		{inArray(`"bytes"`), `["€"]`, "is no byte"},
		{approved, `{"id": 1, "id": 2}`, "given twice"},
		{excused, `{"id": 1, "why": "a", "reason": "b"}`, "given twice"},
		{approved, `{"id": 1, "@type": "Rejected"}`, "and not shop.Approved"},
		{decisions, `{"id": 1}`, `add its type, as in "@type": "shop.Rejected"`},
		{`["string", ` + approved + `]`, `{"di": 1}`, `no field "di"`},
		{chain, strings.Repeat(`{"n": `, 60) + "1" + strings.Repeat("}", 60), "too many choices"},
		{events, `{"@type": "Accepted"}`, `no message "Accepted"`},
		{events, `{"@type": "Sizes", "m": {"a": {"f": 16777217}}}`, "field m: field f: 16777217 has more digits"},
		{events, `{"@type": "Sizes", "d": [1, "9007199254740993"]}`, "more digits"},
		{events, `{"@type": "Sizes", "s": {"a": [9007199254740993]}}`, "more digits"},
	} {
		if _, err := encoderOf(t, c.schema).Encode([]byte(c.text)); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%.80s: %v; want %q", c.text, err, c.says)
		}
	}
}

func TestTextThatJSONCannotHoldStaysAsBytes(t *testing.T) {
	data := zeros + "\x01\x02\xff"
	if got := encoderOf(t, `"string"`).Decode([]byte(data)); string(got) != data {
		t.Errorf("%q has become %q", data, got)
	}
}

func TestSchemaNamedByItsGUID(t *testing.T) {
	r, _ := serve(t)
	answer := call(t, r, "POST /subjects/a/versions", `{"schema": "\"string\""}`)
	found := regexp.MustCompile(`"guid":"(.*)"`).FindStringSubmatch(answer)
	if found == nil {
		t.Fatalf("no GUID in %s", answer)
	}
	guid, _ := hex.DecodeString(strings.ReplaceAll(found[1], "-", ""))
	if got := r.Decode([]byte("\x01" + string(guid) + "\x06ann")); string(got) != "ann" {
		t.Errorf("got %q, want ann", got)
	}
}

// FuzzEncode checks that whatever a feed takes can be decoded.
func FuzzEncode(f *testing.F) {
	var encoders []*Encoder
	for i, c := range faithful {
		encoders = append(encoders, encoderOf(f, c.schema))
		f.Add(uint(i), []byte(c.text))
	}
	f.Fuzz(func(t *testing.T, which uint, text []byte) {
		e := encoders[which%uint(len(encoders))]
		data, err := e.Encode(text)
		if err == nil && data != nil && bytes.Equal(e.Decode(data), data) {
			t.Errorf("%q has become %q, which does not decode", text, data)
		}
	})
}
