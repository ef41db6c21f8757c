package edn_test

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/histories/edn"
)

// read parses an EDN text, and returns its top-level values as JSON, one per line.
func read(text string) (string, error) {
	var b []byte
	for r := edn.NewReader(strings.NewReader(text)); ; {
		form, err := r.Next()
		if err == io.EOF {
			return string(b), nil
		}
		if err != nil {
			return string(b), err
		}
		b = append(form.AppendJSON(b), '\n')
	}
}

func TestForms(t *testing.T) {
	for text, want := range map[string]string{
		"":                                   "",
		" ,\n; a comment\n#_ gone #_ #_ a b": "",
		"17 -3 17N nil true :a/b sym":        `17 -3 17 null true "a/b" "sym"`,
		"1.5 1/2 ##NaN 99999999999999999999": `1.5 "1/2" "#NaN" 99999999999999999999`,
		`"a\n\"b\\\u00e9\ud83d\ude00` + "\n" + `"`:  `"a\n\"b\\é😀\n"`,
		`\a \newline \( \" {1[\)]}`:                 `"\\a" "\\newline" "\\(" "\\\"" {"1":["\\)"]}`,
		"{1[:send 5 [272 140]]}":                    `{"1":["send",5,[272,140]]}`,
		"#{1 2}(3)[{4()}{}[]](5)":                   `[1,2] 3 {"4":[]} {} 5`,
		`{5 [1], "six" 2, :seven #_ 9 3, [1] 4}`:    `{"5":[1],"six":2,"seven":3,"[1]":4}`,
		`#jepsen.history.Op{:index 3} #inst "2026"`: `{"index":3} "2026"`,
		"#:a{:b 1}[#_1 2 #_3]":                      `{"b":1} 2`,
		"1;":                                        "1",
	} {
		got, err := read(text)
		if got := strings.TrimSpace(strings.ReplaceAll(got, "\n", " ")); err != nil || got != want {
			t.Errorf("%q gives %s, %v; want %s", text, got, err, want)
		}
	}
}

func TestSyntaxErrors(t *testing.T) {
	for text, want := range map[string]string{
		"\n [1\n 2":                             "line 3: the file ends inside a form",
		"1\n#_":                                 "the file ends inside",
		"#a":                                    "the file ends inside",
		`"a`:                                    "the file ends inside",
		`"\`:                                    "the file ends inside",
		`"\u12`:                                 "the file ends inside",
		`\`:                                     "the file ends inside",
		"1 )":                                   "line 1: ) closes nothing",
		"{1[2}":                                 "line 1: } closes nothing",
		"{:a}":                                  "line 1: a map has a key without a value",
		`"\q"`:                                  `line 1: a string has \q`,
		`"\uzzzz"`:                              `line 1: a string has \uzzzz`,
		strings.Repeat("[", 100):                "line 1: more than 64 forms inside each other",
		strings.Repeat("#_", 100):               "line 1: more than 64 forms inside each other",
		strings.Repeat("#a ", 100):              "line 1: more than 64 forms inside each other",
		strings.Repeat("x", 17<<20):             "line 1: a form of more than 16777216 bytes",
		`"` + strings.Repeat("x", 17<<20) + `"`: "line 1: a form of more than 16777216 bytes",
		"{" + strings.Repeat("[]", 5<<20) + "}": "line 1: more than 4194304 forms in one",
	} {
		if _, err := read(text); !errors.Is(err, edn.ErrSyntax) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q gives %v; want %s", text, err, want)
		}
	}
}

// Each map here is a key of the map around it. The JSON must not grow exponentially with the depth.
func TestMapsAsKeys(t *testing.T) {
	const depth = 20
	got, err := read(strings.Repeat("{", depth) + `"\\" 1` + strings.Repeat("} 1", depth-1) + "}")
	if most := 1000; err != nil || len(got) > most {
		t.Errorf("%d bytes, %v; want %d bytes at most", len(got), err, most)
	}
}

func TestAccess(t *testing.T) {
	r := edn.NewReader(strings.NewReader("\n{:value [[:send 5 7]], :f :send}"))
	form, err := r.Next()
	if err != nil || r.Line() != 2 || !form.Get("f").Is("send") {
		t.Fatalf("%s, line %d, %v", form.AppendJSON(nil), r.Line(), err)
	}
	if value, ok := form.Get("value").Item(0).Item(2).Int(); !ok || value != 7 {
		t.Error(value, ok)
	}
	if missing := form.Get("valu").Item(0).Item(2); missing.Kind() != edn.None || missing.Text() != nil || missing.Get("x").Is("") {
		t.Error("there is something where nothing is")
	}
}

// Every EDN value that the reader accepts must convert to valid JSON.
func FuzzReader(f *testing.F) {
	f.Add(`#jepsen.history.Op{:index 3, :value [[:poll {5 [[272 140]], "6" ()}]], :error [:timeout "a\n"]} ; end`)
	f.Add(`#_ #_ 1 2 {[\a] #{nil}} ##Inf "\ud83d\ude00"`)
	f.Fuzz(func(t *testing.T, text string) {
		r := edn.NewReader(strings.NewReader(text))
		for form, err := r.Next(); err == nil; form, err = r.Next() {
			if b := form.AppendJSON(nil); !json.Valid(b) {
				t.Fatalf("%q gives %s", text, b)
			}
		}
	})
}
