package server

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/trace"
)

// TestLogIsDocumented checks the log lines in docs/reference/metrics.md. The page must list every line
// that a node can log, with its level, and no other line.
func TestLogIsDocumented(t *testing.T) {
	code := readLogLines(t)
	if len(code.levels) < 20 {
		t.Fatalf("only the lines %v are found", code.levels)
	}
	listed := rows(t, "The log")
	for _, name := range slices.Sorted(maps.Keys(code.levels)) {
		if listed[name] != code.levels[name] {
			t.Errorf("%s: the log line %q has the level %q, and should have %q", metricsPage, name, listed[name], code.levels[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		if !code.texts[name] {
			t.Errorf("%s: no node logs %q", metricsPage, name)
		}
	}
}

// trace.Names has every event that the code reports, so that each has a counter from the start.
func TestEveryEventIsCounted(t *testing.T) {
	code := readLogLines(t)
	for _, name := range slices.Sorted(maps.Keys(code.events)) {
		if !slices.Contains(trace.Names(), name) {
			t.Errorf("add %q to broker/trace/names.go", name)
		}
	}
	for _, name := range trace.Names() {
		if !code.texts[name] {
			t.Errorf("remove %q from broker/trace/names.go", name)
		}
	}
}

func readLogLines(t *testing.T) logLines {
	code := logLines{levels: make(map[string]string), texts: make(map[string]bool), events: make(map[string]bool)}
	for _, folder := range []string{"../../broker", "../../cmd/reprise"} {
		if err := filepath.WalkDir(folder, code.read); err != nil {
			t.Fatal(err)
		}
	}
	return code
}

// logLines collects the log messages that appear in the source code.
type logLines struct {
	// levels maps the text of a log line to its level. It has only lines whose text and level stand
	// next to each other in the code.
	levels map[string]string
	// texts has all string literals in the code. A log line in docs/reference/metrics.md must match one of
	// them; this also covers the lines whose level the scan cannot find.
	texts map[string]bool
	// events has the names of a node's trace events, as far as the scan finds them.
	events map[string]bool
}

func (l logLines) read(path string, _ fs.DirEntry, err error) error {
	if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, "trace/names.go") {
		return err
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BasicLit:
			l.texts[textOf(n)] = true
		case *ast.CompositeLit:
			l.addTraceLevels(n.Elts)
		case *ast.CallExpr:
			l.addTraceLevels(n.Args)
			l.addLoggerLevel(n)
			if nameOf(n.Fun) == "traceMark" && file.Name.Name != "core" && textOf(n.Args[0]) != "" {
				l.events[textOf(n.Args[0])] = true
			}
		}
		return true
	})
	return nil
}

// addTraceLevels finds pairs such as (trace.Warn, "message") in a list of arguments or fields, and
// records the level of each message.
func (l logLines) addTraceLevels(list []ast.Expr) {
	for i := range len(list) - 1 {
		level, ok := valueOf(list[i]).(*ast.SelectorExpr)
		if !ok || nameOf(level.X) != "trace" {
			continue
		}
		name := map[string]string{"Info": "info", "Warn": "warn", "Fatal": "error"}[level.Sel.Name]
		text := textOf(valueOf(list[i+1]))
		if text == "" {
			continue
		}
		if l.events[text] = true; name != "" {
			l.levels[text] = name
		}
	}
}

// addLoggerLevel adds the level and the text of a slog.Logger call to levels.
func (l logLines) addLoggerLevel(call *ast.CallExpr) {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) == 0 || !strings.EqualFold(nameOf(method.X), "log") {
		return
	}
	name := map[string]string{"Info": "info", "Warn": "warn", "Error": "error"}[method.Sel.Name]
	if text := textOf(call.Args[0]); name != "" && text != "" {
		l.levels[text] = name
	}
}

// valueOf returns the value if e is a field in a composite literal. Otherwise it returns e.
func valueOf(e ast.Expr) ast.Expr {
	if field, ok := e.(*ast.KeyValueExpr); ok {
		return field.Value
	}
	return e
}

// nameOf returns the last part of a name such as s.log.
func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

// textOf returns the value of a string literal, and "" for everything else.
func textOf(e ast.Expr) string {
	if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ := strconv.Unquote(literal.Value)
		return text
	}
	return ""
}
