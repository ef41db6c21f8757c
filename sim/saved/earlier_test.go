package saved_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/planfile"
	"github.com/reprise-mq/reprise/sim/saved"
)

// The files in testdata are named after the commits of the releases that wrote them. The first release
// saved no runs. Package page tests earlier runs that failed.
func released(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// releasedPlan reads a plan as the commands do. Today's plans must have each of its fields.
func releasedPlan(t testing.TB, text []byte) *plan.Plan {
	t.Helper()
	file, err := planfile.Read(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	if len(file.Ignored) > 0 {
		t.Errorf("the fields %v are ignored", file.Ignored)
	}
	return file.Plan(file.Seed)
}

// A saved run gives a story and a page, and its plan still passes.
func TestEarlierReleases(t *testing.T) {
	plans := [][]byte{released(t, "2690cae.plan.json")}
	for _, release := range []string{"ccabe9b3", "f4577b82"} {
		file := released(t, release+saved.Suffix)
		p, r, err := saved.Read(bytes.NewReader(file))
		if err != nil {
			t.Fatalf("%s: %v", release, err)
		}
		if text := write(t, p, r); !strings.HasPrefix(text, "pass\nNothing went wrong") {
			t.Errorf("the run of %s is told as %.100q", release, text)
		}
		var head struct{ Plan json.RawMessage }
		if err := json.NewDecoder(strings.NewReader(unpackFile(t, file))).Decode(&head); err != nil {
			t.Fatal(err)
		}
		plans = append(plans, head.Plan)
	}
	for i, text := range plans {
		if r := sim.Run(releasedPlan(t, text), sim.Options{}); r.Verdict != checker.Pass {
			t.Errorf("plan %d: %s: %v %v", i, r.Verdict, r.Findings(), r.Reasons)
		}
	}
}

// A hand-written plan keeps its meaning: its faults and clients get the defaults of its release.
func TestEarlierDefaults(t *testing.T) {
	then, now := releasedPlan(t, released(t, "f4577b82.plan.json")), releasedPlan(t, released(t, "f4577b82.plan.yaml"))
	now.Config = then.Config // the seed draws most of it
	if !reflect.DeepEqual(then, now) {
		t.Errorf("the plan was\n%+v\nand is\n%+v", then, now)
	}
}
