package meta

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/placement"
)

// Node is a member of the cluster.
type Node struct {
	ID      api.NodeID
	Address string
	// Voter: the node is a voter in the meta group, as last reported.
	Voter bool
	// Removing: the node is to leave the cluster. It gets no replica. It is dropped from the list
	// when the meta group's configuration no longer contains it.
	Removing bool
	// Draining: an operator empties the node, or has emptied it. It gets no new replica, vote in the meta
	// group or preferred leadership.
	Draining bool
	// ReplacedBy is the member that takes the place of this draining node, or 0. It is 0 below api.ProductionLevel.
	ReplacedBy api.NodeID
	// Revision grows with each change of the node's address. It is 0 if the node has never sent a
	// revision.
	Revision uint64
	// Rack names the nodes that may fail together, "" for none. It is "" below api.OperationsLevel.
	Rack string
	// attractsGroups: spreadGroups may give the node replicas. That is so if it got its rack after an
	// operator last moved a replica of the consumer groups.
	attractsGroups bool
	token          string
	// settings has the node's own values.
	settings settings
}

// MetaReplica returns the raft id of the node's replica of the meta group. It equals the node's id,
// because a node never gets a second replica of the meta group.
func (n *Node) MetaReplica() api.ReplicaID { return api.ReplicaID(n.ID) }

func (s *State) addNode(token []byte, address string) *Node {
	s.lastNode++
	n := &Node{ID: s.lastNode, Address: address, token: string(token)}
	s.nodes = append(s.nodes, n)
	return n
}

// join gives a node its identity. A node with a known token gets the same identity again, because
// the first answer may have been lost.
func (s *State) join(r *api.JoinRequest) *api.Response {
	n := s.NodeByToken(r.Token)
	switch {
	case s.cluster == "":
		return refuse(api.Code_NOT_READY, "the cluster has not been founded; join later")
	case api.Level(r.Level) < s.level:
		return refuse(api.Code_NOT_READY, "the cluster's level was raised to %d while a node that knows level %d asked to join; join again", s.level, r.Level)
	case n != nil:
		n.Address = r.Address
	case len(s.nodes) >= MaxNodes:
		return refuse(api.Code_INVALID_REQUEST, "the cluster has %d nodes, which is the most; remove one first", len(s.nodes))
	default:
		n = s.addNode(r.Token, r.Address)
		n.setRack(r.Rack)
	}
	return api.NewResponse(&api.JoinResponse{
		ClusterId: s.cluster, NodeId: uint64(n.ID), MetaReplica: uint64(n.MetaReplica())})
}

func (s *State) updateNode(r *api.UpdateNodeRequest) *api.Response {
	n := s.Node(api.NodeID(r.NodeId))
	if n == nil || n.token != string(r.Token) {
		return refuse(api.Code_UNKNOWN_NODE,
			"node %d with this token is not in the cluster, or no longer; move its data folder aside, and join it again", r.NodeId)
	}
	if r.Revision > n.Revision && r.Address != n.Address {
		n.keepPlace()
	}
	if r.Revision == 0 || r.Revision > n.Revision {
		n.Address, n.Revision = r.Address, max(n.Revision, r.Revision)
	}
	if r.Revision == n.Revision {
		n.setRack(r.Rack)
	}
	return api.NewResponse(&api.UpdateNodeResponse{})
}

// removeNode marks a node for removal. A repeated request changes nothing.
func (s *State) removeNode(r *api.RemoveNodeRequest) *api.Response {
	n := s.Node(api.NodeID(r.Node))
	if n == nil {
		return &api.Response{Error: unknownNode(r.Node)}
	}
	if held := s.ReplicasOn(n.ID); len(held) > 0 {
		return refuse(api.Code_NODE_HAS_REPLICAS,
			"node %d still holds replicas of %s; move them to other nodes first", n.ID, names(held))
	}
	if !slices.ContainsFunc(s.stayingNodes(), func(other *Node) bool { return other != n }) {
		return refuse(api.Code_LAST_NODE, "node %d is the last one; join another first", n.ID)
	}
	if s.isLastEligible(n) {
		return lastEligible(n)
	}
	if !n.Removing {
		n.Removing = true
		s.noteRemoval(n)
	}
	if s.preferred == n.ID {
		s.preferred = 0
	}
	return api.NewResponse(&api.RemoveNodeResponse{})
}

