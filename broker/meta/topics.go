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
	// Regrow is the replication factor from before a recovery, or the one that the topic could not get because
	// nodes were missing. It is 0 once all partitions have it, or an operator has chosen another.
	Regrow int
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
	Recovery Recovery
	// spare: two replicas were asked for; see HasSpare.
	spare bool
	// formerSpare is the node of the spare before the latest reassignment, or 0.
	formerSpare api.NodeID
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
	// former: the replica was wanted before the reassignment that is under way, so it stays if that
	// is cancelled. Adding cannot tell, because it is also set on a replica whose removal was taken back.
	former bool
}

// DefaultReplicas is the replication factor if a request names none and there are enough nodes.
const DefaultReplicas = 3

func (s *State) createTopic(r *api.CreateTopicRequest, silent []api.NodeID) *api.Response {
	replicas, err := s.replicasToCreate(r)
	if err != nil {
		return &api.Response{Error: err}
	}
	t := s.newTopic(r)
	s.lastTopic++
	t.ID = s.lastTopic
	s.addPartitionsTo(t, int(r.Partitions), destination{r.Assignments, s.loadsFor(t, silent), replicas, s.getsSpare(r, replicas)})
	s.awaitNodes(t, r)
	s.topics = append(s.topics, t)
	return api.NewResponse(&api.CreateTopicResponse{Id: uint64(t.ID)})
}

// replicasToCreate returns the replication factor of a new topic, or why it cannot be created now.
func (s *State) replicasToCreate(r *api.CreateTopicRequest) (int, *api.Error) {
	if t := s.byName[r.Name]; t != nil {
		return 0, api.Errorf(api.Code_TOPIC_ALREADY_EXISTS, "topic %s exists already, with %d partitions", quote(r.Name), len(t.Partitions))
	}
	if have := len(s.byGroup); have+int(r.Partitions) > MaxPartitions {
		return 0, api.Errorf(api.Code_INVALID_PARTITIONS,
			"%d partitions are too many: the cluster has %d of at most %d", r.Partitions, have, MaxPartitions)
	}
	nodes := len(s.eligibleNodes())
	replicas := cmp.Or(askedFactor(r), s.defaultFactor(r.Name))
	if err := s.checkAssigned(r.Assignments, int(r.Partitions), replicas); err != nil {
		return 0, err
	}
	if replicas < 1 || replicas > nodes {
		return 0, s.tooFewNodes(replicas)
	}
	return replicas, s.checkInSync(&s.newTopic(r).configs, replicas, replicas)
}

// askedFactor returns the replication factor that a request names in any way, or 0.
func askedFactor(r *api.CreateTopicRequest) int {
	factor := cmp.Or(int(r.ReplicationFactor), factorIn(r.Configs))
	if factor == 0 && len(r.Assignments) > 0 {
		return len(r.Assignments[0].Nodes)
	}
	return factor
}

// newTopic returns the topic of a request, without an id and without partitions.
func (s *State) newTopic(r *api.CreateTopicRequest) *Topic {
	t := &Topic{Name: r.Name, Level: s.level}
	t.configs.put(r.Configs)
	if r.SegmentBytes != 0 {
		t.configs.setTo(SegmentBytes, int64(r.SegmentBytes))
	}
	if r.Name == api.GroupsTopic && askedFactor(r) != 0 && s.level >= api.ReplicaChangesLevel {
		t.configs.setTo(ReplicationFactor, int64(askedFactor(r))) // an operator's choice; see groupsLackReplicas
	}
	segmentBytes, _ := s.Config(t, SegmentBytes)
	t.SegmentBytes = uint64(min(segmentBytes, MaxSegmentBytes))
	if t.configs.set[RetentionBytes] || t.configs.set[RetentionTime] || s.inherits(t, RetentionBytes) || s.inherits(t, RetentionTime) {
		t.ConfigVersion = 1
	}
	return t
}

// destination says where new partitions go: to the assigned nodes, or else to those that place chooses.
type destination struct {
	assigned []*api.Assignment
	loads    []replicaCount
	replicas int
	// spare: each partition gets one replica more.
	spare bool
}

