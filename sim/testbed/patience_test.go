package testbed

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// A start that takes as long with only one of the two causes is still too slow.
func TestOnlySlowReadsOfSmallPiecesExcuseALongStart(t *testing.T) {
	const lag, usual = 10 * env.Millisecond, 30 * env.Second
	small := plan.Thresholds{"node.RecoveryBytes": 1000}
	for name, c := range map[string]struct {
		thresholds plan.Thresholds
		lag        disk.Lag
		want       env.Time
	}{
		"small pieces":                {small, disk.Lag{}, usual},
		"slow reads":                  {nil, disk.Lag{Reads: lag}, usual + recoverySyncs*lag},
		"small pieces and slow syncs": {small, disk.Lag{Syncs: lag}, usual + recoverySyncs*lag},
		"both":                        {small, disk.Lag{Reads: lag}, usual + (recoverySyncs+1200)*lag},
	} {
		r := &Run{World: testcluster.New(t, 1, world.Unwatched{}).World}
		r.Plan = &plan.Plan{Liveness: 30_000, Thresholds: c.thresholds, Config: plan.Config{JournalFiles: 4, JournalFileBytes: 100_000}}
		c.lag.Until = usual
		r.lags = []disk.Lag{c.lag}
		if got := r.Liveness(); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
