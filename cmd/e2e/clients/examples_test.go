package clients

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

var (
	exampleSeeds = flag.Int("example-seeds", 40, "how many seeds each fixed program of docs/examples has to pass")
	exampleJobs  = flag.Int("example-jobs", 3, "how many seeds of each program of docs/examples run at the same time")
)

const (
	examplesFolder = "../../../docs/examples"
	readmeExample  = "zombie.py"
	// seedsToFind is the number of seeds within which each bug has to show.
	seedsToFind = 20
)

// examples has the rows of the table in docs/examples/README.md.
var examples = []struct {
	fixed string
	flags []string
	// causes has the beginning of the cause that each buggy version must be given.
	causes map[string]string
}{
	{"at_least_once.py", billing(2, "at least once"), map[string]string{
		"commit_first.py":  "commit before the work",
		"ignored_error.py": "ignored produce error",
		"no_flush.py":      "no flush at shutdown",
	}},
	{"accept_last.py", billing(2, "at least once"), map[string]string{"accept_first.py": "accept before the work"}},
	{"alerts.py", []string{"--instances=2", "--feed=orders=orders.jsonl", "--expect=alerts: as without faults, at least once"},
		map[string]string{"alerts_lost.py": "commit before the work"}},
	{"exactly_once.py", billing(2, "once"), map[string]string{
		"stale_state.py": "state kept across a rebalance",
		"zombie.py":      "zombie writer",
	}},
	{"idempotent.py", []string{"--expect=orders: once by key"}, map[string]string{"no_idempotence.py": "retry without idempotence"}},
	{"pool_in_order.js", billing(2, "at least once"), map[string]string{"pool.js": "commit past unfinished work"}},
	{"ReadCommitted.java", billing(1, "once"), map[string]string{"ReadUncommitted.java": "uncommitted read"}},
}

func billing(instances int, howOften string) []string {
	return []string{fmt.Sprint("--instances=", instances), "--feed=orders=orders.jsonl", "--expect=orders -> invoices: " + howOften + " by key"}
}

func TestExampleBugsAreFound(t *testing.T) {
	onlyByMakeClients(t)
	var all sync.WaitGroup
	for _, e := range examples {
		for file, cause := range e.causes {
			all.Go(func() { t.Run(file, func(t *testing.T) { findExampleBug(t, file, cause, e.flags) }) })
		}
	}
	all.Wait()
}

func TestFixedExamplesPass(t *testing.T) {
	onlyByMakeClients(t)
	var all sync.WaitGroup
	for _, e := range examples {
		all.Go(func() { t.Run(e.fixed, func(t *testing.T) { passExample(t, e.fixed, e.flags) }) })
	}
	all.Wait()
}

// The share consumer of confluent-kafka is among the examples.
func TestShareWorkersPassExec(t *testing.T) {
	onlyByMakeClients(t)
	for _, file := range []string{"ShareWorker.java", "shareworker.go"} {
		t.Run(file, func(t *testing.T) {
			passExample(t, "../../cmd/e2e/clients/testdata/"+file, billing(2, "at least once"))
		})
	}
}

// namedOrder matches a record's key, place and value, or a result that a comparison misses. Its group is the key.
var namedOrder = regexp.MustCompile(`("order-\w+")(?: \(orders/\d+ offset \d+, value "\d \w+"\)|, which it has without faults)`)

func findExampleBug(t *testing.T, file, cause string, flags []string) {
	outcomes := runExample(t, file, seedsToFind, flags)
	i := slices.IndexFunc(outcomes, func(o exampleOutcome) bool { return o.Verdict == "fail" })
	if i < 0 {
		t.Fatalf("none of %d seeds failed", len(outcomes))
	}
	finding, story, _ := strings.Cut(outcomes[i].Report, " ms  ")
	if order := namedOrder.FindStringSubmatch(finding); order == nil {
		t.Error("the finding names no order")
	} else if !strings.Contains(story, order[1]) {
		t.Errorf("the story does not mention %s", order[1])
	}
	if !strings.Contains(story, "\nCause: "+cause) {
		t.Errorf("the report does not give the cause %q", cause)
	}
	if file == readmeExample {
		checkReadmeQuotes(t, outcomes[i].Report)
	}
}

