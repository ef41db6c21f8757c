package meta

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// ChangesVoters reports whether a request may change the voters of a raft group.
func ChangesVoters(request *api.Request) bool {
	return check(request) == nil &&
		(request.GetMoveReplica() != nil || request.GetReassign() != nil || request.GetRemoveNode() != nil || factorIn(request.GetAlterTopic().GetSet()) > 0)
}

// CheckMajority refuses a request after which the voters of a raft group would have no live
// majority. silent lists the nodes that do not count as live. ChangesVoters must be true for the
// request. Other errors of the request are left to Apply.
//
// Only the leader knows which nodes are live, so it makes this check before it proposes the request.
func (s *State) CheckMajority(request *api.Request, silent []api.NodeID) *api.Error {
	if r := request.GetRemoveNode(); r != nil {
		return s.checkMetaWithout(api.NodeID(r.GetNode()), silent)
	}
	if r := request.GetMoveReplica(); r != nil {
		return s.checkMovedMajority(r, silent)
	}
	if r := request.GetReassign(); r != nil {
		return s.checkReassignedMajority(r, silent)
	}
	t, err := s.topicToAlter(request.GetAlterTopic())
	if err != nil {
		return nil
	}
	loads, factor := s.loadsFor(t, silent), factorIn(request.GetAlterTopic().GetSet())
	for _, p := range t.Partitions {
		if err := p.checkChange(silent, func(next *Partition) { next.resize(loads, factor) }); err != nil {
			return err
		}
	}
	return nil
}

// checkMetaWithout checks the voters that the meta group would have without a node. A node that is
// silent itself may always go.
func (s *State) checkMetaWithout(node api.NodeID, silent []api.NodeID) *api.Error {
	staying := slices.DeleteFunc(s.stayingNodes(), func(n *Node) bool { return n.ID == node })
	if len(staying) == 0 || len(staying) == len(s.stayingNodes()) || len(s.ReplicasOn(node)) > 0 || slices.Contains(silent, node) {
		return nil
	}
	return needMajority("the meta group", chooseVoters(staying, silent), silent)
}

func (s *State) checkMovedMajority(r *api.MoveReplicaRequest, silent []api.NodeID) *api.Error {
	p, err := s.Resolve(r.Topic, r.Partition)
	from, to := api.NodeID(r.From), api.NodeID(r.To)
	switch {
	case err != nil:
		return nil
	case from == to:
		return s.checkRenewedMajority(p, from, silent)
	}
	if to = s.target(p, from, to); s.checkMove(p, from, to) != nil {
		return nil
	}
	return p.checkChange(silent, func(next *Partition) { next.move(from, to) })
}

// checkReassignedMajority checks a reassignment. A cancellation passes whichever nodes are down.
func (s *State) checkReassignedMajority(r *api.ReassignRequest, silent []api.NodeID) *api.Error {
	p, err := s.partitionToReassign(r)
	if err != nil || r.Target == nil {
		return nil
	}
	return p.checkChange(silent, func(next *Partition) { next.reassign(r.Target) })
}

// checkRenewedMajority checks a renewal. Meta forgets the old replica at once, so a renewal
// cannot be cancelled, and must not slip past this check when a change ends just before Apply.
func (s *State) checkRenewedMajority(p *Partition, node api.NodeID, silent []api.NodeID) *api.Error {
	r, _ := p.ReplicaOn(node)
	switch err := s.checkRenew(p, node); {
	case err.GetCode() == api.Code_MOVE_IN_PROGRESS:
		return err
	case err != nil || p.outlivesRenewal(r, silent):
		return nil
	}
	return api.Errorf(api.Code_NO_LIVE_MAJORITY, "%s would have no majority without its replica on node %d, because nodes %v do not answer; start them first",
		p, node, among(nodesOf(p.wanted()), silent))
}

// checkChange tries a change on a copy of the partition. A change that brings back the present voters
// always passes, so that a move can be cancelled whichever nodes are down.
func (p *Partition) checkChange(silent []api.NodeID, change func(*Partition)) *api.Error {
	next := *p
	next.Replicas = slices.Clone(p.Replicas)
	change(&next)
	present := slices.DeleteFunc(slices.Clone(p.Replicas), func(r Replica) bool { return r.Adding })
	voters := nodesOf(next.wanted())
	if slices.Equal(voters, nodesOf(p.wanted())) || slices.Equal(voters, nodesOf(present)) {
		return nil
	}
	return needMajority(p.String(), voters, silent)
}

func needMajority(group string, voters, silent []api.NodeID) *api.Error {
	if len(voters)-len(among(voters, silent)) > len(voters)/2 {
		return nil
	}
	slices.Sort(voters)
	return api.Errorf(api.Code_NO_LIVE_MAJORITY,
		"%s would have its voters on nodes %v and no majority, because nodes %v do not answer; start them, or take them away first",
		group, voters, among(voters, silent))
}

// among returns those of the nodes that are silent.
func among(nodes, silent []api.NodeID) []api.NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(n api.NodeID) bool { return !slices.Contains(silent, n) })
}

func nodesOf(replicas []Replica) (nodes []api.NodeID) {
	for _, r := range replicas {
		nodes = append(nodes, r.Node)
	}
	return nodes
}
