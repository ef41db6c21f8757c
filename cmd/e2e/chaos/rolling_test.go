package chaos

import (
	"fmt"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// Every node is restarted in turn, as for an upgrade, while clients produce. No produce may fail.
// The test logs the longest time for which a partition acknowledged nothing. The target for that
// gap is half a second, but the test does not enforce it.
func TestRollingRestart(t *testing.T) {
	const rounds = 2
	ch := newChaos(t, 12, 6)
	var longest time.Duration
	for i := range rounds * len(ch.Nodes) {
		n := ch.Nodes[i%len(ch.Nodes)]
		gap := ch.measure(func() {
			ch.what = fmt.Sprintf("restart of node %d", n.ID)
			monitor := processtest.FreeAddress(t)
			ch.restart(n, "--monitor", monitor)
			// Wait only for /readyz before the next restart, as an operator does during an upgrade.
			processtest.Await(t, "ready", func() error { return processtest.Probe(monitor, "/readyz", "ok") })
		})
		longest = max(longest, gap)
	}
	// After the last restart, leadership returns to the preferred leaders. Measure that too.
	ch.what, ch.led = "the 2 s after", nil
	longest = max(longest, ch.measure(func() { time.Sleep(2 * time.Second) }))
	ch.finish()
	t.Logf("the longest gap of a partition in %d rolling restarts of %d nodes: %d ms", rounds, len(ch.Nodes), longest.Milliseconds())
	if n := ch.load.unknown.Load(); n > 0 {
		t.Errorf("%d produces failed at the client", n)
	}
}
