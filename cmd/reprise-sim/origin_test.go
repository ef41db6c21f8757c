package main

import (
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/plan"
)

// enterRepository changes into a new repository that looks like Reprise's, and returns its two commits.
func enterRepository(t *testing.T) (earlier, head string) {
	t.Helper()
	t.Chdir(t.TempDir())
	const script = `git init -q . && mkdir -p cmd/reprise-sim && for i in 1 2; do
		echo $i > cmd/reprise-sim/main.go && git add . &&
		git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm $i && git rev-parse --short=12 HEAD; done`
	text, err := exec.Command("sh", "-c", script).Output()
	commits := strings.Fields(string(text))
	if err != nil || len(commits) != 2 {
		t.Fatalf("%v: %s", err, text)
	}
	return commits[0], commits[1]
}

// buildAs gives this program the stamp of a build until the test ends.
func buildAs(t *testing.T, stamp string) {
	former := version
	version = stamp
	t.Cleanup(func() { version = former })
}

func TestDiffIsSuggestedIfTheCodeHasChanged(t *testing.T) {
	earlier, head := enterRepository(t)
	if err := os.WriteFile("cmd/reprise-sim/main.go", []byte("edited"), 0o644); err != nil {
		t.Fatal(err)
	}
	savedBy := func(stamp, trace string) *plan.Origin { return &plan.Origin{Build: "0.5+" + stamp, Trace: trace} }
	for _, c := range []struct {
		name, build string
		origin      *plan.Origin
		want        []string
	}{
		{"a clean build", head, nil, nil},
		{"uncommitted changes", head + "-dirty", nil, []string{head}},
		{"go run in a tree with changes", "", nil, []string{head}},
		{"a build of another repository", "0123456789ab-dirty", nil, nil},
		{"another commit, the same run", head, savedBy(earlier, "same"), nil},
		{"another commit, another run", head, savedBy(earlier, "other"), []string{earlier}},
		{"another commit, and uncommitted changes", head + "-dirty", savedBy(earlier, "other"), []string{earlier, head}},
		{"saved before the uncommitted changes", head + "-dirty", savedBy(head, "other"), []string{head}},
		{"the same commit, an edited plan", head, savedBy(head, "other"), nil},
		{"a commit that this repository lacks", head, savedBy("0123456789ab", "other"), nil},
		{"a version that is no commit", head, savedBy("$(date)", "other"), nil},
	} {
		buildAs(t, c.build)
		var got []string
		for _, command := range compareCommands(c.origin, "same", "p.json") {
			got = append(got, strings.TrimPrefix(command.Line, "reprise-sim diff p.json --build "))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: compared with %q, want %q", c.name, got, c.want)
		}
	}
}

// A saved run names its build, and a later build on which the failure is gone compares itself with that one.
func TestSavedFailureNamesItsCommit(t *testing.T) {
	file := writeHopelessPlan(t)
	earlier, head := enterRepository(t)
	buildAs(t, earlier+"-dirty")
	_, story, _ := call("inspect", file, "--text", "--out", "a b.run.gz")
	if !regexp.MustCompile(`edits: +reprise-sim diff \S+ --build ` + earlier).MatchString(story) {
		t.Errorf("the story does not suggest diff:\n%s", story)
	}
	p, err := readPlan("a b.run.gz", io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	buildAs(t, head)
	var note strings.Builder
	tellIfGone(&note, "a b.run.gz", p)
	if want := "reprise-sim diff 'a b.run.gz' --build " + earlier; !strings.Contains(note.String(), want) {
		t.Errorf("the note lacks %q:\n%s", want, &note)
	}
}

// diff takes a seed as inspect does, so a story that has no file can suggest it.
func TestDiffOfASeed(t *testing.T) {
	program := self(t)
	text, err := exec.Command(program, "diff", "--workload", "log", "--seed", "3", "--build", program).CombinedOutput()
	if err != nil || !strings.HasPrefix(string(text), "the same: ") {
		t.Errorf("%v: %s", err, text)
	}
}
