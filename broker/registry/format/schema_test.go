package format

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"
)

// valid has schemas in the shapes that clients send.
var valid = map[Type][]string{
	Avro: {
		`"string"`, `[]`, "\ufeff {\"type\": \"int\"}\r\n",
		`/* A licence. */ {"type": "long"} // and more`,
		`{"type":"record","name":"Envelope","namespace":"db-1.shop.orders","fields":[
			{"name":"before","type":["null",{"type":"record","name":"Value","fields":[
				{"name":"id","type":{"type":"int","connect.default":0},"default":0},
				{"name":"price","type":{"type":"bytes","scale":2,"precision":10,"connect.parameters":{"scale":"2"},"logicalType":"decimal"},"default":"\u0000"},
				{"name":"at","type":[{"type":"long","connect.name":"io.debezium.time.Timestamp"},"null"],"default":0}
			],"connect.name":"db-1.shop.orders.Value"}],"default":null},
			{"name":"after","type":["null","Value"],"default":null}]}`,
		record("Größe", `{"name":"价格","type":"string","default":null,"order":"DESCENDING","aliases":["a b"]}`),
		record("R", `{"name":"a","type":"Later"},{"name":"b","type":{"type":"enum","name":"Later","symbols":["É"]}}`),
		record("n.R", `{"name":"a","type":{"type":"fixed","name":"F","namespace":"","size":0}},{"name":"b","type":"F"},{"name":"c","type":{"type":"F"}}`),
		record("R", `{"name":"a","type":"double","default":"NaN"},{"name":"b","type":{"type":"string","logicalType":"uuid"},"default":""}`),
		record("R", `{"name":"a","type":{"type":"enum","name":"E","symbols":["A"]},"default":"B"},{"name":"b","type":"bytes","default":"€"}`),
		`{"type":"error","name":"E","doc":null,"fields":[]}`,
		`{"type":"bytes","logicalType":"decimal","precision":1,"scale":5}`,
		`{"type":"string","logicalType":"date","name":"x","avro.java.string":"String"}`,
	},
	Protobuf: {
		`message Old { required int32 a = 1 [default = -5]; optional group G = 2 { optional bytes b = 1 [default = "\001"]; } extensions 10 to max; }`,
		`edition = "2023"; message M { int32 a = 1 [features.field_presence = IMPLICIT]; }`,
		"\ufeffsyntax = \"proto3\";\r\n// It's a { comment.\r\nmessage M {}\r\nservice S { rpc Do (M) returns (stream M); }",
		`syntax = "proto3"; package shop; option java_package = "x"; import "google/protobuf/timestamp.proto";
			import "confluent/meta.proto"; import "confluent/type/decimal.proto"; import "google/type/date.proto";
			message M { google.protobuf.Timestamp at = 3; google.type.Date day = 2 [json_name = "Day"]; optional int32 n = 9;
				confluent.type.Decimal d = 1 [(confluent.field_meta) = {params: [{key: "scale", value: "2"}, {key: "a", value: "b"}], tags: "PII"}];
				oneof o { int32 x = 7; int32 y = 4; } reserved 20 to 30; reserved "gone"; }`,
		proto3(`int32 a = 1 [(confluent.field_meta) = {doc: "without its import"}, mine = 1];`),
		proto3(`repeated .M.TagsEntry tags = 1; message TagsEntry { option map_entry = true; string key = 1; string value = 2; }`),
		proto3(`map<string, M> a = 1; message Inner {} map<int32, Inner> b = 2;`),
	},
	JSON: {
		`true`, `{}`, `{"type":"string","examples":"x","enum":["a","a"],"pattern":"^(?!x)\\u00e9\\p{L}+$"}`,
		`{"$schema":"http://json-schema.org/draft-04/schema#","id":"http://x/a","required":[],"properties":{"a":{"id":"#a"},"b":{"$ref":"#a"}}}`,
		`{"$schema":"http://json-schema.org/draft-06/schema#","$id":"urn:x:a","items":{"$ref":"#/definitions/a~1b c"},"definitions":{"a/b c":false}}`,
		`{"$schema":"https://json-schema.org/draft/2019-09/schema","$recursiveAnchor":true,"items":{"$recursiveRef":"#"}}`,
		`{` + draft2020 + `"$id":"https://x/a","items":{"$ref":"b#c"},"$defs":{"b":{"$id":"b","items":{"$anchor":"c"}}}}`,
		`{"$schema":"https://example.com/mine","$ref":"#/components/A","components":{"A":{"items":{"$ref":"#/components/A"}}}}`,
		`{"properties":{"s":{"$ref":"http://json-schema.org/draft-07/schema#"},"n":{"$ref":"http://json-schema.org/draft-07/schema#/definitions/nonNegativeInteger"}}}`,
		`{"properties":{"a":{"$ref":"#/definitions/Map«String,Int»"}},"definitions":{"Map«String,Int»":{}}}`,
	},
}

