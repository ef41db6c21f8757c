package nemesis

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// administration changes the cluster and its topics at inconvenient times, such as during other
// faults. The cluster may refuse a change then.
type administration struct {
	run     *testbed.Run
	cluster *cluster.Cluster
	admin   cluster.Admin
	// pending counts the commands that have no outcome yet.
	pending int
}

// maxMore is how many nodes may join a cluster in addition to the initial ones.
const maxMore = 3

// join makes a new node join.
func (a *administration) join(i *injection) bool {
	if a.cluster.Staying() >= a.run.Plan.Nodes+maxMore {
		return false
	}
	i.node = a.cluster.Add()
	i.node.Boot()
	a.run.LogFault(i.fault, string(i.node.Host.Name), histories.Point)
	return true
}

// elect makes a replica the leader of its partition, or cancels such a choice.
func (a *administration) elect(f *plan.Fault) bool {
	p := a.run.Partition(f.Target)
	if p == nil {
		return false
	}
	node := a.anyReplica(f, p)
	if f.Strength > 0 {
		node = 0 // the preferred leader
	}
	a.run.LogFault(f, p.String(), histories.Point)
	a.admin.Do(func(c *core.Client) {
		c.ElectLeader(f.Target.Topic, p.Number, node, testbed.AdminTimeout, a.track())
	})
	return true
}

// demote demotes a node, once the cluster's level allows that. The heal does not undo it.
func (a *administration) demote(i *injection) bool {
	if i.node == nil || i.node.MemberID() == 0 || a.run.Oracle.Meta().Level() < api.FlowLevel {
		return false
	}
	id := i.node.MemberID()
	ask := func(undo bool) {
		a.admin.Do(func(c *core.Client) { c.DemoteNode(id, undo, testbed.AdminTimeout, a.track()) })
	}
	a.run.LogFault(i.fault, string(i.node.Host.Name), histories.Point)
	if ask(false); i.fault.Strength == 0 {
		a.run.After(i.fault, 1, 1, func() { ask(true) })
	}
	return true
}

// track counts a command, and returns its callback. The cluster may refuse the command.
func (a *administration) track() func(core.Result) {
	a.pending++
	return func(core.Result) { a.pending-- }
}

// Commanding reports whether an operator still waits for a command, which may yet move a leader.
func (n *Nemesis) Commanding() bool { return n.admin.pending > 0 }

// changeTopic changes a config of a topic, or adds partitions.
func (a *administration) changeTopic(f *plan.Fault) bool {
	m := a.run.Oracle.Meta()
	if m == nil || m.TopicByName(f.Target.Topic) == nil {
		return false
	}
	a.run.LogFault(f, f.Target.Topic, histories.Point)
	if f.Kind == plan.AddPartitions {
		partitions := int32(len(m.TopicByName(f.Target.Topic).Partitions)) + int32(f.Strength)
		a.admin.Do(func(c *core.Client) { c.AddPartitions(f.Target.Topic, partitions, testbed.AdminTimeout, a.track()) })
		return true
	}
	a.admin.Do(func(c *core.Client) { c.AlterTopic(f.Target.Topic, f.Alteration(), testbed.AdminTimeout, a.track()) })
	return true
}

// changeSettings changes a setting of the cluster, once its level allows that.
func (a *administration) changeSettings(f *plan.Fault) bool {
	if m := a.run.Oracle.Meta(); m == nil || m.Level() < api.SettingsLevel {
		return false
	}
	a.run.LogFault(f, "", histories.Point)
	a.admin.Do(func(c *core.Client) { c.AlterSettings(f.SettingsChange(), testbed.AdminTimeout, a.track()) })
	return true
}
