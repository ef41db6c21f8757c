package limits_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// packages are the folders of the node and the client core in which thresholds can hide.
var packages = []string{
	".", "bootstrap", "client/core", "consumergroup", "coordinator", "fetch", "journal", "liveness", "logclock", "meta",
	"notices", "partition", "peerbatch", "replica", "segment", "transaction",
}

// A short run crosses no large constant. So each is either moved to this package, or listed with the
// reason why it stays.
func TestLargeConstantsAreListed(t *testing.T) {
	const list = "testdata/fixed.txt"
	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	var listed, found []string
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			listed = append(listed, strings.Fields(line)...)
		}
	}
	for _, folder := range packages {
		files, _ := filepath.Glob(filepath.Join("..", folder, "*.go"))
		for _, file := range files {
			if !strings.HasSuffix(file, "_test.go") {
				found = append(found, largeConstants(t, file)...)
			}
		}
	}
	for _, name := range found {
		if !slices.Contains(listed, name) {
			t.Errorf("%s: make it a field of limits.Node or limits.Client, or say in %s why simulations need not vary it", name, list)
		}
	}
	for _, name := range listed {
		if !slices.Contains(found, name) {
			t.Errorf("%s is no large constant any more: remove it from %s", name, list)
		}
	}
}

// largeConstants returns a file's large constants at package level, each as package.name.
func largeConstants(t *testing.T, file string) (names []string) {
	f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, declaration := range f.Decls {
		constants, ok := declaration.(*ast.GenDecl)
		if !ok || constants.Tok != token.CONST {
			continue
		}
		for _, spec := range constants.Specs {
			for i, value := range spec.(*ast.ValueSpec).Values {
				if isLarge(value) {
					names = append(names, f.Name.Name+"."+spec.(*ast.ValueSpec).Names[i].Name)
				}
			}
		}
	}
	return names
}

// isLarge reports whether an expression has a number from 100 on, a shift by a number, or seconds.
func isLarge(value ast.Expr) bool {
	for node := range ast.Preorder(value) {
		switch node := node.(type) {
		case *ast.BasicLit:
			if n, _ := strconv.ParseInt(node.Value, 0, 64); n >= 100 {
				return true
			}
		case *ast.BinaryExpr:
			if _, byNumber := node.Y.(*ast.BasicLit); byNumber && node.Op == token.SHL {
				return true
			}
		case *ast.SelectorExpr:
			if node.Sel.Name == "Second" {
				return true
			}
		}
	}
	return false
}
