package meta

import (
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/internal/quota"
	"github.com/reprise-mq/reprise/broker/logclock"
)

// Bounds of a cluster.
const (
	MaxNodes             = 256
	MaxPartitions        = 100_000 // of all topics together
	MaxPartitionsOfTopic = 10_000
	// MaxReplicas is the highest replication factor.
	MaxReplicas = 7
	// MaxMetaVoters limits the number of voters in the meta group. All other nodes are learners.
	MaxMetaVoters = 5
	// MinSegmentBytes and MaxSegmentBytes limit the size at which a topic's segments are rolled.
	// DefaultSegmentBytes is the size if the cluster was founded without a setting. Large segments
	// cost time and memory. When a node starts, it applies the newest segment again. When a replica
	// has copied a log, it holds the newest segment in memory until it has applied the segment.
	MinSegmentBytes     = 4 << 10
	MaxSegmentBytes     = 1 << 30
	DefaultSegmentBytes = 64 << 20
)

// Tag identifies a proposal; see command.Tag.
type Tag = command.Tag

// State is the state of the meta group. Callers must not change what its queries return, and must
// not keep it beyond the next Apply or Restore.
type State struct {
	cluster string // "" until founded or restored
	// level is the cluster level (see api.Level), which all other raft groups follow. It never
	// decreases.
	level        api.Level
	segmentBytes uint64
	clock        logclock.Clock
	// nodes and topics ascend by id. Removed ones are no longer in the lists.
	nodes  []*Node
	topics []*Topic
	// deleted has the names of former topics.
	deleted deletedTopics
	// The highest ids given out so far.
	lastNode     api.NodeID
	lastTopic    api.TopicID
	lastGroup    api.GroupID
	lastProducer api.ProducerID
	// preferred is the node that should lead the meta group, 0 for any.
	preferred api.NodeID
	// changed is the log index of the meta group's latest known raft configuration.
	changed   api.Index
	producers producers
	answers   answers
	// access has the users and ACLs. A change makes new lists, and leaves the old ones as they are.
	access    access.View
	quotas    quota.Table
	demotions Demotions
	// settings has the cluster's values, and defaults what they mean for the configs of topics.
	settings        settings
	defaults        configs
	settingsVersion uint64
	groupConfigs    groupConfigs
	// byName and byGroup find topics and partitions.
	byName  map[string]*Topic
	byGroup map[api.GroupID]*Partition
	// topicChanges counts how often topics were created, deleted or given partitions since the node
	// started.
	topicChanges uint64
}

// New returns the state of a node that knows nothing yet. Restore fills it.
func New() *State {
	return &State{
		producers: newProducers(),
		answers:   answers{byKey: make(map[requestKey]*answer)},
		byName:    make(map[string]*Topic),
		byGroup:   make(map[api.GroupID]*Partition),

		groupConfigs: make(groupConfigs),
	}
}

// Found returns the initial state of a new cluster. It has one node, the founder, with the id 1.
// level is the highest cluster level (format version) that the founder supports. segmentBytes is
// the segment size of topics that set none; 0 means DefaultSegmentBytes.
func Found(level api.Level, cluster, address string, token []byte, segmentBytes uint64) (*State, *api.Error) {
	if segmentBytes == 0 {
		segmentBytes = DefaultSegmentBytes
	}
	if cluster == "" || len(cluster) > maxClusterBytes {
		return nil, api.Errorf(api.Code_INVALID_REQUEST, "a cluster id has 1 to %d bytes, not %d", maxClusterBytes, len(cluster))
	}
	if err := checkSegmentBytes(segmentBytes); err != nil {
		return nil, err
	}
	if err := checkIdentity(token, address); err != nil {
		return nil, err
	}
	s := New()
	s.level, s.cluster, s.segmentBytes = level, cluster, segmentBytes
	s.addNode(token, address).Voter = true
	return s, nil
}

