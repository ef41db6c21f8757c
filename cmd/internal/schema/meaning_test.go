package schema

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/avro"

	"github.com/reprise-mq/reprise/broker/registry/format"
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
	scalars = `syntax = "proto3"; import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto";
		message S { int64 i = 1; uint64 u = 2; bytes b = 3; optional double d = 4; repeated Color c = 5; google.protobuf.Any a = 6;
		oneof o { sint32 n = 7; google.protobuf.Timestamp t = 8; S s = 9; } enum Color { RED = 0; BLUE = 1; } }`
	extended = `syntax = "proto2"; message E { required int32 id = 1; optional group G = 2 { optional fixed32 x = 3; } extensions 9; }
		extend E { optional float f = 9; }`
	defaults = `{"type": "record", "name": "D", "fields": [{"name": "z", "type": ` + amount + `, "default": "\u00ff"},
		{"name": "t", "type": ` + instant + `, "default": 1}, {"name": "u", "type": ["float", "int"], "default": 2},
		{"name": "m", "type": {"type": "map", "values": ` + excused + `}, "default": {"a": {"id": 1}}}]}`
	anyOrder = `JSON{"type": "object", "required": ["id"], "additionalProperties": false,
		"properties": {"id": {"type": "integer"}, "to": {"properties": {"city": {"type": "string", "format": "email"}}}}}`
)

const zeros = "\x00\x00\x00\x00"

// encoderOf takes Protobuf's source, a JSON Schema after "JSON", or an Avro schema.
func encoderOf(t testing.TB, text string) *Encoder {
	t.Helper()
	kind := format.Avro
	if strings.HasPrefix(text, "syntax") {
		kind = format.Protobuf
	}
	if rest, found := strings.CutPrefix(text, "JSON"); found {
		kind, text = format.JSON, rest
	}
	parsed, err := format.Parse(kind, text, nil)
	if err != nil {
		t.Fatal(err)
	}
	c, err := newCodec(parsed)
	if err != nil {
		t.Fatal(err)
	}
	e, _ := newEncoder(NumberID(1), c, "")
	return e
}

func inArray(schema string) string { return `{"type": "array", "items": ` + schema + "}" }

