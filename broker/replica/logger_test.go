package replica

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/trace"
)

func TestReplicasShareOneLimitOnWarnings(t *testing.T) {
	var now uint64
	var lines []string
	cfg := Config{
		Warnings: &Warnings{},
		Ticks:    func() uint64 { return now },
		Trace:    func(e trace.Event) { lines = append(lines, e.Detail) },
	}
	one := logger{&state{cfg: cfg}}
	other := logger{&state{cfg: cfg}}

	one.Warningf("warning %d", 1)
	other.Warning("warning 2")
	now = warningTicks - 1
	one.Errorf("error %d", 3)
	now = warningTicks
	other.Info("only for debugging")
	other.Error("error 4")
	now = 2 * warningTicks
	one.Warning("warning 5")

	want := []string{"warning 1", "error 4 (earlier warnings left out: 2)", "warning 5"}
	if !slices.Equal(lines, want) {
		t.Errorf("logged %q, want %q", lines, want)
	}
}
