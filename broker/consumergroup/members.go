package consumergroup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// join adds a member, or changes the topics and settings of an existing one.
func (s *State) join(name string, j *Join, out *Outcome) {
	if !s.checkJoin(name, j, out) {
		return
	}
	g := s.create(name)
	if len(g.members) == 0 {
		g.become(ownGroup)
	}
	m := g.members[j.Member]
	if m == nil {
		m = g.tokens[j.Token]
	}
	switch static := g.staticMember(j.Instance); {
	case m == nil && static != nil:
		g.replace(static, s.nextMember())
		m = static
		g.setToken(m, j.Token)
	case m == nil:
		m = g.addMember(s.nextMember(), j.Token, j.Instance)
	}
	wants := sortedSet(j.Topics)
	changed := m.beats == 0 || m.assignor != j.Assignor || !slices.Equal(m.topics, wants)
	m.session, m.rebalance, m.assignor, m.kafka = j.Session, j.Rebalance, j.Assignor, nil
	g.setTopics(m, wants)
	m.beats++
	if changed {
		g.due = true
		out.Topics, out.Due = true, true
	}
	out.Member = g.view(m)
}

// Check returns an error for a join that is invalid at a cluster level, for example because its session
// is too long. Callers check before they propose, so that no log contains such a join.
func (j *Join) Check(level api.Level) *api.Error {
	switch most := boundsAt(level); {
	case j.Assignor >= assignors || len(j.Instance) > MaxName || len(j.Token) > MaxToken:
		return api.Errorf(api.Code_INVALID_REQUEST, "assignor %d, an instance of %d bytes, a token of %d: assignors go to %d, names of instances to %d bytes, tokens to %d",
			j.Assignor, len(j.Instance), len(j.Token), assignors-1, MaxName, MaxToken)
	case min(j.Session, j.Rebalance) < MinSession || j.Session > MaxSession || j.Rebalance > most.rebalance:
		return api.Errorf(api.Code_INVALID_REQUEST, "a session of %d ms, a rebalance of %d ms: both are from %d, and go to %d and %d",
			j.Session, j.Rebalance, MinSession, MaxSession, most.rebalance)
	case len(j.Topics) > most.topics || slices.ContainsFunc(j.Topics, wrongName):
		return api.Errorf(api.Code_INVALID_REQUEST, "%d topics: a group wants at most %d, whose names have 1 to %d bytes", len(j.Topics), most.topics, MaxName)
	}
	return nil
}

// checkJoin reports whether a join is allowed. If not, it puts the reason into out.
func (s *State) checkJoin(name string, j *Join, out *Outcome) bool {
	if out.refused(j.Check(s.level)) {
		return false
	}
	g := s.groups[name]
	switch {
	case j.Member != 0 && (g == nil || g.members[j.Member] == nil || g.isGuest(g.members[j.Member])):
		out.refuseUnknownMember(name, j.Member)
	case g.hasClassicMembers():
		out.refuse(api.Code_GROUP_NOT_EMPTY, "the members of group %q use Kafka's classic protocol; stop them first, or use another group", name)
	case j.Member != 0 && g.members[j.Member].instance != j.Instance:
		out.refuse(api.Code_INVALID_REQUEST, "member %d of group %q is not of instance %q; join as a new one", j.Member, name, j.Instance)
	case g != nil && g.fencesJoin(j):
		out.refuse(api.Code_FENCED_INSTANCE, "%s", fencedMessage(name, j.Former, j.Instance))
	case g == nil && len(s.groups) >= MaxGroups:
		out.tooManyGroups()
	case j.Member == 0 && g != nil && len(g.members) >= MaxMembers && g.joiner(j) == nil:
		out.refuse(api.Code_GROUPS_FULL, "group %q has %d members, which is as many as there may be", name, MaxMembers)
	case g != nil && g.topicsWith(j) > s.bounds().topics:
		out.refuse(api.Code_INVALID_REQUEST, "the members of group %q want more than %d topics; use more groups", name, s.bounds().topics)
	default:
		more := j.size()
		if old := g.joiner(j); old != nil {
			more -= old.bytes
		}
		return !s.exceedsMemory(more, out)
	}
	return false
}

