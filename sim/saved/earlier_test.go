package saved_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/saved"
)

// The files in testdata are named after the commits of the releases that wrote them. Each must open,
// and its plan must run. The first release saved no runs. Package page tests earlier runs that failed.
func TestEarlierReleases(t *testing.T) {
	read := func(name string) string {
		data, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	first, err := plan.Decode([]byte(read("2690cae.plan.json")))
	if err != nil {
		t.Fatal(err)
	}
	second, r, err := saved.Read(strings.NewReader(read("ccabe9b3" + saved.Suffix)))
	if err != nil {
		t.Fatal(err)
	}
	if text := write(t, second, r); !strings.HasPrefix(text, "pass\nNothing went wrong") {
		t.Errorf("the saved run is told as %.100q", text)
	}
	for _, p := range []*plan.Plan{first, second} {
		if r := sim.Run(p, sim.Options{}); r.Verdict != checker.Pass {
			t.Errorf("%s: %+v", r.Verdict, r.Violation)
		}
	}
}
