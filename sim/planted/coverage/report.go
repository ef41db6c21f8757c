package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/planted/internal/source"
)

// block is a line of a profile: statements that run together.
type block struct {
	line, column, endLine, endColumn int
	statements, count                int
}

// tally counts statements. Those that a seed has reached count as reached, wherever they stand.
type tally struct{ reached, missed, panics, outside int }

// report prints the blocks that were never reached, and then a table of the packages.
func report(out io.Writer, files []*source.File, profile string) error {
	blocks, err := parseProfile(profile)
	if err != nil {
		return err
	}
	packages, total := make(map[string]tally), tally{}
	for _, f := range files {
		t := listMissed(out, f, blocks[source.Module+f.Path])
		packages[path.Dir(f.Path)], total = packages[path.Dir(f.Path)].plus(t), total.plus(t)
	}
	const format = "%-24s %8v %8v %8v %8v %8v\n"
	row := func(name string, t tally) {
		share := "-"
		if all := t.reached + t.missed; all > 0 {
			share = fmt.Sprintf("%.1f %%", 100*float64(t.reached)/float64(all))
		}
		fmt.Fprintf(out, format, name, share, t.reached, t.missed, t.panics, t.outside)
	}
	fmt.Fprintf(out, "\n"+format, "package", "share", "reached", "missed", "panics", "outside")
	for _, name := range slices.Sorted(maps.Keys(packages)) {
		row(name, packages[name])
	}
	row("total", total)
	fmt.Fprintln(out, "The share is of reached and missed statements. No correct run reaches the panics, and no simulation what is outside.")
	return nil
}

// parseProfile returns the blocks of each file, by the import path of the file.
func parseProfile(profile string) (map[string][]block, error) {
	blocks := make(map[string][]block)
	for line := range strings.Lines(profile) {
		file, numbers, _ := strings.Cut(line, ":")
		if file == "mode" {
			continue
		}
		var b block
		if _, err := fmt.Sscanf(numbers, "%d.%d,%d.%d %d %d", &b.line, &b.column, &b.endLine, &b.endColumn, &b.statements, &b.count); err != nil {
			return nil, fmt.Errorf("line %q of the profile: %w", line, err)
		}
		blocks[file] = append(blocks[file], b)
	}
	return blocks, nil
}

// listMissed prints a line for each block of a file that seeds could reach but did not.
func listMissed(out io.Writer, f *source.File, blocks []block) (t tally) {
	slices.SortFunc(blocks, func(a, b block) int { return cmp.Or(a.line-b.line, a.column-b.column) })
	for _, b := range blocks {
		if b.count > 0 || b.statements == 0 {
			t.reached += b.statements
			continue
		}
		function, rest := locate(f, b)
		switch {
		case function != nil && f.IsOutside(function):
			t.outside += b.statements
		case len(rest) > 0 && source.Panics(rest[:min(b.statements, len(rest))]):
			t.panics += b.statements
		default:
			t.missed += b.statements
			fmt.Fprintln(out, describe(f, b, function, rest))
		}
	}
	return t
}

// locate returns the function of a block, and the statements of its list from the block's first
// one on. The function is nil for a literal in the declaration of a variable.
func locate(f *source.File, b block) (function *ast.FuncDecl, rest []ast.Stmt) {
	if b.line > f.Lines.LineCount() {
		return nil, nil // the file has changed since the build
	}
	start := f.Lines.LineStart(b.line) + token.Pos(b.column-1)
	for n := range ast.Preorder(f.Syntax) {
		if decl, ok := n.(*ast.FuncDecl); ok && decl.Pos() <= start && start < decl.End() {
			function = decl
		}
		list := source.Statements(n)
		i := slices.IndexFunc(list, func(s ast.Stmt) bool { return s.Pos() >= start })
		if i >= 0 && (rest == nil || list[i].Pos() < rest[0].Pos()) {
			rest = list[i:]
		}
	}
	return function, rest
}

// describe returns the place of a block, its number of statements, and the beginning of the first.
func describe(f *source.File, b block, function *ast.FuncDecl, rest []ast.Stmt) string {
	line, name, code := b.line, "-", ""
	if function != nil {
		name = source.Name(function)
	}
	if len(rest) > 0 {
		line = f.Lines.Line(rest[0].Pos())
		code, _, _ = strings.Cut(f.Text[f.Lines.Offset(rest[0].Pos()):f.Lines.Offset(rest[0].End())], "\n")
	}
	return fmt.Sprintf("%s:%d: %d in %s: %.70s", f.Path, line, b.statements, name, code)
}

func (t tally) plus(o tally) tally {
	return tally{t.reached + o.reached, t.missed + o.missed, t.panics + o.panics, t.outside + o.outside}
}
