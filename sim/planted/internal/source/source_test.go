package source

import (
	"go/ast"
	"path"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/sim/planted"
)

const root = "../../../.."

func load(t *testing.T) *Tree {
	t.Helper()
	tree, err := Load(t.Context(), root, "./sim")
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

// Every package that a planted bug edits still compiles.
func TestEditsCompile(t *testing.T) {
	tree := load(t)
	bugs, err := planted.Bugs()
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range bugs {
		texts, err := b.Apply(root)
		if err != nil {
			t.Error(err)
		}
		for file := range texts {
			if err := tree.Check(path.Dir(file), texts); err != nil {
				t.Errorf("%s: %v", b.Name, err)
			}
		}
	}
}

// The check of TestEditsCompile finds an edit that does not compile.
func TestBrokenEdit(t *testing.T) {
	texts := planted.Texts{"broker/access/doc.go": "package access\n\nvar _ int = \"\"\n"}
	tree := load(t)
	for _, name := range []string{"broker/access", "broker"} { // the second imports the first
		if tree.Check(name, texts) == nil {
			t.Errorf("%s is taken to compile", name)
		}
	}
}

// All that outside.txt names exists.
func TestOutside(t *testing.T) {
	files, err := load(t).Files()
	if err != nil {
		t.Fatal(err)
	}
	for _, words := range outside {
		at := slices.IndexFunc(files, func(f *File) bool { return f.Path == words[0] })
		if at < 0 {
			t.Errorf("the simulator has no file %s", words[0])
			continue
		}
		for _, name := range words[1:] {
			if !slices.ContainsFunc(files[at].Functions(), func(f *ast.FuncDecl) bool { return Name(f) == name }) {
				t.Errorf("%s has no function %s", words[0], name)
			}
		}
	}
}
