package meta

import (
	"errors"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/logclock"
)

// ErrState: the bytes are no saved state of the meta group. They are damaged, or of another
// version. Copy them again from another replica.
var ErrState = errors.New("malformed meta state")

const (
	versionWithoutLevel      = 3
	versionWithoutAnswers    = 4
	versionWithoutSHA512     = 5
	versionWithoutRacks      = 6
	versionWithoutDrains     = 7
	versionWithoutSettings   = 8
	versionWithoutDemotions  = 9
	versionWithoutGroups     = 10
	versionWithoutSuccessors = 11
	stateVersion             = 12
	// maxNumber is the highest id or counter that Restore accepts, so that none can overflow.
	maxNumber = 1 << 62
)

// versionAt returns the format version of the states that are saved at a cluster level.
func versionAt(level api.Level) byte {
	switch {
	case level == 0:
		return versionWithoutLevel
	case level < api.IdempotencyLevel:
		return versionWithoutAnswers
	case level < api.KafkaLevel:
		return versionWithoutSHA512
	case level < api.OperationsLevel:
		return versionWithoutRacks
	case level < api.IntegrityLevel:
		return versionWithoutDrains
	case level < api.SettingsLevel:
		return versionWithoutSettings
	case level < api.FlowLevel:
		return versionWithoutDemotions
	case level < api.ShareLevel:
		return versionWithoutGroups
	case level < api.ProductionLevel:
		return versionWithoutSuccessors
	}
	return stateVersion
}

// Save encodes the state. Equal states give equal bytes.
func (s *State) Save() []byte {
	b := []byte{versionAt(s.level)}
	if s.level > 0 {
		b = codec.AppendUvarint(b, uint64(s.level))
	}
	b = codec.AppendBytes(b, s.cluster)
	b = codec.AppendUvarint(b, s.segmentBytes)
	b = s.clock.Append(b)
	b = appendNumbers(b, uint64(s.lastNode), uint64(s.lastTopic), uint64(s.lastGroup), uint64(s.lastProducer),
		uint64(s.preferred), uint64(s.changed))
	b = codec.AppendUvarint(b, uint64(len(s.nodes)))
	for _, n := range s.nodes {
		b = n.append(b, s.level)
	}
	b = codec.AppendUvarint(b, uint64(len(s.topics)))
	for _, t := range s.topics {
		b = t.append(b, s.level)
		if s.mayRegrow() {
			b = append(b, byte(t.Regrow))
		}
	}
	b = appendView(s.producers.append(b), s.level, &s.access)
	b = s.saveQuotas(b)
	b = s.demotions.append(b, s.level)
	if s.level >= api.ShareLevel {
		b = s.deleted.append(s.groupConfigs.append(b))
	}
	return s.appendSettings(s.answers.append(b, s.level))
}

func (n *Node) append(b []byte, level api.Level) []byte {
	b = codec.AppendUvarint(b, uint64(n.ID))
	b = codec.AppendBytes(b, n.Address)
	b = codec.AppendBytes(b, n.token)
	if level > 0 {
		b = codec.AppendUvarint(b, n.Revision)
	}
	if level >= api.ProductionLevel {
		b = codec.AppendUvarint(b, uint64(n.ReplacedBy))
	}
	b = append(b, flags(n.Voter, n.Removing, n.Rack != "", n.attractsGroups, n.Draining))
	if n.Rack != "" {
		b = codec.AppendBytes(b, n.Rack)
	}
	return b
}

func (t *Topic) append(b []byte, level api.Level) []byte {
	b = codec.AppendUvarint(b, uint64(t.ID))
	b = codec.AppendBytes(b, t.Name)
	if level > 0 {
		b = codec.AppendUvarint(b, uint64(t.Level))
	}
	b = appendNumbers(b, t.SegmentBytes, t.ConfigVersion)
	b = t.configs.append(b)
	b = codec.AppendUvarint(b, uint64(len(t.Partitions)))
	for _, p := range t.Partitions {
		if b = p.append(b); level >= api.IntegrityLevel {
			b = p.Recovery.append(b)
		}
		if level >= api.SettingsLevel {
			b = codec.AppendUvarint(b, uint64(p.formerSpare)<<1|uint64(flags(p.spare)))
		}
	}
	return b
}

func (k *configs) append(b []byte) []byte {
	n := 0
	for _, set := range k.set {
		if set {
			n++
		}
	}
	b = codec.AppendUvarint(b, uint64(n))
	for c, set := range k.set {
		if set {
			b = codec.AppendUvarint(append(b, byte(c)), uint64(k.values[c])+1)
		}
		if c := Config(c); c.listsReplicas() && k.values[c] != 0 {
			b = codec.AppendBytes(b, k.format(c, k.values[c]))
		}
	}
	return b
}