// nodes returns the nodes of the i-th new partition.
func (d destination) nodes(i int) []api.NodeID {
	switch {
	case len(d.assigned) > 0 && d.spare:
		return addSpare(d.loads, nodeIDs(d.assigned[i].Nodes))
	case len(d.assigned) > 0:
		return nodeIDs(d.assigned[i].Nodes)
	case d.spare:
		return place(d.loads, d.replicas+1)
	}
	return place(d.loads, d.replicas)
}

// addPartitionsTo adds partitions to a topic until it has the given number of them.
func (s *State) addPartitionsTo(t *Topic, partitions int, where destination) {
	had := len(t.Partitions)
	for i := range partitions - had {
		s.lastGroup++
		p := &Partition{Topic: t, Number: api.Partition(len(t.Partitions)), Group: s.lastGroup, Founders: where.nodes(i), spare: where.spare}
		for _, node := range p.Founders {
			p.lastReplica++
			p.Replicas = append(p.Replicas, Replica{Node: node, ID: p.lastReplica})
		}
		p.Replicas[0].Elected = len(where.assigned) > 0
		t.Partitions = append(t.Partitions, p)
	}
	if where.spare && len(where.assigned) == 0 && s.level >= api.ShareLevel {
		s.spreadSpares(t, had)
	}
	s.index(t)
}

// addPartitions gives a topic more partitions. Existing partitions do not change.
func (s *State) addPartitions(r *api.AddPartitionsRequest, silent []api.NodeID) *api.Response {
	t, err := s.topicToExtend(r)
	if err != nil {
		return &api.Response{Error: err}
	}
	spare, had := s.extendsWithSpare(t), len(t.Partitions)
	s.addPartitionsTo(t, int(r.Partitions), destination{r.Assignments, s.loadsFor(t, silent), withoutSpare(s.replicasToAdd(t), spare), spare})
	if t.Regrow == Pair+1 { // the third replica may come later
		for _, p := range t.Partitions[had:] {
			p.spare = t.Partitions[0].spare
		}
	}
	return api.NewResponse(&api.AddPartitionsResponse{})
}

// topicToExtend returns the topic of a valid request, or why it cannot get the partitions now.
func (s *State) topicToExtend(r *api.AddPartitionsRequest) (*Topic, *api.Error) {
	t, err := s.ResolveTopic(r.Topic)
	if err != nil {
		return nil, err
	}
	if err := refuseGroupsTopic(t); err != nil {
		return nil, err
	}
	have, all := len(t.Partitions), len(s.byGroup)
	more, replicas := int(r.Partitions)-have, withoutSpare(s.replicasToAdd(t), s.extendsWithSpare(t))
	switch {
	case more <= 0:
		return nil, api.Errorf(api.Code_INVALID_PARTITIONS,
			"topic %s has %d partitions, and %d were asked for; there can only be more", quote(t.Name), have, r.Partitions)
	case all+more > MaxPartitions:
		return nil, api.Errorf(api.Code_INVALID_PARTITIONS,
			"%d more partitions are too many: the cluster has %d of at most %d", more, all, MaxPartitions)
	case replicas == 0:
		return nil, api.Errorf(api.Code_INVALID_REPLICATION_FACTOR, "there is no node for a replica; join one")
	}
	return t, cmp.Or(s.checkAssigned(r.Assignments, more, replicas), s.checkInSync(&t.configs, s.factorOf(t), replicas))
}

// replicasToAdd is the topic's number of replicas, or less if there are fewer nodes.
func (s *State) replicasToAdd(t *Topic) int { return min(s.factorOf(t), len(s.eligibleNodes())) }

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
	if s.level >= api.ShareLevel {
		s.deleted = s.deleted.with(t)
	}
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

// moveToFront moves element i to the front; the others keep their order.
func moveToFront[T any](list []T, i int) {
	first := list[i]
	copy(list[1:i+1], list[:i])
	list[0] = first
}
