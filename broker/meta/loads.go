package meta

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/placement"
)

// replicaCount is the number of replicas on a node.
type replicaCount struct {
	// Node.Load includes the replicas that are being added, but not those being removed.
	placement.Node
	// silent: the leader has not heard from the node for a while.
	silent bool
	// draining: the node may lose replicas, but gets none.
	draining bool
	// leaders is how many of its replicas are preferred leaders.
	leaders int
	// topicLoad and topicLeaders are the same counts for the topic that is being placed.
	topicLoad, topicLeaders int
	// byTopic: the topic's counts go before the totals, as they do from api.FlowLevel on.
	byTopic bool
}

func (l *replicaCount) addLoad(replicas int) {
	l.Load += replicas
	l.topicLoad += replicas
}

func (l *replicaCount) compareLoad(other *replicaCount) int {
	if l.byTopic && l.topicLoad != other.topicLoad {
		return l.topicLoad - other.topicLoad
	}
	return l.Load - other.Load
}

func (l *replicaCount) compareLeaders(other *replicaCount) int {
	if l.byTopic && l.topicLeaders != other.topicLeaders {
		return l.topicLeaders - other.topicLeaders
	}
	return l.leaders - other.leaders
}

// loads counts the replicas and preferred leaders on every node that is not being removed,
// ascending by id. silent lists the nodes that the leader has not heard from for a while.
func (s *State) loads(silent []api.NodeID) []replicaCount {
	loads, at := s.emptyLoads(silent), make(map[api.NodeID]int)
	for i, l := range loads {
		at[l.ID] = i
	}
	for _, t := range s.topics {
		for _, p := range t.Partitions {
			for i, replica := range p.wanted() {
				l, ok := at[replica.Node]
				if !ok {
					continue
				}
				loads[l].Load++
				if i == 0 {
					loads[l].leaders++
				}
			}
		}
	}
	return loads
}

// loadsFor returns the loads by which the replicas of a topic are placed.
func (s *State) loadsFor(t *Topic, silent []api.NodeID) []replicaCount {
	loads := s.loads(silent)
	t.countIn(loads)
	return loads
}

// countIn makes the topic the one that is being placed.
func (t *Topic) countIn(loads []replicaCount) {
	replicas, leaders := make(map[api.NodeID]int), t.leaderCounts()
	for _, p := range t.Partitions {
		for _, r := range p.wanted() {
			replicas[r.Node]++
		}
	}
	for i, l := range loads {
		loads[i].topicLoad, loads[i].topicLeaders = replicas[l.ID], leaders[l.ID]
	}
}

// leaderCounts counts the topic's preferred leaders by node.
func (t *Topic) leaderCounts() map[api.NodeID]int {
	counts := make(map[api.NodeID]int)
	for _, p := range t.Partitions {
		counts[p.wanted()[0].Node]++
	}
	return counts
}

// emptyLoads is like loads, but counts nothing.
func (s *State) emptyLoads(silent []api.NodeID) (loads []replicaCount) {
	for _, n := range s.stayingNodes() {
		loads = append(loads, replicaCount{
			ID: n.ID, Rack: n.Rack, silent: slices.Contains(silent, n.ID), draining: n.Draining,
			byTopic: s.level >= api.FlowLevel,
		})
	}
	return loads
}

// place chooses n nodes for a new partition, and counts the new replicas in loads. The live node with
// the fewest preferred leaders comes first, and so becomes the preferred leader. Ties go to the lowest id.
func place(loads []replicaCount, n int) []api.NodeID {
	chosen := chooseFounders(loads, n)
	leader := slices.MinFunc(chosen, func(a, b *replicaCount) int {
		return cmp.Or(before(!a.silent, !b.silent), a.compareLeaders(b), cmp.Compare(a.ID, b.ID))
	})
	moveToFront(chosen, slices.Index(chosen, leader))
	leader.leaders++
	leader.topicLeaders++
	nodes := make([]api.NodeID, 0, n)
	for _, l := range chosen {
		l.addLoad(1)
		nodes = append(nodes, l.ID)
	}
	return nodes
}

// chooseFounders chooses n nodes by rack, then live before silent, then by load. So a partition that
// is created while a rack is away is spread well when the rack returns. But a live majority counts
// more than racks.
func chooseFounders(loads []replicaCount, n int) (chosen []*replicaCount) {
	var members placement.Group
	maySilent := (n - 1) / 2
	order := func(a, b *replicaCount) int {
		live := before(!a.silent, !b.silent)
		if live != 0 && maySilent <= 0 {
			return live
		}
		return cmp.Or(members.Sharing(&a.Node)-members.Sharing(&b.Node), live, a.compareLoad(b))
	}
	for range n {
		var best *replicaCount
		for i := range loads {
			if l := &loads[i]; !l.draining && (best == nil || order(l, best) < 0) && !slices.Contains(chosen, l) {
				best = l
			}
		}
		if best.silent {
			maySilent--
		}
		chosen, members = append(chosen, best), append(members, &best.Node)
	}
	return chosen
}
