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

// The README quotes the failure of the second tutorial, whose outputs a test in cmd/e2e compares with real ones.
func TestReadmeQuotesTheTutorial(t *testing.T) {
	const command = "reprise-sim run --lying-disks --seed 3\n"
	tutorial := projectFile(t, "docs/tutorials/2-find-a-failure.md")
	if !strings.Contains(tutorial, command) || !strings.Contains(projectFile(t, "README.md"), command) {
		t.Errorf("the README and the tutorial must both have the command %s", command)
	}
	rest := tutorial
	for _, line := range readmeBlock(t, "text") {
		var found bool
		if _, rest, found = strings.Cut(rest, "\n"+line); !found {
			t.Fatalf("the README's line %q is missing or out of order in the tutorial", line)
		}
	}
}
