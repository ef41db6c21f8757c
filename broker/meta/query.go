package meta

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

// Cluster is the cluster's id, "" while that is unknown.
func (s *State) Cluster() string { return s.cluster }

// SegmentBytes is the size at which the meta group's segments are rolled. Topics that set no size
// use it, too.
func (s *State) SegmentBytes() uint64 { return s.segmentBytes }

// LastGroup is the highest group id given out so far. If a group with this id or a lower one
// belongs to no topic, that group was deleted.
func (s *State) LastGroup() api.GroupID { return s.lastGroup }

// LastNode is the id of the node that joined last, 0 if there was none.
func (s *State) LastNode() api.NodeID { return s.lastNode }

// LastTopic is the highest topic id given out so far. If a topic with this id or a lower one does
// not exist, it was deleted.
func (s *State) LastTopic() api.TopicID { return s.lastTopic }

// PreferredMeta is the node that a user chose to lead the meta group, or 0 if any node may lead.
func (s *State) PreferredMeta() api.NodeID { return s.preferred }

// Nodes gives the nodes, ascending by id.
func (s *State) Nodes() []*Node { return s.nodes }

// Node gives a node, or nil.
func (s *State) Node(id api.NodeID) *Node {
	i, ok := slices.BinarySearchFunc(s.nodes, id, func(n *Node, id api.NodeID) int { return cmp.Compare(n.ID, id) })
	if !ok {
		return nil
	}
	return s.nodes[i]
}

// NodeByToken gives the node that joined with a token, or nil.
func (s *State) NodeByToken(token []byte) *Node {
	i := slices.IndexFunc(s.nodes, func(n *Node) bool { return n.token == string(token) })
	if i < 0 {
		return nil
	}
	return s.nodes[i]
}

// TopicChanges returns a count that grows whenever a topic is created, deleted or given partitions.
// It begins anew when the node starts.
func (s *State) TopicChanges() uint64 { return s.topicChanges }

// Topics gives the topics, ascending by id.
func (s *State) Topics() []*Topic { return s.topics }

// TopicByName gives the topic that has the name now, or nil.
func (s *State) TopicByName(name string) *Topic { return s.byName[name] }

// TopicByID returns the topic with an id, or nil. A topic that was deleted and created again has a
// new id.
func (s *State) TopicByID(id api.TopicID) *Topic {
	i, ok := slices.BinarySearchFunc(s.topics, id, func(t *Topic, id api.TopicID) int { return cmp.Compare(t.ID, id) })
	if !ok {
		return nil
	}
	return s.topics[i]
}

// ResolveTopic returns the topic that a reference names. If the reference has both a name and an
// id, both must match.
func (s *State) ResolveTopic(ref *api.TopicRef) (*Topic, *api.Error) {
	var t *Topic
	if ref.GetId() != 0 {
		t = s.TopicByID(api.TopicID(ref.GetId()))
	} else {
		t = s.TopicByName(ref.GetName())
	}
	if t == nil || ref.GetName() != "" && ref.GetName() != t.Name {
		return nil, unknownTopic(ref)
	}
	return t, nil
}

// Resolve returns the partition that a request names.
func (s *State) Resolve(ref *api.TopicRef, partition int32) (*Partition, *api.Error) {
	t, err := s.ResolveTopic(ref)
	if err != nil {
		return nil, err
	}
	if partition < 0 || int(partition) >= len(t.Partitions) {
		return nil, api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION,
			"topic %s has no partition %d; it has 0 to %d", quote(t.Name), partition, len(t.Partitions)-1)
	}
	return t.Partitions[partition], nil
}

// PartitionOf returns the partition that a raft group replicates, or nil if there is none.
func (s *State) PartitionOf(group api.GroupID) *Partition { return s.byGroup[group] }

// ReplicasOn returns the partitions that have a replica on a node, ascending by group. Replicas
// that are being added or removed count, too.
func (s *State) ReplicasOn(node api.NodeID) []*Partition {
	var on []*Partition
	for _, t := range s.topics {
		for _, p := range t.Partitions {
			if p.replicaIndex(node) >= 0 {
				on = append(on, p)
			}
		}
	}
	// The groups are not in order yet: a new partition of an old topic has a higher group id than
	// the partitions of newer topics.
	slices.SortFunc(on, func(a, b *Partition) int { return cmp.Compare(a.Group, b.Group) })
	return on
}

// ReplicaOn returns the partition's replica on a node, and reports whether there is one.
func (p *Partition) ReplicaOn(node api.NodeID) (Replica, bool) {
	i := p.replicaIndex(node)
	if i < 0 {
		return Replica{}, false
	}
	return p.Replicas[i], true
}

// NodeOf gives the node that holds a replica, 0 if none does.
func (p *Partition) NodeOf(replica api.ReplicaID) api.NodeID {
	i := slices.IndexFunc(p.Replicas, func(r Replica) bool { return r.ID == replica })
	if i < 0 {
		return 0
	}
	return p.Replicas[i].Node
}

// Wanted returns the voters that the group should have after the present change, ascending. There
// is always at least one. The group should then have no learners.
func (p *Partition) Wanted() []api.ReplicaID {
	var ids []api.ReplicaID
	for _, r := range p.wanted() {
		ids = append(ids, r.ID)
	}
	slices.Sort(ids)
	return ids
}

// LastReplica is the highest replica id given out in the group. If a replica with this id or a
// lower one is not listed, it was removed.
func (p *Partition) LastReplica() api.ReplicaID { return p.lastReplica }

// Changing reports whether the group's voters still differ from the wanted replicas.
func (p *Partition) Changing() bool {
	return slices.ContainsFunc(p.Replicas, func(r Replica) bool { return r.Adding || r.Removing })
}

// String returns the topic and the number of the partition, such as orders/2.
func (p *Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic.Name, p.Number) }

func (p *Partition) replicaIndex(node api.NodeID) int {
	return slices.IndexFunc(p.Replicas, func(r Replica) bool { return r.Node == node })
}

// isMeta reports whether a reference is empty, which means the meta group.
func isMeta(ref *api.TopicRef) bool { return ref.GetName() == "" && ref.GetId() == 0 }

func unknownNode(id uint64) *api.Error {
	return api.Errorf(api.Code_UNKNOWN_NODE, "there is no node %d, or no longer; see cluster status", id)
}

func unknownTopic(ref *api.TopicRef) *api.Error {
	what := quote(ref.GetName())
	if ref.GetId() != 0 {
		what += fmt.Sprintf(" with the id %d", ref.GetId())
	}
	return api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION, "there is no topic %s, or no longer; see topic list", what)
}

// quote quotes and shortens a name from a client, so that it is safe in an error message.
func quote(name string) string {
	const enough = 64
	if len(name) > enough {
		return strconv.QuoteToASCII(name[:enough]) + "..."
	}
	return strconv.QuoteToASCII(name)
}

// names returns the names of the first few partitions, and how many more there are.
func names(partitions []*Partition) string {
	const enough = 5
	var b strings.Builder
	for i, p := range partitions[:min(enough, len(partitions))] {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(p.String())
	}
	if len(partitions) > enough {
		fmt.Fprintf(&b, " and %d more", len(partitions)-enough)
	}
	return b.String()
}
