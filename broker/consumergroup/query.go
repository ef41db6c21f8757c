package consumergroup

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Summary describes a group in the list that Groups returns.
type Summary struct {
	Name       string
	Members    int
	Generation Generation
}

// Groups lists the groups by name.
func (s *State) Groups() []Summary {
	var list []Summary
	for _, name := range slices.Sorted(maps.Keys(s.groups)) {
		g := s.groups[name]
		list = append(list, Summary{Name: name, Members: len(g.members), Generation: g.generation})
	}
	return list
}

// Rebalancing reports whether an assignment is under way: some partition is still to be given up,
// granted or assigned.
func (s *State) Rebalancing(name string) bool {
	g := s.groups[name]
	if g == nil {
		return false
	}
	if g.hasClassicMembers() {
		return g.classic.phase != stable
	}
	if g.due || len(g.targets) != len(g.owners) || slices.ContainsFunc(g.guests(), g.mustRejoin) {
		return true
	}
	//detvet:allow maporder it is one answer for all
	for p, o := range g.owners {
		if g.targets[p] != g.members[o.member] {
			return true
		}
	}
	return false
}

// MemberInfo describes a member for administrators.
type MemberInfo struct {
	MemberView
	Instance           string
	Session, Rebalance api.Milliseconds
	// Topics has the names of the topics that the member subscribes to, sorted.
	Topics []string
	// Beats counts the member's joins, and those of its heartbeats that were written to the log
	// (see EncodeSync).
	Beats uint64
	// Kafka is nil unless the member is a Kafka client.
	Kafka *api.KafkaMemberInfo
	// Assigned has the partitions of a consumer in a classic group, by the name of the topic. Keeps is
	// empty there, because the coordinator knows neither the topics' ids nor whether they exist.
	Assigned map[string][]api.Partition
}

// Description describes a group for administrators.
type Description struct {
	Generation Generation
	// Assignor is the assignor of the oldest member that is not classic, or else Sticky.
	Assignor Assignor
	// Members are sorted by id.
	Members []MemberInfo
	// Offsets are sorted by partition.
	Offsets []Offset
}

// Describe describes a group. It returns false if there is no such group.
func (s *State) Describe(name string) (Description, bool) {
	g := s.groups[name]
	if g == nil {
		return Description{}, false
	}
	members := g.sortedMembers()
	d := Description{Generation: g.generation, Assignor: assignorOf(members), Offsets: g.committed()}
	for _, m := range members {
		info := MemberInfo{g.view(m), m.instance, m.session, m.rebalance, m.topics, m.beats, g.kafkaInfo(m), nil}
		if g.kind == classicGroup {
			info.Epoch = Epoch(g.generation)
			info.Topics, _ = g.classicTopics(m)
			info.Assigned = g.classicPartitions(m)
		}
		d.Members = append(d.Members, info)
	}
	return d, true
}

// Targets lists the partitions that each member of a group is to own, ascending.
func (s *State) Targets(name string) map[MemberID][]Partition {
	if g := s.groups[name]; g != nil {
		return g.targetLists()
	}
	return nil
}

func (g *group) targetLists() map[MemberID][]Partition {
	lists := make(map[MemberID][]Partition)
	for _, p := range slices.SortedFunc(maps.Keys(g.targets), comparePartitions) {
		lists[g.targets[p].id] = append(lists[g.targets[p].id], p)
	}
	return lists
}

// KafkaWants reports whether a member by KIP-848 subscribes to a topic.
func (s *State) KafkaWants(name, topic string) bool {
	g := s.groups[name]
	return g != nil && !g.isShare() && slices.ContainsFunc(g.sortedMembers(), func(m *member) bool {
		return m.kafka != nil && slices.Contains(m.topics, topic)
	})
}

// Has reports whether a group has the given member.
func (s *State) Has(name string, id MemberID) bool {
	g := s.groups[name]
	return g != nil && g.members[id] != nil
}

