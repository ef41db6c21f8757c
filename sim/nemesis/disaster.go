package nemesis

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/disaster"
	"github.com/reprise-mq/reprise/sim/plan"
)

// loseMajority chooses the survivors. The run sees that after the current event, and calls Devastate.
func (n *Nemesis) loseMajority(i *injection) bool {
	if number := i.fault.Target.Node; number > 0 && number <= len(n.cluster.Nodes) {
		i.node = n.cluster.Nodes[number-1] // even if it is down
	}
	survivors := n.cluster.Survivors(i.node, int(i.fault.Strength))
	if len(survivors) == 0 || n.run.Plan.Strict && survivors[0] != i.node {
		return false
	}
	n.Disaster = disaster.New(n.run, n.cluster, i.fault, survivors)
	return true
}

// Devastate cuts the power of all nodes, and stops all clients and faults. Until Resume, only the faults
// with the moment plan.Recovering strike.
func (n *Nemesis) Devastate() {
	for _, node := range n.cluster.Nodes {
		if node.Host.Up() {
			n.cutPower(node, n.Disaster.Fault)
		}
	}
	for _, c := range n.clients.All {
		if c.Host.Up() && !c.Done() {
			c.Crash()
		}
	}
	n.Heal()
	n.run.World.Halt()
	n.run.AbandonOperations()
	n.aims.waiting = make(map[event][]*injection)
	for i := range n.run.Plan.Faults {
		if f := &n.run.Plan.Faults[i]; f.Moment == plan.Recovering {
			n.aims.await(&injection{run: n.run, index: i, fault: f})
		}
	}
}

// Recovering is called with each operation that a recovery requests from a survivor's disk.
func (n *Nemesis) Recovering(host env.Endpoint) {
	n.aims.occurred(event{moment: plan.Recovering}, host, always)
}

// Resume schedules the faults whose time had not come when an earlier nemesis destroyed the majority.
func (n *Nemesis) Resume(earlier *Nemesis) {
	n.Disaster, n.latest, n.begun = earlier.Disaster, earlier.latest, earlier.begun
	n.seconds.nodes = earlier.seconds.nodes
	n.Schedule()
}
