package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/plan"
)

// tableRow matches a row of a Markdown table whose first cell is a name in backquotes. It captures
// the name and the next two cells.
var tableRow = regexp.MustCompile("(?m)^\\| `([^`]+)` \\| ([^|]*) \\| ([^|]*)\\|")

// sameRows checks that the tables under a heading of a page in docs/ have exactly one row for each
// key of the given map. The key's value is the expected second cell; "" accepts any non-empty text.
func sameRows(t *testing.T, page, heading string, code map[string]string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut("\n"+string(text), "\n"+heading+"\n")
	if !found {
		t.Fatalf("docs/%s has no heading %q", page, heading)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	listed := make(map[string]bool)
	for _, cells := range tableRow.FindAllStringSubmatch(section, -1) {
		name, beside := cells[1], cells[2]
		want, known := code[name]
		switch {
		case !known:
			t.Errorf("docs/%s, %s: the code has no %q", page, heading, name)
		case listed[name]:
			t.Errorf("docs/%s, %s: %q has two rows", page, heading, name)
		case beside == "" || want != "" && beside != want:
			t.Errorf("docs/%s, %s: %q has %q beside it, and should have %q", page, heading, name, beside, want)
		}
		listed[name] = true
	}
	for _, name := range slices.Sorted(maps.Keys(code)) {
		if !listed[name] {
			t.Errorf("docs/%s, %s: there is no row for %q; say what it means, and what to look at", page, heading, name)
		}
	}
}

// TestFaultsPage: docs/reference/faults.md lists every kind of fault, with its family.
func TestFaultsPage(t *testing.T) {
	families := make(map[string]string)
	for _, kind := range plan.Kinds {
		families[string(kind)] = kind.Family()
	}
	for name := range constants(t, "sim/plan", "Kind") {
		if _, ok := families[name]; !ok {
			t.Errorf("plan.Kinds lacks %q", name)
		}
	}
	sameRows(t, "reference/faults.md", "# Faults", families)
}

// TestWorkloadsPage: docs/guides/simulator.md lists every workload.
func TestWorkloadsPage(t *testing.T) {
	kinds := make(map[string]string)
	for _, kind := range plan.Workloads() {
		kinds[kind] = ""
	}
	sameRows(t, "guides/simulator.md", "## Choose what happens", kinds)
}

// TestVerdictsPage: docs/guides/simulator.md lists every verdict.
func TestVerdictsPage(t *testing.T) {
	sameRows(t, "guides/simulator.md", "# The simulator", constants(t, "checker", "Verdict"))
}

// constants finds the string constants of a type in a folder and the folders below it. Their values
// are the keys of the result.
func constants(t *testing.T, folder, ofType string) map[string]string {
	t.Helper()
	values := make(map[string]string)
	err := filepath.WalkDir(filepath.Join("..", "..", folder), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if spec, ok := n.(*ast.ValueSpec); ok && typeName(spec.Type) == ofType {
				for _, value := range spec.Values {
					if text, ok := value.(*ast.BasicLit); ok && text.Kind == token.STRING {
						name, _ := strconv.Unquote(text.Value)
						values[name] = ""
					}
				}
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(values) == 0 {
		t.Fatalf("no constant of type %s is found in %s", ofType, folder)
	}
	return values
}

// typeName is the name of a type without its package.
func typeName(of ast.Expr) string {
	switch of := of.(type) {
	case *ast.Ident:
		return of.Name
	case *ast.SelectorExpr:
		return of.Sel.Name
	}
	return ""
}
