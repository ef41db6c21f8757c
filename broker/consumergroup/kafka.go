package consumergroup

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// This file has what Kafka's two group protocols share. classic.go and heartbeat.go have the rest.

// groupKind says who assigns a group's partitions. A group without members takes the kind of the
// next one, but never becomes or ceases to be a share group. The numbers are stored, so they never change.
type groupKind byte

const (
	// ownGroup: the coordinator assigns.
	ownGroup groupKind = iota
	// consumerGroup is an ownGroup that a Kafka client has joined by KIP-848.
	consumerGroup
	// classicGroup: one of the members assigns.
	classicGroup
	// shareGroup: the coordinator assigns, and members may have the same partitions.
	shareGroup
)

// emptyRetention is how long a group of Kafka clients is kept without members and offsets. Kafka
// does the same, and tools expect to list or delete a group that they have just left.
const emptyRetention api.Milliseconds = 10 * 60_000

// kafkaMember is the part of a member that only a Kafka client has. Its member id is member.token.
type kafkaMember struct {
	client *api.KafkaClient
	classicMember
	consumerMember
	// subscriptionBytes is the estimated size of consumerMember.
	subscriptionBytes int
}

// become changes the kind of a group. convert.go does that for a classic group with members.
func (g *group) become(kind groupKind) {
	if (g.kind == classicGroup) != (kind == classicGroup) {
		g.classic, g.topics, g.generation = classicState{}, nil, 0
	}
	g.kind = kind
}

func (g *group) retention(ofOffsets api.Milliseconds) api.Milliseconds {
	if g.kind != ownGroup && len(g.offsets) == 0 {
		return emptyRetention
	}
	return ofOffsets
}

func (g *group) hasClassicMembers() bool {
	return g != nil && g.kind == classicGroup && len(g.members) > 0
}

// narrow turns a count from 1 into one of Kafka's, which begins again after the highest int32.
func narrow(n uint64) int32 {
	if n == 0 {
		return 0
	}
	return int32((n-1)%math.MaxInt32) + 1
}

// Kafka returns the generation as Kafka's clients know it.
func (g Generation) Kafka() int32 { return narrow(uint64(g)) }

// Kafka returns an epoch from api.FencingEpochs on as Kafka's clients know it.
func (e Epoch) Kafka() int32 { return narrow(uint64(e - api.FencingEpochs)) }

// widen returns the epoch that a Kafka client means, or 0 if the member cannot have had it yet.
func (m *member) widen(epoch int32) Epoch {
	behind := (int64(m.epoch.Kafka()) - int64(epoch) + math.MaxInt32) % math.MaxInt32
	if epoch <= 0 || behind > math.MaxInt32/2 || Epoch(behind) >= m.epoch-api.FencingEpochs {
		return 0
	}
	return m.epoch - Epoch(behind)
}

// find returns the member that a Kafka client says it is. g may be nil.
func (g *group) find(who *api.KafkaMember) (*member, *api.Error) {
	if g != nil {
		m := g.tokens[who.GetId()]
		if m != nil && m.kafka != nil && (who.GetInstance() == "" || who.GetInstance() == m.instance) {
			return m, nil
		}
		if g.staticMember(who.GetInstance()) != nil {
			return nil, api.Errorf(api.Code_FENCED_INSTANCE,
				"another client has joined the group by the instance name %q; give each client a name of its own", who.GetInstance())
		}
	}
	return nil, unknownMember(who)
}

func unknownMember(who *api.KafkaMember) *api.Error {
	return api.Errorf(api.Code_UNKNOWN_MEMBER, "the group has no member %.320q: it left, or was silent for too long; join again", who.GetId())
}

func unknownGroup(name string) *api.Error {
	return api.Errorf(api.Code_UNKNOWN_GROUP, "there is no group %q", name)
}

// Find returns the id of the member that a Kafka client says it is, or 0.
func (s *State) Find(name string, who *api.KafkaMember) MemberID {
	if m, e := s.groups[name].find(who); e == nil {
		return m.id
	}
	return 0
}

// refused puts an error into the outcome, and reports whether there is one.
func (out *Outcome) refused(e *api.Error) bool {
	if e != nil {
		out.Code, out.Message = e.GetCode(), e.GetMessage()
	}
	return e != nil
}

// removeMembers applies Kafka's LeaveGroup. The members share one rebalance.
func (s *State) removeMembers(name string, list []*api.KafkaMember, out *Outcome) {
	g, answer, removed := s.groups[name], &api.RemoveMembersResponse{}, false
	if g.isShare() {
		g = nil
	}
	for _, who := range list {
		m, e := g.find(who)
		switch {
		case who.GetId() == "" && e.GetCode() == api.Code_FENCED_INSTANCE:
			m, e = g.staticMember(who.GetInstance()), nil
		case g.hasReserved(who.GetId(), s.clock.Elapsed()):
			delete(g.classic.reserved, who.GetId())
			e = nil
		}
		if m != nil {
			g.removeMember(m)
			removed = true
		}
		answer.Codes = append(answer.Codes, e.GetCode())
	}
	if removed {
		s.afterLeave(name, out)
	}
	out.Response = api.NewResponse(answer)
}

