package client_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A table in the manual compares the lengths of our examples with the same tasks written with kgo,
// the Kafka client of franz-go. This test checks the table's numbers, and that no example of ours
// is longer.
func TestTasksTakeNoMoreLines(t *testing.T) {
	ours, theirs := linesOf(t, "example_*_test.go"), linesOf(t, "../../cmd/e2e/kgotasks/*.go")
	page, err := os.ReadFile("../../docs/go-client.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile(`(?m)^\| \[[^\]]+\]\(\.\./broker/client/(\w+\.go)\) \| (\d+) \| (\d+) \|$`).FindAllStringSubmatch(string(page), -1)
	if len(rows) != 10 {
		t.Errorf("the table has %d tasks", len(rows))
	}
	for name, there := range ours {
		kgo := theirs[name].lines
		if kgo == 0 {
			continue // the function has no franz-go (kgo) version to compare with
		}
		t.Logf("%s: %d, kgo %d", name, there.lines, kgo)
		if there.lines > kgo {
			t.Errorf("%s takes %d lines, and %d with kgo", name, there.lines, kgo)
		}
		if !slices.ContainsFunc(rows, func(row []string) bool {
			return row[1] == there.file && row[2] == fmt.Sprint(there.lines) && row[3] == fmt.Sprint(kgo)
		}) {
			t.Errorf("docs/go-client.md lacks the row of %s: %d | %d", there.file, there.lines, kgo)
		}
	}
}

// This runs testProduceWithKey, an example from the manual that is itself written as a test.
func TestProduceWithKey(t *testing.T) { testProduceWithKey(t) }

// function stores the file that contains a function, and the function's number of lines.
type function struct {
	file  string
	lines int
}

// linesOf counts the lines of each function in the files that match pattern. Blank lines and
// comment lines do not count.
func linesOf(t *testing.T, pattern string) map[string]function {
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatal(pattern, err)
	}
	found := map[string]function{}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, name, text, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				n := 0
				for line := range strings.Lines(string(text[set.Position(f.Pos()).Offset:set.Position(f.End()).Offset])) {
					if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "//") {
						n++
					}
				}
				found[f.Name.Name] = function{filepath.Base(name), n}
			}
		}
	}
	return found
}
