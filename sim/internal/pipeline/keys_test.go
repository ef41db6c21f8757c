package pipeline

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/plan"
)

func TestWrongClocksShortenTheTimeOfTombstones(t *testing.T) {
	p := &plan.Plan{Faults: []plan.Fault{{Kind: plan.Drift, Strength: 1250}, {Kind: plan.Drift, Strength: 900}, {Kind: plan.Freeze}}}
	p.Pipeline.Compaction.DeleteRetention = 6_000
	if got := env.Time(tombstoneTime(p)); got != 4*env.Second {
		t.Errorf("tombstones stay for %d ms, want 4000", got/env.Millisecond)
	}
}
