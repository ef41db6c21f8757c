package nemesis

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
)

const (
	// oldDiskPause is the time between two looks at whether a snapshot can be put to use.
	oldDiskPause = 100 * env.Millisecond
	// lateStart is how much later the other nodes start after the power failure of a plan.OldMachine.
	lateStart = 3 * env.Second
)

// takeSnapshot begins a plan.OldDisk. The fault counts only once a node starts from the snapshot.
func (n *Nemesis) takeSnapshot(i *injection) {
	node := i.node
	if node == nil || !node.Joined || node.HasLostData() || !n.cluster.MayLoseVolume() {
		return
	}
	if i.fault.Strength == plan.OldData && !n.run.Plan.Config.Paired {
		return // one disk has both
	}
	if i.fault.Strength == plan.OldMachine && n.run.Oracle.HasVitalVoter() {
		// With a disk from the time in which it decided alone, a node asks nobody.
		n.run.BeforeHeal(oldDiskPause, func() { n.takeSnapshot(i) })
		return
	}
	old := node.TakeSnapshot(i.fault.Strength)
	n.run.LogEvent(string(node.Host.Name), "has a snapshot of its disk taken")
	n.run.After(i.fault, 1, 1, func() { n.useSnapshot(i, old) })
}

func (n *Nemesis) useSnapshot(i *injection, old *cluster.OldDisk) {
	f, node := i.fault, i.node
	losesData := f.Strength == plan.OldMachine
	if !old.CanStart() || !old.IsNoticeable() || losesData && !n.damage.mayTake(i, node, cluster.Loss{Node: true, Data: true}) {
		n.run.BeforeHeal(oldDiskPause, func() { n.useSnapshot(i, old) })
		return
	}

	n.noteFired(i)
	n.run.LogFault(f, string(node.Host.Name), histories.Point)
	if f.Strength == plan.ClonedFolder {
		old.Clone(env.Endpoint(fmt.Sprintf("clone%d:9092", i.index)))
		return
	}
	if f.Inward {
		n.startLate(node)
	}
	old.GoBack()
	node.Boot()
}

// startLate cuts the power of all nodes but one, and starts only its neighbour at once. So no leader is left that
// counts on the node's entries.
func (n *Nemesis) startLate(first *cluster.Node) {
	nodes := n.cluster.Nodes
	for _, other := range nodes {
		if other != first && other.Host.Up() {
			n.cutPower(other, &plan.Fault{Lose: 100})
			n.run.BeforeHeal(lateStart, other.Boot)
		}
	}
	if neighbour := nodes[first.Number%len(nodes)]; neighbour != first {
		neighbour.Boot()
	}
}
