package planted

import (
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// Each bug of broker or client in the manual has an edit that undoes its fix, and each such edit has a row.
// The edits for false alarms need none. All edits must fit the source.
func TestFoundBugsHaveReverseEdits(t *testing.T) {
	fixed, err := Read(path.Join(root, Fixed))
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range fixed {
		if _, err := b.Apply(root); err != nil {
			t.Error(err)
		}
	}
	alarms, err := Read(path.Join(root, Fixed, "simulator.txt"))
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(path.Join(root, "docs/design/found-bugs.md"))
	if err != nil {
		t.Fatal(err)
	}
	for row := range strings.Lines(string(page)) {
		needed := (strings.HasPrefix(row, "| broker |") || strings.HasPrefix(row, "| client |")) && !strings.Contains(row, "the code is gone")
		at := slices.IndexFunc(fixed, func(b Bug) bool {
			return strings.Contains(row, "[`"+b.Test.Name+"`](../."+b.Test.Package+"/") || strings.Contains(row, "/"+path.Base(b.Test.Name)+".plan.json)")
		})
		if at < 0 {
			if needed {
				t.Errorf("%s has no edit with the test of the row %s", Fixed, row)
			}
			continue
		}
		fixed = slices.Delete(fixed, at, at+1)
	}
	for _, b := range fixed {
		if !slices.ContainsFunc(alarms, func(alarm Bug) bool { return alarm.Name == b.Name }) {
			t.Errorf("docs/design/found-bugs.md has no row for %s", b.Name)
		}
	}
}
