package story_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/story"
)

// A story has the same events, headline and hint after every text of the run has been reworded.
func TestWordingChangesNoStory(t *testing.T) {
	for name := range causes {
		p, r := readRun(t, name)
		before := withoutQuotes(story.Tell(p, r))
		reword(r)
		if after := withoutQuotes(story.Tell(p, r)); !reflect.DeepEqual(before, after) {
			t.Errorf("%s:\n%+v\nhas become\n%+v", name, before, after)
		}
	}
}

// reword changes every letter and digit in the texts of a run. Different texts stay different.
func reword(r *sim.Result) {
	texts := []*string{}
	if r.Violation != nil {
		texts = append(texts, &r.Violation.Message)
	}
	for i := range r.Report.Anomalies {
		texts = append(texts, &r.Report.Anomalies[i].Message)
	}
	for i := range r.Recording.Events {
		e := &r.Recording.Events[i]
		texts = append(texts, &e.Text, &e.Detail)
		for j := range e.Parts {
			texts = append(texts, &e.Parts[j].Text)
		}
	}
	for _, text := range texts {
		*text = strings.Map(func(c rune) rune { return c + 0x400 }, *text)
	}
}

// withoutQuotes removes the parts of a story that quote texts of the run.
func withoutQuotes(s *story.Story) *story.Story {
	s.Detail, s.Also = "", ""
	for _, lines := range [][]story.Line{s.Faults, s.Lines} {
		for i := range lines {
			lines[i].Text = ""
		}
	}
	return s
}

// The package calls no function that searches a text, also on paths that no saved run takes.
func TestNoTextIsSearched(t *testing.T) {
	harmless := []string{"Builder", "FieldsSeq", "Join", "ReplaceAll", "ToLower", "ToUpper", "TrimSpace"}
	files, _ := filepath.Glob("*.go") // the pattern is valid
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			used, ok := node.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			if from, ok := used.X.(*ast.Ident); ok && (from.Name == "regexp" || from.Name == "strings" && !slices.Contains(harmless, used.Sel.Name)) {
				t.Errorf("%s uses %s.%s: add a field to the finding or the event instead", name, from.Name, used.Sel.Name)
			}
		}
	}
}