// metaChanged handles a report of the meta group's committed raft configuration. It updates the
// nodes' Voter flags, and drops the nodes marked Removing that are not in the configuration.
//
// Unlike Partition.dropRemoved, it also accepts a repeat of the last report. This is needed to drop
// a node that raft never added, because removing it changes no configuration. It is safe because
// the meta group's reports and configuration changes are ordered in one log.
func (s *State) metaChanged(r *api.ReplicaChangedRequest) {
	if api.Index(r.Index) < s.changed {
		return
	}
	s.changed = api.Index(r.Index)
	for _, n := range s.nodes {
		n.Voter = slices.Contains(r.Voters, uint64(n.MetaReplica()))
	}
	s.nodes = slices.DeleteFunc(s.nodes, func(n *Node) bool {
		return n.Removing && !n.Voter && !slices.Contains(r.Learners, uint64(n.MetaReplica()))
	})
	s.demotions = slices.DeleteFunc(s.demotions, func(id api.NodeID) bool { return s.Node(id) == nil })
	s.forgetRemovedSuccessors()
}

// MetaConfig returns the configuration that the meta group should have if all nodes are live.
func (s *State) MetaConfig() (voters, learners []api.ReplicaID) { return s.LiveMetaConfig(nil) }

// LiveMetaConfig returns the configuration that the meta group should have while some nodes are
// silent, with both lists ascending. Nodes that are being removed are left out. Those that
// chooseVoters does not choose are learners.
func (s *State) LiveMetaConfig(silent []api.NodeID) (voters, learners []api.ReplicaID) {
	staying := s.stayingNodes()
	chosen := chooseVoters(staying, silent)
	for _, n := range staying {
		if slices.Contains(chosen, n.ID) {
			voters = append(voters, n.MetaReplica())
		} else {
			learners = append(learners, n.MetaReplica())
		}
	}
	return voters, learners
}

// chooseVoters chooses the voters of the meta group. It aims at an odd number, at most MaxMetaVoters.
// The present voters come first, so that a node's restart changes nothing. If they are too many, the
// live ones stay. If they are too few, live nodes are added, but never to reach an even number. Ties
// go to the lowest id. If no node is a voter or live, all count as live, and the group waits for them.
//
// Racks come before these preferences: a live node replaces a voter if that spreads the voters better.
// If three voters survive the loss of a rack and five do not, as with racks of 3, 1 and 1 nodes, there
// are three. But the group does not shrink to three of which one is silent.
func chooseVoters(nodes []*Node, silent []api.NodeID) (voters []api.NodeID) {
	live := func(n *Node) bool { return !slices.Contains(silent, n.ID) }
	able := slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return !n.Voter && (!live(n) || n.Draining) })
	if len(able) == 0 {
		able = slices.Clone(nodes)
	}
	slices.SortFunc(able, func(a, b *Node) int {
		return cmp.Or(before(a.Voter, b.Voter), before(live(a), live(b)), cmp.Compare(a.ID, b.ID))
	})
	present := 0
	for _, n := range able {
		if n.Voter {
			present++
		}
	}
	size := min(MaxMetaVoters, (len(nodes)-1)|1, len(able))
	if size%2 == 0 && size > present {
		size--
	}
	var candidates []*placement.Node
	for _, n := range withoutDraining(able, size, silent) {
		candidates = append(candidates, &placement.Node{ID: n.ID, Rack: n.Rack})
	}
	chosen := placement.Choose(candidates, size)
	for _, n := range chosen {
		voters = append(voters, n.ID)
	}
	const few = 3
	if size > few && !chosen.Survives() && chosen[:few].Survives() && (present <= few || len(among(voters[:few], silent)) == 0) {
		return voters[:few]
	}
	return voters
}

// stayingNodes returns the nodes that are not being removed, ascending by id. There is always at
// least one in a founded cluster.
func (s *State) stayingNodes() []*Node {
	var live []*Node
	for _, n := range s.nodes {
		if !n.Removing {
			live = append(live, n)
		}
	}
	return live
}