// checkReadmeQuotes looks for a report's finding, cause and fix in the examples' README. The rest varies between runs.
func checkReadmeQuotes(t *testing.T, report string) {
	readme, err := os.ReadFile("../../../docs/examples/README.md")
	check(t, err)
	verdict := func(text string) []string {
		text = strings.ReplaceAll(text, "worker-2", "worker-1")
		return regexp.MustCompile(`(?m)^(fail: [a-z-]+:|Cause: .*|Fix: .*)`).FindAllString(text, 3)
	}
	if got, want := verdict(string(readme)), verdict(report); !slices.Equal(got, want) {
		t.Errorf("the README quotes %q, but exec prints %q", got, want)
	}
}

func passExample(t *testing.T, file string, flags []string) {
	outcomes := runExample(t, file, *exampleSeeds, append([]string{"--keep-going"}, flags...))
	requirePasses(t, outcomes, *exampleSeeds)
}

func requirePasses(t *testing.T, outcomes []exampleOutcome, seeds int) {
	if len(outcomes) != seeds {
		t.Errorf("%d of %d seeds ran", len(outcomes), seeds)
	}
	for _, o := range outcomes {
		if o.Verdict != "pass" || len(o.Warnings) > 0 {
			t.Errorf("seed %d: verdict %q, warnings %q\n%s", o.Seed, o.Verdict, o.Warnings, o.Report)
		}
	}
}

// exampleOutcome is a line of "reprise-sim exec --json".
type exampleOutcome struct {
	Seed            uint64
	Verdict, Report string
	Warnings        []string
}

// runExample runs a program under the default faults, from seed 1 on.
func runExample(t *testing.T, file string, seeds int, flags []string) (outcomes []exampleOutcome) {
	common := []string{
		"exec", fmt.Sprint("--seeds=1..", seeds), fmt.Sprint("--jobs=", *exampleJobs),
		"--json", "--repeat=1", "--no-shrink", "--out", t.ArtifactDir(),
	}
	command := processtest.Simulator.Command(t, slices.Concat(common, flags, []string{"--"}, exampleCommand(t, file))...)
	command.Dir, command.Stderr = examplesFolder, t.Output()
	command.Env = append(os.Environ(), "PYTHONPATH="+installed(t, "python"), "NODE_PATH="+installed(t, "node_modules"))
	lines, err := command.Output() // many seeds take longer than processtest.Run allows
	wantCode := 0
	for line := range strings.Lines(string(lines)) {
		var o exampleOutcome
		check(t, json.Unmarshal([]byte(line), &o))
		if outcomes = append(outcomes, o); o.Verdict == "fail" {
			wantCode = 1
		}
	}
	if command.ProcessState.ExitCode() != wantCode {
		t.Fatalf("exec ended with %v, want exit code %d", err, wantCode)
	}
	t.Logf("CPU time: %v", command.ProcessState.UserTime()+command.ProcessState.SystemTime())
	return outcomes
}

// exampleCommand returns the command that runs a source file. It compiles Java and Go first.
func exampleCommand(t *testing.T, file string) []string {
	switch filepath.Ext(file) {
	case ".py":
		return []string{"python3", file}
	case "": // a class on the CLASSPATH, and its arguments
		return slices.Concat([]string{"java"}, jvm, strings.Fields(file))
	case ".go":
		program := filepath.Join(t.TempDir(), "program")
		processtest.Must(t, exec.Command("go", "build", "-o", program, filepath.Join(examplesFolder, file)), "")
		return []string{program}
	case ".js":
		return []string{"node", file}
	}
	classes := t.TempDir()
	needed := regexp.MustCompile(`[^:]*/(kafka-clients|slf4j-api)-[^:/]*\.jar`).FindAllString(newJava(t).classpath, -1)
	classpath := strings.Join(append(needed, classes), ":")
	processtest.Must(t, exec.Command("javac", "-cp", classpath, "-d", classes, filepath.Join(examplesFolder, file)), "")
	return slices.Concat([]string{"java", "-cp", classpath}, jvm, []string{strings.TrimSuffix(filepath.Base(file), ".java")})
}
