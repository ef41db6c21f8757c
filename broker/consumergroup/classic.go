package consumergroup

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Bounds of a classic group.
const (
	// MinClassicSession is the shortest session timeout below api.ShareLevel.
	MinClassicSession api.Milliseconds = 6_000
	// MaxMemberID limits the bytes of a member id, which is a name and a random suffix.
	MaxMemberID = 320
	// MaxProtocols limits the protocols that one member offers.
	MaxProtocols = 32
	// MaxClassicBytes limits the estimated size of all members, because one answer carries their
	// metadata to the leader.
	MaxClassicBytes = 12 << 20
)

// classicState is the part of a group that only Kafka's classic protocol uses. Other groups have
// only reserved ids, for their guests.
type classicState struct {
	phase phase
	// protocolType is that of all members. It outlives them.
	protocolType string
	// protocol and leader were chosen when the generation began. While members join, the leader may
	// be gone.
	protocol string
	leader   MemberID
	// reserved has the ids that may join as new members, each until a reading of State.clock.
	reserved map[string]api.Milliseconds
	// custom: the last assignments were more than partitions. It outlives them, and needs api.SettingsLevel.
	custom bool
}

type classicMember struct {
	// protocols has the preferred one first. At least one of them is offered by all members.
	protocols  []*api.NamedBytes
	assignment []byte
	// ready: the member has sent what its group waits for, a join or else a sync. A guest is ready
	// while its join waits for an assignment.
	ready bool
	// behind counts the generations that have begun since the one that a guest was told. A former guest
	// keeps it until its classic group begins the next.
	behind Generation
	guestMember
}

// protocol returns the member's offer of a protocol, or nil.
func (m *classicMember) protocol(name string) *api.NamedBytes {
	if i := slices.IndexFunc(m.protocols, func(p *api.NamedBytes) bool { return p.GetName() == name }); i >= 0 {
		return m.protocols[i]
	}
	return nil
}

// CheckClassicJoin returns an error for a join that is invalid at a cluster level.
func CheckClassicJoin(level api.Level, q *api.ClassicJoinRequest) *api.Error {
	who, session := q.GetMember(), api.Milliseconds(q.GetSessionMs())
	switch b := boundsAt(level); {
	case session < b.shortestClassic || session > b.longestClassic:
		return api.Errorf(api.Code_INVALID_SESSION_TIMEOUT, "a session timeout is from %d to %d ms, not %d", b.shortestClassic, b.longestClassic, session)
	case who.GetId() == "" || len(who.GetId()) > MaxMemberID:
		return unknownMember(who)
	case !validName(q.GetProtocolType()) || !validProtocols(q.GetProtocols()):
		return api.Errorf(api.Code_INCONSISTENT_PROTOCOL, "a member names a protocol type and 1 to %d protocols, in at most %d bytes each", MaxProtocols, MaxName)
	case len(who.GetInstance()) > MaxName || q.GetRebalanceMs() <= 0 || q.GetAdmission() < 0 || q.GetAdmission() > api.ClassicJoinRequest_NEW:
		return api.Errorf(api.Code_INVALID_REQUEST, "an instance name of %d bytes, a rebalance timeout of %d ms, admission %v: names go to %d bytes, and timeouts are positive",
			len(who.GetInstance()), q.GetRebalanceMs(), q.GetAdmission(), MaxName)
	}
	return checkClient(q.GetClient())
}

func validProtocols(list []*api.NamedBytes) bool {
	return len(list) > 0 && len(list) <= MaxProtocols &&
		!slices.ContainsFunc(list, func(p *api.NamedBytes) bool { return len(p.GetName()) > MaxName })
}

// classicJoin applies Kafka's JoinGroup. The outcome has no response if the member has to wait.
func (s *State) classicJoin(name string, q *api.ClassicJoinRequest, out *Outcome) {
	m, ok := s.admit(name, q, out)
	if !ok {
		return
	}
	g, who := s.create(name), q.GetMember()
	if !s.takesGuests(g) {
		g.become(classicGroup)
	}
	if q.GetAdmission() == api.ClassicJoinRequest_RESERVE {
		g.reserve(who.GetId(), s.clock.Elapsed(), api.Milliseconds(q.GetSessionMs()), out)
		return
	}
	delete(g.classic.reserved, who.GetId())
	if m == nil {
		m = g.addMember(s.nextMember(), who.GetId(), who.GetInstance())
		m.kafka = &kafkaMember{}
	}
	if g.kind != classicGroup {
		s.guestJoin(g, m, q, out)
		out.Response = s.Joined(name, who)
		return
	}
	former := m.token
	if g.rejoin(m, q) {
		g.prepare()
		m.kafka.ready = true
		g.completeIfReady()
	}
	out.Response = s.Joined(name, who)
	if g.classic.phase == stable && g.classic.leader == m.id {
		out.Response.GetClassicJoin().FormerLeader = former
	}
}