// kafkaCommit stores all offsets of a Kafka client's commit, or none.
func (s *State) kafkaCommit(name string, who *api.KafkaMember, offsets []Offset, out *Outcome) {
	g := s.groups[name]
	switch {
	case g == nil && who.GetGeneration() >= 0:
		out.refused(unknownGroup(name))
	case g == nil && len(s.groups) >= MaxGroups:
		out.tooManyGroups()
	case g != nil && (who.GetGeneration() >= 0 || len(g.members) > 0):
		out.refused(g.checkCommitter(who, offsets))
	}
	if out.Code != api.Code_OK || !s.checkOffsets(name, offsets, math.MinInt64, out) {
		return
	}
	if g == nil {
		g = s.create(name)
		g.become(classicGroup)
	}
	out.Topics = g.setOffsets(offsets)
	if len(g.members) == 0 {
		g.emptied = s.clock.Elapsed()
	}
}

// checkCommitter returns an error if a Kafka client may not commit these offsets. As in Kafka, a
// member that knows its present generation or epoch may commit any partition.
func (g *group) checkCommitter(who *api.KafkaMember, offsets []Offset) *api.Error {
	if g.kind == classicGroup {
		_, e := g.findCurrent(who)
		if e == nil && g.classic.phase == completing {
			return rebalancing()
		}
		return e
	}
	m, e := g.find(who)
	if e != nil {
		return e
	}
	if g.isGuest(m) {
		return g.checkGuestCommit(m, who.GetGeneration(), offsets)
	}
	c := &Commit{Member: m.id, Epoch: m.widen(who.GetGeneration())}
	lost := func(o Offset) bool { return !g.ownedSince(c, o.Partition) }
	if m.kafka.away || c.Epoch != m.epoch && slices.ContainsFunc(offsets, lost) {
		return m.wrongEpoch(who)
	}
	return nil
}

// deleteOffsets forgets committed offsets, except in topics that a member subscribes to.
func (s *State) deleteOffsets(name string, list []*api.GroupPartition, out *Outcome) {
	g := s.groups[name]
	if g == nil {
		out.refused(unknownGroup(name))
		return
	}
	if len(g.staged) > 0 {
		out.refuseStaged(name)
		return
	}
	wants, known := g.subscriptions()
	if !known {
		out.refuse(api.Code_GROUP_NOT_EMPTY, "group %q has members whose subscriptions are unknown; stop them first", name)
		return
	}
	var kept []uint64
	for _, p := range list {
		if wants[p.GetTopic()] > 0 {
			kept = append(kept, p.GetTopicId())
			continue
		}
		g.forgetOffset(partitionOf(p))
	}
	slices.Sort(kept)
	out.Response = api.NewResponse(&api.DeleteOffsetsResponse{Subscribed: slices.Compact(kept)})
}

func partitionOf(p *api.GroupPartition) Partition {
	return Partition{api.TopicID(p.GetTopicId()), api.Partition(p.GetPartition())}
}

// Mode says how a group assigns its partitions, and how far it is with that. It is nil if there is
// no such group.
func (s *State) Mode(name string) *api.GroupMode {
	g := s.groups[name]
	if g == nil {
		return nil
	}
	mode := &api.GroupMode{ProtocolType: consumerProtocol, State: "Stable"}
	if g.kind == classicGroup {
		mode.Classic, mode.ProtocolType, mode.Protocol = true, g.classic.protocolType, g.classic.protocol
	}
	if g.isShare() {
		mode.Share, mode.ProtocolType = true, "share"
	}
	switch {
	case len(g.members) == 0:
		mode.State = "Empty"
	case g.isShare():
	case g.classic.isJoining():
		mode.State = "PreparingRebalance"
	case g.classic.phase == completing:
		mode.State = "CompletingRebalance"
	case g.due:
		mode.State = "Assigning"
	case s.Rebalancing(name):
		mode.State = "Reconciling"
	}
	return mode
}

// kafkaInfo describes a member that is a Kafka client. It returns nil for others.
func (g *group) kafkaInfo(m *member) *api.KafkaMemberInfo {
	k := m.kafka
	if k == nil {
		return nil
	}
	who := &api.KafkaMember{Id: m.token, Instance: m.instance, Generation: m.epoch.Kafka()}
	switch {
	case m.isClassic():
		who.Generation = g.generationOf(m)
	case k.away:
		who.Generation = AwayEpoch
	}
	info := &api.KafkaMemberInfo{
		Member: who, Client: k.client, Metadata: k.protocol(g.protocolOf(m)).GetData(), Assignment: k.assignment,
		Topics: k.named, Pattern: k.pattern,
	}
	if g.isGuest(m) {
		info.Topics, info.Client = m.topics, &api.KafkaClient{Id: k.client.GetId(), Host: k.client.GetHost(), Rack: k.subscription().rack}
	}
	return info
}

func checkClient(c *api.KafkaClient) *api.Error {
	if n := max(len(c.GetId()), len(c.GetHost()), len(c.GetRack())); n > MaxName {
		return api.Errorf(api.Code_INVALID_REQUEST, "a client's id, host and rack have at most %d bytes each, not %d", MaxName, n)
	}
	return nil
}
