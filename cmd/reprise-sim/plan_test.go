package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The printed plan is short and passes. Under other seeds, a run that is no pass names its own seed.
func TestPlanToEdit(t *testing.T) {
	code, text, stderr := call("plan", "--seed", "7")
	if code != 0 || strings.Count(text, "\n") > 20 {
		t.Fatalf("exit %d: %s%s", code, text, stderr)
	}
	file := filepath.Join(t.TempDir(), "my plan.yaml")
	for _, c := range []struct{ text, flag, want string }{
		{text, "--jobs=1", "seed 7: pass"},
		{"length: 1s\nfaults: [{kind: kill, moment: mending}]", "--seeds=4..5", "again: reprise-sim run --plan '" + file + "' --seed 5"},
	} {
		if err := os.WriteFile(file, []byte(c.text), 0o644); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(self(t), "run", "--plan", file, c.flag).Output(); !strings.Contains(string(out), c.want) {
			t.Errorf("%v: %s\nwant %q in it", err, out, c.want)
		}
	}
}
