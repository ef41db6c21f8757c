package format

import (
	"fmt"
	"strings"
	"testing"
)

func mustParse(t testing.TB, kind Type, text string, references ...Reference) *Schema {
	t.Helper()
	s, err := Parse(kind, text, references)
	if err != nil {
		t.Fatalf("%v in\n%s", err, shorten(text, 2000))
	}
	return s
}

// change is a writer's schema, a reader's, and how a reason against the reader begins; "" for none.
type change struct{ writer, reader, want string }

func (c change) test(t *testing.T, writer, reader *Schema) {
	t.Helper()
	got := strings.Join(Check(reader, writer), "\n")
	if (got == "") != (c.want == "") || !strings.Contains("\n"+got, "\n"+c.want) {
		t.Errorf("writer %s\nreader %s\ngot  %s\nwant %s", c.writer, c.reader, got, c.want)
	}
}

func record(name, fields string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, fields)
}

var avroChanges = []change{
	{`"int"`, `"double"`, ""},
	{`"string"`, `"bytes"`, ""},
	{`"long"`, `"int"`, "TYPE_MISMATCH at int: the reader's int cannot read the writer's long"},
	{`{"type":"long","logicalType":"timestamp-millis"}`, `{"type":"long","logicalType":"timestamp-micros"}`, ""},
	{`"int"`, `["null","long"]`, ""},
	{`["null","int"]`, `["int","string"]`, "MISSING_UNION_BRANCH"},
	{record("R", ""), record("R", `{"name":"a","type":"int","default":1}`), ""},
	{record("R", ""), record("R", `{"name":"a","type":["int","null"],"default":null}`), ""},
	{record("Order", ""), record("Order", `{"name":"note","type":"string"}`),
		"READER_FIELD_MISSING_DEFAULT_VALUE at Order.note: the writer lacks this field, and the reader has no default for it"},
	{record("R", ""), record("R", `{"name":"a","type":"int","default":null}`),
		"READER_FIELD_MISSING_DEFAULT_VALUE at R.a: the writer lacks this field, and the reader's default is not a valid int"},
	{record("R", ""), record("R", `{"name":"a","type":"R","default":{}}`), "READER_FIELD_MISSING_DEFAULT_VALUE"},
	{record("R", `{"name":"a","type":"int"}`), record("R", `{"name":"b","type":"int","aliases":["a"]}`), ""},
	{record("R", `{"name":"a","type":"int"},{"name":"b","type":"int"}`), record("R", `{"name":"b","type":"int","aliases":["a"]}`),
		"AMBIGUOUS_ALIAS at R.b"},
	{record("old.R", ""), record("new.R", ""), ""},
	{record("R", ""), record("S", ""), "NAME_MISMATCH"},
	{record("n.R", ""), `["null",{"type":"record","name":"n.S","aliases":["R"],"fields":[]}]`, ""},
	{`{"type":"fixed","name":"F","size":1}`, `{"type":"fixed","name":"F","size":2}`, "FIXED_SIZE_MISMATCH"},
	{`{"type":"enum","name":"E","symbols":["A","B"]}`, `{"type":"enum","name":"E","symbols":["A"]}`, "MISSING_ENUM_SYMBOLS"},
	{`{"type":"enum","name":"E","symbols":["A","B"]}`, `{"type":"enum","name":"E","symbols":["A"],"default":"A"}`, ""},
	{record("L", `{"name":"next","type":["null","L"]},{"name":"v","type":{"type":"array","items":"long"}}`),
		record("L", `{"name":"next","type":["null","L"]},{"name":"v","type":{"type":"array","items":"int"}}`), "TYPE_MISMATCH at L.v[]"},
	// Inner looks readable while a.R is assumed to be, but a.R is not.
	{record("Top", `{"name":"x","type":`+record("a.R", `{"name":"i","type":`+record("a.Inner", `{"name":"r","type":["null","a.R"]}`)+
		`},{"name":"v","type":"string"}`)+`},{"name":"y","type":"a.Inner"}`),
		record("Top", `{"name":"x","type":[`+record("a.R", `{"name":"i","type":`+record("a.Inner", `{"name":"r","type":["null","a.R"]}`)+
			`},{"name":"v","type":"int"}`)+`,`+record("b.R", "")+`]},{"name":"y","type":"a.Inner"}`), "MISSING_UNION_BRANCH at Top.y.r"},
}