// checkForms checks what holds for every valid schema: its forms are valid, stable and compatible.
func checkForms(t *testing.T, s *Schema) {
	t.Helper()
	for _, form := range []string{s.Text(), s.Canonical(), s.Serialized()} {
		if again := mustParse(t, s.Type(), form); again.Canonical() != s.Canonical() {
			t.Errorf("the canonical form changes from\n%s\nto\n%s", s.Canonical(), again.Canonical())
		}
	}
	normalized := mustParse(t, s.Type(), s.Normalized())
	if normalized.Normalized() != s.Normalized() {
		t.Errorf("the normalized form changes from\n%s\nto\n%s", s.Normalized(), normalized.Normalized())
	}
}

func TestValid(t *testing.T) {
	for kind, texts := range valid {
		for i, text := range texts {
			t.Run(fmt.Sprint(kind, i), func(t *testing.T) {
				s := mustParse(t, kind, text)
				checkForms(t, s)
				_, notAvro := s.Avro()
				_, notJSON := s.JSON()
				if notAvro != nil && notJSON != nil && s.Protobuf() == nil {
					t.Errorf("%s has no form for data: %v; %v", text, notAvro, notJSON)
				}
			})
		}
	}
}

func TestInvalid(t *testing.T) {
	// The parsers must not find this file.
	file := filepath.Join(t.TempDir(), "schema.json")
	if err := os.WriteFile(file, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		kind       Type
		text, want string
	}{
		{"XML", "<a/>", "unknown schema type"},
		{"", " ", "empty"},
		{Avro, "\"\xff\"", "not UTF-8"},
		{Avro, "{\n\"type\":", "not JSON: line 2"},
		{Avro, `"int" 1`, "not JSON"},
		{Avro, `{"type":{"type":"int"}}`, "a type must be"},
		{Avro, `"Missing"`, `unknown type "Missing"`},
		{Avro, `{"type":"array"}`, `needs "items"`},
		{Avro, `["int","int"]`, "duplicate"},
		{Avro, `["int",["long"]]`, "union"},
		{Avro, `{"type":"fixed","name":"F"}`, "size"},
		{Avro, `{"type":"fixed","name":"F","size":"1"}`, "size"},
		{Avro, `{"type":"enum","name":"E"}`, "symbols"},
		{Avro, `{"type":"enum","name":"E","symbols":["A","A"]}`, "duplicate"},
		{Avro, `{"type":"enum","name":"E","symbols":["A"],"default":"B"}`, "not one of its symbols"},
		{Avro, record("int", ""), "int"},
		{Avro, record("R", `{"name":"a-b","type":"int"}`), `"a-b" cannot name a field`},
		{Avro, record("R", `{"name":"a","type":"int"},{"name":"a","type":"int"}`), "duplicate"},
		{Avro, record("R", `{"name":"a","type":`+record("R", "")+`}`), "defined twice"},
		{Protobuf, "message {", "syntax error"},
		{Protobuf, "abcd", "neither a .proto file nor"},
		{Protobuf, proto3("Missing a = 1;"), "unknown type Missing"},
		{Protobuf, proto3("int32 a = 1; int32 map_entry = 1;"), "conflicting fields"},
		{Protobuf, fmt.Sprintf("import %q;", file), "has no reference with that name"},
		{JSON, `[]`, "must be a schema"},
		{JSON, `{} // no`, "comment"},
		{JSON, `{"properties":{"a":{"type":"text"}}}`, "at #/properties/a: '/type'"},
		{JSON, `{"properties":{"a":"string"}}`, "must be a schema"},
		{JSON, `{"oneOf":[]}`, "oneOf cannot be []"},
		{JSON, `{"pattern":"("}`, "missing closing )"},
		{JSON, `{"multipleOf":0}`, "multipleOf"},
		{JSON, `{"minimum":1e999999999}`, "exceeds a limit"},
		{JSON, `{"anyOf":[{"$ref":"#"}]}`, "circle"},
		{JSON, `{"$ref":"#/definitions/missing"}`, "nothing is defined there"},
		{JSON, fmt.Sprintf(`{"$ref":%q}`, "file://"+filepath.ToSlash(file)), "has no reference with that name"},
	} {
		if _, err := Parse(c.kind, c.text, nil); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got the error %v, want %q", c.text, err, c.want)
		}
	}
}

