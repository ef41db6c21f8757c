package effects

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

func (s *metaStep) changeReplicas(q *api.Request) {
	switch body := q.Body.(type) {
	case *api.Request_MoveReplica:
		inPartition(s, body.MoveReplica, s.move)
	case *api.Request_Reassign:
		inPartition(s, body.Reassign, s.reassign)
	case *api.Request_RecoverPartition:
		inPartition(s, body.RecoverPartition, s.recover)
	case *api.Request_EndRecovery:
		r := body.EndRecovery
		if p := s.before.PartitionOf(api.GroupID(r.Group)); p != nil && uint64(p.Recovery.Term) == r.Term {
			s.want.partitions[p.String()].recovering = false
		}
	case *api.Request_ReplicaChanged:
		s.report(body.ReplicaChanged)
	case *api.Request_ElectLeader:
		r := body.ElectLeader
		if r.Node != 0 && !s.want.takesReplicas(api.NodeID(r.Node)) {
			s.fail("node %d is to lead although it is drained or gone", r.Node)
		}
		if r.Topic.Name == "" && r.Topic.Id == 0 {
			s.want.metaLeader = api.NodeID(r.Node)
		} else {
			inPartition(s, r, s.elect)
		}
	}
}

type partitionRequest interface {
	GetTopic() *api.TopicRef
	GetPartition() int32
}

// inPartition calls change with a request's partition as it was, and as it is to be.
func inPartition[R partitionRequest](s *metaStep, r R, change func(R, *meta.Partition, *placed)) {
	if t := s.topic(r.GetTopic()); t != nil {
		p := t.Partitions[r.GetPartition()]
		change(r, p, s.want.partitions[p.String()])
	}
}

func (s *metaStep) move(r *api.MoveReplicaRequest, p *meta.Partition, want *placed) {
	from, to := api.NodeID(r.From), api.NodeID(r.To)
	if from == to {
		if want.replicas[from] == voting && (p.Changing() || len(p.Replicas) < defaultFactor) {
			s.fail("a voter of %s is renewed, although the other complete replicas may be no majority", p)
		}
		want.replicas[from] = joining
		return
	}
	for _, old := range p.Replicas {
		if to == 0 && want.replicas[from] == joining && old.Removing && !old.Adding {
			to = old.Node // removing the new replica cancels its move
		}
	}
	if to == 0 {
		t := s.want.topics[p.Topic.Name]
		regrow := t.regrow
		s.shrunk(p, len(want.nodes())-1, want.replicas[from] == voting)
		if want.replicas[from] == joining && !s.want.takesReplicas(from) && s.before.Level() >= api.ProductionLevel {
			t.regrow = regrow // a drain asks for no fewer replicas
		}
	}
	want.moveTo(without(append(want.nodes(), to), from, 0))
}

// shrunk notes that an operator has left a partition with fewer replicas, so they must not grow back.
// chosen is false if the operator has only taken an addition back.
func (s *metaStep) shrunk(p *meta.Partition, replicas int, chosen bool) {
	t := s.want.topics[p.Topic.Name]
	if t.regrow = 0; chosen {
		s.pinFactor(p.Topic.Name, replicas)
	}
	if least := t.number("min.insync.replicas"); replicas/2+1 < least {
		s.fail("%s is left with %d replicas, although min.insync.replicas is %d", p, replicas, least)
	}
}

func (s *metaStep) reassign(r *api.ReassignRequest, p *meta.Partition, want *placed) {
	had, target := want.nodes(), nodeIDs(r.Target.GetNodes())
	if want.elected = r.Target != nil; r.Target == nil {
		target = s.origins[p.Group]
		delete(s.origins, p.Group)
		s.preferAnyOf(p.String(), target)
	} else if want.preferred = target[0]; s.origins[p.Group] == nil {
		s.origins[p.Group] = had
	}
	spare := r.Spare && len(target) == 3
	if r.Target != nil {
		s.expectSpare(p.Topic.Name, int(p.Number), spare)
	}
	if r.KeepReplicationFactor && r.Target != nil && asked(target, spare) != asked(had, p.HasSpare()) {
		s.fail("%s goes from %d replicas to %d, although their number was to stay", p, len(had), len(target))
	}
	if len(target) < len(had) {
		s.shrunk(p, len(target), r.Target != nil)
	}
	want.moveTo(target)
}

// asked counts the replicas that are no spare.
func asked(nodes []api.NodeID, spare bool) int {
	if spare {
		return len(nodes) - 1
	}
	return len(nodes)
}

// preferAnyOf lets meta choose a partition's preferred leader among some nodes.
func (s *metaStep) preferAnyOf(name string, nodes []api.NodeID) {
	if got := s.got.partitions[name]; got != nil && slices.Contains(nodes, got.preferred) {
		s.want.partitions[name].preferred = got.preferred
	} else {
		s.fail("the preferred leader of %s is none of the nodes %v", name, nodes)
	}
}

func (s *metaStep) elect(r *api.ElectLeaderRequest, p *meta.Partition, want *placed) {
	id := api.NodeID(r.Node)
	if id != 0 && want.replicas[id] != voting {
		s.fail("node %d is to lead %s without a complete replica", id, p)
	}
	if !r.Spread || !want.elected {
		want.preferred, want.elected = cmp.Or(id, want.preferred), id != 0 && !r.Spread
	}
}

func (s *metaStep) recover(r *api.RecoverPartitionRequest, p *meta.Partition, want *placed) {
	if factor := s.factorOf(p.Topic); factor > 1 {
		s.want.topics[p.Topic.Name].regrow = factor
	}
	id := api.NodeID(r.Plan.Node)
	*want = placed{replicas: map[api.NodeID]role{id: voting}, preferred: id, recovering: true}
}

// report lets a change end only if its group has reported exactly the present target. Meta may ignore
// any report, because the group repeats it.
func (s *metaStep) report(r *api.ReplicaChangedRequest) {
	id := api.GroupID(r.Group)
	for _, n := range s.before.Nodes() {
		if id == api.MetaGroup && n.Removing && s.got.nodes[n.ID] == nil && !slices.Contains(slices.Concat(r.Voters, r.Learners), uint64(n.ID)) {
			delete(s.want.nodes, n.ID)
		}
	}
	p, now := s.before.PartitionOf(id), s.after.PartitionOf(id)
	if p == nil || now == nil || now.Changing() || len(r.Learners) > 0 || cmp.Or(r.Revision, p.Revision()) != p.Revision() ||
		!slices.EqualFunc(slices.Sorted(slices.Values(r.Voters)), p.Wanted(), func(a uint64, b api.ReplicaID) bool { return a == uint64(b) }) {
		return
	}
	want := s.want.partitions[p.String()]
	clear(want.replicas)
	for _, replica := range slices.Backward(p.Replicas) {
		if !replica.Removing {
			want.replicas[replica.Node], want.preferred, want.elected = voting, replica.Node, replica.Elected
		}
	}
}
