package planted

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"testing"
)

// Every edited package still compiles, because command killsheet builds a simulator with each bug.
func TestEditsCompile(t *testing.T) {
	whole, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	tree := listTree(t)
	for _, b := range bugs(t) {
		t.Run(b.Name, func(t *testing.T) {
			overlay, err := b.Overlay(whole, t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			edited := tree.edit(t, overlay)
			for _, e := range b.Edits {
				if _, err := edited.Import(module + path.Dir(e.File)); err != nil {
					t.Errorf("%s: %v", e.File, err)
				}
			}
		})
	}
}

// The check of TestEditsCompile finds an edit that does not compile.
func TestBrokenEdit(t *testing.T) {
	whole, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	b := Bug{Name: "b", Edits: []Edit{{File: "broker/access/needs.go", Old: "package access\n", New: "package access\n\nvar _ int = \"\"\n"}}}
	overlay, err := b.Overlay(whole, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"broker/access", "broker"} { // the second imports the first
		if _, err := listTree(t).edit(t, overlay).Import(module + name); err == nil {
			t.Errorf("%s is taken to compile", name)
		}
	}
}

const module = "github.com/reprise-mq/reprise/"

// tree holds the broker's packages and their imports, as they are without edits. With it a test can
// check the types of one edited package, which takes much less time than a build.
type tree struct {
	files    *token.FileSet
	packages map[string]*listed
	// built imports packages from the compiler's export data.
	built types.Importer
}

// listed is a package in the output of 'go list'.
type listed struct {
	ImportPath, Dir, Export string
	GoFiles, Deps           []string
}

func listTree(t *testing.T) *tree {
	t.Helper()
	list := exec.Command("go", "list", "-export", "-deps", "-json=ImportPath,Dir,Export,GoFiles,Deps", "./broker/...")
	list.Dir = root
	list.Stderr = os.Stderr
	out, err := list.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := list.Start(); err != nil {
		t.Fatal(err)
	}
	all := &tree{files: token.NewFileSet(), packages: map[string]*listed{}}
	for decoder := json.NewDecoder(out); ; {
		p := &listed{}
		if err := decoder.Decode(p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		all.packages[p.ImportPath] = p
	}
	if err := list.Wait(); err != nil {
		t.Fatal(err)
	}
	all.built = importer.ForCompiler(all.files, "gc", func(name string) (io.ReadCloser, error) {
		p := all.packages[name]
		if p == nil {
			return nil, fmt.Errorf("package %s is not known", name)
		}
		return os.Open(p.Export)
	})
	return all
}

// edition is the broker's source tree with some files replaced by edited copies. It implements
// types.Importer.
type edition struct {
	*tree
	// replaced maps the name of each original file to the edited file.
	replaced map[string]string
	checked  map[string]*types.Package
}

// edit reads edits in the format of 'go build -overlay'.
func (t *tree) edit(test *testing.T, overlay string) *edition {
	test.Helper()
	var list struct{ Replace map[string]string }
	text, err := os.ReadFile(overlay)
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err != nil {
		test.Fatal(err)
	}
	return &edition{tree: t, replaced: list.Replace, checked: map[string]*types.Package{}}
}

// Import returns a package. If the package was edited, or imports an edited package, its types are
// checked anew. Any other package comes from the build without edits.
func (e *edition) Import(name string) (*types.Package, error) {
	p := e.packages[name]
	if p == nil || !e.edited(p) && !slices.ContainsFunc(p.Deps, func(dep string) bool { return e.packages[dep] != nil && e.edited(e.packages[dep]) }) {
		return e.built.Import(name)
	}
	if done := e.checked[name]; done != nil {
		return done, nil
	}
	var files []*ast.File
	for _, file := range p.GoFiles {
		full := filepath.Join(p.Dir, file)
		if edited, ok := e.replaced[full]; ok {
			full = edited
		}
		parsed, err := parser.ParseFile(e.files, full, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, parsed)
	}
	done, err := (&types.Config{Importer: e}).Check(name, e.files, files, nil)
	e.checked[name] = done
	return done, err
}

func (e *edition) edited(p *listed) bool {
	return slices.ContainsFunc(p.GoFiles, func(file string) bool {
		_, ok := e.replaced[filepath.Join(p.Dir, file)]
		return ok
	})
}