func (p *Partition) append(b []byte) []byte {
	b = appendNumbers(b, uint64(p.Group), uint64(p.lastReplica), uint64(p.changed), uint64(len(p.Founders)))
	for _, node := range p.Founders {
		b = codec.AppendUvarint(b, uint64(node))
	}
	b = codec.AppendUvarint(b, uint64(len(p.Replicas)))
	for _, r := range p.Replicas {
		b = appendNumbers(b, uint64(r.Node), uint64(r.ID))
		b = append(b, flags(r.Adding, r.Removing, r.Elected, r.former))
	}
	return b
}

// flags returns a byte with one bit for each flag. The first flag is the lowest bit.
func flags(set ...bool) byte {
	var b byte
	for i, is := range set {
		if is {
			b |= 1 << i
		}
	}
	return b
}

// Restore replaces the state with a saved one. If it returns an error, ErrState or
// command.ErrNewer, the state is unchanged.
func (s *State) Restore(data []byte) error {
	r := &loader{Reader: codec.NewReader(data), state: New()}
	r.load()
	if r.newer {
		return command.ErrNewer
	}
	if r.Close() != nil || r.bad {
		return ErrState
	}
	r.state.topicChanges = s.topicChanges + 1
	*s = *r.state
	return nil
}

// loader decodes a saved state. On an invalid value it sets bad and keeps reading. A corrupt list
// length cannot cause a long loop, because Reader.Count limits it by the bytes that are left.
type loader struct {
	*codec.Reader
	state *State
	group api.GroupID // raft group of the previous partition in the current topic
	bad   bool
	newer bool
}

// need marks the saved state as invalid unless ok is true.
func (r *loader) need(ok bool) { r.bad = r.bad || !ok }

// number reads a number that must be at most maxNumber, such as an id that was given out.
func (r *loader) number() uint64 {
	n := r.Uvarint()
	r.need(n <= maxNumber)
	return n
}

// readFlags reads a byte with one bit for each flag, and sets the flags.
func (r *loader) readFlags(into ...*bool) {
	b := r.Byte()
	r.need(b < 1<<len(into))
	for i, flag := range into {
		*flag = b&(1<<i) != 0
	}
}

func (r *loader) load() {
	s := r.state
	r.readLevel()
	s.cluster, s.segmentBytes = r.String(), r.Uvarint()
	founded := s.cluster != ""
	r.need(len(s.cluster) <= maxClusterBytes)
	r.need(!founded && s.segmentBytes == 0 || founded && checkSegmentBytes(s.segmentBytes) == nil)
	clock, ok := logclock.ReadClock(r.Reader)
	s.clock = clock
	r.need(ok)
	s.lastNode, s.lastTopic = api.NodeID(r.number()), api.TopicID(r.number())
	s.lastGroup, s.lastProducer = api.GroupID(r.number()), api.ProducerID(r.number())
	s.preferred, s.changed = api.NodeID(r.Uvarint()), api.Index(r.Uvarint())
	r.readNodes()
	r.readTopics()
	s.producers, ok = readProducers(r.Reader, s.lastProducer, clock.Elapsed())
	r.need(ok)
	r.readView(&s.access)
	r.readQuotas()
	r.readDemotions()
	if s.level >= api.ShareLevel {
		r.readGroupConfigs()
		r.readDeletedTopics()
	}
	r.readAnswers(&s.answers)
	r.readSettings()
	// A founded cluster has at least one node that takes replicas; an unfounded one has none.
	r.need(founded == (len(s.eligibleNodes()) > 0))
	r.need(s.preferred == 0 || s.Node(s.preferred) != nil)
}

// readLevel reads the version of the format, and the cluster level. The old format,
// versionWithoutLevel, stores no level and implies level 0.
func (r *loader) readLevel() {
	version := r.Byte()
	r.newer = version > stateVersion
	if version > versionWithoutLevel {
		r.state.level = api.Level(r.Uvarint())
	}
	r.need(version == versionAt(r.state.level))
}

// fromLevel reads a number that was added to the format at the given cluster level. If the state
// was saved at a lower level, it reads nothing and returns 0.
func (r *loader) fromLevel(level api.Level) uint64 {
	if r.state.level < level {
		return 0
	}
	return r.Uvarint()
}

func (r *loader) readNodes() {
	const leastBytes = 4
	s, last := r.state, api.NodeID(0)
	n := r.Count(leastBytes)
	r.need(n <= MaxNodes)
	for range n {
		node := &Node{ID: api.NodeID(r.Uvarint()), Address: r.String(), token: r.String(), Revision: r.fromLevel(1)}
		node.ReplacedBy = api.NodeID(r.fromLevel(api.ProductionLevel))
		var hasRack bool
		r.readFlags(&node.Voter, &node.Removing, &hasRack, &node.attractsGroups, &node.Draining)
		r.need(!node.Draining || s.level >= api.IntegrityLevel)
		if hasRack {
			node.Rack = r.String()
			r.need(node.Rack != "" && CheckRack(node.Rack) == nil && s.level >= api.OperationsLevel)
		}
		r.need(hasRack || !node.attractsGroups)
		r.need(node.ID > last && node.ID <= s.lastNode)
		r.need(checkIdentity([]byte(node.token), node.Address) == nil)
		if r.bad {
			return
		}
		r.need(s.NodeByToken([]byte(node.token)) == nil)
		last = node.ID
		s.nodes = append(s.nodes, node)
	}
	for _, node := range s.nodes {
		r.need(node.ReplacedBy == 0 || node.Draining && node.ReplacedBy != node.ID && s.Node(node.ReplacedBy) != nil)
	}
}

