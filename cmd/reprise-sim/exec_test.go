//go:build unix

package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/reprise-sim/internal/trial"
)

// With one of these first arguments, the test binary is a program for exec, or the command with its
// handlers of signals.
func init() {
	roles := map[string]func(args []string){"as-producer": produceKeys, "as-consumer": storeValues, "as-main": func([]string) {
		os.Args = os.Args[1:]
		main()
	}}
	if len(os.Args) > 1 && roles[os.Args[1]] != nil {
		roles[os.Args[1]](os.Args[2:])
		os.Exit(0)
	}
}

func exitOn(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func kafkaClient(options ...kgo.Opt) *kgo.Client {
	k, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...))...)
	exitOn(err)
	return k
}

func produceKeys(keys []string) {
	k := kafkaClient(kgo.DefaultProduceTopic(cmp.Or(os.Getenv("TO_TOPIC"), "out")))
	for _, key := range keys {
		exitOn(k.ProduceSync(context.Background(), kgo.KeyStringRecord(key, "v")).FirstErr())
		fmt.Println("instance", os.Getenv("REPRISE_INSTANCE"), "sent", key)
	}
}

// storeValues has a folder as its database.
func storeValues([]string) {
	k := kafkaClient(kgo.ConsumeTopics("in"), kgo.ConsumerGroup("g"), kgo.DisableAutoCommit())
	for ctx := context.Background(); ; k.CommitUncommittedOffsets(ctx) {
		for _, r := range k.PollFetches(ctx).Records() {
			exitOn(os.WriteFile(filepath.Join(os.Getenv("REPRISE_DIR"), "db", string(r.Value)), nil, 0o666))
		}
	}
}

// callExec runs exec, and checks its exit code and its text. It returns the outcomes.
func callExec(t *testing.T, args []string, code int, says ...string) (outcomes []trial.Outcome) {
	t.Helper()
	got, stdout, stderr := call(append([]string{"exec", "--json", "--nodes", "1", "--fault-time", "100ms", "--out", t.TempDir()}, args...)...)
	if got != code || slices.ContainsFunc(says, func(s string) bool { return !strings.Contains(stderr, s) }) {
		t.Fatalf("%q: exit %d, want %d and %q:\n%s", args, got, code, says, stderr)
	}
	for line := range strings.Lines(stdout) {
		var o trial.Outcome
		if err := json.Unmarshal([]byte(line), &o); err != nil {
			t.Fatal(err)
		}
		outcomes = append(outcomes, o)
	}
	return outcomes
}

func requireInFile(t *testing.T, name, want string) {
	t.Helper()
	if text, err := os.ReadFile(name); !strings.Contains(string(text), want) {
		t.Errorf("%s lacks %q: %.300q, %v", name, want, text, err)
	}
}

func TestExecUsage(t *testing.T) {
	for args, says := range map[string]string{
		"":                           "which program?",
		"python -u w.py":             "put -- before",
		"--expect out: once -- w":    `"once" belongs to no flag`,
		"--memory-mib 2 -- w":        "at least 128",
		"--seed 0 -- w":              "begin at 1",
		"--seeds 1..100001 -- w":     "at most 100000",
		"--seed 1 --seeds 1..2 -- w": "[seed seeds]",
	} {
		callExec(t, strings.Fields(args), cli.Usage, says)
	}
}

func TestExecWithoutAVerdict(t *testing.T) {
	t.Parallel()
	for says, args := range map[string][]string{
		"cannot start":      {"--", filepath.Join(t.TempDir(), "none")},
		"error 42":          {"--", "sh", "-c", "echo error $((6*7)); exit 3"},
		"has not connected": {"--start-time", "100ms", "--", "sleep", "600"},
		"--before failed":   {"--before", "false", "--", "sleep", "600"},
	} {
		if got := callExec(t, args, cli.Failed, says); len(got) > 0 {
			t.Errorf("%q has verdicts: %+v", args, got)
		}
	}
}

func TestExecReportsAFailure(t *testing.T) {
	t.Parallel()
	junit := filepath.Join(t.TempDir(), "new", "report.xml")
	got := callExec(t, []string{
		"--jobs", "1", "--repeat", "2", "--fault", "slow-disk,at=1ms,for=1ms", "--expect", "out: once by key", "--junit", junit,
		"--", self(t), "as-producer", "apple", "pear", "pear",
	}, cli.Failed, "failed in 2 of 2", "without any fault", "1 of 20 seeds")[0]
	if got.Verdict != checker.Fail || !strings.Contains(got.Message, "pear") || !strings.Contains(got.Shrunk.Command, "--faults none -- ") {
		t.Errorf("%+v", got)
	}
	requireInFile(t, filepath.Join(got.Output, "worker-1.log"), "instance 1 sent apple")
	requireInFile(t, got.Page, "<html")
	requireInFile(t, junit, `failures="1"`)
}

