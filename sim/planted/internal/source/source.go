// Package source reads the code that the simulator is there to test: the deterministic packages of
// the broker and the client. It never runs or changes that code.
package source

import (
	"bytes"
	"context"
	"encoding/json"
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
	"strings"

	"github.com/reprise-mq/reprise/sim/planted"
)

// Module is the beginning of the import path of each package of the project.
const Module = "github.com/reprise-mq/reprise/"

// Tree holds packages and all that they import. It can check the types of an edited package, which
// takes much less time than a build.
type Tree struct {
	root     string
	files    *token.FileSet
	packages map[string]*listed // by import path
	// built imports packages from the compiler's export data.
	built types.Importer
}

// listed is a package in the output of 'go list'.
type listed struct {
	ImportPath, Export string
	GoFiles, Deps      []string
}

// Load lists and compiles the packages that match a pattern, such as ./sim.
func Load(ctx context.Context, root, pattern string) (*Tree, error) {
	list := exec.CommandContext(ctx, "go", "list", "-export", "-deps", "-json=ImportPath,Export,GoFiles,Deps", pattern)
	var stderr bytes.Buffer
	list.Dir, list.Stderr = root, &stderr
	text, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, stderr.Bytes())
	}
	t := &Tree{root: root, files: token.NewFileSet(), packages: make(map[string]*listed)}
	for decoder := json.NewDecoder(bytes.NewReader(text)); decoder.More(); {
		p := &listed{}
		if err := decoder.Decode(p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		t.packages[p.ImportPath] = p
	}
	t.built = importer.ForCompiler(t.files, "gc", func(name string) (io.ReadCloser, error) {
		p := t.packages[name]
		if p == nil {
			return nil, fmt.Errorf("package %s is not known", name)
		}
		return os.Open(p.Export)
	})
	return t, nil
}

// paths returns the paths of the package's files, from the project's root.
func (p *listed) paths() (all []string) {
	if folder, inside := strings.CutPrefix(p.ImportPath, Module); inside {
		for _, name := range p.GoFiles {
			all = append(all, path.Join(folder, name))
		}
	}
	return all
}

// Check returns an error if the package in a folder does not compile with the given texts.
func (t *Tree) Check(folder string, texts planted.Texts) error {
	_, err := (&edition{t, texts, make(map[string]*types.Package)}).Import(Module + folder)
	return err
}

// edition is a Tree with some files replaced. It implements types.Importer.
type edition struct {
	*Tree
	texts   planted.Texts
	checked map[string]*types.Package
}

// Import returns a package. If the package was edited, or imports an edited package, its types are
// checked anew. Any other package comes from the build without edits.
func (e *edition) Import(name string) (*types.Package, error) {
	p := e.packages[name]
	if p == nil || !e.edited(name) && !slices.ContainsFunc(p.Deps, e.edited) {
		return e.built.Import(name)
	}
	if done := e.checked[name]; done != nil {
		return done, nil
	}
	var files []*ast.File
	for _, file := range p.paths() {
		var text io.Reader // nil makes the parser read the file
		if edited, ok := e.texts[file]; ok {
			text = strings.NewReader(edited)
		}
		parsed, err := parser.ParseFile(e.files, filepath.Join(e.root, file), text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, parsed)
	}
	done, err := (&types.Config{Importer: e}).Check(name, e.files, files, nil)
	e.checked[name] = done
	return done, err
}

func (e *edition) edited(name string) bool {
	p := e.packages[name]
	return p != nil && slices.ContainsFunc(p.paths(), func(file string) bool {
		_, ok := e.texts[file]
		return ok
	})
}
