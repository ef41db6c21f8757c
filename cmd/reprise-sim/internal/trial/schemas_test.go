package trial

import (
	"strings"
	"testing"
)

const orderSchema = `{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}]}`

func TestFeedWithSchemas(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "a/order.avsc", "\ufeff"+orderSchema)
	write(t, "a/key.avsc", `"string"`)
	write(t, "order.proto", "message Other {}\r\nmessage Order { optional int32 id = 1; }")
	write(t, "a/in.jsonl", `{"key": "k", "value": {"id": 3}} {"value": null}`)
	write(t, "a/shop.yaml", "feeds: [{topic: in, file: in.jsonl}]\nschemas: [{topic: in, key: key.avsc, value: order.avsc}]")
	const start = "\x00\x00\x00\x00\x01\x02k=\x00\x00\x00\x00\x02"
	f := mustParse(t, "--file", "a/shop.yaml", "w").feeds[0]
	equal(t, "Avro", describe(f), start+"\x06 | =tombstone")
	equal(t, "preface", f.String(), "in gets 2 records; the first has key `k` in Avro and value `{\"id\":3}` in Avro")
	f = mustParse(t, "--file", "a/shop.yaml", "--schema", "in=order.proto#Order", "w").feeds[0]
	equal(t, "Protobuf", describe(f), start+"\x02\x02\x08\x03 | =tombstone")
}

func TestFeedThatDoesNotFit(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "order.avsc", orderSchema)
	for _, c := range []struct{ file, text, flag, says string }{
		{"a.jsonl", "{\"id\": 1}\n\n{\"id\": true}", "--schema=in=order.avsc", "a.jsonl: line 3: the value does not fit"},
		{"a.json", "[\n{\n\"id\": 1\n},\n{}]", "--schema=in=order.avsc", "a.json: line 5: the value does not fit"},
		{"a.tsv", "\n{\"id\": 1}\tv\n \nk\tv", "--key-schema=in=order.avsc", "a.tsv: line 4: the key does not fit"},
		{"a.txt", "v", "--schema=order.avsc", "TOPIC=FILE"},
		{"a.txt", "v", "--schema=in=none.proto", "the schema none.proto: open"},
	} {
		write(t, c.file, c.text)
		if _, err := parse("--feed=in="+c.file, c.flag, "w"); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%q: %v; want %q", c.text, err, c.says)
		}
	}
}

func TestAvroTextIsNotEscapedForHTML(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "names.avsc", `{"type": "map", "values": "string"}`)
	write(t, "in.jsonl", `{"to": "<R&D>"}`)
	f := mustParse(t, "--feed=in=in.jsonl", "--schema=in=names.avsc", "w").feeds[0]
	equal(t, "decoded", string(f.valueSchema.Decode(f.records[0].Value)), `{"to":"<R&D>"}`)
}
