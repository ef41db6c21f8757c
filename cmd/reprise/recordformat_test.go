package main

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// The produce command accepts JSON that other programs wrote, if each line is a record.
func TestJSONOfOthers(t *testing.T) {
	f := produceFlags{format: "json", key: "", headers: []string{"by=me"}}
	in, err := f.input()
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"\ufeff{\"value\": \"a\", \"time_ms\": 1e3, \"more\": 1}\r\n \n": `a at 1000`,
		`{"value": null, "time": "1970-01-01T00:00:02Z"}`:                `none at 2000`,
		`{"value_base64": "/w=="}`:                                       "\xff at 0",
		`{"key": "k", "headers": [{"key": "h", "value": "v"}]}`:          `line 1: "value" is missing`,
		`{"value": {"a": 1}}`:                                            "line 1: it is no record",
		"{\n\"value\": 1}":                                               "line 1: it is no record",
		"{\"value\": \"caf\xe9\"}":                                       "line 1: not text in UTF-8",
	} {
		got := ""
		for r := range in.read(t.Context(), strings.NewReader(text)) {
			if got = fmt.Sprintf("%s at %d", r.record.Value, r.record.Timestamp); r.record.Value == nil {
				got = fmt.Sprintf("none at %d", r.record.Timestamp)
			}
			if r.err != nil {
				got = r.err.Error()
			} else if len(r.record.Headers) != 1 {
				t.Errorf("%s: headers %v", text, r.record.Headers)
			}
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

// If the JSON output of 'consume' is piped into 'produce', this copies a topic exactly: keys, null
// values, headers, times, and bytes that are not UTF-8.
func TestCopyOfATopic(t *testing.T) {
	c := embed.Run(t, embed.Config{Nodes: 1})
	at := func(args ...string) []string { return append(args, "--bootstrap", c.Bootstrap()[0]) }
	cl, err := client.New(client.Config{Bootstrap: c.Bootstrap()})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close(t.Context())
	records := []client.Record{
		{Key: []byte("k"), Value: []byte("<v>\n\"ü\""), Timestamp: 1},
		{Key: []byte{0xff}, Value: []byte{0, 0xfe}, Timestamp: 253_402_300_800_000},
		{Key: []byte{}, Timestamp: 3, Headers: []client.Header{{Key: "none"}, {Key: "\xfd", Value: []byte{0xfc}}, {Key: "empty", Value: []byte{}}}},
		{Value: []byte{}, Timestamp: 4},
	}
	for _, topic := range []string{"t", "copy"} {
		if err := cl.CreateTopic(t.Context(), topic, client.TopicOptions{Partitions: 1}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := cl.ProduceMode(t.Context(), client.Idempotent, "t", 0, records...); err != nil {
		t.Fatal(err)
	}
	printed := call(t.Context(), nil, at("consume", "--topic", "t", "--until-end", "--format", "json")...)
	if got := call(t.Context(), strings.NewReader("\n"+printed.stdout), at("produce", "--topic", "copy", "--format", "json")...); got.code != 0 {
		t.Fatalf("%+v", got)
	}
	if got := call(t.Context(), nil, at("consume", "--topic", "copy", "--until-end", "--from", "-3", "--max", "2", "--format", "%o ")...); got.stdout != "1 2 " {
		t.Errorf("the last three records without the last one: %+v", got)
	}
	var copied []client.Record
	for r, err := range cl.Read(t.Context(), "copy", client.ReadOptions{UntilEnd: true}) {
		if err != nil {
			t.Fatal(err)
		}
		copied = append(copied, r.Record.Record)
	}
	if !reflect.DeepEqual(copied, records) {
		t.Errorf("%+v, want %+v", copied, records)
	}
}
