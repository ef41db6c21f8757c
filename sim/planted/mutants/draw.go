package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/planted"
	"github.com/reprise-mq/reprise/sim/planted/internal/source"
)

// mutation replaces the bytes [from, to) of a file.
type mutation struct {
	file     *source.File
	from, to int
	text     string
}

// draw returns up to count mutants that compile. Every possible mutation is equally likely, and a
// larger count only adds mutants.
func draw(tree *source.Tree, seed uint64, count int) ([]planted.Bug, error) {
	files, err := tree.Files()
	if err != nil {
		return nil, err
	}
	var all []mutation
	for _, f := range files {
		all = append(all, mutations(f)...)
	}
	var bugs []planted.Bug
	for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(all)) {
		if len(bugs) == count {
			break
		}
		m := all[i]
		edited := planted.Texts{m.file.Path: m.file.Text[:m.from] + m.text + m.file.Text[m.to:]}
		if tree.Check(path.Dir(m.file.Path), edited) == nil {
			bugs = append(bugs, m.bug(fmt.Sprintf("mutant-%d-%d", seed, len(bugs)+1)))
		}
	}
	return bugs, nil
}

// mutations returns all mutations of a file's functions.
func mutations(f *source.File) []mutation {
	m := &mutator{file: f}
	for _, function := range f.Functions() {
		if name := function.Name.Name; !f.IsOutside(function) && name != "String" && name != "Error" && !traces(name) {
			ast.Inspect(function.Body, m.visit)
		}
	}
	return m.found
}

// mutator collects the mutations of one file.
type mutator struct {
	file  *source.File
	found []mutation
}

// offByOne has the comparison that differs from another one only at the bound.
var offByOne = map[token.Token]string{token.LSS: "<=", token.LEQ: "<", token.GTR: ">=", token.GEQ: ">"}

func (m *mutator) visit(n ast.Node) bool {
	if isExempt(n) {
		return false
	}
	for _, s := range source.Statements(n) {
		if isDroppable(s) {
			m.replace(s.Pos(), s.End(), "")
		}
	}
	switch n := n.(type) {
	case *ast.IfStmt:
		m.negate(n.Cond)
	case *ast.SwitchStmt:
		for _, clause := range n.Body.List {
			if conditions := clause.(*ast.CaseClause).List; n.Tag == nil && len(conditions) == 1 && !isExempt(clause) {
				m.negate(conditions[0])
			}
		}
	case *ast.BinaryExpr:
		if other, ok := offByOne[n.Op]; ok {
			m.replace(n.OpPos, n.OpPos+token.Pos(len(n.Op.String())), other)
		}
		if one, ok := n.Y.(*ast.BasicLit); ok && one.Value == "1" && (n.Op == token.ADD || n.Op == token.SUB) {
			m.replace(n.X.End(), n.End(), "")
		}
	}
	return true
}

// isExempt reports whether a node only traces an event, or checks an invariant. A check that is
// negated panics at once, and one that is dropped changes nothing; neither says anything about seeds.
func isExempt(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.IfStmt:
		return n.Else == nil && n.Init == nil && isExempt(n.Body)
	case *ast.BlockStmt, *ast.CaseClause:
		list := source.Statements(n)
		return source.Panics(list) || len(list) > 0 && !slices.ContainsFunc(list, func(s ast.Stmt) bool { return !isExempt(s) })
	case *ast.ExprStmt:
		if call, ok := n.X.(*ast.CallExpr); ok {
			callee, _ := call.Fun.(*ast.Ident)
			if method, ok := call.Fun.(*ast.SelectorExpr); ok {
				callee = method.Sel
			}
			return callee != nil && traces(callee.Name)
		}
	}
	return false
}

// traces reports whether a function of this name traces an event.
func traces(name string) bool { return strings.HasPrefix(strings.ToLower(name), "trace") }

// isDroppable reports whether a statement is simple, and declares nothing.
func isDroppable(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.AssignStmt:
		return s.Tok != token.DEFINE
	case *ast.ExprStmt:
		return !isExempt(s)
	case *ast.IncDecStmt, *ast.BranchStmt, *ast.ReturnStmt, *ast.DeferStmt:
		return true
	}
	return false
}

func (m *mutator) negate(condition ast.Expr) {
	from, to := m.file.Lines.Offset(condition.Pos()), m.file.Lines.Offset(condition.End())
	m.replace(condition.Pos(), condition.End(), "!("+m.file.Text[from:to]+")")
}

func (m *mutator) replace(from, to token.Pos, text string) {
	m.found = append(m.found, mutation{m.file, m.file.Lines.Offset(from), m.file.Lines.Offset(to), text})
}

// bug returns the mutation as a bug of the kill sheet. Its edit has whole lines, and as many of the
// lines before as make its text unique in the file.
func (m mutation) bug(name string) planted.Bug {
	text := m.file.Text
	lineStart := func(at int) int { return strings.LastIndexByte(text[:at], '\n') + 1 }
	from, to := lineStart(m.from), m.to+strings.IndexByte(text[m.to:], '\n')
	edit := func() planted.Edit {
		return planted.Edit{File: m.file.Path, Old: text[from:to], New: text[from:m.from] + m.text + text[m.to:to]}
	}
	what := fmt.Sprintf("`%s` becomes `%s`", oneLine(edit().Old), oneLine(edit().New))
	if oneLine(edit().New) == "" {
		what = fmt.Sprintf("`%s` is dropped", oneLine(edit().Old))
	}
	why := fmt.Sprintf("%s:%d: %s", m.file.Path, 1+strings.Count(text[:m.from], "\n"), what)
	for strings.Count(text, text[from:to]) > 1 {
		from = lineStart(from - 1)
	}
	return planted.Bug{Name: name, Why: why, Edits: []planted.Edit{edit()}}
}

func oneLine(code string) string { return strings.Join(strings.Fields(code), " ") }
