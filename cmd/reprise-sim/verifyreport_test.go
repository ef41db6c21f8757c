package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/verify"
	"github.com/reprise-mq/reprise/cmd/reprise-sim/internal/trial"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/story"
)

func TestVerifyKeepsTheFilesOfEarlierRuns(t *testing.T) {
	folder := t.TempDir()
	path := func(name string) string { return filepath.Join(folder, name) }
	// An interrupted run can leave a history without a page. Its number is taken for pages too.
	before := []string{"seed-7.history.jsonl.gz", "seed-7.html", "seed-7.earlier-1.history.jsonl.gz"}
	for _, name := range before {
		if err := os.WriteFile(path(name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	var printed strings.Builder
	v := &verifier{verifyFlags: &verifyFlags{}, console: &console{text: &printed, line: newLiveLine(&printed)}}
	v.out = folder
	o := &verifyOutcome{Outcome: trial.Outcome{Seed: 7}}
	if err := v.save(o, &verify.Result{History: &histories.History{}}, &story.Story{}); err != nil {
		t.Fatal(err)
	}

	if o.History != path("seed-7.history.jsonl.gz") || o.Page != path("seed-7.html") {
		t.Errorf("the new files are %s and %s, want the usual names", o.History, o.Page)
	}
	requireInFile(t, o.Page, "<!doctype html>")
	requireInFile(t, path("seed-7.earlier-1.history.jsonl.gz"), "seed-7.earlier-1.history.jsonl.gz")
	for _, ending := range []string{".history.jsonl.gz", ".html"} {
		moved := path("seed-7.earlier-2" + ending)
		requireInFile(t, moved, "seed-7"+ending)
		if !strings.Contains(printed.String(), moved) {
			t.Errorf("the output does not name %s:\n%s", moved, &printed)
		}
	}
}
