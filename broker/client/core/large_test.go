package core_test

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// A client's first produce is queued before it knows the cluster level.
func TestOldClusterGetsNoLargeBatch(t *testing.T) {
	for _, mode := range []core.Mode{core.Idempotent, core.Plain, core.Unacknowledged} {
		s := newOldScene(t, api.SettingsLevel)
		s.expect(s.produce(mode, strings.Repeat("x", batch.MaxUnpackedBytes)), api.Code_BATCH_TOO_LARGE, true)
		s.expect(s.produce(mode, "a"), api.Code_OK, mode != core.Unacknowledged)
	}
}
