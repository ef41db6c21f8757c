//go:build linux

package simulated

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// The tests of this file run one after the other, so that the first one's build serves them all.

func TestMain(m *testing.M) { os.Exit(processtest.Main(m)) }

// run returns the output of a command that has to end with an exit code.
func run(t *testing.T, code int, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = append(os.Environ(), "SIMTEST_OUT="+t.TempDir(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -vet=off")
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		t.Fatalf("%v ends with %v, want exit code %d\n%s", cmd, err, code, out)
	}
	return string(out)
}

func traces(output string) []string {
	return slices.Sorted(slices.Values(regexp.MustCompile(`TRACE .*`).FindAllString(output, -1)))
}

func TestSeedsRepeatInAnotherProcess(t *testing.T) {
	for _, name := range []string{"seeded", "billing"} {
		t.Run(name, func(t *testing.T) {
			binary := filepath.Join(t.TempDir(), name+".test") // as go test names it, because kafka-go sends that name
			first := traces(run(t, 0, processtest.Simulator.Path(t), "test", "-v", "-count=1", "-cpu=4", "-parallel=4", "-o", binary, "./testdata/"+name))
			second := traces(run(t, 0, binary, "-test.cpu=1", "-test.parallel=1", "-test.skip=TestPasses"))
			if len(first) == 0 || !slices.Equal(first, second) {
				t.Errorf("side by side:\n%s\none by one:\n%s", strings.Join(first, "\n"), strings.Join(second, "\n"))
			}
		})
	}
}

func TestReportedCommandRepeatsTheFailure(t *testing.T) {
	simulator, command := processtest.Simulator.Path(t), regexp.MustCompile(`Run it again: +(.* -simtest.seed=3)\n`)
	for _, line := range [][]string{
		{"go", "test", "-tags=failing", "testdata/failing/failing_test.go", "-run=Assertion"},
		{simulator, "test", "-C", "testdata", "-tags=failing", "failing/failing_test.go", "-run=Assertion"},
		{simulator, "test", "-tags=failing", "./testdata/failing", "-run=Panic"},
	} {
		out := run(t, 1, line[0], line[1:]...)
		m := command.FindStringSubmatch(out)
		if m == nil || !strings.Contains(m[1], line[0]) {
			t.Fatalf("%v does not print its command:\n%s", line, out)
		}
		if out := run(t, 1, "sh", "-c", m[1]); !strings.Contains(out, "a rare bug") || !strings.Contains(out, m[1]) {
			t.Errorf("%s does not repeat the failure:\n%s", m[1], out)
		}
	}
}

func TestPanicNamesItsSeedUnderPlainGoTest(t *testing.T) {
	label := regexp.MustCompile(`simtest\.seed: 3\b`)
	if out := run(t, 1, "go", "test", "-tags=failing", "./testdata/failing", "-run=Panic"); !label.MatchString(out) {
		t.Error(out)
	}
}