var faithful = []struct{ schema, text, back string }{
	{inArray(amount), `["19.99", 19.99, "-0.5", 1e2, "010", 9999.990]`, `[19.99,19.99,-0.50,100.00,10.00,9999.99]`},
	{amount, `19.99`, `19.99`},
	{inArray(instant), `["2027-01-05T12:30:00.25+01:00", "1969-12-31 23:59:59Z"]`, `["2027-01-05T11:30:00.25Z","1969-12-31T23:59:59Z"]`},
	{local, `2027-01-05T12:30:00.000001`, `2027-01-05T12:30:00.000001`},
	{inArray(date), `["2027-01-05", 1, "1969-12-31T00:00:00Z"]`, `["2027-01-05","1970-01-02","1969-12-31"]`},
	{inArray(clock), `["12:30:00.25", 1000, "08:15"]`, `["12:30:00.25","00:00:01","08:15:00"]`},
	{inArray(`"float"`), `[19.99, 19.989999771118164, 1e10, 0, "NaN"]`, `[19.99,19.99,10000000000,0,"NaN"]`},
	{inArray(`"double"`), `[0.10000000000000001, 1e-300]`, `[0.1,1e-300]`},
	{inArray(`"string"`), `["\ud83d\ude00", "\\ud83d"]`, `["😀","\\ud83d"]`},
	{`{"type": "fixed", "name": "U", "size": 16, "logicalType": "uuid"}`, "00112233-4455-6677-8899-aabbccddeeff", "00112233-4455-6677-8899-aabbccddeeff"},
	{`"string"`, `{"a": 1}`, `{"a": 1}`},
	{decisions, `{"Rejected": {"id": 1}}`, `{"@type":"shop.Rejected","id":1}`},
	{decisions, `{"id": 1, "@type": "Approved"}`, `{"@type":"shop.Approved","id":1}`},
	{inArray(decisions), `[{"shop.Approved": {"id": 1}}, {"id": 1, "@type": "shop.Rejected"}]`, `[{"@type":"shop.Approved","id":1},{"@type":"shop.Rejected","id":1}]`},
	{"[" + excused + "," + approved + "]", `{"id": 1}`, `{"@type":"shop.Approved","id":1}`},
	{"[" + approved + "," + excused + "]", `{"id": 1, "reason": "late"}`, `{"@type":"Excused","id":1,"why":"late"}`},
	{inArray(`["null", "int", "long", "string"]`), `[null, 1, {"long": 1}, 4294967296, "1"]`, `[null,1,{"long":1},{"long":4294967296},"1"]`},
	{inArray(`[` + amount + `, "string"]`), `["1.50", 1.50]`, `["1.50",1.50]`},
	{inArray(`["float", "double"]`), `[0.5, 0.123456789012]`, `[0.5,{"double":0.123456789012}]`},
	{inArray(`["null", ` + instant + `]`), `[{"long.timestamp-millis": 0}]`, `["1970-01-01T00:00:00Z"]`},
	{chain, `{"n": {"B": {"n": {"x.A": {}}}}}`, `{"n":{"@type":"x.B","n":{"@type":"x.A","n":null}}}`},
	{`{"type": "record", "name": "Ping", "fields": []}`, `{}`, `{}`},
	{events, `{"id": 1}`, `{"id":1}`},
	{events, `{"@type": "Rejected", "id": 1}`, `{"id":1,"@type":"shop.Rejected"}`},
	{events, `{"@type": "Sizes", "f": "19.99"}`, `{"f":19.99,"d":[],"m":{},"@type":"shop.Sizes"}`},
	{events, `{"@type": "Sizes", "f": "NaN", "d": ["NaN"]}`, `{"f":"NaN","d":["NaN"],"m":{},"@type":"shop.Sizes"}`},
	{inArray(`"long"`), `[9223372036854775807, -9223372036854775808, 1e3]`, `[9223372036854775807,-9223372036854775808,1000]`},
	{inArray(`"bytes"`), `["\u0000\u00ffab", ""]`, `["\u0000ÿab",""]`},
	{inArray(`["float", "double", "string"]`), `[{"double": "NaN"}, "NaN", {"float": "-Infinity"}, -0.0]`, `[{"double":"NaN"},"NaN",{"float":"-Infinity"},-0]`},
	{inArray(`[` + instant + `, "int"]`), `[{"long": 9223372036854775807}, 7]`, `[{"long":9223372036854775807},7]`},
	{inArray(clock), `[-1, 86400000]`, `[-1,86400000]`},
	{inArray(`{"type": "long", "logicalType": "timestamp-nanos"}`), `[-1]`, `["1969-12-31T23:59:59.999999999Z"]`},
	{inArray(`{"type": "bytes", "logicalType": "big-decimal"}`), `[1.50, -128, 5e3]`, `[1.50,-128,5e3]`},
	{`{"type": "fixed", "name": "F", "size": 4, "logicalType": "decimal", "precision": 9, "scale": 1}`, `-12.8`, `-12.8`},
	{`{"type": "fixed", "name": "F", "size": 12, "logicalType": "duration"}`, `{"days": 2, "months": 1, "milliseconds": 3}`, `{"months":1,"days":2,"milliseconds":3}`},
	{inArray(`[{"type": "map", "values": "int"}, ` + approved + `]`), `[{"map": {"id": 1}}, {"id": 1}]`, `[{"map":{"id":1}},{"@type":"shop.Approved","id":1}]`},
	{`["string", {"type": "map", "values": "string"}]`, `{"map": {"string": "a"}}`, `{"map":{"string":"a"}}`},
	{inArray(`["null", {"type": "enum", "name": "E", "symbols": ["A"]}, "boolean"]`), `["A", true]`, `["A",true]`},
	{defaults, `{}`, `{"z":-0.01,"t":"1970-01-01T00:00:00.001Z","u":2,"m":{"a":{"id":1,"why":""}}}`},
	{scalars, `{"i": -9223372036854775808, "u": 18446744073709551615, "b": "/w==", "d": "NaN", "c": ["BLUE", 7], "n": 0}`,
		`{"i":"-9223372036854775808","u":"18446744073709551615","b":"/w==","d":"NaN","c":["BLUE",7],"n":0}`},
	{scalars, `{"a": {"@type": "x/google.protobuf.Timestamp", "value": "2027-01-05T00:00:00Z"}}`,
		`{"i":"0","u":"0","b":"","c":[],"a":{"@type":"x/google.protobuf.Timestamp","value":"2027-01-05T00:00:00Z"}}`},
	{extended, `{"id": 1, "g": {"x": 2}, "[f]": 0.5}`, `{"id":1,"G":{"x":2},"[f]":0.5}`},
	{anyOrder, `{"id": 123456789012345678901234567890.0}`, `{"id":123456789012345678901234567890.0}`},
	{`JSON{"type": "string"}`, `17`, `17`},
}

