package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// 'replay --until' stops the run at the given time, and prints the state of each node and the
// clients that wait for an answer.
func TestReplayUntil(t *testing.T) {
	lost := filepath.Join(t.TempDir(), "no-majority.yaml")
	const faults = "faults: [{kind: crash, at: 1s, for: 9s, target: n2}, {kind: crash, at: 1s, for: 9s, target: n3}]"
	if err := os.WriteFile(lost, []byte(faults), 0o644); err != nil {
		t.Fatal(err)
	}
	code, stdout, stderr := call("replay", lost, "--until", "6000.5")
	for _, want := range []string{"The nodes at 6000.500 ms:", "\nn1 is ", "  meta is pre-candidate in term ", "segments: 1, with ", "Clients that wait:\n  since "} {
		if code != 0 || !strings.Contains(stdout, want) {
			t.Errorf("exit %d, %s, no %q in:\n%s", code, stderr, want, stdout)
		}
	}
	if _, stdout, _ := call("replay", kept, "--until", "99999999"); !strings.Contains(stdout, "The run ended before that, at ") || !strings.Contains(stdout, "ms: pass\n") {
		t.Errorf("a time after the end: %s", stdout)
	}
	for _, until := range []string{"0", "-1", "soon", "NaN", "Inf", "1e300"} {
		if code, _, stderr := call("replay", kept, "--until="+until); code != cli.Usage || !strings.Contains(stderr, "--until") {
			t.Errorf("--until %s: exit %d, %s", until, code, stderr)
		}
	}
}

// replay --log prints what a node would have logged, from the chosen level on.
func TestReplayLog(t *testing.T) {
	_, info, _ := call("replay", kept, "--log", "n1")
	code, debug, stderr := call("replay", kept, "--log", "n1:debug")
	if code != 0 || !strings.Contains(info, "n1  level=INFO msg=\"node serves\"") || strings.Contains(info, "level=DEBUG") || !strings.Contains(debug, "level=DEBUG") {
		t.Errorf("exit %d, %s\n%s\n%s", code, stderr, info, debug)
	}
	if strings.Contains(debug, "n2  level") || !strings.HasSuffix(debug, ": pass\n") {
		t.Errorf("the log of n1 has other lines, or no verdict:\n%s", debug)
	}
	for _, wrong := range []string{"n1:loud", "n99", ""} {
		if code, _, stderr := call("replay", kept, "--log", wrong); code != cli.Usage || !strings.Contains(stderr, "--log") {
			t.Errorf("--log %q: exit %d, %s", wrong, code, stderr)
		}
	}
}

// The commands print the same for a saved run as for its plan.
func TestSavedRun(t *testing.T) {
	run := filepath.Join(t.TempDir(), "some.run.gz")
	if code, _, stderr := call("inspect", kept, "--out", run); code != 0 {
		t.Fatalf("exit %d, %s", code, stderr)
	}
	for _, command := range [][]string{{"inspect", "--all"}, {"trace"}, {"replay", "--until", "1000"}} {
		_, one, _ := call(append(command, kept)...)
		code, two, stderr := call(append(command, run)...)
		if code != 0 || one != two || two == "" {
			t.Errorf("%v: exit %d, %s, %d and %d bytes", command, code, stderr, len(one), len(two))
		}
	}
	history := filepath.Join(t.TempDir(), "seed.jsonl")
	if err := os.WriteFile(history, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := call("inspect", history, "--out", run); code != cli.Usage || !strings.Contains(stderr, "no run to save") {
		t.Errorf("exit %d, %s", code, stderr)
	}
}

// If the cluster never becomes ready, the time of --until counts from the start.
func TestReplayUntilBeforeReady(t *testing.T) {
	slow := filepath.Join(t.TempDir(), "slow.json")
	plan := strings.Replace(read(t, kept), `"latency": 333000`, `"latency": 5000000000`, 1)
	if err := os.WriteFile(slow, []byte(plan), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, stdout, stderr := call("inspect", slow, "--all"); !strings.Contains(stdout, "since the start") {
		t.Fatalf("the cluster was ready: %s%.500s", stderr, stdout)
	}
	_, early, _ := call("replay", slow, "--until", "0.001")
	_, late, _ := call("replay", slow, "--until", "2000")
	if strings.Contains(early, "meta is leader") || !strings.Contains(late, "meta is leader") {
		t.Errorf("%s\n%s", early, late)
	}
}

func TestCompressedHistoryOfARun(t *testing.T) {
	history := filepath.Join(t.TempDir(), "history.jsonl.gz")
	call("inspect", kept, "--out", history)
	if _, stdout, stderr := call("check", history); stdout == "" || strings.Contains(stderr, "doctype") || !strings.HasPrefix(read(t, history), "\x1f\x8b") {
		t.Errorf("%s%s", stdout, stderr)
	}
}
