package sim

import (
	"regexp"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads"
)

// run.missing explains why a run has not recovered. After all members of the consumer group die, it
// names a partition's owner. After a node dies too, it names the replica that is down.
func TestMissingIsExplained(t *testing.T) {
	p, err := plan.GenerateWorkload(workloads.Group, 5)
	if err != nil {
		t.Fatal(err)
	}
	p.Nodes, p.Faults, p.Safety, p.Habits = 3, nil, 2000, plan.Habits{}
	r := &run{}
	w := world.New(p.Seed, p.Config.Network, tracehash.New(nil), watcher{r})
	r.setUp(p, w, Options{})
	want := func(pattern string) {
		t.Helper()
		if got := r.missing().Text; !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("%q does not match %q", got, pattern)
		}
	}
	r.foundCluster()
	r.injectFaults()
	for _, member := range r.clients.All[p.Workload.Clients:] {
		member.Crash()
	}
	r.Until(500*env.Millisecond, func() bool { return false })
	all := r.clients.All
	r.clients.All = all[:p.Workload.Clients]
	r.clients.GiveUp() // affects only the producers, because All omits the group members here
	r.clients.All = all
	r.EndFaults()
	r.Until(700*env.Millisecond, func() bool { return false })
	want(`partition \d+ of log ends at .* belongs to member \d+.* session timeout of \d+ ms; its client m\d is down`)
	r.cluster.Nodes[2].Kill()
	want(`runs nowhere. The group has voters .*n3:9092 \(replica \d\).* Meta wants .* Entries applied: \d+ on n1`)
}
