package nemesis

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
)

// removeNode removes a node from the cluster. Depending on the fault, the node loses data first.
func (n *Nemesis) removeNode(i *injection) bool {
	f, node := i.fault, i.node
	if f.Kind == plan.LostVolume && node != nil && !node.Decommissioning() && !n.hasVolumeAtHand(node, f) {
		n.run.BeforeHeal(cluster.StepPause, func() { n.inject(i) })
		return false
	}
	if node == nil || !node.Host.Up() || node.MemberID() == 0 || node.Decommissioning() {
		return false
	}
	if f.Kind == plan.LostVolume && f.Strength == plan.VolumesUnmounted {
		return n.bootUnmounted(node, f)
	}
	if !n.damage.mayTake(i, node, cluster.Loss{Node: true, Data: f.Kind != plan.Leave}) {
		n.postpone(i)
		return false
	}
	if f.Kind == plan.LostJournal && !node.Joined { // it has promised nothing yet, and may begin a new journal
		return false
	}
	if f.Kind == plan.LostVolume && !n.cluster.MayLoseVolume() {
		return false
	}
	n.run.LogFault(f, string(node.Host.Name), histories.Point)
	switch f.Kind {
	case plan.LostVolume:
		node.LoseVolume(f.Strength, env.Time(f.Length)*env.Millisecond)
	case plan.JournalRot:
		node.Kill()
		defer node.Boot()
		return n.damage.damageJournal(node, f)
	case plan.LostJournal:
		node.Kill()
		n.damage.loseJournal(node, f)
		node.Boot()
	case plan.LostDisk, plan.SecondCluster:
		node.Retire()
		if f.Kind == plan.SecondCluster {
			n.seconds.startSecondCluster(node, i)
		}
		n.run.After(f, 1, 1, node.Replace)
	default:
		node.Decommission()
	}
	return true
}

// hasVolumeAtHand reports whether a plan.LostVolume can begin. Another fault may have the node, or it may have yet to join.
func (n *Nemesis) hasVolumeAtHand(node *cluster.Node, f *plan.Fault) bool {
	if f.Strength == plan.VolumesUnmounted && !n.cluster.IsSettled() {
		return false
	}
	// One loss more could leave no volume at all, and then a new cluster is right.
	return node.Host.Up() && node.Joined && !n.cluster.HasUnmounted()
}

// bootUnmounted carries out plan.VolumesUnmounted. It takes no data, so it needs no majority to stay.
func (n *Nemesis) bootUnmounted(node *cluster.Node, f *plan.Fault) bool {
	if !n.cluster.MayLoseVolume() || n.cluster.Staying() < 2 {
		return false
	}
	n.run.LogFault(f, string(node.Host.Name), histories.Point)
	node.BootUnmounted()
	return true
}

// postpone tries a refused loss again later: that of a volume, or of a node in workloads where nodes come and go all the time.
func (n *Nemesis) postpone(i *injection) {
	unsettled := errors.Is(i.refusal, cluster.ErrUnsettled) && n.run.Plan.Workload.Moves() && i.fault.Kind != plan.Leave
	if unsettled || i.fault.Kind == plan.LostVolume {
		i.node = nil
		n.run.BeforeHeal(cluster.StepPause, func() { n.inject(i) })
	}
}

// reviveNode starts the node that was removed last, on its old disk.
func (n *Nemesis) reviveNode(f *plan.Fault) bool {
	node := n.cluster.LastRetired()
	if node == nil {
		return false
	}
	n.run.LogFault(f, string(node.Host.Name), histories.Point)
	node.Revive(n.seconds.isAt(node.Host.Address) || node.HasLostAddress())
	return true
}
