package meta

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
)

// factorOf returns the number of replicas that new partitions of a topic get. Unless an operator has
// set it, it is the number that most partitions have, and of two such numbers the higher one.
func (s *State) factorOf(t *Topic) int {
	switch {
	case t.configs.set[ReplicationFactor]:
		return int(t.configs.values[ReplicationFactor])
	case t.Regrow > 0:
		return t.Regrow
	case s.level < api.ReplicaChangesLevel:
		return len(t.Partitions[0].wanted())
	}
	var partitionsWith [MaxReplicas + 1]int
	for _, p := range t.Partitions {
		partitionsWith[len(p.wanted())]++
	}
	factor := 0
	for replicas, partitions := range partitionsWith {
		if partitions >= partitionsWith[factor] {
			factor = replicas
		}
	}
	return factor
}

// ExpectedReplicas returns how many replicas the partition should have: those assigned to it, or more
// if its topic's replication.factor or Regrow is higher.
func (p *Partition) ExpectedReplicas() int {
	if k := &p.Topic.configs; k.set[ReplicationFactor] {
		return max(len(p.wanted()), int(k.values[ReplicationFactor]))
	}
	return len(p.wanted()) + p.LostReplicas()
}

// factorIn returns the replication factor that a list of configs sets, or 0.
func factorIn(list []*api.TopicConfig) int {
	var k configs
	k.put(list)
	return int(k.values[ReplicationFactor])
}

// checkFactor refuses a replication factor that the partitions of a topic cannot get now.
func (s *State) checkFactor(t *Topic, factor int) *api.Error {
	eligible := len(s.eligibleNodes())
	for _, p := range t.Partitions {
		if factor > eligible+s.drainingReplicas(p) {
			return s.tooFewNodes(factor)
		}
		if !p.hasPlaceFor(factor) {
			return api.Errorf(api.Code_MOVE_IN_PROGRESS, "%s has too many replicas that are being removed; wait", p)
		}
	}
	return nil
}

func (s *State) tooFewNodes(replicas int) *api.Error {
	nodes := len(s.eligibleNodes())
	if nodes < len(s.stayingNodes()) {
		return api.Errorf(api.Code_INVALID_REPLICATION_FACTOR,
			"%d replicas need as many nodes, and there are %d that are not drained; ask for fewer, join more nodes, or undo a drain", replicas, nodes)
	}
	return api.Errorf(api.Code_INVALID_REPLICATION_FACTOR,
		"%d replicas need as many nodes, and there are %d; ask for fewer, or join more nodes", replicas, nodes)
}

// hasPlaceFor reports whether the partition can list this many replicas beside those being removed.
func (p *Partition) hasPlaceFor(factor int) bool {
	return len(p.Replicas)-len(p.wanted())+factor <= maxListed
}

// resize adds or removes replicas until the partition is to have the given number. It keeps the
// counts in loads up to date, which must list that many nodes.
//
// It first takes back what is under way. So setting the former number again cancels the change.
// Liveness counts more than racks, because a change waits for each new replica.
func (p *Partition) resize(loads []replicaCount, factor int) {
	for len(p.wanted()) < factor {
		l := p.choose(loads, false, func(a, b candidate) int {
			return cmp.Or(before(!a.silent, !b.silent), before(a.replica.Removing, b.replica.Removing),
				cmp.Compare(a.sharing, b.sharing), a.compareLoad(b.replicaCount))
		})
		l.addLoad(1)
		p.move(0, l.ID)
	}
	for len(p.wanted()) > factor {
		leader := p.wanted()[0].Node
		l := p.choose(loads, true, func(a, b candidate) int {
			return cmp.Or(before(a.replica.Adding, b.replica.Adding), before(a.silent, b.silent), before(a.draining, b.draining),
				cmp.Compare(b.sharing, a.sharing), before(a.ID != leader, b.ID != leader), b.compareLoad(a.replicaCount))
		})
		l.addLoad(-1)
		p.move(l.ID, 0)
	}
}

// candidate is a node that could get or lose a replica of a partition.
type candidate struct {
	*replicaCount
	// replica is zero if the partition lists none on the node.
	replica Replica
	// sharing counts the other wanted replicas in the node's rack.
	sharing int
}

// choose returns the first node by an order, among those that have a wanted replica, or among those
// that may get one. Ties go to the lowest id.
func (p *Partition) choose(loads []replicaCount, wanted bool, order func(a, b candidate) int) *replicaCount {
	var candidates []candidate
	members := p.members(loads)
	for i := range loads {
		if r, listed := p.ReplicaOn(loads[i].ID); (listed && !r.Removing) == wanted && (wanted || !loads[i].draining) {
			candidates = append(candidates, candidate{&loads[i], r, members.Sharing(&loads[i].Node)})
		}
	}
	return slices.MinFunc(candidates, order).replicaCount
}

// before orders true before false.
func before(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// GroupsCanGrow reports whether the topic of the consumer groups should get more replicas or more racks,
// or any topic the replicas of its Regrow.
func (s *State) GroupsCanGrow(silent []api.NodeID) bool {
	return s.groupsLackReplicas(silent) || s.groupsCanSpread(silent) || s.canRegrow(silent)
}

// groupsLackReplicas reports whether the topic of the consumer groups should get more replicas. That topic
// is created on demand, perhaps while the cluster has one node. It grows to the default replication
// factor once enough nodes are live, unless an operator has set its number of replicas.
func (s *State) groupsLackReplicas(silent []api.NodeID) bool {
	t := s.byName[api.GroupsTopic]
	if t == nil || t.configs.set[ReplicationFactor] || s.level < api.ReplicaChangesLevel {
		return false
	}
	if !slices.ContainsFunc(t.Partitions, (*Partition).isBelowDefault) {
		return false
	}
	return s.liveNodes(silent) >= DefaultReplicas
}

// liveNodes counts the nodes that can take a replica now.
func (s *State) liveNodes(silent []api.NodeID) int {
	return len(withoutSilent(s.eligibleNodes(), silent))
}

func (p *Partition) isBelowDefault() bool {
	return len(p.wanted()) < DefaultReplicas && p.hasPlaceFor(DefaultReplicas)
}

// EncodeGrowGroups encodes the command that gives the topic of the consumer groups more replicas or
// racks, if GroupsCanGrow still holds when the command is applied.
func EncodeGrowGroups(tag Tag, now api.Milliseconds, silent []api.NodeID) []byte {
	return appendSilent(command.Append(nil, command.Head{Kind: kindGrowGroups, Tag: tag, Now: now}), silent)
}

func (s *State) growGroups(silent []api.NodeID) *api.Response {
	if s.canRegrow(silent) {
		s.regrow(silent)
		return &api.Response{}
	}
	if !s.GroupsCanGrow(silent) {
		return refuse(api.Code_NOT_READY, "the cluster has changed since topic %s was to grow", api.GroupsTopic)
	}
	t := s.byName[api.GroupsTopic]
	loads, lacks := s.loadsFor(t, silent), s.groupsLackReplicas(silent)
	for _, p := range t.Partitions {
		if lacks && p.isBelowDefault() {
			p.resize(loads, DefaultReplicas)
		}
	}
	s.spreadGroups(loads)
	return &api.Response{}
}