func (r *loader) readTopics() {
	const leastBytes = 4
	s, last := r.state, api.TopicID(0)
	for range r.Count(leastBytes) {
		t := &Topic{
			ID: api.TopicID(r.Uvarint()), Name: r.String(), Level: api.Level(r.fromLevel(1)),
			SegmentBytes: r.Uvarint(), ConfigVersion: r.Uvarint(),
		}
		r.readConfigs(&t.configs)
		r.need(t.Level <= s.level)
		r.need(t.ID > last && t.ID <= s.lastTopic && checkSegmentBytes(t.SegmentBytes) == nil)
		r.need(ValidName(t.Name) && s.byName[t.Name] == nil)
		r.readPartitions(t)
		if s.mayRegrow() {
			t.Regrow = int(r.Byte())
			r.need(t.Regrow <= MaxReplicas)
		}
		if r.bad {
			return
		}
		last = t.ID
		s.topics = append(s.topics, t)
		s.index(t)
	}
}

// readConfigs reads the configs that are set. They must be in ascending order.
func (r *loader) readConfigs(k *configs) {
	const leastBytes = 2
	least := Config(0)
	for range r.Count(leastBytes) {
		c, value := Config(r.Byte()), int64(r.Uvarint()-1)
		r.need(c >= least && c < configCount && kinds[c].has(value))
		r.need(c == RetentionTime || levelOfValue(c, value) <= r.state.level)
		if r.bad {
			return
		}
		k.set[c], k.values[c] = true, value
		if c.listsReplicas() && value != 0 {
			text := r.String()
			k.setList(c, text)
			r.need(text != "" && k.format(c, value) == text)
		}
		least = c + 1
	}
}

// readPartitions reads a topic's partitions. Their group ids must be in ascending order.
func (r *loader) readPartitions(t *Topic) {
	const leastBytes = 5
	n := r.Count(leastBytes)
	r.need(n >= 1 && n <= MaxPartitionsOfTopic && len(r.state.byGroup)+n <= MaxPartitions)
	r.group = 0
	for number := range api.Partition(n) {
		p := &Partition{Topic: t, Number: number, Group: api.GroupID(r.Uvarint())}
		r.need(p.Group > r.group && p.Group <= r.state.lastGroup && r.state.byGroup[p.Group] == nil)
		p.lastReplica, p.changed = api.ReplicaID(r.number()), api.Index(r.Uvarint())
		r.readFounders(p)
		r.readReplicas(p)
		r.readRecovery(p)
		if r.state.level >= api.SettingsLevel {
			n := r.number()
			p.spare, p.formerSpare = n&1 != 0, api.NodeID(n>>1)
		}
		if r.bad {
			return
		}
		r.group = p.Group
		t.Partitions = append(t.Partitions, p)
	}
}

func (r *loader) readFounders(p *Partition) {
	n := r.Count(1)
	r.need(n >= 1 && n <= MaxReplicas && uint64(n) <= uint64(p.lastReplica))
	for range n {
		node := api.NodeID(r.Uvarint())
		r.need(node >= 1 && node <= r.state.lastNode && !slices.Contains(p.Founders, node))
		p.Founders = append(p.Founders, node)
	}
}

func (r *loader) readReplicas(p *Partition) {
	const leastBytes = 3
	n := r.Count(leastBytes)
	r.need(n <= maxListed)
	for range n {
		replica := Replica{Node: api.NodeID(r.Uvarint()), ID: api.ReplicaID(r.Uvarint())}
		r.readFlags(&replica.Adding, &replica.Removing, &replica.Elected, &replica.former)
		r.need(!replica.former || r.state.level >= api.KafkaLevel)
		r.need(!replica.Elected || len(p.Replicas) == 0)
		r.need(r.state.Node(replica.Node) != nil && p.replicaIndex(replica.Node) < 0)
		r.need(replica.ID >= 1 && replica.ID <= p.lastReplica && p.NodeOf(replica.ID) == 0)
		if r.bad {
			return
		}
		p.Replicas = append(p.Replicas, replica)
	}
	r.need(len(p.wanted()) >= 1 && len(p.wanted()) <= MaxReplicas && len(p.nodesAfter(nil)) <= MaxReplicas)
}
