package meta

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Topic is a topic's metadata. A topic that is deleted and created again gets a new id.
type Topic struct {
	ID   api.TopicID
	Name string
	// Level is the cluster level (log format version) with which the topic's partitions start. It
	// never changes, because all founding replicas of a partition must start from the same state.
	Level api.Level
	// SegmentBytes is the segment size with which the topic's partitions start. It never changes,
	// because a partition's initial replicas must all start from the same state, even if one of
	// them is created late.
	SegmentBytes uint64
	// ConfigVersion grows with each change of the topic's configs. A partition's leader compares
	// versions, so that it never replaces newer configs with older ones.
	ConfigVersion uint64
	configs       configs
	// Partitions has the partitions by number.
	Partitions []*Partition
}

// Partition is one partition of a topic, and its raft group.
type Partition struct {
	Topic  *Topic
	Number api.Partition
	Group  api.GroupID
	// Founders lists the nodes on which the partition was created: replica i+1 is on Founders[i].
	// It never changes, even if such a node leaves the cluster. Only these replicas start from the
	// partition's initial state. Replicas added later start from a snapshot.
	Founders []api.NodeID
	// Replicas lists the partition's replicas, at most one per node. The first is the preferred
	// leader.
	Replicas []Replica
	// lastReplica is the last raft id that was given out in the group, or skipped; see Revision.
	lastReplica api.ReplicaID
	// changed is the log index of the latest configuration that the group has reported.
	changed api.Index
}

// Replica is a replica of a partition. Its ID is never used again in the group.
type Replica struct {
	Node api.NodeID
	ID   api.ReplicaID
	// Adding is set from when the replica is assigned until the raft group reports it as a voter.
	Adding bool
	// Removing: the replica is no longer wanted, but may still be in the group's configuration.
	// Adding is set as well if it was removed while still being added.
	Removing bool
	// Elected: a user chose this replica as the preferred leader. It stays first in
	// Partition.Replicas until the user chooses another.
	Elected bool
}

// defaultReplicas is the replication factor if a request names none and there are enough nodes.
const defaultReplicas = 3

func (s *State) createTopic(r *api.CreateTopicRequest, silent []api.NodeID) *api.Response {
	if t := s.byName[r.Name]; t != nil {
		return refuse(api.Code_TOPIC_ALREADY_EXISTS, "topic %s exists already, with %d partitions", quote(r.Name), len(t.Partitions))
	}
	if have := len(s.byGroup); have+int(r.Partitions) > MaxPartitions {
		return refuse(api.Code_INVALID_PARTITIONS,
			"%d partitions are too many: the cluster has %d of at most %d", r.Partitions, have, MaxPartitions)
	}
	loads := s.loads(silent)
	replicas := cmp.Or(int(r.ReplicationFactor), factorIn(r.Configs), min(defaultReplicas, len(loads)))
	if replicas < 1 || replicas > len(loads) {
		return &api.Response{Error: tooFewNodes(replicas, len(loads))}
	}
	t := s.addTopic(r, loads, replicas)
	return api.NewResponse(&api.CreateTopicResponse{Id: uint64(t.ID)})
}

func (s *State) addTopic(r *api.CreateTopicRequest, loads []replicaCount, replicas int) *Topic {
	s.lastTopic++
	t := &Topic{ID: s.lastTopic, Name: r.Name, Level: s.level}
	t.configs.put(r.Configs)
	if r.SegmentBytes != 0 {
		t.configs.setTo(SegmentBytes, int64(r.SegmentBytes))
	}
	if r.Name == api.GroupsTopic && r.ReplicationFactor != 0 && s.level >= api.ReplicaChangesLevel {
		t.configs.setTo(ReplicationFactor, int64(replicas)) // an operator's choice; see GroupsCanGrow
	}
	segmentBytes, _ := s.Config(t, SegmentBytes)
	t.SegmentBytes = uint64(segmentBytes)
	if t.configs.set[RetentionBytes] || t.configs.set[RetentionTime] {
		t.ConfigVersion = 1
	}
	s.addPartitionsTo(t, loads, int(r.Partitions), replicas)
	s.topics = append(s.topics, t)
	s.index(t)
	return t
}

// addPartitionsTo adds partitions to a topic until it has the given number of them.
func (s *State) addPartitionsTo(t *Topic, loads []replicaCount, partitions, replicas int) {
	for number := len(t.Partitions); number < partitions; number++ {
		s.lastGroup++
		p := &Partition{Topic: t, Number: api.Partition(number), Group: s.lastGroup, Founders: place(loads, replicas)}
		for _, node := range p.Founders {
			p.lastReplica++
			p.Replicas = append(p.Replicas, Replica{Node: node, ID: p.lastReplica})
		}
		t.Partitions = append(t.Partitions, p)
	}
}

