package lab

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/planted"
)

// switchVariable is the environment variable that names the bug to turn on.
const switchVariable = "PLANTED_BUG"

// switchFile is added to each package that has a switch. Its verb takes the package's name.
const switchFile = "package %s\n\nimport \"os\"\n\nvar plantedBug = os.Getenv(\"" + switchVariable + "\")\n"

// switches puts many bugs into one program, because a build takes longer than most searches. A
// function that a bug changes gets the changed body in front of its own:
//
//	func f(x int) error {
//		if plantedBug == "name" { return func(x int) error { CHANGED BODY }(x) }
//		BODY
//	}
//
// A bug that changes anything else, such as a constant or a type, needs a build of its own.
type switches struct {
	files map[string]*outline // without bugs, by their path from the root
	bugs  map[string]bool     // the names of those that have a switch
}

// outline is a source file, divided into the bodies of its functions and the rest.
type outline struct {
	pkg string
	// between has the text before each function's body, and then the text after the last.
	between   []string
	functions []function
}

// function is the body of a function.
type function struct {
	body string // with its braces
	// call is a statement that runs the body as a function literal, and returns its results.
	call string
	// switches are the statements to put in front of the body.
	switches string
}

func newSwitches(root string, bugs []planted.Bug) (*switches, error) {
	s := &switches{files: make(map[string]*outline), bugs: make(map[string]bool)}
	for i := range bugs {
		texts, err := bugs[i].Apply(root)
		if err != nil {
			return nil, err
		}
		for file := range texts {
			if err := s.read(root, file); err != nil {
				return nil, err
			}
		}
		s.add(bugs[i].Name, texts)
	}
	return s, nil
}

func (s *switches) read(root, file string) error {
	if s.files[file] != nil {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(root, file))
	if err == nil {
		s.files[file], err = newOutline(file, string(text))
	}
	return err
}

// add gives a bug its switches, if it changes only the bodies of functions.
func (s *switches) add(bug string, texts planted.Texts) {
	edited := make(map[string]*outline)
	for file, text := range texts {
		o, err := newOutline(file, text)
		if err != nil || !slices.Equal(o.between, s.files[file].between) {
			return
		}
		edited[file] = o
	}
	s.bugs[bug] = true
	for file, o := range edited {
		for i, changed := range o.functions {
			if f := &s.files[file].functions[i]; f.body != changed.body {
				f.switches += fmt.Sprintf("\nif plantedBug == %q { %s }\n", bug, changed.call)
			}
		}
	}
}

// texts returns the files with their switches.
func (s *switches) texts() planted.Texts {
	texts := make(planted.Texts)
	for _, file := range slices.Sorted(maps.Keys(s.files)) {
		o := s.files[file]
		var text strings.Builder
		for i, f := range o.functions {
			text.WriteString(o.between[i] + "{" + f.switches + f.body[1:])
		}
		texts[file] = text.String() + o.between[len(o.functions)]
		texts[path.Join(path.Dir(file), "plantedbug.go")] = fmt.Sprintf(switchFile, o.pkg)
	}
	return texts
}

func newOutline(name, text string) (*outline, error) {
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	source := func(n ast.Node) string { return text[n.Pos()-file.FileStart : n.End()-file.FileStart] }
	o := &outline{pkg: file.Name.Name}
	from := file.FileStart
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok && f.Body != nil {
			o.between = append(o.between, text[from-file.FileStart:f.Body.Pos()-file.FileStart])
			o.functions = append(o.functions, function{body: source(f.Body), call: literalCall(f, source)})
			from = f.Body.End()
		}
	}
	o.between = append(o.between, text[from-file.FileStart:])
	return o, nil
}

// literalCall returns function.call. The literal declares the receiver and the parameters again, so
// that they are in the same scope as the body's own variables, as they are in f.
func literalCall(f *ast.FuncDecl, source func(ast.Node) string) string {
	var parameters, arguments []string
	for _, field := range slices.Concat(cmp.Or(f.Recv, &ast.FieldList{}).List, f.Type.Params.List) {
		for _, name := range field.Names {
			argument := name.Name
			if _, variadic := field.Type.(*ast.Ellipsis); variadic {
				argument += "..."
			}
			if name.Name != "_" {
				parameters, arguments = append(parameters, name.Name+" "+source(field.Type)), append(arguments, argument)
			}
		}
	}
	head, call := "func("+strings.Join(parameters, ", ")+") ", source(f.Body)+"("+strings.Join(arguments, ", ")+")"
	if f.Type.Results.NumFields() == 0 {
		return head + call + "; return"
	}
	return "return " + head + source(f.Type.Results) + " " + call
}
