package takeover

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// This file holds the drill for Plan.RecoveryUnderLoad. It loses no acknowledged record, so it suits every
// workload: the second node is lost only when the survivors have all that the first one helped to
// commit. The workload's clients go on, and the checker holds them to every usual promise.

// lastMessages is longer than any message of a node is on its way after the node's end.
const lastMessages = env.Second

// NewUnderLoad prepares a drill for the five nodes of a cluster whose clients are at work. It returns nil if the
// workload's topic has no partition with three replicas.
func NewUnderLoad(run *testbed.Run, nodes []*cluster.Node) *Drill {
	d := newDrill(run, nodes, mild)
	t := run.Oracle.Meta().TopicByName(run.Plan.Workload.Topic)
	if t == nil {
		return nil
	}
	p := oneOf(d, t.Partitions)
	lacks := func(n *cluster.Node) bool {
		_, has := p.ReplicaOn(n.MemberID())
		return !has
	}
	holders := slices.DeleteFunc(slices.Clone(d.nodes), lacks)
	if len(holders) != 3 {
		return nil
	}
	// A leader that is cut off keeps its clients.
	leader, _, _ := run.Oracle.Leader(p.Group)
	if run.Plan.RecoveryBehindCut && holders[2].Host.Name == leader && d.random.Chance(3, 4) {
		slices.Reverse(holders)
	}
	d.nodes = append(holders, slices.DeleteFunc(d.nodes, func(n *cluster.Node) bool { return !lacks(n) })...)
	d.stage = newStage(run, d.nodes, d.watch)
	return d
}

// RunUnderLoad loses two nodes one after the other, recovers their partitions, and brings the nodes back.
func (d *Drill) RunUnderLoad() {
	d.run.LogStep(namesOf(d.nodes[0]) + " is lost")
	d.crash(d.nodes[0])
	d.sleep(lastMessages)
	d.awaitSurvivors()
	d.pause(1_000)
	d.await("return of the second node", d.nodes[1].Host.Up) // or the fault that has it down would start it again
	d.run.LogStep(namesOf(d.nodes[1]) + " is lost, and an operator begins to recover the partitions without a majority")
	d.crash(d.nodes[1])
	d.asked = slices.Clone(d.nodes[2:])
	d.recoverAll("")
	d.run.LogStep("all recoveries have ended")
	d.pause(4_000)
	d.bringBack()
}

// awaitSurvivors waits until nodes c, d and e have each entry that a client may have heard of by now. Without node a,
// no later entry is committed unless one of them has it.
func (d *Drill) awaitSurvivors() {
	applied := make(map[uint64]api.Index)
	for _, id := range d.run.Oracle.Groups() {
		_, applied[uint64(id)], _ = d.run.Oracle.Conf(id)
	}
	for _, n := range d.nodes[2:] {
		d.asked = []*cluster.Node{n}
		d.await("survivor that has caught up", func() bool {
			groups := d.must(&api.DescribeNodeRequest{}).GetDescribeNode().GetGroups()
			return !slices.ContainsFunc(groups, func(g *api.GroupStatus) bool { return api.Index(g.Applied) < applied[g.Group] })
		})
	}
}
