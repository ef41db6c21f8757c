package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/saved"
)

// writeGoneFailures writes the demo's plan, which passes without the planted bug, in all the ways in
// which plans are saved.
func writeGoneFailures(t *testing.T) {
	t.Helper()
	p, r, err := saved.Read(bytes.NewReader(demoRun))
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{"failed.run.gz": demoRun, "minimal.json": plan.Encode(p)}
	p.Seed, p.Minimal = 7, false
	if err := save(".", p, r); err != nil {
		t.Fatal(err)
	}
	files["mine.json"], files["seed-7.small.plan.json"] = plan.Encode(p), plan.Encode(p)
	p.Kept = &plan.Kept{Was: "lost-write"}
	files["kept.json"] = plan.Encode(p)
	for name, data := range files {
		if err := os.WriteFile(name, data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if code, _, stderr := call("inspect", "mine.json", "--out", "passed.run.gz"); code != 0 {
		t.Fatal(stderr)
	}
}

func TestSavedFailureThatPasses(t *testing.T) {
	program := self(t)
	t.Chdir(t.TempDir())
	writeGoneFailures(t)
	for _, c := range []struct {
		args string
		code int
		note string // "" for none
	}{
		{"replay failed.run.gz", 0, "reprise-sim inspect failed.run.gz"},
		{"replay failed.run.gz --json", 0, "has been fixed"},
		{"replay failed.run.gz --log n1", 0, "has been fixed"},
		{"shrink failed.run.gz", cli.Failed, "has been fixed"},
		{"replay seed-7.history.jsonl", 0, "cat seed-7.txt"},
		{"replay seed-7.small.plan.json", 0, "has been fixed"},
		{"replay minimal.json", 0, "has been fixed"},
		{"replay kept.json", 0, `once failed with "lost-write"`},
		{"replay failed.run.gz --until 1", 0, ""},
		{"replay passed.run.gz", 0, ""},
		{"replay mine.json", 0, ""},
		{"shrink mine.json", cli.Failed, ""},
	} {
		var stderr strings.Builder
		cmd := exec.Command(program, strings.Fields(c.args)...)
		cmd.Stderr = &stderr
		stdout, err := cmd.Output()
		noted := strings.Contains(stderr.String(), "on this build")
		if cmd.ProcessState.ExitCode() != c.code || noted != (c.note != "") || !strings.Contains(stderr.String(), c.note) {
			t.Errorf("%s: %v, want exit %d and the note %q\n%s", c.args, err, c.code, c.note, &stderr)
		}
		if slices.Contains(cmd.Args, "--json") && !json.Valid(stdout) {
			t.Errorf("%s prints %s", c.args, stdout)
		}
	}
}