// Session is the part of a member's state that the leader needs to enforce the session and
// rebalance timeouts.
type Session struct {
	Member             MemberID
	Session, Rebalance api.Milliseconds
	Epoch              Epoch
	Beats              uint64
	// Owes: the member has partitions to give up, or is a guest that has to join or sync.
	Owes bool
	// Configured: the member's protocol has no session timeout, so the group's configs replace Session.
	Configured bool
}

// Sessions returns the Session of each member of a group, ascending by member.
func (s *State) Sessions(name string) []Session {
	g := s.groups[name]
	if g == nil || len(g.members) == 0 {
		return nil
	}
	var list []Session
	for _, m := range g.sortedMembers() {
		list = append(list, Session{m.id, m.session, m.rebalance, m.epoch, m.beats, g.awaits(m), m.kafka != nil && !m.isClassic()})
	}
	return list
}

// Owes reports whether a member is still in an epoch, and Session.Owes still holds.
func (s *State) Owes(name string, id MemberID, epoch Epoch) bool {
	g := s.groups[name]
	return s.Has(name, id) && g.members[id].epoch == epoch && g.awaits(g.members[id])
}

func (g *group) awaits(m *member) bool {
	if g.isGuest(m) {
		return !m.kafka.ready && (m.kafka.unsynced || g.mustRejoin(m))
	}
	return g.mustRevoke(m)
}

// mustRevoke reports whether a member has partitions to give up.
func (g *group) mustRevoke(m *member) bool {
	//detvet:allow maporder whether there is any does not depend on the order
	for p := range m.owned {
		if g.targets[p] != m {
			return true
		}
	}
	return false
}

// Due reports whether a group is waiting for a new assignment. The assignment is computed when the
// group next gets topic metadata through the log (see EncodeTopics).
func (s *State) Due(name string) bool {
	g := s.groups[name]
	return g != nil && g.due
}

// Wanted returns the names of the topics that a group's members subscribe to, sorted.
func (s *State) Wanted(name string) []string {
	if g := s.groups[name]; g != nil {
		return slices.Sorted(maps.Keys(g.wants))
	}
	return nil
}

// Known returns the topic metadata that a consumer group last accepted, without the list of deleted
// topics (Catalogue.Gone). The caller must not change it.
func (s *State) Known(name string) Catalogue {
	g := s.groups[name]
	if g == nil {
		return Catalogue{}
	}
	return Catalogue{Version: g.catalogue, Began: g.began, Topics: g.topics}
}

// Used lists, ascending, the topics in which a group owns a partition, has committed an offset, or may
// have a share.
func (s *State) Used(name string) []api.TopicID {
	g := s.groups[name]
	if g == nil {
		return nil
	}
	used := make(map[api.TopicID]bool)
	//detvet:allow maporder the topics are sorted
	for p := range g.owners {
		used[p.Topic] = true
	}
	//detvet:allow maporder the topics are sorted
	for p := range g.offsets {
		used[p.Topic] = true
	}
	//detvet:allow maporder the topics are sorted
	for p := range g.shares.used {
		used[p.Topic] = true
	}
	return slices.Sorted(maps.Keys(used))
}

// Committed returns a group's committed offset in a partition, and false if there is none.
func (s *State) Committed(name string, p Partition) (Offset, bool) {
	g := s.groups[name]
	if g == nil {
		return Offset{}, false
	}
	o, there := g.offsets[p]
	return o, there
}

// Offsets lists a group's committed offsets, ascending by partition.
func (s *State) Offsets(name string) []Offset {
	if g := s.groups[name]; g != nil {
		return g.committed()
	}
	return nil
}

func (g *group) committed() []Offset { return sortedOffsets(g.offsets) }

func sortedOffsets(offsets map[Partition]Offset) []Offset {
	var list []Offset
	for _, p := range slices.SortedFunc(maps.Keys(offsets), comparePartitions) {
		list = append(list, offsets[p])
	}
	return list
}
