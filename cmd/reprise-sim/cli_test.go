package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
)

// call runs a command line in this process.
func call(args ...string) (code int, stdout, stderr string) {
	var out, err bytes.Buffer
	root := newRoot()
	root.SetOut(&out)
	root.SetErr(&err)
	code = cli.Run(context.Background(), root, args)
	return code, out.String(), err.String()
}

func TestUsage(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "none")
	for _, c := range []struct {
		args string
		code int
		says string
	}{
		{"frobnicate", cli.Usage, `"frobnicate" is no command`},
		{"run", cli.Usage, "--seed N, --seeds A..B or --plan FILE"},
		{"run --seeds 9..2", cli.Usage, "A..B"},
		{"run --seeds nine", cli.Usage, "A..B"},
		{"run --seed 1 --jobs 0", cli.Usage, "at least 1"},
		{"run --seeds 1..2 --trace x", cli.Usage, "--trace is for one seed"},
		{"run --seed 1 --seeds 1..2", cli.Usage, "[seed seeds]"},
		{"run --seed 1 more", cli.Usage, "takes no argument"},
		{"run --shout", cli.Usage, "--shout"},
		{"demo --out page.pdf", cli.Usage, ".html"},
		{"replay", cli.Usage, "FILE"},
		{"replay " + missing, cli.Failed, "no such file"},
		{"check", cli.Usage, "FILE"},
		{"check " + missing, cli.Failed, "no such file"},
		{"inspect", cli.Usage, "FILE or --seed"},
		{"inspect --workload nope --seed 7", cli.Usage, "no workload"},
		{"inspect x --workload group", cli.Usage, "for --seed"},
		{"shrink --scenario nope --seed 3", cli.Usage, "--seed 3"},
		{"inspect " + missing, cli.Failed, "no such file"},
		{"campaign --minutes 0", cli.Usage, "at least 1"},
		{"verify", cli.Usage, "which cluster"},
		{"verify --local 3 --tls", cli.Usage, "is for --bootstrap"},
		{"verify --bootstrap 127.0.0.1:1 --lying-disks", cli.Usage, "is for --local"},
		{"verify --local 3 --disk-faults yes", cli.Usage, "auto, on or off"},
		{"verify --local 3 --disk-faults off --journal-disks", cli.Usage, "needs the disk faults"},
		{"verify --local 3 --disk-faults off --lying-disks", cli.Usage, "needs the disk faults"},
		{"verify --local 3 --acks 0", cli.Usage, "all or 1"},
		{"verify --local 3 --config x", cli.Usage, "KEY=VALUE"},
		{"verify --local 3 --promise much", cli.Usage, "no promise"},
	} {
		code, _, stderr := call(strings.Fields(c.args)...)
		if code != c.code || !strings.Contains(stderr, c.says) {
			t.Errorf("%s: exit %d, %q; want exit %d and %q", c.args, code, stderr, c.code, c.says)
		}
	}
}

func TestHelp(t *testing.T) {
	for _, args := range []string{"", "run", "replay", "check", "inspect", "campaign"} {
		code, stdout, _ := call(append(strings.Fields(args), "--help")...)
		if code != 0 || !strings.Contains(stdout, "reprise-sim "+args) {
			t.Errorf("%s --help: exit %d, %q", args, code, stdout)
		}
	}
}

