package meta

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// An assignment is an operator's list of the nodes of one partition. Its first node counts as
// elected, so that the spreading of leaders keeps the order.

// checkAssignments checks the form of the assignments of new partitions.
func checkAssignments(list []*api.Assignment) *api.Error {
	if len(list) > MaxPartitionsOfTopic {
		return api.Errorf(api.Code_INVALID_PARTITIONS, "a topic has 1 to %d partitions, not %d", MaxPartitionsOfTopic, len(list))
	}
	for _, a := range list {
		if err := checkAssignment(a.GetNodes()); err != nil {
			return err
		}
		if first := list[0].GetNodes(); len(a.GetNodes()) != len(first) {
			return api.Errorf(api.Code_INVALID_REPLICA_ASSIGNMENT, "the assignments %v and %v differ in length; give all new partitions equally many replicas", first, a.GetNodes())
		}
	}
	return nil
}

func checkAssignment(nodes []uint64) *api.Error {
	if len(nodes) < 1 || len(nodes) > MaxReplicas {
		return api.Errorf(api.Code_INVALID_REPLICA_ASSIGNMENT, "a partition has 1 to %d replicas, not %d", MaxReplicas, len(nodes))
	}
	for i, node := range nodes {
		if slices.Contains(nodes[:i], node) {
			return api.Errorf(api.Code_INVALID_REPLICA_ASSIGNMENT, "the assignment %v names node %d twice; a node holds one replica of a partition", nodes, node)
		}
	}
	return nil
}

func checkReassign(r *api.ReassignRequest) *api.Error {
	if r.GetTarget() == nil {
		return checkTopicRef(r.GetTopic())
	}
	return cmp.Or(checkTopicRef(r.GetTopic()), checkAssignment(r.Target.Nodes))
}

// checkAssigned refuses assignments that do not give each of so many new partitions so many replicas.
// An empty list passes, because it leaves the choice to meta.
func (s *State) checkAssigned(list []*api.Assignment, partitions, replicas int) *api.Error {
	if len(list) > 0 && (len(list) != partitions || len(list[0].Nodes) != replicas) {
		return api.Errorf(api.Code_INVALID_REPLICA_ASSIGNMENT, "there are %d assignments of %d nodes for %d new partitions of %d replicas; give one node for each replica",
			len(list), len(list[0].Nodes), partitions, replicas)
	}
	for _, a := range list {
		if err := s.checkEligible(nodeIDs(a.Nodes), nil); err != nil {
			return err
		}
	}
	return nil
}

// checkEligible refuses nodes that cannot get a replica. The holders have one, and may keep it.
func (s *State) checkEligible(nodes, holders []api.NodeID) *api.Error {
	for _, id := range nodes {
		switch n := s.Node(id); {
		case n == nil || n.Removing:
			return api.Errorf(api.Code_INVALID_REPLICA_ASSIGNMENT, "there is no node %d, or it is being removed; see cluster status", int64(id))
		case n.Draining && !slices.Contains(holders, id):
			return isDrained(api.Code_INVALID_REPLICA_ASSIGNMENT, id)
		}
	}
	return nil
}

func (s *State) reassign(r *api.ReassignRequest) *api.Response {
	p, err := s.partitionToReassign(r)
	if err != nil {
		return &api.Response{Error: err}
	}
	s.noteOperatorMove(p)
	had := len(p.wanted())
	p.reassignWithSpare(r)
	if len(p.wanted()) < had {
		p.Topic.Regrow = 0 // or the replicas would come back
	}
	if has := len(p.wanted()); has < had && r.Target != nil && p.Topic.Name == api.GroupsTopic {
		p.Topic.configs.setTo(ReplicationFactor, int64(has)) // or growGroups would add replicas again
	}
	return api.NewResponse(&api.ReassignResponse{})
}

// partitionToReassign returns the partition of a valid request, or the reason why it is refused now.
func (s *State) partitionToReassign(r *api.ReassignRequest) (*Partition, *api.Error) {
	p, err := s.Resolve(r.Topic, r.Partition)
	if err != nil {
		return nil, err
	}
	nodes := p.nodesAfter(r.Target)
	has, gets := withoutSpare(len(p.wanted()), p.spare), withoutSpare(len(nodes), r.Spare)
	switch listed := len(p.Replicas) + len(nodes) - len(among(nodes, nodesOf(p.Replicas))); {
	case len(nodes) == 0:
		return nil, api.Errorf(api.Code_NO_REASSIGNMENT_IN_PROGRESS, "%s has no reassignment to cancel; name the nodes that it should have", p)
	case r.KeepReplicationFactor && r.Target != nil && gets != has:
		return nil, api.Errorf(api.Code_INVALID_REPLICATION_FACTOR, "%s has %d replicas, and the request does not allow it to get %d", p, has, gets)
	case listed > maxListed:
		return nil, api.Errorf(api.Code_MOVE_IN_PROGRESS, "%s has too many replicas that are being removed; wait", p)
	}
	return p, cmp.Or(s.checkEligible(nodes, nodesOf(p.Replicas)), s.checkInSync(&p.Topic.configs, len(p.wanted()), len(nodes)))
}

// nodesAfter returns the nodes of a target or, for nil, those to which a cancellation goes back.
func (p *Partition) nodesAfter(target *api.Assignment) []api.NodeID {
	if target != nil {
		return nodeIDs(target.Nodes)
	}
	return nodesOf(slices.DeleteFunc(slices.Clone(p.Replicas), func(r Replica) bool { return !r.former }))
}

// reassign makes the partition want the nodes of a target, in its order. nil cancels all
// reassignments since the replicas were last at rest.
func (p *Partition) reassign(target *api.Assignment) {
	nodes, former := p.nodesAfter(target), p.nodesAfter(nil)
	if len(former) == 0 {
		former = nodesOf(p.wanted())
	}
	for _, node := range slices.Backward(nodes) {
		if r, listed := p.ReplicaOn(node); !listed || r.Removing {
			p.move(0, node)
		}
		p.elect(node, target != nil)
	}
	for _, r := range p.Replicas[len(nodes):] {
		p.move(r.Node, 0)
	}
	for i, r := range p.Replicas {
		p.Replicas[i].former = target != nil && p.Changing() && slices.Contains(former, r.Node)
	}
}

func nodeIDs(numbers []uint64) (nodes []api.NodeID) {
	for _, n := range numbers {
		nodes = append(nodes, api.NodeID(n))
	}
	return nodes
}
