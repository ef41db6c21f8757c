package effects

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// The rules of this file are those of docs/guides/placement.md. They do not repeat meta's choice of nodes. They
// ask whether an exchange of one node would have been better.

// ErrDrained is wrapped by the error of a command that puts a replica on a node that is drained or being removed.
var ErrDrained = errors.New("the node is drained, or is being removed")

// checkDrained judges every command, whoever has chosen the nodes.
func (s *metaStep) checkDrained() {
	for _, n := range s.before.Nodes() {
		if s.want.takesReplicas(n.ID) {
			continue
		}
		for _, p := range s.after.ReplicasOn(n.ID) {
			if !slices.ContainsFunc(s.before.ReplicasOn(n.ID), func(old *meta.Partition) bool { return old.Group == p.Group }) {
				s.fail("%s gets a replica on node %d, but %w", p, n.ID, ErrDrained)
			}
		}
	}
}

// shape is the number of replicas of a new partition, and whether one of them is a spare.
type shape struct {
	factor int
	spare  bool
}

func (s *metaStep) expectSpare(topic string, n int, want bool) {
	if t := s.after.TopicByName(topic); t != nil && n < len(t.Partitions) && t.Partitions[n].HasSpare() != want {
		s.fail("%s/%d has a spare replica: %t, but by the commands: %t", topic, n, !want, want)
	}
}

func (s *metaStep) addPartitions(topic string, count int, each shape, assigned []*api.Assignment) {
	held := make(map[api.NodeID]int)
	for number := range count {
		for _, id := range s.got.partitions[fmt.Sprint(topic, "/", number-1)].nodes() {
			held[id]++
		}
		name := fmt.Sprint(topic, "/", number)
		if s.want.partitions[name] != nil {
			continue
		}
		want, nodes := &placed{replicas: make(map[api.NodeID]role)}, s.got.partitions[name].nodes()
		if s.want.partitions[name] = want; len(assigned) > 0 {
			named := nodeIDs(assigned[0].Nodes)
			s.checkAdded(name, named, nodes)
			nodes, assigned = append(named, without(nodes, named...)...), assigned[1:]
			want.preferred, want.elected = nodes[0], true
		} else {
			s.checkAdded(name, nil, nodes)
			s.checkShare(name, nodes, held)
			s.preferAnyOf(name, nodes)
		}
		if s.expectSpare(topic, number, each.spare); len(nodes) != each.factor {
			s.fail("%s begins with %d replicas instead of %d", name, len(nodes), each.factor)
		}
		for _, id := range nodes {
			want.replicas[id] = voting
		}
	}
}

func (s *metaStep) resize(p *meta.Partition, factor int) {
	want := s.want.partitions[p.String()]
	had, has := want.nodes(), s.got.partitions[p.String()].nodes()
	// Only an operator who names a drained node may take back the removal of its replica.
	for _, id := range without(without(has, had...), s.want.takers()...) {
		s.fail("%s is to have %d replicas, and gets one on node %d, but %w", p, factor, id, ErrDrained)
	}
	switch {
	case len(has) != factor || len(without(had, has...)) > 0 && len(without(has, had...)) > 0:
		s.fail("%s goes from nodes %v to %v, to have %d replicas", p, had, has, factor)
	case !p.Changing(): // otherwise meta first takes back what is under way
		s.checkAdded(p.String(), had, has)
		s.checkRemoved(p.String(), had, has)
	}
	want.moveTo(has)
}

func (s *metaStep) checkAdded(name string, had, has []api.NodeID) {
	// A new partition may have a minority of silent nodes, so that it is spread well when they return.
	maySilent := len(without(has, s.silent...)) - len(has)/2 - 1
	if had != nil {
		maySilent = -1
	}
	for _, chosen := range without(has, had...) {
		for _, other := range without(s.want.takers(), has...) {
			rest, live := without(has, chosen), !slices.Contains(s.silent, other)
			if live && maySilent < 0 && slices.Contains(s.silent, chosen) {
				s.fail("%s gets a replica on the silent node %d, although node %d is live", name, chosen, other)
			}
			if (live || maySilent > 0) && s.want.neighbours(other, rest) < s.want.neighbours(chosen, rest) {
				s.fail("%s is put on nodes %v, although node %d in place of %d would spread it better over the racks", name, has, other, chosen)
			}
		}
	}
}