// writeQuickPlan writes a plan that takes almost no time.
func writeQuickPlan(t *testing.T) (file string) {
	t.Helper()
	p, err := plan.GenerateWorkload("log", 5)
	if err != nil {
		t.Fatal(err)
	}
	p.Small, p.Safety, p.Faults, p.Operations = true, 2_000, nil, p.Operations[:60]
	file = filepath.Join(t.TempDir(), "quick.plan.json")
	if err := os.WriteFile(file, plan.Encode(p), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

// A plan runs in a child process, and its outcome has the documented fields.
func TestRunPlan(t *testing.T) {
	program, file := self(t), writeQuickPlan(t)
	out, err := exec.Command(program, "run", "--plan", file, "--json").Output()
	if err != nil {
		t.Fatal(err)
	}
	var fields map[string]any
	if err := json.Unmarshal(out, &fields); err != nil {
		t.Fatalf("%v in %s", err, out)
	}
	for _, name := range []string{"seed", "verdict", "anomalies", "trace", "ops", "acked", "faults", "virtual_ms", "wall_ms"} {
		if _, ok := fields[name]; !ok {
			t.Errorf("no field %s in %s", name, out)
		}
	}
	if fields["verdict"] != string(checker.Pass) || fields["seed"] != 5.0 {
		t.Errorf("%s", out)
	}
	again, err := exec.Command(program, "replay", file).Output()
	if err != nil || !strings.Contains(string(again), "trace "+fields["trace"].(string)) {
		t.Errorf("replayed: %v\n%s", err, again)
	}
}

// The saved files of a run can be replayed, checked and inspected.
func TestKeptRun(t *testing.T) {
	p, err := readPlan(writeQuickPlan(t), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	r, err := runPlan(p, "", sim.Options{})
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	if err := save(folder, p, r); err != nil {
		t.Fatal(err)
	}
	history := filepath.Join(folder, "seed-5.history.jsonl")
	if code, stdout, stderr := call("check", history); code != 0 || !strings.Contains(stdout, "pass") {
		t.Errorf("check: exit %d\n%s%s", code, stdout, stderr)
	}
	picture := filepath.Join(folder, "report.html")
	for _, kept := range []string{"seed-5.plan.json", "seed-5.history.jsonl", "seed-5.txt"} {
		code, stdout, stderr := call("inspect", filepath.Join(folder, kept), "--out", picture, "--all")
		if code != 0 || !strings.Contains(stdout, "trace "+r.Trace) || !strings.Contains(stdout, "became leader") {
			t.Errorf("inspect %s: exit %d\n%s%s", kept, code, stdout, stderr)
		}
	}
	if page, err := os.ReadFile(picture); err != nil || !bytes.Contains(page, []byte("<html")) {
		t.Errorf("the picture: %v, %d bytes", err, len(page))
	}
}

// Unknown JSON fields in a plan or a history are ignored. A single warning on stderr lists them.
func TestUnknownFields(t *testing.T) {
	p, err := os.ReadFile(writeQuickPlan(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ command, file, text string }{
		{"run --plan", "p.json", strings.Replace(string(p), "{", `{"team":1,"by":"me",`, 1)},
		{"inspect", "p.json", strings.Replace(string(p), "{", `{"team":1,"by":"me",`, 1)},
		{"check", "h.jsonl", strings.ReplaceAll(retained, `"process"`, `"team":1,"by":"me","process"`)},
		{"inspect", "h.jsonl", strings.ReplaceAll(retained, `"process"`, `"team":1,"by":"me","process"`)},
	} {
		file := filepath.Join(t.TempDir(), c.file)
		if err := os.WriteFile(file, []byte(c.text), 0o644); err != nil {
			t.Fatal(err)
		}
		code, _, stderr := call(append(strings.Fields(c.command), file)...)
		if code != 0 || strings.Count(stderr, "passed over") != 1 || !strings.Contains(stderr, `"team"`) || !strings.Contains(stderr, `"by"`) {
			t.Errorf("%s %s: exit %d, %s", c.command, c.file, code, stderr)
		}
	}
}

// retained is a history of a topic with retention. The note that says so is the first line.
const retained = `{"index":0,"time":0,"process":-1,"kind":"note","op":"retention","topic":"t"}
{"index":1,"time":0,"process":0,"kind":"invoke","op":"produce","topic":"t","partition":0,"values":[100,101],"acks":"all"}
{"index":2,"time":1,"process":0,"kind":"ok","op":"produce","offset":0,"log_start":0}
{"index":3,"time":2,"process":0,"kind":"invoke","op":"fetch","topic":"t","partition":0,"offset":0}
{"index":4,"time":3,"process":0,"kind":"ok","op":"fetch","records":[[0,100],[1,101]],"high_watermark":2,"log_start":0}
{"index":5,"time":4,"process":0,"kind":"invoke","op":"list_offsets","topic":"t","partition":0,"spec":"earliest"}
{"index":6,"time":5,"process":0,"kind":"ok","op":"list_offsets","offset":1}
`

// In this history the log start advances although no client deletes records. It passes only if a
// note in the history, or the flag --retention, says that the topic has retention.
func TestRetentionOfHistory(t *testing.T) {
	silent := strings.Replace(retained, `"note","op":"retention","topic":"t"`, `"note","op":"fault","name":"","target":"","phase":"point"`, 1)
	for _, c := range []struct {
		history, flag, verdict string
	}{
		{retained, "--retention=false", "pass"},
		{silent, "--retention", "pass"},
		{silent, "--retention=false", "fail"},
	} {
		file := filepath.Join(t.TempDir(), "h.jsonl")
		if err := os.WriteFile(file, []byte(c.history), 0o644); err != nil {
			t.Fatal(err)
		}
		for command, before := range map[string]string{"check": "Verdict: ", "inspect": "\n"} {
			if _, stdout, stderr := call(command, file, c.flag); !strings.Contains(stdout, before+c.verdict) {
				t.Errorf("%s %s: want %s:\n%s%s", command, c.flag, c.verdict, stdout, stderr)
			}
		}
	}
}

// If one history is unreadable, the error names the bad line, and the other histories are still
// judged. The command also fails if a history has too little to judge.
func TestCheckSeveral(t *testing.T) {
	folder := t.TempDir()
	file := func(name, text string) string {
		name = filepath.Join(folder, name)
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return name
	}
	good := file("good.jsonl", retained)
	bad := file("bad.jsonl", strings.Replace(retained, `"kind":"ok"`, `"kind":"okk"`, 1))
	empty := file("empty.jsonl", "")
	code, stdout, stderr := call("check", good, bad, good)
	if code != cli.Failed || strings.Count(stdout, "Verdict: pass") != 2 || !strings.Contains(stderr, "bad.jsonl: malformed history: line 3") {
		t.Errorf("check: exit %d\n%s%s", code, stdout, stderr)
	}
	if code, stdout, _ := call("check", empty); code != cli.Failed || !strings.Contains(stdout, "Verdict: weak") {
		t.Errorf("check of nothing: exit %d\n%s", code, stdout)
	}
	if code, _, _ := call("check", good); code != 0 {
		t.Errorf("check: exit %d", code)
	}
	if code, _, stderr := call("inspect", bad); code != cli.Failed || !strings.Contains(stderr, "bad.jsonl: malformed history: line 3") {
		t.Errorf("inspect: exit %d, %s", code, stderr)
	}
	if code, _, stderr := call("inspect", file("neither", "{")); code != cli.Failed || !strings.Contains(stderr, "neither a plan nor a history") || !strings.Contains(stderr, "line 1") {
		t.Errorf("inspect: exit %d, %s", code, stderr)
	}
}

// The example in the help is a history that passes, also from standard input, compressed, and with
// blank lines. If the input is not a history, the error names standard input.
func TestCheckStandardInput(t *testing.T) {
	_, help, _ := call("check", "--help")
	if !strings.Contains(help, historyExample) {
		t.Errorf("the help has no example:\n%s", help)
	}
	var packed strings.Builder
	w := gzip.NewWriter(&packed)
	if _, err := io.WriteString(w, historyExample); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		text, says string
		code       int
	}{
		{historyExample, "Verdict: pass", 0},
		{"\n\r\n" + strings.ReplaceAll(historyExample, "\n", "\n\n"), "Verdict: pass", 0},
		{packed.String(), "Verdict: pass", 0},
		{strings.Replace(historyExample, "[1,18]", "[1,17]", 1), "Verdict: fail. lost-write in t/0", cli.Failed},
		{packed.String()[:packed.Len()/2], "standard input: line", cli.Failed},
		{"hello", "standard input: malformed history: line 1", cli.Failed},
	} {
		var out strings.Builder
		root := newRoot()
		root.SetIn(strings.NewReader(c.text))
		root.SetOut(&out)
		root.SetErr(&out)
		if code := cli.Run(context.Background(), root, []string{"check", "-"}); code != c.code || !strings.Contains(out.String(), c.says) {
			t.Errorf("%.60q: exit %d, want %d and %q:\n%s", c.text, code, c.code, c.says, out.String())
		}
	}
}

// If a simulation crashes, only its own seed fails, and the next seed still runs.
func TestCrashIsContained(t *testing.T) {
	name := filepath.Join(t.TempDir(), "no.plan.json")
	if err := os.WriteFile(name, []byte("{"), 0o644); err != nil {
		t.Fatal(err)
	}
	program := self(t)
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	tasks := make(chan task, 3)
	file := writeQuickPlan(t)
	tasks <- task{Seed: 1, Plan: file}
	tasks <- task{Seed: 2, Plan: name}
	tasks <- task{Seed: 3, Plan: file}
	close(tasks)
	verdicts := make(map[uint64]string)
	p := pool{program: program, jobs: 1, tasks: tasks, took: func(tk task, o *outcome) {
		verdicts[tk.Seed] = string(o.Verdict) + strings.Join(o.Anomalies, ",")
	}}
	if err := p.run(ctx); err != nil {
		t.Fatal(err)
	}
	if verdicts[1] != "pass" || verdicts[2] != "failcrash" || verdicts[3] != "pass" {
		t.Errorf("verdicts %v", verdicts)
	}
}

// A single seed with the verdict Weak fails the whole command, even if 99 others pass. Weak means
// that the run found nothing wrong, but exercised too little to count as a pass.
func TestTally(t *testing.T) {
	tally := newTally()
	for range 99 {
		tally.add(&outcome{Verdict: checker.Pass, Faults: map[string]int{"crash": 2}})
	}
	if tally.failed() {
		t.Error("99 passes failed")
	}
	tally.add(&outcome{Verdict: checker.Weak})
	if !tally.failed() || !strings.Contains(tally.summary(true), "99 pass, 1 weak") || !strings.Contains(tally.summary(true), "198  (99)") {
		t.Error(tally.summary(true))
	}
}