// admit returns the member that a join changes or replaces, or nil for an additional one. It reports
// whether the join is allowed. If not, it puts the reason into out.
func (s *State) admit(name string, q *api.ClassicJoinRequest, out *Outcome) (*member, bool) {
	if out.refused(CheckClassicJoin(s.level, q)) {
		return nil, false
	}
	g, who := s.groups[name], q.GetMember()
	if g == nil {
		g = newGroup(s.epochs)
	}
	m, e := g.find(who)
	if g.tokens[who.GetId()] == nil && (q.GetAdmission() != api.ClassicJoinRequest_KNOWN || g.hasReserved(who.GetId(), s.clock.Elapsed())) {
		m, e = g.staticMember(who.GetInstance()), nil
	}
	topics, mismatch := s.checkProtocols(name, m, q)
	more := stringsSize(who.GetId(), who.GetInstance(), topics) + clientSize(q.GetClient()) + listSize(q.GetProtocols())
	if m != nil && m.kafka != nil {
		more -= m.bytes + m.kafka.size() - len(m.kafka.assignment)
	}
	switch {
	case out.refused(cmp.Or(mismatch, e)):
	case s.groups[name] == nil && len(s.groups) >= MaxGroups:
		out.tooManyGroups()
	case m == nil && len(g.members) >= MaxMembers || more > 0 && len(g.members) > 0 && s.classicBytes(g)+more > MaxClassicBytes:
		out.refuse(api.Code_GROUPS_FULL, "group %q would have more than %d members, or more than %d bytes of their metadata", name, MaxMembers, MaxClassicBytes)
	default:
		return m, !s.exceedsMemory(more, out)
	}
	return nil, false
}

// checkProtocols returns an error if a join does not fit the members other than m. For a guest it also
// returns the topics.
func (s *State) checkProtocols(name string, m *member, q *api.ClassicJoinRequest) ([]string, *api.Error) {
	switch g := s.groups[name]; {
	case g == nil || len(g.members) == 0:
	case s.takesGuests(g):
		return g.checkGuest(m, q, s.bounds())
	case g.kind != classicGroup:
		return nil, api.Errorf(api.Code_INCONSISTENT_PROTOCOL, "the members of group %q do not use the classic protocol; stop them first, or use another group", name)
	case g.classic.protocolType != q.GetProtocolType() || len(g.commonProtocols(q.GetProtocols(), m)) == 0:
		return nil, api.Errorf(api.Code_INCONSISTENT_PROTOCOL, "group %q has the protocol type %q, and its members must have one protocol in common", name, g.classic.protocolType)
	}
	return nil, nil
}

// reserve lets an id join within a session. So a client that repeats its first join makes no second
// member, and a removed member cannot return under its id (KIP-394).
func (g *group) reserve(id string, now, session api.Milliseconds, out *Outcome) {
	c := &g.classic
	//detvet:allow maporder each is looked at by itself
	maps.DeleteFunc(c.reserved, func(_ string, until api.Milliseconds) bool { return until <= now })
	if len(c.reserved) >= MaxMembers {
		out.refuse(api.Code_OVERLOADED, "%d clients are about to join the group; retry after a pause", MaxMembers)
		return
	}
	if c.reserved == nil {
		c.reserved = make(map[string]api.Milliseconds)
	}
	c.reserved[id], g.emptied = now+session, now
	out.Response = &api.Response{Error: api.Errorf(api.Code_MEMBER_ID_REQUIRED, "join again as member %q", id)}
}

func (g *group) hasReserved(id string, now api.Milliseconds) bool {
	return g != nil && g.classic.reserved[id] > now
}

// rejoin updates a member by its join, and reports whether that needs a new generation. If not, the
// member has only missed an answer, or is a static member's new client.
func (g *group) rejoin(m *member, q *api.ClassicJoinRequest) bool {
	replaced := m.token != q.GetMember().GetId()
	changed := !slices.EqualFunc(m.kafka.protocols, q.GetProtocols(), func(a, b *api.NamedBytes) bool {
		return a.GetName() == b.GetName() && bytes.Equal(a.GetData(), b.GetData())
	})
	g.setToken(m, q.GetMember().GetId())
	m.session, m.rebalance = api.Milliseconds(q.GetSessionMs()), api.Milliseconds(q.GetRebalanceMs())
	m.kafka.client, m.kafka.protocols = q.GetClient(), q.GetProtocols()
	m.beats++
	c := &g.classic
	c.protocolType = q.GetProtocolType()
	switch {
	case c.phase == completing:
		return replaced || changed // the leader assigns to the ids that it was told
	case c.phase == stable && replaced:
		return g.vote() != c.protocol
	case c.phase == stable:
		return changed || c.leader == m.id // the leader joins when it wants to assign anew
	}
	return true
}

