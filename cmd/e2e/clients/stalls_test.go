package clients

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// In https://github.com/aio-libs/aiokafka/issues/1134, a producer keeps asking a transaction coordinator that is down.
func TestStallOfAiokafka(t *testing.T) {
	testStall(t, "0.12.0", "0.13.0", "once", func(t *testing.T, version string) []string {
		folder := t.TempDir()
		install := exec.Command("python3", "-m", "pip", "install", "--quiet", "--target", folder, "aiokafka=="+version)
		processtest.Must(t, install, "")
		script, err := filepath.Abs("testdata/billing_aiokafka.py")
		check(t, err)
		return []string{"env", "PYTHONPATH=" + folder, "python3", script}
	})
}

// Before https://github.com/IBM/sarama/pull/3692, a batch may wait for ever behind one that is retried.
func TestStallOfSarama(t *testing.T) {
	testStall(t, "1.60.0", "1.60.1", "at least once", func(t *testing.T, version string) []string {
		folder := t.TempDir()
		check(t, os.CopyFS(folder, os.DirFS("testdata/billing_sarama")))
		module := "module billing\n\nrequire github.com/IBM/sarama v" + version + "\n"
		check(t, os.WriteFile(filepath.Join(folder, "go.mod"), []byte(module), 0o600))
		processtest.Must(t, exec.Command("go", "-C", folder, "build", "-mod=mod", "-o", "billing"), "")
		return []string{filepath.Join(folder, "billing")}
	})
}

// testStall runs one program on two releases of its library, with the default seeds.
func testStall(t *testing.T, broken, fixed, howOften string, build func(t *testing.T, version string) []string) {
	onlyByMakeClients(t)
	for _, version := range []string{broken, fixed} {
		t.Run(version, func(t *testing.T) {
			outcomes := runDefaultSeeds(t, billing(1, howOften), build(t, version))
			stalled := slices.DeleteFunc(slices.Clone(outcomes), func(o exampleOutcome) bool { return !o.stalls() })
			for _, o := range stalled {
				t.Logf("seed %d:\n%s\n%s", o.Seed, o.Report, strings.Join(o.Warnings, "\n"))
			}
			if len(outcomes) != seedsToFind || (len(stalled) > 0) != (version == broken) {
				t.Errorf("%d of %d seeds report a stall", len(stalled), len(outcomes))
			}
		})
	}
}

func (o exampleOutcome) stalls() bool {
	isStall := func(warning string) bool {
		return strings.HasPrefix(warning, "stood-still:") || strings.HasPrefix(warning, "stalled-group:")
	}
	return strings.HasPrefix(o.Report, "fail: not-processed") || slices.ContainsFunc(o.Warnings, isStall)
}

func runDefaultSeeds(t *testing.T, flags, program []string) (outcomes []exampleOutcome) {
	var orders strings.Builder
	for i := range 200 {
		fmt.Fprintf(&orders, `{"key": "order-%d", "value": "%d pears"}`+"\n", i, i)
	}
	folder := t.TempDir()
	check(t, os.WriteFile(filepath.Join(folder, "orders.jsonl"), []byte(orders.String()), 0o600))
	common := []string{"exec", "--json", "--keep-going", "--repeat=1", "--no-shrink", "--out", t.ArtifactDir()}
	command := processtest.Simulator.Command(t, slices.Concat(common, flags, []string{"--"}, program)...)
	command.Dir = folder
	command.Stderr = t.Output()
	lines, err := command.Output()
	if command.ProcessState.ExitCode() > 1 {
		t.Fatalf("exec ended with %v", err)
	}
	for line := range strings.Lines(string(lines)) {
		var o exampleOutcome
		check(t, json.Unmarshal([]byte(line), &o))
		outcomes = append(outcomes, o)
	}
	return outcomes
}
