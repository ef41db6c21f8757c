package sim

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/sim/world"
)

// The clients of a dead cluster get through their operations too, by one timeout after the other.
func TestTimeoutsAreNoProgress(t *testing.T) {
	p, r := plan.New(1), &run{}
	r.setUp(p, world.New(p.Seed, p.Config.Network, tracehash.New(nil), watcher{r}), Options{})
	r.foundCluster()
	for _, n := range r.cluster.Nodes {
		n.Kill()
	}
	r.injectFaults()
	r.EndFaults()
	r.awaitRecovery("the heal")
	if v := r.Violation(); v == nil || v.Name != testbed.Stuck || v.At > r.At(p.Safety)+2*r.Liveness() {
		t.Errorf("got %+v, want %s within %d s of the heal", v, testbed.Stuck, 2*r.Liveness()/env.Second)
	}
}
