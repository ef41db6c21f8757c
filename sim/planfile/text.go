package planfile

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
)

// lookalikes replaces the spaces and invisible characters that come with text from a web page.
var lookalikes = strings.NewReplacer(
	"\u00a0", " ", "\u2002", " ", "\u2003", " ", "\u2007", " ", "\u2009", " ", "\u202f", " ", "\u3000", " ",
	"\u00ad", "", "\u200b", "", "\u2060", "", "\ufeff", "")

// tidy removes what comes with a copied plan: unusual spaces, Markdown's fences, and lines that begin
// with "//". All other lines keep their numbers.
func tidy(text []byte) []byte {
	clean := make([]byte, 0, len(text))
	for line := range strings.Lines(lookalikes.Replace(string(text))) {
		if start := strings.TrimSpace(line); strings.HasPrefix(start, "```") || strings.HasPrefix(start, "//") {
			line = line[strings.IndexAny(line+"\n", "\r\n"):]
		}
		clean = append(clean, line...)
	}
	return clean
}

// typos are the mistakes that YAML's parser reports obscurely, or reads as something else.
var typos = []struct {
	pattern *regexp.Regexp
	advice  string
}{
	{regexp.MustCompile(`^[ -]*\t\s*[-{a-z]`), "is indented with a tab; YAML needs spaces"},
	{regexp.MustCompile(`[“”„‘’]`), `has a curly quote; write " instead`},
	{regexp.MustCompile(`[‐‑–—−•]|^ *\* `), "has a typographic dash or a bullet; write - instead"},
	{regexp.MustCompile(`[^\x00-\x7fµμ]`), "has a character that is not ASCII"},
	{regexp.MustCompile(`[a-z]:[\w\[{"]`), "needs a space after each colon"},
	{regexp.MustCompile(`^ *-[a-z{]`), "needs a space after its dash"},
	{regexp.MustCompile(`\w *=`), `has a "="; write "name: value"`},
	{regexp.MustCompile(`//|/\*`), "has a comment that does not begin with #"},
	{regexp.MustCompile(`: +[\w.%-]+(;| +\w+: )`), "needs a comma or a line break between its fields"},
	{regexp.MustCompile(`^ *- +[^{]*, *\w+: `), "has several fields, which need braces: - {kind: crash, at: 5s}"},
}

// freeText matches quoted strings and comments, in which anything may stand.
var freeText = regexp.MustCompile(`"[^"]*"|'[^']*'|(^|\s)#.*`)

// withTypo adds the first typo in a refused text to the error.
func withTypo(err error, text []byte) error {
	known, number := typos, 0
	if isObject(text) {
		known = typos[1:] // JSON may have tabs
	}
	for line := range bytes.Lines(text) {
		number++
		line = freeText.ReplaceAll(line, []byte(`$1""`))
		for _, typo := range known {
			if typo.pattern.Match(line) {
				return fmt.Errorf("%w (line %d %s)", err, number, typo.advice)
			}
		}
	}
	if strings.HasPrefix(err.Error(), "yaml: ") {
		return fmt.Errorf("%w (check the indentation, colons, brackets and quotes around there)", err)
	}
	return err
}

func isObject(text []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) }