func proto3(fields string) string { return `syntax = "proto3"; message M { ` + fields + ` }` }
func proto2(fields string) string { return `syntax = "proto2"; message M { ` + fields + ` }` }

var protobufChanges = []change{
	{proto3("int32 a = 1; string b = 2;"), proto3("uint64 c = 1; bool d = 3;"), ""},
	{proto3("int32 a = 1;"), proto3("enum E { Z = 0; } E a = 1;"), ""},
	{proto3("enum E { Z = 0; Y = 1; } E a = 1;"), proto3("enum E { Z = 0; } E a = 1;"), ""},
	{proto3("string a = 1;"), proto3("repeated bytes a = 1;"), ""},
	{proto3("int32 a = 1;"), proto3("optional int32 a = 1;"), ""},
	{proto3("optional int32 a = 1;"), proto3("int32 a = 1;"), ""},
	{proto3("int32 a = 1;"), proto3("sint32 a = 1;"), "FIELD_SCALAR_KIND_CHANGED at M.a: the reader's sint32 cannot read the writer's int32"},
	{proto3("float a = 1;"), proto3("double a = 1;"), "FIELD_SCALAR_KIND_CHANGED"},
	{proto3("bytes a = 1;"), proto3("M a = 1;"), "FIELD_KIND_CHANGED"},
	{proto3("repeated int32 a = 1;"), proto3("int32 a = 1;"), "FIELD_NUMERIC_LABEL_CHANGED"},
	{proto3("message N {} M a = 1;"), proto3("message N {} N a = 1;"), "FIELD_NAMED_TYPE_CHANGED"},
	{proto3("message N {}"), proto3(""), "MESSAGE_REMOVED at M.N"},
	{proto3(""), `syntax = "proto3"; message First {} message M {}`, ""},
	{proto3(""), `syntax = "proto3"; package p; message M {}`, "PACKAGE_CHANGED"},
	{proto3("map<string, int32> a = 1; map<int32, M> c = 2;"), proto3("map<string, int64> b = 1;"), ""},
	{proto3("map<string, int32> a = 1;"), proto3("map<string, string> a = 1;"), "FIELD_SCALAR_KIND_CHANGED"},
	{proto3("int32 a = 1;"), proto3("oneof o { int32 a = 1; int32 b = 2; }"), ""},
	{proto3("oneof o { int32 a = 1; int32 b = 2; }"), proto3("int32 a = 1; int32 b = 2;"), ""},
	{proto3("oneof o { int32 a = 1; int32 b = 2; }"), proto3("oneof p { int32 a = 1; int32 b = 2; }"), ""},
	{proto3("int32 a = 1; int32 b = 2;"), proto3("oneof o { int32 a = 1; int32 b = 2; }"), "MULTIPLE_FIELDS_MOVED_TO_ONEOF at M.o"},
	{proto3("oneof o { int32 a = 1; } int32 b = 2;"), proto3("oneof o { int32 a = 1; int32 b = 2; }"), "FIELD_MOVED_TO_EXISTING_ONEOF"},
	{proto3("oneof o { int32 a = 1; int32 b = 2; }"), proto3("oneof o { int32 a = 1; }"), "ONEOF_FIELD_REMOVED"},
	{proto2(""), proto2("required int32 a = 1;"), "REQUIRED_FIELD_ADDED"},
	{proto2("optional string a = 1;"), proto2("required string a = 1;"), "REQUIRED_FIELD_ADDED"},
	{proto2("required int32 a = 1;"), proto2(""), "REQUIRED_FIELD_REMOVED"},
}

func open(properties string) string { return `{"type":"object","properties":{` + properties + `}}` }
func closed(properties string) string {
	return `{"type":"object","additionalProperties":false,"properties":{` + properties + `}}`
}

func event(kind, more string) string {
	return fmt.Sprintf(`{"type":"object","required":["kind"],"properties":{"kind":{"const":%q}%s}}`, kind, more)
}