func TestIdentity(t *testing.T) {
	const same, sameIfNormalized, different = "the same", "the same if normalized", "different"
	for _, c := range []struct {
		kind       Type
		a, b, want string
	}{
		{Avro, `"int"`, ` { "type" : "int" } `, same},
		{Avro, record("n.R", `{"name":"a","type":["null","n.R"]}`),
			`{"fields":[{"type":["null","R"],"name":"a","order":"ascending"}],"namespace":"n","name":"R","type":"record"}`, same},
		{Avro, `{"type":"int","a":1,"b":2}`, `{"type":"int","b":2,"a":1}`, sameIfNormalized},
		{Avro, record("R", `{"name":"a","type":"int"}`), record("R", `{"name":"a","type":"int","doc":"d"}`), different},
		{Avro, record("R", `{"name":"a","type":"int","default":1}`), record("R", `{"name":"a","type":"int","default":2}`), different},
		{Protobuf, proto3("M a = 1;"), proto3("// Comment\n .M  a=1 [json_name='a'];"), same},
		{Protobuf, proto3("map<string, M> a = 1;"),
			proto3("repeated AEntry a = 1; message AEntry { option map_entry = true; string key = 1; M value = 2; }"), same},
		{Protobuf, proto3("M a = 1; oneof o { M b = 2; M d = 4; } M c = 3;"), proto3("M c = 3; oneof o { M d = 4; M b = 2; } M a = 1;"), sameIfNormalized},
		{Protobuf, "message A {} message B {}", "message B {} message A {}", different},
		{JSON, `{"title":"\u00e9"}`, `{ "title": "é" }`, same},
		{JSON, `{"type":"string","title":"t"}`, `{"title":"t","type":"string"}`, sameIfNormalized},
		{JSON, `{"title":"t"}`, `{"title":"u"}`, different},
	} {
		a := mustParse(t, c.kind, c.a)
		b := mustParse(t, c.kind, c.b)
		got := different
		if a.Canonical() == b.Canonical() {
			got = same
		} else if a.Normalized() == b.Normalized() {
			got = sameIfNormalized
		}
		if got != c.want || a.Text() != c.a {
			t.Errorf("%s and %s are %s, want %s", a.Canonical(), b.Canonical(), got, c.want)
		}
	}
}

func TestDescriptorOfProtoc(t *testing.T) {
	for _, message := range []proto.Message{&structpb.Struct{}, &descriptorpb.FileDescriptorProto{}} {
		want := protodesc.ToFileDescriptorProto(message.ProtoReflect().Descriptor().ParentFile())
		data, _ := proto.Marshal(want)
		s := mustParse(t, Protobuf, base64.StdEncoding.EncodeToString(data))
		checkForms(t, s)
		want.Name = new(protobufName)
		if got := protodesc.ToFileDescriptorProto(s.Protobuf()); !proto.Equal(got, want) {
			t.Errorf("the descriptor has changed on its way through\n%s", s.Text())
		}
	}
}

// A record names its message by position, and the entries of maps count.
func TestNestedMessagesKeepTheirPositions(t *testing.T) {
	s := mustParse(t, Protobuf, proto3(`message A {} map<string, M> b = 1; message C {}`))
	nested := mustParse(t, Protobuf, s.Serialized()).Protobuf().Messages().Get(0).Messages()
	got := fmt.Sprint(nested.Get(0).Name(), " ", nested.Get(1).Name(), " ", nested.Get(2).Name())
	if got != "A BEntry C" || !nested.Get(1).IsMapEntry() {
		t.Errorf("got the nested messages %s", got)
	}
}

func TestBuiltInFiles(t *testing.T) {
	for name := range googleTypes {
		mustParse(t, Protobuf, fmt.Sprintf(`import "google/type/%s";`, name))
	}
	mustParse(t, Protobuf, `import "confluent/types/decimal.proto"; import "confluent/type/decimal.proto";
		import "confluent/type/variant.proto"; message M { optional confluent.type.Decimal d = 1; optional confluent.type.Variant v = 2; }`)
}