func TestValuesKeepTheirMeaning(t *testing.T) {
	for _, c := range faithful {
		e := encoderOf(t, c.schema)
		data, err := e.Encode([]byte(c.text))
		if err != nil {
			t.Errorf("%s: %v", c.text, err)
			continue
		}
		back := e.Decode(data)
		if string(back) != c.back {
			t.Errorf("%s has become %s, want %s", c.text, back, c.back)
		}
		if again, err := e.Encode(back); err != nil || !bytes.Equal(again, data) {
			t.Errorf("%s, as it is printed, is another value: %q, %v; want %q", back, again, err, data)
		}
	}
}

func TestValuesThatWouldChangeAreRefused(t *testing.T) {
	for _, c := range []struct{ schema, text, says string }{
		{inArray(amount), `["19,99"]`, `field "0": "19,99" is no decimal`},
		{inArray(amount), `["\u0007\u00cf"]`, "is no decimal"},
		{amount, `19.999`, "more than 2 decimal places"},
		{amount, `10000`, "more than 4 digits"},
		{amount, `1e999999999`, "exponent"},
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
		{events, `{"@type": "Sizes", "m": {"a": {"f": 16777217}}}`, `field "m.f": 16777217 has more digits`},
		{events, `{"@type": "Sizes", "d": [1, "9007199254740993"]}`, "more digits"},
		{events, `{"@type": "Sizes", "s": {"a": [9007199254740993]}}`, "more digits"},
		{events, `{"di": 1}`, `message Approved: unknown field "di"`},
		{events, `pears`, "pears"},
		{scalars, `{"i": 1, "s": {"c": ["RED", "GREEN"]}}`, `field "s.c": invalid value`},
		{scalars, "{\"b\": \"\",\n\"t\": \"today\"}", `field "t": `},
		{scalars, `{"a": {"@type": "x/S", "d": 9007199254740993}}`, `field "a.d"`},
		{extended, `{"id": 1, "[f]": 16777217}`, "more digits"},
		{approved, `{}`, "needs the field id"},
		{approved, `{"id": 1.5}`, `field "id": 1.5 is no int`},
		{`["int", "string"]`, `2147483648`, "is no int"},
		{`"string"`, `"\udc00"`, "half of a character"},
		{anyOrder, `{}`, "missing property 'id'"},
		{anyOrder, `{"id": 1, "di": 1}`, "'di' not allowed"},
		{anyOrder, `{"id": 1, "to": {"city": 7}}`, `field "to.city": got number, want string`},
		{anyOrder, `{"id": 1e999999999}`, `field "id": the number`},
		{`JSON{}`, `[1, 2`, "is no JSON"},
	} {
		if _, err := encoderOf(t, c.schema).Encode([]byte(c.text)); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%.80s: %v; want %q", c.text, err, c.says)
		}
	}
}

