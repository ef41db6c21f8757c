package chaos

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// Every node is restarted in turn, as for an upgrade, while clients produce. No produce may fail.
// The test logs the longest time for which a partition acknowledged nothing. The target for that
// gap is half a second, but the test does not enforce it.
func TestRollingRestart(t *testing.T) {
	const (
		topic                 = "rolling"
		producers, partitions = 12, 6
		rounds                = 2
	)
	c := newCluster(t, 3)
	c.Command("topic", "create", topic, "--partitions", strconv.Itoa(partitions), "--replicas", "3")
	r := newRecording()
	ch := &chaos{cluster: c, recording: r, topic: topic, begun: time.Now()}
	ch.load = startLoad(c, r, loadPlan{topic: topic, producers: producers, partitions: partitions, period: 10 * time.Millisecond, read: true})
	ch.load.awaitPulse(ch.begun)
	var longest time.Duration
	for i := range rounds * len(c.Nodes) {
		n := c.Nodes[i%len(c.Nodes)]
		ch.measure(func() {
			ch.what = fmt.Sprintf("restart of node %d", n.ID)
			monitor := processtest.FreeAddress(t)
			ch.restart(n, "--monitor", monitor)
			// Wait only for /readyz before the next restart, as an operator does during an upgrade.
			processtest.Await(t, "ready", func() error { return processtest.Probe(monitor, "/readyz", "ok") })
		})
		longest = max(longest, ch.load.gaps().longest())
	}
	// After the last restart, leadership returns to the preferred leaders. Measure that too.
	ch.load.mark()
	time.Sleep(2 * time.Second)
	t.Logf("gaps in the 2 s after: %v", ch.load.gaps())
	longest = max(longest, ch.load.gaps().longest())
	ch.load.stop()
	t.Logf("the longest gap of a partition in %d rolling restarts of %d nodes: %d ms", rounds, len(c.Nodes), longest.Milliseconds())
	if n := ch.load.unknown.Load(); n > 0 {
		t.Errorf("%d produces failed at the client", n)
	}
	ch.finalRead(partitions)
	r.judge(t)
}
