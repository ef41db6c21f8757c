//go:build linux

// Package tutorials runs each page of docs/tutorials as a reader would paste it, and compares what
// the commands print with what the page shows.
//
//	go test -C cmd/e2e ./tutorials -run TestTutorials/4-real-nodes
//	go test -C cmd/e2e ./tutorials -rewrite
//
// The flag -rewrite replaces each output block that differs by the real output, and keeps the lines
// "...". Read the text around the block afterwards, because it may describe the old output.
//
// # Commands
//
// A fenced block of the language "sh" has commands, without prompts. All such blocks of a page run in
// order in one bash, so variables, "cd" and background jobs last from one block to the next. The shell
// starts in an empty folder, with reprise and reprise-sim on the PATH and nothing on its standard
// input. All processes end with the test.
//
// Every command must succeed, except where "set -e" would allow a failure, as in the condition of a
// loop. A comment before the block expects a failure. It gives the exit status of the last command
// that fails:
//
//	<!-- exit: 1 -->
//
// # Output
//
// A fenced block of the language "text" is the standard output and standard error of the "sh" block
// before it, including those of the jobs that this block starts. The lines must be equal, except for
// spaces at their ends. A line "..." stands for any number of lines, or none. Comments before the block
// name what differs from run to run. The matches of each regular expression are masked in every line,
// on both sides, so the page can still show one real output:
//
//	<!-- varies: [0-9.]+m?s -->
//
// If no "text" block follows the commands, their output is not compared. That is for commands that
// print nothing or only progress, such as "go mod tidy".
//
// # Files
//
// A comment before a fenced block of any language saves the block in the shell's current folder, as
// the page's text tells the reader to do. Such a block is neither run nor compared:
//
//	<!-- file: main.go -->
//
// A diff without headers changes such a file, if this comment stands before it:
//
//	<!-- edit: main.go -->
//
// Blocks of other languages without such a comment are only shown.
//
// # Addresses and folders
//
// Each address 127.0.0.1:PORT of a page becomes a free one, and is turned back in the output. Write
// these addresses out, because the test cannot find a port that the shell computes. Free ports have five
// digits, so a page that shows addresses in a table needs ports of five digits too.
//
// HOME is a temporary folder, in which ~/reprise is a link to the checkout. In the output, these two
// folders become "~" and "~/reprise". Go and pip keep their usual settings and caches.
package tutorials

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

const checkout = "../../.."

var rewrite = flag.Bool("rewrite", false, "replace the outputs in the pages that differ from the real ones")

func TestMain(m *testing.M) { os.Exit(processtest.Main(m)) }

func TestTutorials(t *testing.T) {
	files, err := filepath.Glob(checkout + "/docs/tutorials/[0-9]*.md")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no tutorial: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".md"), func(t *testing.T) {
			t.Parallel()
			programs := []string{processtest.Reprise.Path(t), processtest.Simulator.Path(t)}
			testPage(t, file, reader{programs: programs})
		})
	}
}

func testPage(t *testing.T, file string, r reader) {
	text := readFile(t, file)
	p, err := parse(text)
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	results := run(t, p, r)
	if err := p.checkStatus(results); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	corrected, differences := p.compare(results)
	if len(differences) == 0 {
		return
	}
	report := strings.Join(differences, "\n")
	if !*rewrite {
		t.Fatalf("%s: %s\nIf the real output is right: go test -C cmd/e2e ./tutorials -run '%s' -rewrite", file, report, t.Name())
	}
	if readFile(t, file) != text {
		t.Fatalf("%s was edited during the test, so it is not rewritten: %s", file, report)
	}
	writeFile(t, file, corrected)
	t.Logf("rewrote %s: %s", file, report)
}

// checkStatus returns an error unless all steps have ended with the exit status that the page expects.
func (p *page) checkStatus(results []result) error {
	for i, s := range p.steps {
		r := results[i]
		switch {
		case !r.ended:
			return fmt.Errorf("line %d: the shell ended, or hung for %v, in\n%s\nIt printed:\n%s", s.line, pageLimit, s.text, r.output)
		case r.status != s.status:
			return fmt.Errorf("line %d: exit status %d, want %d, from\n%s\nIt printed:\n%s", s.line, r.status, s.status, s.text, r.output)
		}
	}
	return nil
}

// compare returns the page with the real outputs, and describes each output that differs.
func (p *page) compare(results []result) (corrected string, differences []string) {
	var lines []string
	copied := 0
	for i, s := range p.steps {
		if s.output == nil {
			continue
		}
		edits := align(s.output.lines, splitOutput(results[i].output), s.output.varies)
		if !slices.ContainsFunc(edits, edit.differs) {
			continue
		}
		differences = append(differences,
			fmt.Sprintf("line %d: the page (-) differs from the output (+) of\n%s\n%s", s.output.line, s.text, describe(edits)))
		lines = append(lines, p.lines[copied:s.output.line]...)
		lines = append(lines, apply(edits)...)
		copied = s.output.line + len(s.output.lines)
	}
	lines = append(lines, p.lines[copied:]...)
	return strings.Join(lines, "\n"), differences
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
