package cli_test

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// The escapes do not depend on where the writes split a text.
func TestEscaping(t *testing.T) {
	for text, want := range map[string]string{
		"a\tb\n":                   "a\tb\n",
		"größe 日本 👩\u200d💻 \ufffd": "größe 日本 👩\u200d💻 \ufffd",
		"\x1b[2J\r\a\x00\x7f":      `\u001b[2J\u000d\u0007\u0000\u007f`,
		"\u009b31m\u0085":          `\u009b31m\u0085`,
		"a\u202eb\u2066c\u2028":    `a\u202eb\u2066c\u2028`,
		"\x9b31m\xe2\x80 \xff":     `\x9b31m\xe2\x80 \xff`,
	} {
		for cut := range len(text) + 1 {
			var got strings.Builder
			w := cli.Escaping(&got)
			for _, part := range []string{text[:cut], text[cut:]} {
				if n, err := io.WriteString(w, part); n != len(part) || err != nil {
					t.Fatalf("%+q: %d, %v", part, n, err)
				}
			}
			if got.String() != want {
				t.Errorf("%+q, cut at %d, becomes %+q, want %+q", text, cut, got.String(), want)
			}
		}
	}
}

func TestRawWritesAsItIs(t *testing.T) {
	var got strings.Builder
	io.WriteString(cli.Raw(cli.Escaping(cli.Escaping(&got))), "\x1b\xff")
	if got.String() != "\x1b\xff" {
		t.Errorf("got %+q", got.String())
	}
}

func FuzzEscapingKeepsJSON(f *testing.F) {
	f.Add("a\\\u009b\u202e\x7f\"\n")
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ToValidUTF8(text, "?")
		var escaped strings.Builder
		json.NewEncoder(cli.Escaping(&escaped)).Encode(text)
		var back string
		if err := json.Unmarshal([]byte(escaped.String()), &back); err != nil || back != text {
			t.Errorf("%+q comes back as %+q: %v", text, back, err)
		}
		if strings.ContainsAny(escaped.String(), "\u009b\u202e\x7f") {
			t.Errorf("%+q is not escaped", escaped.String())
		}
	})
}

func TestPrintable(t *testing.T) {
	for name, want := range map[string]string{
		`CN=a\,b größe`: `CN=a\,b größe`,
		"a\nb\tc":       `"a\nb\tc"`,
		"a\u200bb":      `"a\u200bb"`,
		"\xff":          `"\xff"`,
		`"a\nb"`:        `"\"a\\nb\""`,
	} {
		if got := cli.Printable(name); got != want {
			t.Errorf("%+q becomes %s, want %s", name, got, want)
		}
	}
}