// Rules compare the bytes of this form, also with those of plain JSON and Protobuf.
func TestFormForRules(t *testing.T) {
	e := encoderOf(t, `["null", {"type": "record", "name": "R", "fields": [{"name": "z", "type": `+amount+`},
		{"name": "d", "type": `+date+`}, {"name": "b", "type": "bytes"}, {"name": "m", "type": {"type": "map", "values": "int"}}]}]`)
	// The map has a block with its size, and the key b twice.
	got, err := e.codec.decode([]byte("\x02"+"\x02\x0a"+"\x02"+"\x02\xff"+"\x03\x0c\x02b\x02\x02a\x04\x02\x02b\x06\x00"), forRules)
	if want := `{"b":"/w==","d":"1970-01-02T00:00:00Z","m":{"a":2,"b":3},"z":0.1,"@type":"R"}`; string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}

func TestTextThatJSONCannotHoldStaysAsBytes(t *testing.T) {
	data := zeros + "\x01\x02\xff"
	if got := encoderOf(t, `"string"`).Decode([]byte(data)); string(got) != data {
		t.Errorf("%q has become %q", data, got)
	}
}

// The library is an independent reader of what the encoder writes.
func TestAvroDataSuitsTheLibrary(t *testing.T) {
	for _, c := range faithful {
		e := encoderOf(t, c.schema)
		if e.Format != "Avro" || strings.Contains(c.schema, "big-decimal") { // the library changes the scale
			continue
		}
		_, data, _ := e.EncodeText([]byte(c.text))
		library := avro.MustParse(c.schema)
		var value any
		if rest, err := library.Decode(data, &value, avro.TaggedUnions()); err != nil || len(rest) > 0 {
			t.Errorf("%s: the library reads %q up to %q: %v", c.text, data, rest, err)
			continue
		}
		if again, err := library.Encode(value); !bytes.Equal(again, data) {
			t.Errorf("%s: the library writes %q, and not %q: %v", c.text, again, data, err)
		}
	}
}

// checkRoundTrip checks that the JSON of some data encodes to data with the same JSON, if it encodes at all.
func checkRoundTrip(t *testing.T, e *Encoder, data []byte) (decodes bool) {
	text, err := e.codec.decode(data, forPeople)
	if _, forRulesErr := e.codec.decode(data, forRules); (err == nil) != (forRulesErr == nil) {
		t.Errorf("%q: %v for people, and %v for rules", data, err, forRulesErr)
	}
	if err != nil {
		return false
	}
	position, again, err := e.EncodeJSON([]byte(printable(string(text))))
	// Other writers may ignore the constraints of a JSON Schema, or a decimal's precision.
	if err != nil && (e.Format == "JSON" || strings.Contains(err.Error(), "digits before the point")) {
		return true
	}
	if err != nil {
		t.Fatalf("%q has become %s, which does not encode: %v", data, text, err)
	}
	back, err := e.codec.decode(append(position[len(zeros)+1:], again...), forPeople)
	if printable(string(back)) != printable(string(text)) {
		t.Fatalf("%q has become %s, and then %s: %v", data, text, back, err)
	}
	return true
}

func FuzzEncode(f *testing.F) {
	var encoders []*Encoder
	for i, c := range faithful {
		encoders = append(encoders, encoderOf(f, c.schema))
		f.Add(uint(i), []byte(c.text))
	}
	f.Fuzz(func(t *testing.T, which uint, text []byte) {
		e := encoders[which%uint(len(encoders))]
		data, err := e.Encode(text)
		if err == nil && data != nil && !checkRoundTrip(t, e, data[len(zeros)+1:]) {
			t.Errorf("%q has become %q, which does not decode", text, data)
		}
	})
}

func FuzzDecode(f *testing.F) {
	var encoders []*Encoder
	for i, c := range faithful {
		encoders = append(encoders, encoderOf(f, c.schema))
		data, _ := encoders[i].Encode([]byte(c.text))
		f.Add(uint(i), data)
	}
	f.Fuzz(func(t *testing.T, which uint, data []byte) {
		if _, rest, err := cutID(data); err == nil {
			checkRoundTrip(t, encoders[which%uint(len(encoders))], rest)
		}
	})
}
