package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
)

// target is a property test or a fuzzer.
type target struct {
	pkg, name string
	// share is a property test's part of the time.
	share int
}

// modelShare is the share of a test that takes a state machine through many steps, or has a name such as
// TestAgainstModel. Other properties get 1.
const modelShare = 10

// rules is the one package outside the broker whose property tests drive the broker's state machines.
const rules = "sim/internal/effects"

// findTargets reads the tests of a module. Properties count only for the broker, where the search is for bugs
// that users can meet.
func findTargets(module fs.FS) (properties, fuzzers []target, err error) {
	err = fs.WalkDir(module, ".", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() || dir == "." {
			return err
		}
		if _, err := fs.Stat(module, dir+"/go.mod"); err == nil || dir == "out" || entry.Name() == "testdata" || entry.Name()[0] == '.' {
			return fs.SkipDir
		}
		calls, err := readCalls(module, dir)
		for _, name := range slices.Sorted(maps.Keys(calls)) {
			switch t := (target{"./" + dir, name, 1}); {
			case strings.HasPrefix(name, "Fuzz"):
				fuzzers = append(fuzzers, t)
			case strings.HasPrefix(name, "Test") && (strings.HasPrefix(dir, "broker") || dir == rules) && calls.reaches(name, "rapid.Check", "rapid.MakeCheck"):
				if calls.reaches(name, "t.Repeat") || strings.Contains(name, "Against") || dir == rules {
					t.share = modelShare
				}
				properties = append(properties, t)
			}
		}
		return err
	})
	return properties, fuzzers, err
}

// calls has the names that each function of a package's tests mentions.
type calls map[string][]string

func readCalls(module fs.FS, dir string) (calls, error) {
	names, err := fs.Glob(module, path.Join(dir, "*_test.go"))
	all := make(calls)
	for _, name := range names {
		text, err := fs.ReadFile(module, name)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok {
				all[f.Name.Name] = append(all[f.Name.Name], mentions(f)...)
			}
		}
	}
	return all, err
}

func mentions(f *ast.FuncDecl) (names []string) {
	for node := range ast.Preorder(f) {
		switch n := node.(type) {
		case *ast.Ident:
			names = append(names, n.Name)
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok {
				names = append(names, x.Name+"."+n.Sel.Name)
			}
		}
	}
	return names
}

// reaches reports whether a function, or a helper that it mentions, mentions one of the names.
func (c calls) reaches(function string, names ...string) bool {
	return slices.ContainsFunc(c[function], func(helper string) bool { // a function mentions itself
		return slices.ContainsFunc(c[helper], func(name string) bool { return slices.Contains(names, name) })
	})
}
