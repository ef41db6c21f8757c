package nemesis

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// changeReplicas gives the command 'cluster move' for a partition, in the form that the fault names.
// The operator does not look at which nodes are up.
func (a *administration) changeReplicas(f *plan.Fault) bool {
	p := a.run.Partition(f.Target)
	if p == nil {
		return false
	}
	from, to, possible := a.chooseNodes(f, p)
	if !possible {
		return false
	}
	a.run.LogFault(f, p.String(), histories.Point)
	a.admin.Do(func(c *core.Client) {
		c.MoveReplica(f.Target.Topic, p.Number, from, to, testbed.AdminTimeout, a.track())
	})
	return true
}

// reassign gives a partition replicas on random nodes, or cancels that.
func (a *administration) reassign(f *plan.Fault) bool {
	p := a.run.Partition(f.Target)
	if p == nil {
		return false
	}
	var target *api.Assignment
	if f.Strength == 0 {
		target = &api.Assignment{}
		nodes := slices.Clone(a.run.Oracle.Meta().Nodes())
		for i := range uint64(min(cmp.Or(f.Replicas, len(p.Wanted())), len(nodes))) {
			at := int(draw(a.run, f, drawPeer+i, int64(len(nodes))))
			target.Nodes = append(target.Nodes, uint64(nodes[at].ID))
			nodes = slices.Delete(nodes, at, at+1)
		}
	}
	a.run.LogFault(f, p.String(), histories.Point)
	a.admin.Do(func(c *core.Client) { c.Reassign(f.Target.Topic, p.Number, target, testbed.AdminTimeout, a.track()) })
	return true
}

// chooseNodes returns the node that gives a replica up and the node that gets one; 0 is none.
func (a *administration) chooseNodes(f *plan.Fault, p *meta.Partition) (from, to api.NodeID, possible bool) {
	from = a.anyReplica(f, p)
	others := slices.DeleteFunc(slices.Clone(a.run.Oracle.Meta().Nodes()), func(n *meta.Node) bool {
		_, ok := p.ReplicaOn(n.ID)
		return ok
	})
	if len(others) > 0 {
		to = others[draw(a.run, f, drawPeer, int64(len(others)))].ID
	}
	switch f.Kind {
	case plan.AddReplica:
		return 0, cmp.Or(to, from), true // if every node has a replica, the operator errs
	case plan.DropReplica:
		return from, 0, true
	case plan.RenewReplica:
		return from, from, true
	case plan.CancelMove:
		return a.chooseCancellation(f, p)
	}
	return from, to, to != 0
}

func (a *administration) anyReplica(f *plan.Fault, p *meta.Partition) api.NodeID {
	return p.Replicas[draw(a.run, f, drawReplica, int64(len(p.Replicas)))].Node
}

// chooseCancellation moves the new replica back, or only away. A command that names no node to move
// to may leave the partition with fewer replicas, so only a fragile plan gets it.
func (a *administration) chooseCancellation(f *plan.Fault, p *meta.Partition) (from, to api.NodeID, possible bool) {
	for _, r := range p.Replicas {
		if r.Removing {
			to = r.Node
		} else if r.Adding {
			from = r.Node
		}
	}
	if !a.run.Plan.Fragile() {
		return from, to, to != 0
	}
	if from != 0 && draw(a.run, f, drawPeer, 2) == 0 {
		to = 0
	}
	return from, to, p.Changing()
}
