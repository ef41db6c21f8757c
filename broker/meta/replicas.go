package meta

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// maxListed limits the replicas of a partition, including those that are being removed.
const maxListed = 2 * MaxReplicas

// moveReplica adds a replica, removes one, or replaces one by another. While another change of the
// partition's replicas is under way, it accepts only what amends or cancels that change: a new
// replica may go before it has caught up, and one that is being removed may stay.
func (s *State) moveReplica(r *api.MoveReplicaRequest) *api.Response {
	p, err := s.Resolve(r.Topic, r.Partition)
	if err != nil {
		return &api.Response{Error: err}
	}
	from, to := api.NodeID(r.From), api.NodeID(r.To)
	if from == to {
		if err := s.checkRenew(p, from); err != nil && !p.waitsFor(from, api.ReplicaID(r.LostReplica)) {
			return &api.Response{Error: err}
		}
		p.renew(from)
		return api.NewResponse(&api.MoveReplicaResponse{})
	}
	to = s.target(p, from, to)
	if err := s.checkMove(p, from, to); err != nil {
		return &api.Response{Error: err}
	}
	if to == 0 && !p.isIncomplete(from) && p.Topic.Name == api.GroupsTopic && s.level >= api.ReplicaChangesLevel {
		// An operator wants fewer replicas. Without the config, growGroups would add them again.
		p.Topic.configs.setTo(ReplicationFactor, int64(len(p.wanted())-1))
	}
	s.noteOperatorMove(p)
	if to == 0 && !s.isPostponed(p, from) {
		p.Topic.Regrow = 0 // or the replica would come back
	}
	p.move(from, to)
	return api.NewResponse(&api.MoveReplicaResponse{})
}

// isPostponed reports whether the removal of a replica says nothing about how many the topic should have. A drain
// or a replacement removes a new replica if no other node can take it, and Topic.Regrow adds it again once one can.
func (s *State) isPostponed(p *Partition, node api.NodeID) bool {
	return s.level >= api.ProductionLevel && p.isIncomplete(node) && !s.Node(node).isEligible()
}

// target returns the node that gets the replica which the node from gives up. Usually that is to. But
// if a request only removes the new replica of a move, then the move is cancelled: the old one stays.
func (s *State) target(p *Partition, from, to api.NodeID) api.NodeID {
	if to != 0 || !p.isIncomplete(from) || s.level < api.ReplicaChangesLevel {
		return to
	}
	for _, r := range p.Replicas {
		if r.Removing && !r.Adding {
			return r.Node
		}
	}
	return 0
}

func (p *Partition) move(from, to api.NodeID) {
	at := len(p.Replicas)
	if i := p.replicaIndex(from); i >= 0 {
		p.Replicas[i].Removing = true
		// The new replica takes the old one's place in the order of preference.
		at = i + 1
	}
	if to == 0 {
		return
	}
	p.lastReplica++
	if i := p.replicaIndex(to); i >= 0 {
		// The replica keeps its id and its log. It counts as being added, because the group may have
		// removed it already. The id that stays unused makes a new Revision.
		p.Replicas[i].Adding, p.Replicas[i].Removing = true, false
		return
	}
	p.Replicas = slices.Insert(p.Replicas, at, Replica{Node: to, ID: p.lastReplica, Adding: true})
}

// Revision grows whenever the partition wants a replica that it did not want just before. Within one
// revision the wanted replicas only become fewer. So a revision and a set of replicas together name
// one state of the partition, even if a cancelled move brings the same set back.
func (p *Partition) Revision() uint64 { return uint64(p.lastReplica) }

// renew replaces a replica that has lost its log by a new one on the same node. The new replica
// gets a new id, so it is not bound by the votes and acknowledgements of the old one. The old
// replica leaves the configuration when the new one has caught up.
func (p *Partition) renew(node api.NodeID) {
	p.lastReplica++
	r := &p.Replicas[p.replicaIndex(node)]
	*r = Replica{Node: node, ID: p.lastReplica, Adding: true, Elected: r.Elected, former: r.former}
}

// minRenewable is the least number of replicas with which a partition can lose one log and still
// have a majority.
const minRenewable = 3