// joiner returns the existing member that a join changes or replaces. A join replaces the static
// member with the same instance name. joiner returns nil if the join makes an additional member.
func (g *group) joiner(j *Join) *member {
	if g == nil {
		return nil
	}
	return cmp.Or(g.members[j.Member], g.tokens[j.Token], g.staticMember(j.Instance))
}

// Joiner returns the id of the existing member that a join changes or replaces. It returns 0 if
// there is no such member, or if the join would be refused with FENCED_INSTANCE.
func (s *State) Joiner(name string, j *Join) MemberID {
	g := s.groups[name]
	m := g.joiner(j)
	if m == nil || g.fencesJoin(j) {
		return 0
	}
	return m.id
}

func (out *Outcome) refuseUnknownMember(name string, id MemberID) {
	out.refuse(api.Code_UNKNOWN_MEMBER, "group %q has no member %d: it left, or was silent for too long; join again", name, id)
}

func (out *Outcome) tooManyGroups() {
	out.refuse(api.Code_GROUPS_FULL, "the coordinator has %d groups, which is as many as there may be; delete some", MaxGroups)
}

func wrongName(name string) bool { return !validName(name) }

func (s *State) nextMember() MemberID {
	s.lastMember++
	return s.lastMember
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

func (g *group) addMember(id MemberID, token, instance string) *member {
	m := &member{id: id, instance: instance, owned: map[Partition]bool{}}
	g.epochs.giveNewEpoch(m)
	g.members[id] = m
	g.setToken(m, token)
	return m
}

func (g *group) setToken(m *member, token string) {
	delete(g.tokens, m.token)
	m.token, m.bytes = token, stringsSize(token, m.instance, m.topics)
	if token != "" {
		g.tokens[token] = m
	}
}

// setTopics changes the topics that a member wants.
func (g *group) setTopics(m *member, topics []string) {
	for _, t := range m.topics {
		if g.wants[t]--; g.wants[t] == 0 {
			delete(g.wants, t)
		}
	}
	for _, t := range topics {
		g.wants[t]++
	}
	m.topics = topics
	m.bytes = stringsSize(m.token, m.instance, m.topics)
}

// topicsWith counts the topics that the group would want after a join. The member's earlier
// subscription does not count, because the join replaces it.
func (g *group) topicsWith(j *Join) int {
	others := g.wants
	if old := g.joiner(j); old != nil {
		others = maps.Clone(g.wants)
		for _, t := range old.topics {
			if others[t]--; others[t] == 0 {
				delete(others, t)
			}
		}
	}
	n := len(others)
	for _, t := range sortedSet(j.Topics) {
		if others[t] == 0 {
			n++
		}
	}
	return n
}

// staticMember returns the static member with the given instance name, nil if there is none.
func (g *group) staticMember(instance string) *member {
	if instance == "" {
		return nil
	}
	//detvet:allow maporder an instance has one member
	for _, m := range g.members {
		if m.instance == instance {
			return m
		}
	}
	return nil
}

// fences reports whether an instance's name belongs to a member other than id.
func (g *group) fences(instance string, id MemberID) bool {
	holder := g.staticMember(instance)
	return holder != nil && holder.id != id
}

// fencesJoin reports whether a join comes from a former static member whose instance name another
// client has since taken over.
func (g *group) fencesJoin(j *Join) bool {
	return j.Former != 0 && g.tokens[j.Token] == nil && g.fences(j.Instance, j.Former)
}

// Fenced returns an error message if the static member with the given id was replaced by another
// client with the same instance name, and "" otherwise. Id 0, a client that has not joined yet, is
// never fenced.
func (s *State) Fenced(name string, id MemberID, instance string) string {
	g := s.groups[name]
	if g == nil || id == 0 || g.members[id] != nil || !g.fences(instance, id) {
		return ""
	}
	return fencedMessage(name, id, instance)
}

func fencedMessage(name string, id MemberID, instance string) string {
	return fmt.Sprintf("another client has joined group %q by the instance name %q, and taken the place of member %d; give each client a name of its own", name, instance, id)
}

// replace gives a static member a new id, for a new client. The client with the old id is fenced.
// The new client inherits the partitions.
func (g *group) replace(m *member, id MemberID) {
	delete(g.members, m.id)
	m.id = id
	g.epochs.giveNewEpoch(m)
	m.sequence = 0
	g.members[id] = m
	for _, p := range m.partitions() {
		g.setOwner(p, m, m.epoch, m.epoch)
	}
}

// sync applies a member's heartbeat: it frees the partitions that the member has given up, and
// answers with those that the member owns now. The name is from Kafka's SyncGroup, not from disks.
func (s *State) sync(c *decoded, out *Outcome) {
	g := s.groups[c.group]
	if g == nil || g.members[c.member] == nil {
		out.refuseUnknownMember(c.group, c.member)
		return
	}
	m := g.members[c.member]
	m.beats++
	var freed []Partition
	for _, p := range c.given {
		if o, owned := g.owners[p]; owned && o.member == m.id && g.targets[p] != m && o.kept <= c.epoch {
			freed = append(freed, p)
		}
	}
	slices.SortFunc(freed, comparePartitions)
	g.release(m, slices.Compact(freed))
	out.Member = g.view(m)
}

// release passes partitions that a member has given up on to their targets.
func (g *group) release(m *member, freed []Partition) {
	for _, p := range freed {
		g.removeOwner(p)
	}
	if len(freed) > 0 {
		g.epochs.giveNewEpoch(m)
		g.grantFreed(freed)
	}
}

// leave removes a member that has asked to leave, or whose session ran out. The member's partitions
// become free, and its group needs a new generation, which updateTopics begins. An expire command
// has no effect if the member has joined or synced since the leader proposed it.
func (s *State) leave(c *decoded, out *Outcome) {
	g := s.groups[c.group]
	if g == nil || g.members[c.member] == nil {
		out.refuseUnknownMember(c.group, c.member)
		return
	}
	if c.head.Kind == kindExpire && g.members[c.member].beats != c.beats {
		return
	}
	g.removeMember(g.members[c.member])
	s.afterLeave(c.group, out)
}

// removeMember removes a member and frees its partitions. The caller calls afterLeave.
func (g *group) removeMember(m *member) {
	freed := m.partitions()
	for _, p := range freed {
		g.removeOwner(p)
	}
	//detvet:allow maporder each is looked at by itself
	for p, to := range g.targets {
		if to == m {
			delete(g.targets, p)
		}
	}
	g.setTopics(m, nil)
	delete(g.members, m.id)
	delete(g.tokens, m.token)
	g.grantFreed(freed)
}

// afterLeave starts the rebalance of a group that has lost members.
func (s *State) afterLeave(name string, out *Outcome) {
	g := s.groups[name]
	if g.hasClassicMembers() {
		g.prepare()
		g.completeIfReady()
		return
	}
	if g.revertIfAllGuests(); g.hasClassicMembers() {
		return
	}
	g.due = len(g.members) > 0
	out.Topics, out.Due = true, g.due
	if len(g.members) == 0 && len(g.offsets) == 0 && len(g.staged) == 0 && g.kind == ownGroup {
		s.drop(name) // nothing is left to keep
		return
	}
	if len(g.members) == 0 {
		g.emptied = s.clock.Elapsed()
		g.topics, g.classic.phase, g.classic.protocol, g.classic.custom = nil, empty, "", false
		g.beginGeneration()
	}
}
