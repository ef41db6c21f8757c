package kept_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/plan"
)

// The manual's table of found bugs has a row for each kept plan, with its verdict, and no other row.
func TestManualListsKept(t *testing.T) {
	const page, folder = "docs/found-bugs.md", "](../histories/kept/"
	text, err := os.ReadFile("../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("*" + suffix)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		p, err := plan.Decode(data)
		if err != nil || p.Kept == nil {
			t.Fatalf("%s is no kept plan: %v", file, err)
		}
		end := fmt.Sprintf("| `%s` | [%s%s%s) |\n", p.Kept.Was, strings.TrimSuffix(file, suffix), folder, file)
		if !strings.Contains(string(text), end) {
			t.Errorf("%s lacks a row such as\n| broker | %s %s", page, p.Kept.Cause, end)
		}
	}
	if rows := strings.Count(string(text), folder); rows > len(files) {
		t.Errorf("%s has %d rows for %d plans", page, rows, len(files))
	}
}
