package e2e

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
	"github.com/reprise-mq/reprise/sim/planted"
)

var plantedBugs = flag.String("planted", "", "names of planted bugs that reprise-sim verify must find on real nodes")

func TestVerifyFindsPlantedBugs(t *testing.T) {
	if *plantedBugs == "" {
		t.Skip("make verify-planted runs this test")
	}
	bugs, err := planted.Bugs()
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(*plantedBugs) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			at := slices.IndexFunc(bugs, func(b planted.Bug) bool { return b.Name == name })
			if at < 0 {
				t.Fatal("sim/planted/bugs has no such bug")
			}
			texts, stale := bugs[at].Apply("../..")
			overlay, err := texts.Overlay(".", t.TempDir())
			if stale != nil || err != nil {
				t.Fatal(stale, err)
			}
			broken := &processtest.Program{Name: name, Package: "./cmd/reprise", Flags: []string{"-overlay", overlay}}
			// These bugs need kills and cuts, for which disk faults would leave less time.
			out := processtest.Simulator.Run(t, "", "verify", "--local", "3", "--disk-faults", "off", "--reprise", broken.Path(t),
				"--seeds", "1..3", "--out", t.ArtifactDir())
			t.Log(out.Output, out.Errors)
			_, found, _ := strings.Cut(out.Output, "All anomalies:")
			found, _, _ = strings.Cut(found, "Allowed")
			if out.Code == 0 || !slices.ContainsFunc(bugs[at].Verdicts, func(v string) bool { return strings.Contains(found, v) }) {
				t.Errorf("exit code %d, want a failure with one of %v", out.Code, bugs[at].Verdicts)
			}
		})
	}
}
