package meta

import (
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// A recovered state may be far behind the lost one. So a recovery skips more ids than a cluster can
// have given out meanwhile.
const (
	producerIDJump = 1 << 40
	topicIDJump    = 1_000_000 // also for raft groups
)

// Survivor is a node of a recovered cluster.
type Survivor struct {
	ID       api.NodeID
	Token    []byte
	Address  string
	Revision uint64
}

// Recover makes the state that of a new cluster of the survivors, which ascend by id. The caller then
// calls KeepOnly for each partition, and begins a new log with the result.
func (s *State) Recover(cluster string, survivors []Survivor) {
	s.cluster, s.level = cluster, max(s.level, api.SafetyLevel)
	s.preferred, s.changed, s.answers = 0, 0, New().answers
	s.lastTopic += topicIDJump
	s.lastGroup += topicIDJump
	s.lastProducer, s.producers = s.nextProducerBlock(), newProducers()
	var nodes []*Node
	for _, v := range survivors {
		n := &Node{ID: v.ID}
		if known := s.Node(v.ID); known != nil {
			n = known
		}
		n.token, n.Address, n.Revision, n.Voter, n.Removing = string(v.Token), v.Address, v.Revision, false, false
		n.ReplacedBy = 0
		n.Draining = false // the survivors may be all that can hold replicas
		nodes, s.lastNode = append(nodes, n), max(s.lastNode, v.ID)
	}
	s.nodes = nodes
	s.demotions = nil
	for _, id := range chooseVoters(nodes, nil) {
		s.Node(id).Voter = true
	}
	for _, t := range s.topics {
		if factor := s.factorOf(t); factor > 1 {
			t.Regrow = factor
		}
	}
}

// nextProducerBlock returns an id in the first half of the next block. The cluster id picks it, because
// another survivor, or a copy of this one, may have been recovered into the same block.
func (s *State) nextProducerBlock() api.ProducerID {
	const step = producerIDJump / 2 >> 32
	return s.RetiredProducers() + producerIDJump + api.ProducerID(crc32.ChecksumIEEE([]byte(s.cluster)))*step
}

// RetiredProducers is the highest producer id that the cluster may have given out before its last
// recovery, or 0 if there was none. Each recovery begins the next block of producerIDJump ids.
func (s *State) RetiredProducers() api.ProducerID {
	if s.level < api.OperationsLevel {
		return 0
	}
	return s.lastProducer - s.lastProducer%producerIDJump
}

// mayRegrow reports whether the state has Topic.Regrow.
func (s *State) mayRegrow() bool { return s.RetiredProducers() > 0 || s.level >= api.IntegrityLevel }

// Adopt gives a topic of its own to a raft group that the state has never heard of. It is for a
// recovery whose metadata is older than a partition's log. The topic keeps its records for ever.
func (s *State) Adopt(group api.GroupID, node api.NodeID) *Topic {
	name := fmt.Sprintf("recovered-%d", group)
	for s.byName[name] != nil {
		name += "_"
	}
	s.lastTopic++
	t := &Topic{ID: s.lastTopic, Name: name, Level: s.level, SegmentBytes: s.segmentBytes}
	t.configs.setTo(RetentionTime, NoLimit)
	for _, c := range []Config{RetentionBytes, cleanupPolicy} {
		if s.inherits(t, c) {
			t.configs.setTo(c, kinds[c].standard)
		}
	}
	t.Partitions = []*Partition{{Topic: t, Group: group, Founders: []api.NodeID{node}, lastReplica: 1}}
	s.topics, s.lastGroup = append(s.topics, t), max(s.lastGroup, group)
	s.index(t)
	return t
}

// Renumber gives a topic of a recovered state an id that the former cluster has never used.
func (s *State) Renumber(t *Topic) {
	s.lastTopic++
	t.ID = s.lastTopic
	s.topics = append(slices.DeleteFunc(s.topics, func(other *Topic) bool { return other == t }), t)
}

// KeepOnly makes a replica the only one of a recovered partition. Later replicas get ids above used.
func (p *Partition) KeepOnly(r Replica, used api.ReplicaID) {
	p.Replicas, p.lastReplica, p.changed = []Replica{r}, max(p.lastReplica, used, r.ID), 0
	p.Recovery = Recovery{}
}

// StartingAtEnd keeps those share groups that begin a partition at its end. If a recovery has lost the progress of
// such a group, it would skip all that is written before its next fetch.
func (s *State) StartingAtEnd(groups []string) []string {
	return slices.DeleteFunc(groups, func(group string) bool { return s.GroupConfig(group).Start != api.OffsetSpec_LATEST })
}

// LostReplicas is how many replicas the partition has yet to get for Topic.Regrow.
func (p *Partition) LostReplicas() int {
	if p.Topic.Regrow == 0 {
		return 0
	}
	return max(0, p.Topic.Regrow-len(p.wanted()))
}

// canRegrow reports whether a live node can take a replica that Topic.Regrow asks for, or a topic has
// got all of those.
func (s *State) canRegrow(silent []api.NodeID) bool {
	live := s.liveNodes(silent)
	return slices.ContainsFunc(s.topics, func(t *Topic) bool {
		return t.Regrow > 0 && (s.hasRegrown(t) || slices.ContainsFunc(t.Partitions, func(p *Partition) bool { return p.canRegrow(live) }))
	})
}

func (s *State) regrow(silent []api.NodeID) {
	loads, live := s.loads(silent), s.liveNodes(silent)
	for _, t := range s.topics {
		t.countIn(loads)
		for _, p := range t.Partitions {
			if p.canRegrow(live) {
				p.resize(loads, min(t.Regrow, live))
			}
		}
		if s.hasRegrown(t) {
			t.Regrow = 0
		}
	}
}

func (p *Partition) canRegrow(liveNodes int) bool {
	factor := min(p.Topic.Regrow, liveNodes)
	return len(p.wanted()) < factor && p.hasPlaceFor(factor)
}

// hasRegrown reports whether Topic.Regrow is done. From api.ProductionLevel on, the new replicas must be complete
// for that, because their nodes may yet be drained or lost.
func (s *State) hasRegrown(t *Topic) bool {
	return !slices.ContainsFunc(t.Partitions, func(p *Partition) bool {
		copies := slices.ContainsFunc(p.wanted(), func(r Replica) bool { return r.Adding })
		return p.LostReplicas() > 0 || copies && s.level >= api.ProductionLevel
	})
}
