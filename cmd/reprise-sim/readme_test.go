package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// projectFile returns the text of a file, given its path from the root of the project.
func projectFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "\r\n", "\n")
}

// readmeBlock returns the lines of the README's first code block in a language.
func readmeBlock(t *testing.T, language string) []string {
	t.Helper()
	_, rest, _ := strings.Cut(projectFile(t, "README.md"), "```"+language+"\n")
	block, _, found := strings.Cut(rest, "\n```")
	if !found {
		t.Fatalf("the README has no block of %s", language)
	}
	return strings.Split(block, "\n")
}

func TestReadmeQuotesTheDemo(t *testing.T) {
	_, stdout, stderr := call("demo", "--out", filepath.Join(t.TempDir(), "demo.html"))
	rest := stdout
	for _, line := range readmeBlock(t, "text") {
		var found bool
		if _, rest, found = strings.Cut(rest, "\n"+strings.TrimSuffix(line, "...")); !found {
			t.Fatalf("the README's line %q is missing or out of order in\n%s%s", line, stdout, stderr)
		}
	}
}
