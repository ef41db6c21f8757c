package source

import (
	_ "embed"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// File is a source file of the broker or the client.
type File struct {
	// Path is from the project's root.
	Path   string
	Text   string
	Syntax *ast.File
	Lines  *token.File
}

// Parse parses the text of a file.
func Parse(path, text string) (*File, error) {
	files := token.NewFileSet()
	syntax, err := parser.ParseFile(files, path, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	return &File{Path: path, Text: text, Syntax: syntax, Lines: files.File(syntax.FileStart)}, nil
}

// Files returns the tree's files below the folder broker, without generated ones. They are in the
// order of their packages' paths.
func (t *Tree) Files() ([]*File, error) {
	var all []*File
	for _, name := range slices.Sorted(maps.Keys(t.packages)) {
		if !strings.HasPrefix(name+"/", Module+"broker/") {
			continue
		}
		for _, path := range t.packages[name].paths() {
			text, err := os.ReadFile(filepath.Join(t.root, path))
			if err != nil {
				return nil, err
			}
			f, err := Parse(path, string(text))
			if err != nil {
				return nil, err
			}
			if !ast.IsGenerated(f.Syntax) {
				all = append(all, f)
			}
		}
	}
	return all, nil
}

// Functions returns the functions and methods of the file.
func (f *File) Functions() (all []*ast.FuncDecl) {
	for _, decl := range f.Syntax.Decls {
		if function, ok := decl.(*ast.FuncDecl); ok && function.Body != nil {
			all = append(all, function)
		}
	}
	return all
}

// Name returns the name of a function, or Type.name for a method.
func Name(function *ast.FuncDecl) string {
	name := function.Name.Name
	if function.Recv != nil {
		for n := range ast.Preorder(function.Recv.List[0].Type) {
			if receiver, ok := n.(*ast.Ident); ok {
				return receiver.Name + "." + name
			}
		}
	}
	return name
}

//go:embed outside.txt
var outsideList string

// outside has the lines of outside.txt, divided into words.
var outside = func() (lines [][]string) {
	for line := range strings.Lines(outsideList) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			lines = append(lines, words)
		}
	}
	return lines
}()

// IsOutside reports whether outside.txt says that no simulation can call a function of the file.
func (f *File) IsOutside(function *ast.FuncDecl) bool {
	return slices.ContainsFunc(outside, func(words []string) bool {
		return words[0] == f.Path && (len(words) == 1 || slices.Contains(words[1:], Name(function)))
	})
}

// Panics reports whether a list of statements ends with a call of panic. Only a broken invariant
// leads there.
func Panics(list []ast.Stmt) bool {
	if len(list) == 0 {
		return false
	}
	last, ok := list[len(list)-1].(*ast.ExprStmt)
	if !ok {
		return false
	}
	call, ok := last.X.(*ast.CallExpr)
	if !ok {
		return false
	}
	name, ok := call.Fun.(*ast.Ident)
	return ok && name.Name == "panic"
}

// Statements returns the list of statements of a block or a case; nil for any other node.
func Statements(n ast.Node) []ast.Stmt {
	switch n := n.(type) {
	case *ast.BlockStmt:
		return n.List
	case *ast.CaseClause:
		return n.Body
	}
	return nil
}
