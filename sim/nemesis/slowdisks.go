package nemesis

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/plan"
)

// delayDisks carries out a plan.SlowSyncs or a plan.SlowReads. With Fault.All it also hits the nodes that are down.
func (n *Nemesis) delayDisks(i *injection) bool {
	f := i.fault
	nodes, target := n.cluster.Nodes, "all nodes"
	switch {
	case f.All:
		i.node = nil
	case i.node == nil:
		return false
	default:
		nodes, target = []*cluster.Node{i.node}, string(i.node.Host.Name)
	}

	lag := disk.Lag{Until: disk.Forever}
	if !f.Lasting {
		// A fault that has waited for its moment would otherwise outlast the heal.
		end := n.run.World.Agenda.Now() + env.Time(f.Length)*env.Millisecond
		lag.Until = min(end, n.run.At(n.run.Plan.Safety))
		i.endLater(func() {})
	}
	if f.Kind == plan.SlowSyncs {
		lag.Syncs = env.Time(f.Strength) * env.Millisecond
	} else {
		lag.Reads = env.Time(f.Strength) * env.Millisecond
	}
	for _, node := range nodes {
		n.run.DelayDisk(node.Host.Disk, lag)
	}
	n.run.LogFault(f, target, histories.Begin)
	return true
}