// addPartitions gives a topic more partitions. They get the topic's number of replicas, or fewer
// if there are fewer nodes. Existing partitions do not change.
func (s *State) addPartitions(r *api.AddPartitionsRequest, silent []api.NodeID) *api.Response {
	t, err := s.ResolveTopic(r.Topic)
	if err != nil {
		return &api.Response{Error: err}
	}
	if err := refuseGroupsTopic(t); err != nil {
		return &api.Response{Error: err}
	}
	have, all := len(t.Partitions), len(s.byGroup)
	switch more := int(r.Partitions) - have; {
	case more <= 0:
		return refuse(api.Code_INVALID_PARTITIONS,
			"topic %s has %d partitions, and %d were asked for; there can only be more", quote(t.Name), have, r.Partitions)
	case all+more > MaxPartitions:
		return refuse(api.Code_INVALID_PARTITIONS,
			"%d more partitions are too many: the cluster has %d of at most %d", more, all, MaxPartitions)
	}
	loads := s.loads(silent)
	if len(loads) == 0 {
		return refuse(api.Code_INVALID_REPLICATION_FACTOR, "there is no node for a replica; join one")
	}
	s.addPartitionsTo(t, loads, int(r.Partitions), min(s.factorOf(t), len(loads)))
	s.index(t)
	return api.NewResponse(&api.AddPartitionsResponse{})
}

// index adds a topic to byName and byGroup.
func (s *State) index(t *Topic) {
	s.topicChanges++
	s.byName[t.Name] = t
	for _, p := range t.Partitions {
		s.byGroup[p.Group] = p
	}
}

func (s *State) deleteTopic(r *api.DeleteTopicRequest) *api.Response {
	t, err := s.ResolveTopic(r.Topic)
	if err != nil {
		return &api.Response{Error: err}
	}
	if err := refuseGroupsTopic(t); err != nil {
		return &api.Response{Error: err}
	}
	s.topicChanges++
	delete(s.byName, t.Name)
	for _, p := range t.Partitions {
		delete(s.byGroup, p.Group)
	}
	s.topics = slices.DeleteFunc(s.topics, func(other *Topic) bool { return other == t })
	return api.NewResponse(&api.DeleteTopicResponse{})
}

// refuseGroupsTopic refuses to change the topic that stores the consumer groups. That topic holds
// no records, and its number of partitions decides where each consumer group is stored.
func refuseGroupsTopic(t *Topic) *api.Error {
	if t.Name != api.GroupsTopic {
		return nil
	}
	return api.Errorf(api.Code_INVALID_REQUEST,
		"topic %s holds the consumer groups: it cannot be deleted or given partitions, and its only config is replication.factor; see group list", t.Name)
}

// replicaCount is the number of replicas on a node.
type replicaCount struct {
	node api.NodeID
	// silent: the leader has not heard from the node for a while.
	silent bool
	// replicas counts the replicas assigned to the node, including those being added but not those
	// being removed. leaders is how many of them are preferred leaders.
	replicas, leaders int
}

// loads counts the replicas and preferred leaders on every node that is not being removed,
// ascending by id. silent lists the nodes that the leader has not heard from for a while.
func (s *State) loads(silent []api.NodeID) []replicaCount {
	var loads []replicaCount
	at := make(map[api.NodeID]int)
	for _, n := range s.stayingNodes() {
		at[n.ID] = len(loads)
		loads = append(loads, replicaCount{node: n.ID, silent: slices.Contains(silent, n.ID)})
	}
	for _, t := range s.topics {
		for _, p := range t.Partitions {
			for i, replica := range p.wanted() {
				l, ok := at[replica.Node]
				if !ok {
					continue
				}
				loads[l].replicas++
				if i == 0 {
					loads[l].leaders++
				}
			}
		}
	}
	return loads
}

// place chooses n nodes for a new partition: the ones with the fewest replicas, taking unresponsive
// (silent) nodes last. Of these, the node with the fewest preferred leaders comes first, and so
// becomes the preferred leader. Ties go to the lowest id. place also counts the new replicas in
// loads.
func place(loads []replicaCount, n int) []api.NodeID {
	chosen := make([]*replicaCount, 0, n)
	for range n {
		var best *replicaCount
		for i := range loads {
			l := &loads[i]
			if (best == nil || l.comesBefore(best, l.replicas, best.replicas)) && !slices.Contains(chosen, l) {
				best = l
			}
		}
		chosen = append(chosen, best)
	}
	leader := 0
	for i, l := range chosen {
		if first := chosen[leader]; l.comesBefore(first, l.leaders, first.leaders) {
			leader = i
		}
	}
	moveToFront(chosen, leader)
	chosen[0].leaders++
	nodes := make([]api.NodeID, 0, n)
	for _, l := range chosen {
		l.replicas++
		nodes = append(nodes, l.node)
	}
	return nodes
}

// comesBefore reports whether the node l is chosen before the node other. mine and theirs are the
// numbers to compare: how many replicas, or how many preferred leaders, the two nodes have.
func (l *replicaCount) comesBefore(other *replicaCount, mine, theirs int) bool {
	if l.silent != other.silent {
		return other.silent
	}
	return cmp.Or(cmp.Compare(mine, theirs), cmp.Compare(l.node, other.node)) < 0
}

// moveToFront moves element i to the front; the others keep their order.
func moveToFront[T any](list []T, i int) {
	first := list[i]
	copy(list[1:i+1], list[:i])
	list[0] = first
}
