package e2e

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// Scripts for an earlier release's command line work with the current one: every command, flag and
// environment variable in its help still exists, with the same default. (TestStoredData compares
// the JSON output.)
func TestScriptsWork(t *testing.T) { withEachEarlier(t, scriptsWork, fourth, latest) }

func scriptsWork(t *testing.T, old *release) {
	before, now := commands(t, old, nil), commands(t, today, nil)
	if len(before) < 20 {
		t.Errorf("the %s release has %d commands", old, len(before))
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		there, ok := now[name]
		if !ok {
			t.Errorf("command %q is gone", name)
			continue
		}
		for _, word := range slices.Sorted(maps.Keys(before[name])) {
			if value, ok := there[word]; !ok {
				t.Errorf("reprise %s: %s is gone", name, word)
			} else if was := before[name][word]; was != value && intended[name+" "+word] == "" {
				t.Errorf("reprise %s: %s was %q and is %q", name, word, was, value)
			}
		}
	}
}

// These flags have new defaults on purpose, for the reasons given here.
var intended = map[string]string{
	"cluster status --timeout":     "the command answers within two seconds where the majority is gone",
	"cluster drain --parallel":     "small replicas move many at a time",
	"cluster rebalance --parallel": "small replicas move many at a time",
	"serve --empty-folder":         "a node that joined on the wrong disk took records that were then lost",
	"serve --max-level":            "it is the highest level that the release knows",
}

var (
	// flagLine matches a flag's line in the help text. It captures the short name, the long name,
	// the value's placeholder (such as NAME) and the description. The test compares only whether
	// there is a placeholder, so a release may rename it. Older releases write "[=true|false]" after
	// a switch.
	flagLine = regexp.MustCompile(`(?m)^ +(?:-(\w), )?--([a-z0-9-]+)(?:\[=true\|false\])?( [^ ]+)?  +(.*)$`)
	fallback = regexp.MustCompile(`\(default ([^)]*)\)$`)
	variable = regexp.MustCompile(`\bREPRISE_[A-Z_]+\b`)
	listed   = regexp.MustCompile(`(?m)^  ([a-z-]+) +[A-Z]`)
	// lineBreak matches the break in a flag's wrapped text, which is indented further than any flag.
	lineBreak = regexp.MustCompile(`\n {7,}`)
)

// commands reads the help of a command and of its subcommands. For each of them, by name, it
// returns the flags with their defaults, and the environment variables.
func commands(t *testing.T, r *release, path []string) map[string]map[string]string {
	t.Helper()
	help := processtest.Must(t, r.reprise.Command(t, append(path, "--help")...), "")
	words := map[string]string{}
	for _, m := range flagLine.FindAllStringSubmatch(lineBreak.ReplaceAllString(help, " "), -1) {
		value := ""
		if m[3] != "" {
			value = "a value"
		}
		if d := fallback.FindStringSubmatch(m[4]); d != nil {
			value += ", or " + d[1]
		}
		words["--"+m[2]] = value
		if m[1] != "" {
			words["-"+m[1]] = value
		}
	}
	for _, name := range variable.FindAllString(help, -1) {
		words["$"+name] = ""
	}
	all := map[string]map[string]string{strings.Join(path, " "): words}
	_, below, _ := strings.Cut(help, "Available Commands:\n")
	below, _, _ = strings.Cut(below, "\n\n")
	for _, m := range listed.FindAllStringSubmatch(below, -1) {
		maps.Copy(all, commands(t, r, append(slices.Clone(path), m[1])))
	}
	return all
}
