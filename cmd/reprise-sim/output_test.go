package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// --out refuses an extension that the command does not write, and says which ones it writes.
func TestOutRefusesOtherExtensions(t *testing.T) {
	for _, c := range []struct{ command, name, hint string }{
		{"inspect --seed 1", "run.png", ".html"}, {"inspect --seed 1", "run.json", ".jsonl"}, {"inspect --seed 1", "run.gz", ".run.gz"},
		{"shrink --seed 1", "small.html", ".json"}, {"demo", "demo.pdf", ".html"},
	} {
		out := filepath.Join(t.TempDir(), c.name)
		code, _, stderr := call(append(strings.Fields(c.command), "--out", out)...)
		if _, err := os.Stat(out); code != cli.Usage || !strings.Contains(stderr, c.hint) || err == nil {
			t.Errorf("%s --out %s: exit %d, %v\n%s", c.command, c.name, code, err, stderr)
		}
	}
	for _, name := range []string{"REPORT.HTML", "a.b/report", os.DevNull} {
		if err := checkOut(name, ".html"); err != nil {
			t.Error(err)
		}
	}
}

// A passing run ends with its verdicts, and counts its faults only on request.
func TestVerdictsComeLast(t *testing.T) {
	file := writeQuickPlan(t)
	for flag, want := range map[string]bool{"--jobs=1": false, "--fault-counts": true} {
		out, err := exec.Command(self(t), "run", "--plan", file, flag).Output()
		if text := string(out); err != nil || !strings.HasSuffix(text, " 1 pass, 0 weak, 0 unknown, 0 fail\n") || strings.Contains(text, "faults fired") != want {
			t.Errorf("%s: %v\n%s", flag, err, text)
		}
	}
}
