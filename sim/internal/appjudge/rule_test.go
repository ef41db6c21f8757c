package appjudge

import (
	"reflect"
	"strings"
	"testing"
	"unicode"
)

var spellings = map[string]string{
	"a -> b: once via outbox, in order":                                   "a -> b: once by key, in order, via outbox",
	"a: As without faults":                                                "a: as without faults",
	"a: as-without-faults last values by field id":                        "a: as without faults, last value by field id",
	"a -> b: as without faults, at least once ignoring x y.z, via outbox": "a -> b: as without faults, at least once, via outbox, ignoring x, y.z",
	"a->b:once":                                     "a -> b: once by key",
	" a-1 => b.2 :\tExactly-Once BY Value\n":        "a-1 -> b.2: once by value",
	"a, b → c | d: at_least_once in order":          "a, b -> c, d: at least once by key, in order",
	"a: at most once, in order, by header Trace:Id": "a: at most once by header Trace:Id, in order",
	"a -> b: once by field $.x.0 and in order":      "a -> b: once by field $.x.0, in order",
}

func TestRuleSpellings(t *testing.T) {
	for text, want := range spellings {
		if r, err := ParseRule(text); err != nil || r.String() != want {
			t.Errorf("%q gives %q, %v; want %q", text, r, err, want)
		}
	}
}

func TestBadRules(t *testing.T) {
	for text, want := range map[string]string{
		"": "colon", "a -> b once": "colon", "-> b: once": "topic is missing", "a -> b -> c: once": "chain",
		"a > b: once": "not a topic name", "a -> a: once": "twice", "a: twice": "must follow the colon",
		"a: once by header": `found "by header"`, "a: once by keys": `found "by keys"`, "a: once by field x..y": "not a path",
		"a: as without faults, at most once": "any loss", "a: as without faults, in order": `found "in order"`,
		"a: as without faults, ignoring x, last value": `found "last value"`, "a: as without faults ignoring x by field id": `found "by field"`,
		"a: once\x1b": "unprintable", strings.Repeat("a", 1001): "limit is 1000",
	} {
		if _, err := ParseRule(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives %v, want %q", text, err, want)
		}
	}
}

func FuzzParseRule(f *testing.F) {
	for text := range spellings {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r, err := ParseRule(text)
		if err != nil {
			if strings.ContainsFunc(err.Error(), unicode.IsControl) {
				t.Fatalf("the error %q is not plain text", err)
			}
			return
		}
		if again, err := ParseRule(r.String()); len(r.String()) <= maxRuleBytes && !reflect.DeepEqual(r, again) {
			t.Fatalf("%#v becomes %#v, %v", r, again, err)
		}
	})
}

func TestField(t *testing.T) {
	for value, want := range map[string]string{
		`{"a":[7]}`: "7", `{"a":{"0":"\u0037"}}`: "7", "\x00\x00\x00\x00\x01" + `{"a":[7]}`: "7",
		`{"a":[12345678901234567891]}`: "12345678901234567891", `{"a":[{"y":1, "x":2}]}`: `{"x":2,"y":1}`,
		`{"a":[null]}`: "", `{"a":[]}`: "", `{"a":7}`: "", `{"a":[7]`: "",
	} {
		if got := field([]byte(value), []string{"a", "0"}); string(got) != want {
			t.Errorf("%q has %q, want %q", value, got, want)
		}
	}
}

func TestQuote(t *testing.T) {
	for data, want := range map[string]string{
		`{"a":1}`: `'{"a":1}'`, "\x1b[0m\n\xff": `"\x1b[0m\n\xff"`, strings.Repeat("é", 41): `"` + strings.Repeat("é", 40) + `"...`,
	} {
		if got := quote([]byte(data)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