// checkRenew refuses to renew a replica (replace it by an empty one on the same node) while another
// replica of the partition is being added or removed. Otherwise two of three replicas could be
// empty, and these two would be a majority.
func (s *State) checkRenew(p *Partition, node api.NodeID) *api.Error {
	if err := s.checkFrom(p, node); err != nil {
		return err
	}
	r, _ := p.ReplicaOn(node)
	switch {
	case r.Removing || p.Changing() && !r.Adding:
	case len(p.wanted()) < minRenewable:
		return api.Errorf(api.Code_INVALID_REPLICATION_FACTOR,
			"%s has %d replicas, and without the one on node %d there is no majority that could let another in", p, len(p.wanted()), node)
	case p.outlivesRenewal(r, nil):
		return nil
	}
	return api.Errorf(api.Code_MOVE_IN_PROGRESS, "the replicas of %s are changing already; wait", p)
}

// waitsFor reports whether the change under way waits for a replica that cannot open its log. Its
// renewal must not wait for that change in turn. It takes nothing away, because the replica cannot vote.
func (p *Partition) waitsFor(node api.NodeID, lost api.ReplicaID) bool {
	r, _ := p.ReplicaOn(node)
	return p.isIncomplete(node) && r.ID == lost && len(p.wanted()) >= minRenewable
}

// outlivesRenewal reports whether the group keeps a majority of complete replicas on live nodes if a
// replica is discarded, whichever step a change under way has reached.
//
// The newest replica can vote only among the wanted ones. An older one may be a voter of any earlier
// step, beside replicas that were discarded before. Each of those has left a listed successor.
func (p *Partition) outlivesRenewal(r Replica, silent []api.NodeID) bool {
	voters := len(p.Replicas)
	if r.ID == p.lastReplica {
		voters = len(p.wanted())
	}
	staying := slices.DeleteFunc(p.wanted(), func(other Replica) bool {
		return other.Adding || other.ID == r.ID || slices.Contains(silent, other.Node)
	})
	return len(staying) > voters/2
}

func (s *State) checkMove(p *Partition, from, to api.NodeID) *api.Error {
	if from != 0 {
		if err := s.checkFrom(p, from); err != nil {
			return err
		}
	}
	if to != 0 {
		if err := s.checkTo(p, to); err != nil {
			return err
		}
	}
	if p.Changing() && !s.amends(p, from, to) {
		return api.Errorf(api.Code_MOVE_IN_PROGRESS,
			"the replicas of %s are changing already; wait, or move the new replica back or to another node", p)
	}
	wanted := len(p.wanted())
	switch {
	case to == 0 && wanted == 1:
		return api.Errorf(api.Code_INVALID_REPLICATION_FACTOR,
			"node %d holds the last replica of %s; add another first, or delete the topic", from, p)
	case to == 0:
		return s.checkInSync(&p.Topic.configs, wanted, wanted-1)
	case from == 0 && wanted == MaxReplicas:
		return api.Errorf(api.Code_INVALID_REPLICATION_FACTOR,
			"%s has %d replicas, which is the most; remove one first", p, wanted)
	}
	return nil
}

func (s *State) checkFrom(p *Partition, from api.NodeID) *api.Error {
	if s.Node(from) == nil {
		return unknownNode(uint64(from))
	}
	if p.replicaIndex(from) < 0 {
		return api.Errorf(api.Code_NODE_IS_REPLICA, "node %d holds no replica of %s to give up; see topic describe", from, p)
	}
	return nil
}

func (s *State) checkTo(p *Partition, to api.NodeID) *api.Error {
	n := s.Node(to)
	switch {
	case n == nil:
		return unknownNode(uint64(to))
	case p.replicaIndex(to) >= 0 && !s.mayStay(p, to):
		return api.Errorf(api.Code_NODE_IS_REPLICA, "node %d holds a replica of %s already; name another node", to, p)
	case n.Removing:
		return api.Errorf(api.Code_INVALID_REQUEST, "node %d is being removed; name another node", to)
	case n.Draining && !s.mayStay(p, to):
		return isDrained(api.Code_INVALID_REQUEST, to)
	}
	return nil
}

// amends reports whether a move alters or cancels the change that is under way.
func (s *State) amends(p *Partition, from, to api.NodeID) bool {
	switch {
	case s.mayStay(p, to):
		r, _ := p.ReplicaOn(from)
		return !r.Removing
	case to == 0:
		return p.isIncomplete(from) && s.level >= api.ReplicaChangesLevel
	}
	return p.isIncomplete(from) && len(p.Replicas) < maxListed
}

// mayStay reports whether the replica on a node is being removed, and its removal can be cancelled.
func (s *State) mayStay(p *Partition, node api.NodeID) bool {
	r, _ := p.ReplicaOn(node)
	return r.Removing && s.level >= api.ReplicaChangesLevel
}

