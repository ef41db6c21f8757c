package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/testbed"
)

func TestCampaignMixesPlans(t *testing.T) {
	names := scenarioNames()
	counts := make(map[task]int)
	for i := range uint64(20 * len(names)) {
		one := vary(task{Seed: 1_000_003 + i})
		one.Seed = 0
		counts[one]++
	}
	if standard, unrestricted := counts[task{}], counts[task{Unrestricted: true}]; standard != 16*len(names) || unrestricted != len(names) {
		t.Errorf("%d standard and %d unrestricted plans of %d", standard, unrestricted, 20*len(names))
	}
	for _, name := range names {
		if n := counts[task{Scenario: name}]; n != 3 {
			t.Errorf("scenario %s has %d seeds, want 3", name, n)
		}
	}
}

// A campaign runs only the seeds that its log lacks, and an earlier failure still counts.
func TestCampaignResumes(t *testing.T) {
	folder := t.TempDir()
	expect := func(fails bool, want string, args ...string) {
		t.Helper()
		if out, err := exec.Command(self(t), args...).CombinedOutput(); (err != nil) != fails || !strings.Contains(string(out), want) {
			t.Fatalf("%v: %v, want %q in\n%s", args, err, want, out)
		}
	}
	campaign := []string{"campaign", "--seeds", "1..2", "--save", folder}
	expect(false, "2 pass", campaign...)
	logs, _ := filepath.Glob(filepath.Join(folder, "*.jsonl"))
	if len(logs) != 1 {
		t.Fatalf("logs: %v", logs)
	}
	write := func(text string) {
		if err := os.WriteFile(logs[0], []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write(`{"seed":2,"scenario":"bridge","verdict":"fail"}` + "\n" + `{"seed":1,"verd`)
	expect(true, "1 pass, 0 weak, 0 unknown, 1 fail", campaign...)
	expect(true, "1 pass, 0 weak, 0 unknown, 1 fail", "merge", logs[0])
	expect(true, "run --scenario bridge --seed 2", "merge", logs[0])
	write(`{"seed":3,"verdict":"pass"}` + "\n")
	expect(true, "line 1 is no outcome", campaign...)
}

func TestShareOfLateSeedsIsBounded(t *testing.T) {
	for late, fails := range map[int]bool{3: false, 4: true} {
		sum := newTally()
		for i := range 100 {
			sum.add(&outcome{Verdict: checker.Pass, Counts: &testbed.Counts{LateMillis: int64(max(late-i, 0))}})
		}
		if (sum.checkLate() != nil) != fails || !strings.Contains(sum.summary(false), "\nlate ") {
			t.Errorf("%d late seeds must fail: %t\n%s", late, fails, sum.summary(false))
		}
	}
}
