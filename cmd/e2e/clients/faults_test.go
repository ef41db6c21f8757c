package clients

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

var (
	relaySeeds = flag.Uint64("seeds", 10, "how many seeds each library gets in each mode")
	relayJobs  = flag.Int("jobs", 8*runtime.NumCPU(), "how many of these seeds run at the same time")
)

// seedSpacing is the distance between the first seeds of two rows, so that each row has other faults.
const seedSpacing = 1000

// Each library's relay runs in each mode through "reprise-sim exec". The test logs a table, which docs/guides/kafka.md sums up.
func TestLibrariesUnderFaults(t *testing.T) {
	onlyByMakeClients(t)
	rows := runRelays(t, append(goRelayLibraries(t), installedRelayLibraries(t)...), *relaySeeds)
	table := "| library | version | mode | rule | seeds passed | hung by a known bug | faults struck |\n|---|---|---|---|--:|--:|--:|\n"
	for _, r := range rows {
		if r.ran > 0 {
			table += fmt.Sprintf("| %s | %s | %s | %s | %d of %d | %d | %d |\n", r.name, r.version, r.mode, r.rule(), r.passed, r.ran, r.hung, r.struck)
		}
		if r.hung >= 10 && r.passed == 0 {
			t.Errorf("%s/%s hung in %d seeds and passed none, so the row proves nothing", r.name, r.mode, r.hung)
		}
	}
	t.Log("\n" + table)
	check(t, os.WriteFile(installed(t, "faults.md"), []byte(table), 0o666))
}

// This slice of TestLibrariesUnderFaults needs nothing but Go.
func TestGoLibrariesUnderFaults(t *testing.T) {
	t.Parallel()
	runRelays(t, goRelayLibraries(t), 1)
}

// row is a library in one mode.
type row struct {
	relayLibrary
	mode      mode
	firstSeed uint64

	mu sync.Mutex
	// ran, passed and hung count seeds, and struck counts faults. For hung, see hungByDroppedRequest.
	ran, passed, hung, struck int
}

// relayOutcome is a line of "reprise-sim exec --json".
type relayOutcome struct {
	Verdict, Name, Report, Output string
	Struck                        int
	Warnings                      []string
}

// runRelays runs a subtest LIBRARY/MODE/SEED for each seed. Runs mostly wait, so many share a core.
func runRelays(t *testing.T, libraries []relayLibrary, seeds uint64) (rows []*row) {
	for _, l := range libraries {
		for _, m := range l.modes {
			rows = append(rows, &row{relayLibrary: l, mode: m, firstSeed: *faultSeed + seedSpacing*uint64(len(rows))})
		}
	}
	processtest.Simulator.Path(t)
	feed, slots := writeFeed(t), make(chan struct{}, max(1, *relayJobs))
	var all sync.WaitGroup
	for i := range seeds {
		for _, r := range rows {
			slots <- struct{}{}
			all.Go(func() {
				defer func() { <-slots }()
				seed := r.firstSeed + i
				t.Run(fmt.Sprintf("%s/%s/%d", r.name, r.mode, seed), func(t *testing.T) { r.run(t, seed, feed) })
			})
		}
	}
	all.Wait()
	return rows
}

// writeFeed returns a file of records with a few keys and distinct values.
func writeFeed(t *testing.T) string {
	var lines []byte
	for i := range 200 {
		lines = fmt.Appendf(lines, `{"key": "key-%d", "value": "value-%d"}`+"\n", i%keys, i)
	}
	path := filepath.Join(t.TempDir(), "input.jsonl")
	check(t, os.WriteFile(path, lines, 0o600))
	return path
}

func (r *row) run(t *testing.T, seed uint64, feed string) {
	args := []string{
		"exec", "--seed", fmt.Sprint(seed), "--json", "--repeat=1", "--no-shrink", "--fault-time=15s", "--out", t.ArtifactDir(),
		"--feed", relayInput + "=" + feed, "--expect", relayInput + " -> " + relayOutput + ": " + r.rule(),
	}
	if r.idempotent {
		args = append(args, "--expect", relayOutput+": at most once by header "+sendHeader)
	}
	out := simulate(t, slices.Concat(args, r.flags(seed), []string{"--"}, r.command, []string{string(r.mode)}))
	var outcome relayOutcome
	err := json.Unmarshal([]byte(out.Output), &outcome)
	passed := err == nil && out.Code == 0 && outcome.Verdict == "pass" && !slices.ContainsFunc(outcome.Warnings, r.rulesOut)
	t.Log(out.Errors)

	r.mu.Lock()
	defer r.mu.Unlock()
	r.ran++
	r.struck += outcome.Struck
	if outcome.hungByDroppedRequest(t, os.DirFS(outcome.Output)) {
		r.hung++
		t.Skip("known bug of kafka-python: it dropped a request and hung; no result is lost, doubled or reordered")
	}
	if !passed {
		t.Fatalf("exit code %d, verdict %q, warnings %q", out.Code, outcome.Verdict, outcome.Warnings)
	}
	r.passed++
}

// simulate leaves the time limit to reprise-sim, whose clock slows down on a busy machine.
func simulate(t *testing.T, args []string) processtest.Outcome {
	var output strings.Builder
	command := processtest.Simulator.Command(t, args...)
	command.Stdout = &output
	p := processtest.Launch(t, logOf(t, "exec"), command)
	for p.Running() {
		time.Sleep(time.Second / 4)
	}
	return processtest.Outcome{Code: p.Wait(), Output: output.String(), Errors: p.Printed()}
}

// plainFaults are all kinds that need neither a commit nor a group.
const plainFaults = "any,-kill-before-commit,-kill-after-commit,-pause-before-commit,-lose-commit-answer,-expire-session,-rebalance"

// flags returns the processes and faults of a seed. Two
// seeds of ten also lose an output's leader for long, and let sessions and transactions run out.
func (r *row) flags(seed uint64) []string {
	flags := []string{"--instances=2", "--faults=any"}
	if r.mode == plain {
		flags = []string{"--topic=" + relayInput + ":1", "--faults=" + plainFaults}
	}
	if kind, long := map[uint64]string{3: "pause-node", 6: "crash"}[seed%10]; long {
		flags = append(flags, "--full-timeouts", "--fault="+kind+",target="+relayOutput+"/0,at=2s,for=40s")
	}
	return flags
}

// rule is what the relay's settings promise.
func (r *row) rule() string {
	switch {
	case r.mode == transactions:
		return "once by value, in order"
	case r.idempotent:
		return "at least once by value, in order"
	}
	return "at least once by value"
}

// rulesOut reports whether the relay's settings promise that a warning does not occur.
func (r *row) rulesOut(warning string) bool {
	return !r.commitsAsNoMember || !strings.HasPrefix(warning, "zombie-write:")
}