// isIncomplete reports whether the replica on a node is still being added.
func (p *Partition) isIncomplete(node api.NodeID) bool {
	r, ok := p.ReplicaOn(node)
	return ok && r.Adding && !r.Removing
}

// wanted gives the replicas that are to stay, in their order. There is always at least one.
func (p *Partition) wanted() []Replica {
	var wanted []Replica
	for _, r := range p.Replicas {
		if !r.Removing {
			wanted = append(wanted, r)
		}
	}
	return wanted
}

// replicaChanged handles the report of a raft group's committed configuration, which must not be
// joint. A late report changes nothing.
func (s *State) replicaChanged(r *api.ReplicaChangedRequest) *api.Response {
	done := api.NewResponse(&api.ReplicaChangedResponse{})
	if api.GroupID(r.Group) == api.MetaGroup {
		s.metaChanged(r)
		return done
	}
	p := s.PartitionOf(api.GroupID(r.Group))
	if p == nil {
		return refuse(api.Code_UNKNOWN_TOPIC_OR_PARTITION, "there is no group %d, or no longer; its topic was deleted", r.Group)
	}
	p.dropRemoved(r)
	return done
}

// dropRemoved completes a move once the raft group reports exactly the wanted voters: it drops the
// replicas marked Removing, and clears Adding. It ignores stale reports, because an old
// configuration may happen to equal the wanted one.
//
// Below api.ReplicaChangesLevel a report has no revision, and its index tells whether it is stale.
// That is not enough if moves can be cancelled: the group may not have changed at all.
func (p *Partition) dropRemoved(r *api.ReplicaChangedRequest) {
	if r.Revision != p.Revision() && (r.Revision != 0 || api.Index(r.Index) <= p.changed) {
		return
	}
	p.changed = max(p.changed, api.Index(r.Index))
	var voters []api.ReplicaID
	for _, v := range r.Voters {
		voters = append(voters, api.ReplicaID(v))
	}
	slices.Sort(voters)
	if len(r.Learners) > 0 || !slices.Equal(voters, p.Wanted()) {
		return
	}
	p.Replicas = p.wanted()
	for i := range p.Replicas {
		p.Replicas[i].Adding, p.Replicas[i].former = false, false
	}
}

// electLeader makes a node the preferred leader of a partition or, without a topic, of the meta
// group. Node 0 cancels a user's earlier choice: the partition keeps its preferred leader for now,
// but automatic leader balancing may change it (see Uneven).
func (s *State) electLeader(r *api.ElectLeaderRequest) *api.Response {
	node := api.NodeID(r.Node)
	n := s.Node(node)
	if n == nil && node != 0 {
		return &api.Response{Error: unknownNode(r.Node)}
	}
	if n != nil && n.Draining {
		return &api.Response{Error: isDrained(api.Code_INVALID_REQUEST, node)}
	}
	if s.demotions.Has(node) && !r.Spread {
		return refuse(api.Code_INVALID_REQUEST, "node %d is demoted; name another node, or run 'reprise cluster demote --node %[1]d --undo'", node)
	}
	done := api.NewResponse(&api.ElectLeaderResponse{})
	if isMeta(r.Topic) {
		if n != nil && (!n.Voter || n.Removing) {
			return refuse(api.Code_NODE_IS_REPLICA, "node %d has no vote in the meta group; name a node that has", n.ID)
		}
		s.preferred = node
		return done
	}
	p, err := s.Resolve(r.Topic, r.Partition)
	if err != nil {
		return &api.Response{Error: err}
	}
	// Spread marks a request from automatic leader balancing, which must not override a leader that
	// a user has chosen.
	if r.Spread && p.Replicas[0].Elected {
		return refuse(api.Code_INVALID_REQUEST, "node %d was elected leader of %s; elect another, or node 0 for nobody", p.Replicas[0].Node, p)
	}
	if node != 0 {
		replica, ok := p.ReplicaOn(node)
		if !ok || replica.Adding || replica.Removing {
			return refuse(api.Code_NODE_IS_REPLICA, "node %d holds no complete replica of %s; name a node that does", node, p)
		}
	}
	p.elect(node, !r.Spread)
	return done
}

// elect makes the replica on a node the preferred leader, by moving it to the front of p.Replicas.
// elected means that a user chose it, so automatic balancing must leave it there. With node 0,
// elect only clears the Elected flag.
func (p *Partition) elect(node api.NodeID, elected bool) {
	p.Replicas[0].Elected = false
	if node != 0 {
		moveToFront(p.Replicas, p.replicaIndex(node))
		p.Replicas[0].Elected = elected
	}
}