// checkShare judges the nodes of a new partition. held counts the replicas of the topic's earlier ones.
func (s *metaStep) checkShare(name string, has []api.NodeID, held map[api.NodeID]int) {
	if s.before.Level() < api.FlowLevel {
		return
	}
	for _, chosen := range has {
		for _, other := range without(without(s.want.takers(), has...), s.silent...) {
			if s.want.nodes[other].rack == s.want.nodes[chosen].rack && held[other] < held[chosen] {
				s.fail("%s gets a replica on node %d, although node %d has fewer of that topic", name, chosen, other)
			}
		}
	}
}

func (s *metaStep) checkRemoved(name string, had, has []api.NodeID) {
	healthy := func(id api.NodeID) bool { return s.want.takesReplicas(id) && !slices.Contains(s.silent, id) }
	for _, removed := range without(had, has...) {
		for _, kept := range has {
			if rest := without(has, kept); healthy(removed) && (!healthy(kept) || s.want.neighbours(removed, rest) < s.want.neighbours(kept, rest)) {
				s.fail("%s loses its replica on node %d, although node %d is silent, drained or in a fuller rack", name, removed, kept)
			}
		}
	}
}

// grow judges a command that nobody has asked for. It may give back the replicas that a recovery has
// removed, and give the consumer groups more replicas or more racks.
func (s *metaStep) grow() {
	live := len(without(s.want.takers(), s.silent...))
	for _, t := range s.before.Topics() {
		want, regrown := s.want.topics[t.Name], true
		for _, p := range t.Partitions {
			had, has := s.want.partitions[p.String()].nodes(), s.got.partitions[p.String()].nodes()
			switch {
			case len(has) > len(had) && len(had) < t.Regrow:
				s.resize(p, min(t.Regrow, live))
			case t.Name != api.GroupsTopic:
			case len(has) > len(had) && want.number(factorConfig) == 0:
				s.resize(p, defaultFactor)
			case len(has) == len(had) && !p.Changing() && s.crowding(has) < s.crowding(had):
				s.want.partitions[p.String()].moveTo(has)
			}
			copies := slices.ContainsFunc(has, func(id api.NodeID) bool { return s.got.partitions[p.String()].replicas[id] == joining })
			regrown = regrown && len(has) >= t.Regrow && !(copies && s.before.Level() >= api.ProductionLevel)
		}
		if got := s.got.topics[t.Name]; regrown && got != nil && got.regrow == 0 {
			want.regrow = 0
		}
	}
}

func (s *metaStep) crowding(nodes []api.NodeID) (sum int) {
	for _, id := range nodes {
		sum += s.want.neighbours(id, nodes)
	}
	return sum
}

// checkMetaVoters judges the voters that the meta group wants once all nodes are live.
func (s *metaStep) checkMetaVoters() {
	replicas, learners := s.after.MetaConfig()
	voters, takers, racks := nodeIDs(replicas), s.got.takers(), 0
	most := min(5, (len(voters)+len(learners)-1)|1)
	if len(takers) < most {
		return // drained nodes keep their votes
	}
	for i, id := range takers {
		if s.got.neighbours(id, takers[:i]) == 0 {
			racks++
		}
	}
	survives := !slices.ContainsFunc(voters, func(id api.NodeID) bool { return 2*(s.got.neighbours(id, voters)+1) >= len(voters) })
	if len(without(voters, takers...)) > 0 || racks >= 3 && !survives || len(voters) != most && (len(voters) != 3 || racks == len(takers)) {
		s.fail("the meta group wants the voters %v, of the undrained nodes %v in %d racks", voters, takers, racks)
	}
}
