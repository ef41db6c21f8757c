package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// The demo needs no checkout, and its recording shows what its conclusion says.
func TestDemo(t *testing.T) {
	t.Chdir(t.TempDir())
	code, stdout, stderr := call("demo")
	for _, want := range []string{"recorded with a planted bug", "fail: lost-write", "Faults that are needed", "loses power", "reprise-demo.html"} {
		if code != 0 || !strings.Contains(stdout, want) {
			t.Fatalf("exit %d, want 0 and %q in\n%s%s", code, want, stdout, stderr)
		}
	}
	if page, err := os.ReadFile("reprise-demo.html"); err != nil || !bytes.Contains(page, []byte("<html")) {
		t.Errorf("the page: %v, %d bytes", err, len(page))
	}
}

func TestDemoTellsItsStoryIfThePageCannotBeWritten(t *testing.T) {
	code, stdout, stderr := call("demo", "--out", t.TempDir()+"/missing/demo.html")
	if code != cli.Failed || !strings.Contains(stdout, "fail: lost-write") || !strings.Contains(stderr, "--out") {
		t.Errorf("exit %d\n%s%s", code, stdout, stderr)
	}
}

func TestGuideQuotesTheDemo(t *testing.T) {
	_, stdout, _ := call("demo", "--out", filepath.Join(t.TempDir(), "demo.html"))
	_, rest, _ := strings.Cut(projectFile(t, "docs/guides/stories.md"), "```text\n")
	quoted, _, found := strings.Cut(rest, "```")
	if !found || !strings.Contains(stdout, quoted) {
		t.Errorf("the first story of docs/guides/stories.md is not that of the demo:\n%s", stdout)
	}
}