// Outcome is the result of a command.
type Outcome struct {
	// Tag is the tag of the proposal. It is zero if the entry holds no command.
	Tag Tag
	// Response is the answer, without the id of the request. If it is an error, the command had no
	// effect other than advancing State.clock and recording the answer. It is nil for raft's own
	// empty entries.
	Response *api.Response
	// Above is set if the command requires a higher cluster level (format version) than the current
	// one, so no node carries it out. A leader must not write such a command.
	Above bool
}

// Apply carries out one entry of the log. raft's own empty entries change nothing. A malformed
// command is answered with INVALID_REQUEST.
func (s *State) Apply(data []byte) Outcome {
	if len(data) == 0 {
		return Outcome{}
	}
	c, err := decode(s.level, data)
	if err != nil {
		return Outcome{Tag: c.head.Tag, Response: &api.Response{Error: err}, Above: c.above}
	}
	s.clock.Advance(c.head.Now)
	s.producers.expire(s.clock.Elapsed())
	switch c.head.Kind {
	case kindRaise:
		return Outcome{Tag: c.head.Tag, Response: s.raise(c.raise)}
	case kindGrowGroups:
		return Outcome{Tag: c.head.Tag, Response: s.growGroups(c.silent)}
	}
	return Outcome{Tag: c.head.Tag, Response: s.applyOnce(c)}
}

func (s *State) apply(c decoded) *api.Response {
	switch r := c.request.Body.(type) {
	case *api.Request_CreateTopic:
		return s.createTopic(r.CreateTopic, c.silent)
	case *api.Request_DeleteTopic:
		return s.deleteTopic(r.DeleteTopic)
	case *api.Request_AlterTopic:
		return s.alterTopic(r.AlterTopic, c.silent)
	case *api.Request_AlterGroupConfigs:
		return s.groupConfigs.apply(r.AlterGroupConfigs, s.settings)
	case *api.Request_AlterSettings:
		return s.alterSettings(r.AlterSettings)
	case *api.Request_AddPartitions:
		return s.addPartitions(r.AddPartitions, c.silent)
	case *api.Request_InitProducer:
		return s.initProducer(r.InitProducer)
	case *api.Request_Join:
		return s.join(r.Join)
	case *api.Request_UpdateNode:
		return s.updateNode(r.UpdateNode)
	case *api.Request_MoveReplica:
		return s.moveReplica(r.MoveReplica)
	case *api.Request_Reassign:
		return s.reassign(r.Reassign)
	case *api.Request_ElectLeader:
		return s.electLeader(r.ElectLeader)
	case *api.Request_RemoveNode:
		return s.removeNode(r.RemoveNode)
	case *api.Request_DrainNode:
		return s.drainNode(r.DrainNode)
	case *api.Request_DemoteNode:
		return s.demotions.apply(r.DemoteNode, s.Node(api.NodeID(r.DemoteNode.Node)))
	case *api.Request_RecoverPartition:
		return s.recoverPartition(r.RecoverPartition)
	case *api.Request_EndRecovery:
		return s.endRecovery(r.EndRecovery)
	case *api.Request_ReplicaChanged:
		return s.replicaChanged(r.ReplicaChanged)
	case *api.Request_AlterQuotas:
		return s.alterQuotas(r.AlterQuotas)
	case *api.Request_PutUser:
		return s.putUser(r.PutUser)
	case *api.Request_AlterCredential:
		return s.alterCredential(r.AlterCredential)
	case *api.Request_DeleteUser:
		return s.deleteUser(r.DeleteUser)
	case *api.Request_CreateAcls:
		return s.createAcls(r.CreateAcls)
	case *api.Request_DeleteAcls:
		return s.deleteAcls(r.DeleteAcls)
	}
	panic("meta: decode let another request through")
}

func refuse(code api.Code, format string, args ...any) *api.Response {
	return &api.Response{Error: api.Errorf(code, format, args...)}
}