const (
	text      = `{"type":"string"}`
	draft2020 = `"$schema":"https://json-schema.org/draft/2020-12/schema",`
)

var jsonChanges = []change{
	{`{"type":"integer"}`, `{"type":["number","null"],"title":"t","x-mine":1}`, ""},
	{`{"type":"number"}`, `{"type":"integer"}`, "TYPE_NARROWED at #"},
	{open(`"a":` + text), open(`"a":{"type":"null"}`), "TYPE_CHANGED at #/properties/a"},
	{open(""), open(`"note":` + text), "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL at #/properties/note: " +
		"only the reader describes this property, and the writer's open content model allows any value for it"},
	{open(""), open(`"a":{"title":"anything"}`), ""},
	{open(`"a":` + text), open(""), ""},
	{closed(""), closed(`"a":` + text), ""},
	{closed(`"a":` + text), closed(""), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
	{open(""), closed(""), "ADDITIONAL_PROPERTIES_REMOVED"},
	{`{"additionalProperties":` + text + `}`, `{"properties":{"a":` + text + `}}`, ""},
	{`{"patternProperties":{"^s_":` + text + `}}`, `{"properties":{"s_a":` + text + `}}`, ""},
	{`{"properties":{"a":` + text + `}}`, `{"properties":{"a":` + text + `},"required":["a"]}`, "REQUIRED_ATTRIBUTE_ADDED"},
	{`{"additionalProperties":false}`, `{"properties":{"a":{"type":"string","default":""}},"required":["a"]}`, ""},
	{`{"maxLength":3}`, `{"maxLength":2}`, "MAX_LENGTH_DECREASED"},
	{`{}`, `{"minItems":0}`, ""},
	{`{"minimum":1}`, `{"exclusiveMinimum":1}`, "EXCLUSIVE_MINIMUM_INCREASED"},
	{`{"$schema":"http://json-schema.org/draft-04/schema#","minimum":1,"exclusiveMinimum":true}`, `{"exclusiveMinimum":1}`, ""},
	{`{"multipleOf":0.3}`, `{"multipleOf":0.1}`, ""},
	{`{"allOf":[{}]}`, `{"allOf":[{}],"multipleOf":2}`, "MULTIPLE_OF_CHANGED"},
	{`{"pattern":"a"}`, `{"pattern":"b"}`, "PATTERN_CHANGED"},
	{text, `{"type":"string","format":"email"}`, "FORMAT_ADDED"},
	{`{"const":1.0}`, `{"enum":[2,1]}`, ""},
	{`{"enum":["a","b"]}`, `{"enum":["a"]}`, `ENUM_ARRAY_NARROWED at #: the reader does not allow the writer's "b"`},
	{`{"items":[` + text + `],"additionalItems":false}`, `{` + draft2020 + `"prefixItems":[` + text + `,` + text + `]}`, ""},
	{`{"items":[` + text + `]}`, `{"items":[` + text + `,` + text + `]}`, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL"},
	{`{"dependencies":{"a":["b","c"]}}`, `{` + draft2020 + `"dependentRequired":{"a":["b"]}}`, ""},
	{text, `{"oneOf":[{"type":"null"},` + text + `]}`, ""},
	{`{"type":["string","null"]}`, `{"oneOf":[{"type":"null"},` + text + `]}`, ""},
	{`{"oneOf":[{"type":"null"},` + text + `]}`, `{"type":["string","null"]}`, ""},
	{`{"oneOf":[{"type":"null"},` + text + `]}`, `{"oneOf":[` + text + `]}`, "SUM_TYPE_NARROWED"},
	{`{"oneOf":[{"type":"null"},` + closed("") + `]}`, `{"oneOf":[{"type":"null"},` + closed(`"a":`+text) + `]}`, ""},
	{`{"anyOf":[{"type":"null"},` + open("") + `]}`, `{"anyOf":[{"type":"null"},` + open(`"a":`+text) + `]}`,
		"PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL at #/anyOf/1/properties/a"},
	{`{"oneOf":[` + event("a", `,"x":`+text) + `,` + event("b", "") + `]}`,
		`{"oneOf":[` + event("c", "") + `,` + event("b", "") + `,` + event("a", "") + `]}`, ""},
	{`{"oneOf":[` + open(`"a":`+text) + `,` + open(`"b":`+text) + `]}`, `{"oneOf":[` + open(`"b":`+text) + `,` + open(`"a":`+text) + `]}`, ""},
	{text, `{"oneOf":[` + text + `,{"maxLength":1}]}`, "CANNOT_DECIDE"},
	{`{"allOf":[` + text + `,{"maxLength":1}]}`, `{"allOf":[{"maxLength":2}]}`, ""},
	{`{"allOf":[` + text + `]}`, `{"allOf":[` + text + `,{"maxLength":1}]}`, "MAX_LENGTH_ADDED"},
	{`{"not":{"type":["string","null"]}}`, `{"not":` + text + `}`, ""},
	{`{"not":` + text + `}`, `{"not":{"type":["string","null"]}}`, "NOT_TYPE_EXTENDED"},
	{`{"if":{"required":["a"]},"then":{"required":["b"]}}`, `{"if":{"required":["c"]},"then":{"required":["b"]}}`, "CANNOT_DECIDE"},
	{`{"properties":{"next":{"$ref":"#"},"v":{"type":"integer"}}}`, `{"properties":{"next":{"$ref":"#"},"v":{"type":"number"}}}`, ""},
	{`{"$ref":"#/$defs/a","$defs":{"a":{"maxLength":2}}}`, `{"$ref":"#/$defs/a","$defs":{"a":{"maxLength":1}}}`, "MAX_LENGTH_DECREASED"},
	{`{` + draft2020 + `"unevaluatedProperties":false}`, `{` + draft2020 + `"properties":{"a":true},"unevaluatedProperties":false}`, ""},
	{`{` + draft2020 + `"allOf":[{"properties":{"a":true}}],"unevaluatedProperties":false}`,
		`{` + draft2020 + `"allOf":[{}],"unevaluatedProperties":false}`, "CANNOT_DECIDE"},
	{`{` + draft2020 + `"$dynamicAnchor":"n","items":{"$dynamicRef":"#n"},"maxItems":1}`,
		`{` + draft2020 + `"$dynamicAnchor":"n","items":{"$dynamicRef":"#n"},"maxItems":2}`, ""},
	{`{"patternProperties":{"^(?!x)":` + text + `},"pattern":"(?=a)","maxLength":1}`, `{"patternProperties":{"^(?!x)":` + text + `},"pattern":"(?=a)"}`, ""},
	{`{"patternProperties":{"^(?!x)":` + text + `}}`, `{"properties":{"x":` + text + `}}`, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"},
}

var changes = map[Type][]change{Avro: avroChanges, Protobuf: protobufChanges, JSON: jsonChanges}

func TestChanges(t *testing.T) {
	for kind, changes := range changes {
		for _, c := range changes {
			c.test(t, mustParse(t, kind, c.writer), mustParse(t, kind, c.reader))
		}
	}
}

func TestChangeOfType(t *testing.T) {
	change{want: "the reader's schema is of type JSON, and the writer's of type AVRO"}.
		test(t, mustParse(t, Avro, text), mustParse(t, JSON, text))
}

// The texts of the schemas stay the same, and only what they refer to changes.
func TestChangeInAReference(t *testing.T) {
	for _, c := range []struct {
		kind Type
		text string
		change
	}{
		{Avro, record("R", `{"name":"m","type":"M"}`),
			change{record("M", `{"name":"a","type":"long"}`), record("M", `{"name":"a","type":"int"}`), "TYPE_MISMATCH at R.m.a"}},
		{Protobuf, `syntax = "proto3"; import "m"; message R { M m = 1; }`,
			change{proto3("int32 a = 1;"), proto3("string a = 1;"), "FIELD_SCALAR_KIND_CHANGED at R.m.a"}},
		{JSON, open(`"m":{"$ref":"m"}`), change{`{"type":"number"}`, text, "TYPE_CHANGED at #/properties/m"}},
	} {
		with := func(inner string) *Schema {
			return mustParse(t, c.kind, c.text, Reference{"m", mustParse(t, c.kind, inner)})
		}
		c.test(t, with(c.writer), with(c.reader))
	}
}
