//go:build linux

package tutorials

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestAlign(t *testing.T) {
	// A "|" ends a line. If rewritten is "", the output must match.
	for _, c := range []struct{ name, shown, printed, varies, rewritten string }{
		{name: "equal", shown: "a|b|", printed: "a|b|"},
		{name: "spaces at the end", shown: "a|b |", printed: "a  |b"},
		{name: "ellipsis for lines", shown: "a|...|d|", printed: "a|b|c|d|"},
		{name: "ellipsis for nothing", shown: "...|a|...|", printed: "a|"},
		{name: "ellipsis for a repeated line", shown: "...|a|b|", printed: "a|c|a|b|"},
		{name: "masked", shown: "took 3s|", printed: "took 12s|", varies: `\d+s`},
		{name: "ellipsis is not masked", shown: "...|", printed: "a|b|", varies: `[0-9.]+`},

		{name: "other line", shown: "a|b|", printed: "a|c|", rewritten: "a|c|"},
		{name: "other indentation", shown: "a|", printed: " a|", rewritten: " a|"},
		{name: "other order", shown: "a|b|", printed: "b|a|", rewritten: "b|a|"},
		{name: "missing line", shown: "a|b|", printed: "a|", rewritten: "a|"},
		{name: "further line", shown: "a|", printed: "a|b|", rewritten: "a|b|"},
		{name: "further empty line", shown: "a|", printed: "a||", rewritten: "a||"},
		{name: "empty block", shown: "", printed: "a|", rewritten: "a|"},
		{name: "no output", shown: "...|a|", printed: "", rewritten: "...|"},
		{name: "dots in a line", shown: "a ...|", printed: "a b|", rewritten: "a b|"},
		{name: "line after the last", shown: "...|a|", printed: "a|b|", rewritten: "...|b|"},
		{name: "beside the mask", shown: "ok 3s|", printed: "bad 3s|", varies: `\d+s`, rewritten: "bad 3s|"},
		{name: "nothing to mask", shown: "ok 3s|", printed: "ok |", varies: `\d+s`, rewritten: "ok|"},
		{name: "masked line is renewed too", shown: "3s|a|", printed: "4s|b|", varies: `\d+s`, rewritten: "4s|b|"},
		{name: "most similar line", shown: "...|lost 3 records|...|", printed: "a|lost 4 records|b|", rewritten: "...|lost 4 records|...|"},
	} {
		t.Run(c.name, func(t *testing.T) {
			lines := func(text string) []string { return splitOutput(strings.ReplaceAll(text, "|", "\n")) }
			var varies []*regexp.Regexp
			if c.varies != "" {
				varies = append(varies, regexp.MustCompile(c.varies))
			}
			edits := align(lines(c.shown), lines(c.printed), varies)
			differs := slices.ContainsFunc(edits, edit.differs)
			if differs != (c.rewritten != "") {
				t.Fatalf("differs is %v:\n%s", differs, describe(edits))
			}
			if differs && !slices.Equal(apply(edits), lines(c.rewritten)) {
				t.Errorf("rewritten to %q, want %q", apply(edits), lines(c.rewritten))
			}
		})
	}
}

// fenced turns each "~~~" into a fence, which a raw string cannot hold.
func fenced(text string) string { return strings.ReplaceAll(text, "~~~", fence) }

func runText(t *testing.T, text string) (*page, []result) {
	t.Helper()
	p, err := parse(fenced(text))
	must(t, err)
	return p, run(t, p, reader{})
}

func TestBlocksShareOneShell(t *testing.T) {
	p, results := runText(t, `
~~~sh
ls -A
mkdir sub && cd sub
word=hello
sleep 3600 &
~~~
~~~text
~~~
<!-- file: address -->
~~~text
127.0.0.1:9001
~~~
<!-- exit: 3 -->
~~~sh
echo $word >&2
pwd
kill -0 $!
cat address
grep -c ':9001$' address
(cd ~/reprise && pwd -P && head -1 go.mod)
(exit 3)
~~~
It prints:
~~~text
hello
~/tutorial/sub
127.0.0.1:9001
0
~/reprise
module github.com/reprise-mq/reprise
~~~
`)
	must(t, p.checkStatus(results))
	if _, differences := p.compare(results); differences != nil {
		t.Error(differences)
	}
}

func TestWrongStatusFails(t *testing.T) {
	for text, want := range map[string]string{
		"~~~sh\nfalse\n~~~":                         "exit status 1, want 0",
		"~~~sh\nfalse\ntrue\n~~~":                   "exit status 1, want 0",
		"~~~sh\nfalse && true\n~~~":                 "exit status 1, want 0",
		"~~~sh\nif true\n~~~":                       "exit status 2, want 0",
		"<!-- exit: 1 -->\n~~~sh\ntrue\n~~~":        "exit status 0, want 1",
		"~~~sh\nexit\n~~~":                          "the shell ended",
		"~~~sh\nfalse\n~~~\n~~~sh\nsleep 3600\n~~~": "line 1: exit status 1",
	} {
		p, results := runText(t, text)
		if err := p.checkStatus(results); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestWrongOutputFailsAndIsRewritten(t *testing.T) {
	const text = "~~~sh\nseq 5\n~~~\n~~~text\n1\n...\nFIRST\n~~~\nProse.\n~~~sh\nseq 2\n~~~\n~~~text\nSECOND\n~~~\n"
	p, results := runText(t, text)
	corrected, differences := p.compare(results)
	want := fenced(strings.NewReplacer("FIRST", "5", "SECOND", "1\n2").Replace(text))
	if corrected != want {
		t.Errorf("rewritten to\n%s\nwant\n%s", corrected, want)
	}
	if len(differences) != 2 || !strings.HasSuffix(differences[0], "seq 5\n\n  1\n  ...\n- FIRST\n+ 5\n") {
		t.Errorf("the differences are %q", differences)
	}
}

func TestMalformedPagesAreRefused(t *testing.T) {
	const commands = "~~~sh\ntrue\n~~~\n"
	for text, want := range map[string]string{
		"Only prose.":   "no commands",
		"~~~sh\ntrue\n": "does not end",
		"~~~\na\n~~~":   "no language",
		"  ~~~sh":       "indented",

		"~~~text\n~~~":                          "follows no commands",
		commands + "~~~text\n~~~\n~~~text\n~~~": "follows no commands",
		"~~~sh\necho 127.0.0.1:900$i\n~~~":      "write each address out",

		"<!-- edit: a -->\n~~~diff\n-b\n~~~":        "must fit one place",
		"<!-- exit 1 -->\n" + commands:              "must have the form",
		"<!-- exits: 1 -->\n" + commands:            "is none of",
		"<!-- varies: ( -->\n" + commands:           "missing closing",
		"<!-- varies: a -->\n" + commands:           "before an output",
		"<!-- exit: 1 -->\nProse.\n" + commands:     "must follow",
		commands + "<!-- exit: 1 -->\n":             "must follow",
		commands + "<!-- exit: 1 -->\n~~~text\n~~~": "before commands",
	} {
		if _, err := parse(fenced(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
