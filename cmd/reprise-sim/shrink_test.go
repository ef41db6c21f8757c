package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/plan"
)

// writeHopelessPlan writes a plan that fails, because it gives the cluster no time to recover.
func writeHopelessPlan(t *testing.T) (file string) {
	t.Helper()
	file = writeQuickPlan(t)
	p, err := readPlan(file, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	p.Liveness = 0
	if err := os.WriteFile(file, plan.Encode(p), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

// A failing plan is reduced, and saved as a plan and as a test.
func TestShrinkCommand(t *testing.T) {
	program, file := self(t), writeHopelessPlan(t)
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, keptFolder), 0o755); err != nil {
		t.Fatal(err)
	}
	out := filepath.Join(root, "out.plan.json")
	cmd := exec.Command(program, "shrink", file, "--out", out, "--keep", "no-time", "--budget", "20s")
	cmd.Dir = root
	text, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	small, err := readPlan(out, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if len(small.Operations) != 0 || small.Nodes != 1 || !small.Small || !strings.Contains(string(text), "to      0 faults, 0 operations") {
		t.Errorf("%s%s", text, plan.Encode(small))
	}
	kept, err := readPlan(filepath.Join(root, keptFolder, "no-time.plan.json"), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if kept.Kept == nil || kept.Kept.Was != "stuck" {
		t.Errorf("kept as %+v", kept.Kept)
	}
}

// The result is also available as JSON.
func TestShrinkJSON(t *testing.T) {
	program, file := self(t), writeHopelessPlan(t)
	out := filepath.Join(t.TempDir(), "out.plan.json")
	text, err := exec.Command(program, "shrink", file, "--out", out, "--json", "--budget", "20s").Output()
	if err != nil {
		t.Fatal(err)
	}
	var r reduced
	if err := json.Unmarshal(text, &r); err != nil || r.Verdict != "stuck" || r.Seed != 5 || r.Nodes != 1 || r.Tries < 1 || r.CPUMs < 1 || r.Plan != out {
		t.Errorf("%v: %s", err, text)
	}
}

// Only the CPU time of the runs counts against the budget. The fake worker answers at once that the plan fails.
func TestBudgetIsCPUTime(t *testing.T) {
	reduce := func(cpuPerRun, budget time.Duration) (tries int, minimal bool) {
		t.Helper()
		worker := filepath.Join(t.TempDir(), "worker")
		answer := fmt.Sprintf(`{"verdict":"fail","anomalies":["stuck"],"cpu_ms":%d}`, cpuPerRun.Milliseconds())
		if err := os.WriteFile(worker, []byte("#!/bin/sh\nwhile read task; do echo '"+answer+"'; done\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		r := &reducer{slot: slot{program: worker}, ctx: t.Context(), folder: t.TempDir(), limit: hang, line: newLiveLine(io.Discard)}
		defer r.end()
		small, err := r.reduce(plan.New(1), budget)
		if err != nil {
			t.Fatal(err)
		}
		return r.tries, small.Minimal
	}
	if tries, minimal := reduce(0, time.Nanosecond); !minimal {
		t.Errorf("runs that only wait have used up the budget after %d tries", tries)
	}
	if tries, minimal := reduce(time.Hour, 3*time.Hour); tries != 2 || minimal {
		t.Errorf("three hours were enough for the whole plan and %d tries of an hour, want 2", tries)
	}
}

// A plan that passes is not shrunk.
func TestNothingToShrink(t *testing.T) {
	program := self(t)
	text, err := exec.Command(program, "shrink", writeQuickPlan(t)).CombinedOutput()
	if err == nil || !strings.Contains(string(text), "there is nothing to shrink") {
		t.Errorf("%v\n%s", err, text)
	}
}

func TestShrinkUsage(t *testing.T) {
	for _, args := range []string{"shrink", "shrink a b", "shrink a --seed 3", "shrink --seed 3 --budget 0s", "shrink --seed 3 --keep ../x"} {
		if code, _, stderr := call(strings.Fields(args)...); code != cli.Usage {
			t.Errorf("%s: exit %d, %s", args, code, stderr)
		}
	}
}
