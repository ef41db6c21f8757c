package meta

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// In Kafka, two replicas survive the loss of a node. A raft group needs three for that. So a partition
// for which a Kafka client asks two gets a third, the spare. All three are ordinary voters. Meta only
// remembers that two were asked for, because the gateway lists no more than that.

// Pair is the number of replicas to which a spare is added.
const Pair = 2

// HasSpare reports whether the partition has three replicas although two were asked for.
func (p *Partition) HasSpare() bool { return p.spare && len(p.wanted()) == Pair+1 }

// WantsSpare reports whether the partition has a spare, or gets it when there is a node for it.
func (p *Partition) WantsSpare() bool { return p.HasSpare() || p.spare && p.Topic.Regrow == Pair+1 }

// getsSpare reports whether the partitions of a new topic with so many replicas get one more now.
func (s *State) getsSpare(r *api.CreateTopicRequest, replicas int) bool {
	return s.allowsSpare(r, replicas) && len(s.eligibleNodes()) > Pair
}

// allowsSpare is getsSpare for a cluster with enough nodes. The config replication.factor is always exact.
func (s *State) allowsSpare(r *api.CreateTopicRequest, replicas int) bool {
	enabled, _ := s.Setting(SpareReplica)
	return r.Spare && enabled != 0 && replicas == Pair && factorIn(r.Configs) == 0 && r.Name != api.GroupsTopic
}

// extendsWithSpare reports whether one of the replicas of a topic's further partitions is a spare. As in
// Kafka, the first partition is the model.
func (s *State) extendsWithSpare(t *Topic) bool {
	return t.Partitions[0].WantsSpare() && s.replicasToAdd(t) == Pair+1
}

// withoutSpare returns how many of a partition's replicas were asked for.
func withoutSpare(replicas int, spare bool) int {
	if spare && replicas == Pair+1 {
		return Pair
	}
	return replicas
}

// addSpare chooses a third node for two assigned ones, and counts the replicas in loads.
func addSpare(loads []replicaCount, assigned []api.NodeID) []api.NodeID {
	var p Partition
	for i := range loads {
		if slices.Contains(assigned, loads[i].ID) {
			loads[i].addLoad(1)
			p.move(0, loads[i].ID)
		}
	}
	p.resize(loads, Pair+1)
	return append(assigned, p.Replicas[Pair].Node)
}

// spreadSpares chooses which follower of a topic's new partitions comes last, and so is not listed. Each node is
// then listed about equally often, in the topic and in the cluster. had is the number of older partitions.
func (s *State) spreadSpares(t *Topic, had int) {
	inTopic, elsewhere := make(map[api.NodeID]int), make(map[api.NodeID]int)
	countListed(inTopic, t.Partitions[:had], Pair)
	countListed(inTopic, t.Partitions[had:], 1)
	for _, other := range s.topics {
		if other != t {
			countListed(elsewhere, other.Partitions, Pair)
		}
	}
	for _, p := range t.Partitions[had:] {
		apart := func(r Replica) bool { return s.Node(r.Node).Rack != s.Node(p.Replicas[0].Node).Rack }
		slices.SortStableFunc(p.Replicas[1:], func(a, b Replica) int {
			return cmp.Or(before(apart(a), apart(b)), inTopic[a.Node]-inTopic[b.Node], elsewhere[a.Node]-elsewhere[b.Node])
		})
		inTopic[p.Replicas[1].Node]++
	}
}

// countListed counts the first n replicas of the partitions that have a spare.
func countListed(counts map[api.NodeID]int, partitions []*Partition, n int) {
	for _, p := range partitions {
		if p.HasSpare() {
			for _, r := range p.wanted()[:n] {
				counts[r.Node]++
			}
		}
	}
}

// reassignWithSpare carries out a reassignment. A cancellation puts the former spare last again, because
// the gateway lists the first two replicas.
func (p *Partition) reassignWithSpare(r *api.ReassignRequest) {
	if len(p.nodesAfter(nil)) == 0 {
		if p.formerSpare = 0; p.HasSpare() {
			p.formerSpare = p.wanted()[Pair].Node
		}
	}
	p.reassign(r.Target)
	if r.Target != nil {
		p.spare = r.Spare
		return
	}
	i := p.replicaIndex(p.formerSpare)
	for p.spare = i >= 0; p.HasSpare() && i < Pair; i++ {
		p.Replicas[i], p.Replicas[i+1] = p.Replicas[i+1], p.Replicas[i]
	}
}

// allowSpare sets the field that kindWithSpare stands for. It returns false if the request has none.
func allowSpare(q *api.Request) bool {
	switch body := q.GetBody().(type) {
	case *api.Request_CreateTopic:
		body.CreateTopic.Spare = true
	case *api.Request_Reassign:
		body.Reassign.Spare = true
	default:
		return false
	}
	return true
}
