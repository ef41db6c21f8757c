package sim

import (
	"regexp"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads"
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

// Nodes are harmed for good while clients write to a topic with retention. The verdict must name what waits in
// raft, and keep what follows from that as symptoms.
func TestStuckNamesTheCause(t *testing.T) {
	stall := func(n *cluster.Node) { n.Host.Disk.Stall(3600 * env.Second) }
	for name, c := range map[string]struct {
		nodes, harmed int
		harm          func(*cluster.Node)
		aspect        oracle.Aspect
		message       string
	}{
		"no majority":    {3, 2, (*cluster.Node).Kill, oracle.Votes, `meta has no leader.* voters: n\d; voters that run on no node: 2`},
		"a stalled disk": {1, 1, stall, oracle.Commits, `entry \d+ of \S+ waits on its leader n1 to be committed: n1 has written it, but not synced it`},
		"a paused node":  {3, 1, func(n *cluster.Node) { n.Host.Pause() }, oracle.Followers, `the replica of \S+ on n1 waits for .*entry \d+`},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := plan.GenerateWorkload(workloads.Retention, 1)
			if err != nil {
				t.Fatal(err)
			}
			p.Nodes, p.Faults, p.Safety, p.Liveness = c.nodes, nil, 500, 15_000
			r := &run{}
			r.setUp(p, world.New(p.Seed, p.Config.Network, tracehash.New(nil), watcher{r}), Options{})
			r.foundCluster()
			r.injectFaults()
			r.EndFaults()
			for _, n := range r.cluster.Nodes[:c.harmed] {
				c.harm(n)
			}
			r.awaitRecovery("the heal")
			v := r.Violation()
			if v == nil || v.Name != testbed.Stuck {
				t.Fatalf("got %+v", v)
			}
			if v.About.Aspects[0] != c.aspect || !regexp.MustCompile(c.message).MatchString(v.Message) || len(v.Symptoms()) == 0 {
				t.Errorf("want %s, %q and symptoms; got %s: %s\n%q", c.aspect, c.message, v.About.Aspects, v.Message, v.Symptoms())
			}
			t.Log(v.Message, v.Symptoms())
		})
	}
}