func TestExecChecksADatabase(t *testing.T) {
	t.Parallel()
	feed := filepath.Join(t.TempDir(), "in.txt")
	if err := os.WriteFile(feed, []byte("2\n3\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	for _, o := range callExec(t, []string{
		"--seeds", "1..3", "--jobs", "3", "--keep-going", "--repeat", "1", "--faults", "none", "--feed", "in=" + feed,
		"--before", `mkdir "$REPRISE_DIR/db"`, "--check", `test -f "$REPRISE_DIR/db/$REPRISE_SEED"`, "--", self(t), "as-consumer",
	}, cli.Failed, "2 pass, 0 weak, 1 fail") {
		if (o.Seed == 1) != (o.Name == "check-failed") {
			t.Errorf("%+v", o)
		}
	}
}

func TestExecRunsTheProgramsOfAFile(t *testing.T) {
	t.Parallel()
	const text = `
expect: "in: once"
fault: lose-produce-answer,at=0,from=start
before: mkdir "$REPRISE_DIR/db"
check: test -f "$REPRISE_DIR/db/v" && test -f shop.yaml
programs:
  - {name: till, command: [%[1]q, as-producer, a, b], env: {TO_TOPIC: in}}
  - {name: ledger, command: '"$LEDGER" as-consumer', env: {LEDGER: %[1]q}}
`
	file := filepath.Join(t.TempDir(), "shop.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, text, self(t)), 0o666); err != nil {
		t.Fatal(err)
	}
	callExec(t, []string{"--seed", "1", "--file", file}, 0, "1 pass", "1 fault struck")
}

func TestExecIsGreenOnlyIfAFaultStruck(t *testing.T) {
	t.Parallel()
	rest := []string{"--seed", "1", "--topic", "out", "--", self(t), "as-producer", "a", "b"}
	callExec(t, append([]string{"--fault", "lose-produce-answer,at=0,from=start", "--expect", "out: once"}, rest...), 0, "1 pass", "1 fault struck")
	callExec(t, append([]string{"--fault", "kill-after-commit,at=0"}, rest...), cli.Failed, "every seed was weak", "kill-after-commit never struck", "Nothing judges")
}

func TestExecLeavesNothingAfterASignal(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		pipe, temporary := filepath.Join(t.TempDir(), "pipe"), t.TempDir()
		if err := syscall.Mkfifo(pipe, 0o600); err != nil {
			t.Fatal(err)
		}
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), self(t), "as-main", "exec", "--seed", "1", "--", "sh", "-c", `trap '' INT TERM; (sleep 120; echo alive) >"$0" & wait`, pipe)
		cmd.Env, cmd.Stderr = append(os.Environ(), "TMPDIR="+temporary), &stderr
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		grandchild, err := os.Open(pipe) // waits until it runs
		if err != nil {
			t.Fatal(err)
		}
		defer grandchild.Close()
		cmd.Process.Signal(signal)
		cmd.Wait()
		said, _ := io.ReadAll(grandchild)
		left, _ := os.ReadDir(temporary)
		if cmd.ProcessState.ExitCode() != cli.Failed || !strings.Contains(stderr.String(), "interrupted after 0 of 1 seed") || len(said)+len(left) > 0 {
			t.Errorf("%v: %v, %q; the grandchild said %q; files left: %v", signal, cmd.ProcessState, &stderr, said, left)
		}
	}
}

func TestExecSaysWhatItWaitsForAndKeepsTheOutput(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	cmd := exec.CommandContext(t.Context(), self(t), "as-main", "exec", "--seed", "1", "--nodes", "1", "--expect", "out: once", "--out", out,
		"--", "sh", "-c", "echo warming up; sleep 600")
	stderr, err := cmd.StderrPipe()
	if err = cmp.Or(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		if strings.Contains(lines.Text(), "seed 1 waits for worker-1 to connect") {
			cmd.Process.Signal(os.Interrupt)
		}
	}
	cmd.Wait()
	requireInFile(t, filepath.Join(out, "seed-1", "worker-1.log"), "warming up")
}

func TestManualHasAllFlagsOfExec(t *testing.T) {
	_, help, _ := call("exec", "--help")
	for line := range strings.Lines(help) {
		if strings.HasPrefix(line, "      --") {
			requireInFile(t, "../../docs/reference/exec.md", "`"+strings.Fields(line)[0])
		}
	}
}