// In each format, the top schema reaches the bottom one through two others.
func TestReferences(t *testing.T) {
	diamond := func(kind Type, bottom, side, top string) *Schema {
		base := Reference{"base", mustParse(t, kind, bottom)}
		left := Reference{"Left", mustParse(t, kind, strings.ReplaceAll(side, "SIDE", "Left"), base)}
		right := Reference{"Right", mustParse(t, kind, strings.ReplaceAll(side, "SIDE", "Right"), base)}
		s := mustParse(t, kind, top, left, right)
		mustParse(t, kind, s.Normalized(), left, right)
		return s
	}
	s := diamond(Avro, record("n.Base", `{"name":"v","type":"int","doc":"kept","default":1}`), record("n.SIDE", `{"name":"b","type":"Base"}`), `["n.Left","n.Right"]`)
	codec, err := s.Avro()
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(codec.String(), `"doc":"kept","default":1`) {
		t.Errorf("written out, the schema is %s", codec)
	}
	var value any
	if _, err := codec.Decode([]byte{2, 14}, &value); err != nil || fmt.Sprint(value) != "map[b:map[v:7]]" || s.Canonical() != s.Text() {
		t.Errorf("%s decodes %v, %v", s.Canonical(), value, err)
	}

	s = diamond(Protobuf, proto3(""), `import public "base"; message SIDE { optional M b = 1; }`,
		`import "Right"; import public "Left"; message Top { optional Left l = 1; optional Right r = 2; optional M m = 3; }`)
	if path := s.Protobuf().Messages().Get(0).Fields().Get(2).Message().ParentFile().Path(); path != "base" {
		t.Errorf("M is from %s", path)
	}

	for _, id := range []string{"", `"$id":"https://example.com/dir/SIDE.json",`, `"$id":"urn:example:SIDE",`} {
		s = diamond(JSON, `{"definitions":{"v":{"type":"integer"}}}`, `{`+id+`"items":{"$ref":"base#/definitions/v"}}`,
			`{`+id+`"items":[{"$ref":"Left"},{"$ref":"./Right"}]}`)
		validator, err := s.JSON()
		if err != nil {
			t.Fatal(err)
		}
		verdicts := []bool{isValid(validator, `[[1],[2]]`), isValid(validator, `[[1],["2"]]`)}
		if !slices.Equal(verdicts, []bool{true, false}) {
			t.Errorf("with %s, got the verdicts %v", id, verdicts)
		}
	}

	if _, err := Parse(JSON, "{}", []Reference{{"a", mustParse(t, Avro, text)}}); err == nil {
		t.Error("a JSON Schema may refer to an Avro schema")
	}
}

func isValid(validator *jsonschema.Schema, text string) bool {
	value, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	return err == nil && validator.Validate(value) == nil
}

func fuzz(f *testing.F, kind Type) {
	for _, c := range changes[kind] {
		f.Add(c.writer, c.reader)
	}
	for _, text := range valid[kind] {
		f.Add(text, mustParse(f, kind, text).Serialized())
	}
	f.Fuzz(func(t *testing.T, a, b string) {
		var parsed []*Schema
		for _, text := range []string{a, b} {
			if s, err := Parse(kind, text, nil); err == nil {
				checkForms(t, s)
				parsed = append(parsed, s)
			}
		}
		if len(parsed) == 2 && !slices.Equal(Check(parsed[0], parsed[1]), Check(parsed[0], parsed[1])) {
			t.Error("two checks give different reasons")
		}
		if len(parsed) > 0 {
			if s, err := Parse(kind, b, []Reference{{"a", parsed[0]}}); err == nil {
				Check(s, parsed[0])
			}
		}
	})
}

func FuzzAvro(f *testing.F)       { fuzz(f, Avro) }
func FuzzProtobuf(f *testing.F)   { fuzz(f, Protobuf) }
func FuzzJSONSchema(f *testing.F) { fuzz(f, JSON) }

// Mutations of base64 rarely give a descriptor, so this fuzzer mutates the bytes.
func FuzzDescriptor(f *testing.F) {
	for _, text := range valid[Protobuf] {
		data, _ := base64.StdEncoding.DecodeString(mustParse(f, Protobuf, text).Serialized())
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, err := Parse(Protobuf, base64.StdEncoding.EncodeToString(data), nil); err == nil {
			checkForms(t, s)
		}
	})
}