// Joined returns the response to an applied classic join, or nil while the member has to wait.
func (s *State) Joined(name string, who *api.KafkaMember) *api.Response {
	g := s.groups[name]
	m, e := g.findClassic(who)
	switch {
	case e != nil:
		return &api.Response{Error: e}
	case g.isGuest(m):
		return g.guestJoined(m)
	case g.classic.isJoining():
		return nil
	}
	out := &api.ClassicJoinResponse{Generation: g.generation.Kafka(), Protocol: g.classic.protocol, Leader: g.members[g.classic.leader].token}
	if m.id == g.classic.leader {
		for _, other := range g.sortedMembers() {
			info := g.kafkaInfo(other)
			out.Members = append(out.Members, &api.KafkaMemberInfo{Member: info.Member, Metadata: info.Metadata})
		}
	}
	return api.NewResponse(out)
}

// classicSync applies Kafka's SyncGroup. Only the leader's first sync of a generation assigns. The
// outcome has no response if the member has to wait for that.
func (s *State) classicSync(name string, q *api.ClassicSyncRequest, out *Outcome) {
	g := s.groups[name]
	m, e := g.findCurrent(q.GetMember())
	if s.level < api.SettingsLevel && !g.hasClassicMembers() {
		e = unknownMember(q.GetMember()) // not FENCED_INSTANCE, so that old entries keep their outcome
	}
	if out.refused(e) {
		return
	}
	c := &g.classic
	kind, protocol := cmp.Or(c.protocolType, consumerProtocol), g.protocolOf(m)
	switch differs := cmp.Or(q.GetProtocol(), protocol) != protocol; {
	case differs && g.convertedSinceJoin(m):
		out.refused(rebalancing())
	case differs, cmp.Or(q.GetProtocolType(), kind) != kind:
		out.refuse(api.Code_INCONSISTENT_PROTOCOL, "group %q uses the protocol %q of type %q", name, protocol, kind)
	case g.isGuest(m):
		m.beats++
		m.kafka.unsynced, out.Response = false, g.guestSynced(m)
		return
	case c.isJoining():
		out.refused(rebalancing())
	case c.phase == completing && c.leader == m.id && !s.exceedsMemory(listSize(q.GetAssignments()), out):
		g.distribute(q.GetAssignments())
		c.custom = s.level >= api.SettingsLevel && g.hasCustomAssignment()
	}
	if out.Code == api.Code_OK {
		m.beats++
		m.kafka.ready = true
		out.Response = s.Synced(name, q.GetMember())
	}
}

// Synced returns the response to an applied classic sync, or nil while the member has to wait.
func (s *State) Synced(name string, who *api.KafkaMember) *api.Response {
	g := s.groups[name]
	m, e := g.findClassic(who)
	switch {
	case e != nil:
		return &api.Response{Error: e}
	case g.classic.isJoining() || who.GetGeneration() != g.generationOf(m):
		return &api.Response{Error: rebalancing()}
	case g.isGuest(m):
		return g.guestSynced(m)
	case g.classic.phase == completing:
		return nil
	}
	return api.NewResponse(&api.ClassicSyncResponse{ProtocolType: g.classic.protocolType, Protocol: g.classic.protocol, Assignment: m.kafka.assignment})
}

// ClassicBeat returns the response to Kafka's Heartbeat.
func (s *State) ClassicBeat(name string, who *api.KafkaMember) *api.Response {
	g := s.groups[name]
	switch m, e := g.findCurrent(who); {
	case e != nil:
		return &api.Response{Error: e}
	case g.classic.isJoining() || g.mustRejoin(m):
		return &api.Response{Error: rebalancing()}
	}
	return api.NewResponse(&api.ClassicBeatResponse{})
}

func (g *group) findClassic(who *api.KafkaMember) (*member, *api.Error) {
	m, e := g.find(who)
	if e == nil && !m.isClassic() {
		return nil, unknownMember(who)
	}
	return m, e
}

// findCurrent returns a classic member, if its client knows its present generation.
func (g *group) findCurrent(who *api.KafkaMember) (*member, *api.Error) {
	m, e := g.findClassic(who)
	if e == nil && who.GetGeneration() != g.generationOf(m) {
		return nil, api.Errorf(api.Code_ILLEGAL_GENERATION, "the group is in generation %d, not %d; join again", g.generationOf(m), who.GetGeneration())
	}
	return m, e
}

func rebalancing() *api.Error {
	return api.Errorf(api.Code_REBALANCE_IN_PROGRESS, "the group is rebalancing; join again")
}
