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
	g := s.groups[name]
	if g == nil {
		g = newGroup(s.epochs)
		s.groups[name] = g
	}
	m := g.members[j.Member]
	if m == nil {
		m = g.byToken(j.Token)
	}
	switch static := g.staticMember(j.Instance); {
	case m == nil && static != nil:
		g.replace(static, s.nextMember())
		m = static
		m.token = j.Token
	case m == nil:
		m = &member{id: s.nextMember(), token: j.Token, instance: j.Instance, owned: map[Partition]bool{}}
		s.epochs.giveNewEpoch(m)
		g.members[m.id] = m
	}
	wants := slices.Compact(slices.Sorted(slices.Values(j.Topics)))
	changed := m.beats == 0 || m.assignor != j.Assignor || !slices.Equal(m.topics, wants)
	m.session, m.rebalance, m.assignor = j.Session, j.Rebalance, j.Assignor
	g.setTopics(m, wants)
	m.beats++
	if changed {
		g.due = true
		out.Topics, out.Due = true, true
	}
	out.Member = g.view(m)
}

// Check returns an error for a join that is invalid in any state, for example because its session
// is too long. Callers check before they propose, so that no log contains such a join.
func (j *Join) Check() *api.Error {
	within := func(t api.Milliseconds) bool { return t >= MinSession && t <= MaxSession }
	switch {
	case j.Assignor >= assignors || len(j.Instance) > MaxName || len(j.Token) > MaxToken:
		return api.Errorf(api.Code_INVALID_REQUEST, "assignor %d, an instance of %d bytes, a token of %d: assignors go to %d, names of instances to %d bytes, tokens to %d",
			j.Assignor, len(j.Instance), len(j.Token), assignors-1, MaxName, MaxToken)
	case !within(j.Session) || !within(j.Rebalance):
		return api.Errorf(api.Code_INVALID_REQUEST, "a session of %d ms, a rebalance of %d ms: both are from %d to %d", j.Session, j.Rebalance, MinSession, MaxSession)
	case len(j.Topics) > MaxTopics || slices.ContainsFunc(j.Topics, wrongName):
		return api.Errorf(api.Code_INVALID_REQUEST, "%d topics: a group wants at most %d, whose names have 1 to %d bytes", len(j.Topics), MaxTopics, MaxName)
	}
	return nil
}

// checkJoin reports whether a join is allowed. If not, it puts the reason into out.
func (s *State) checkJoin(name string, j *Join, out *Outcome) bool {
	if e := j.Check(); e != nil {
		out.Code, out.Message = e.GetCode(), e.GetMessage()
		return false
	}
	g := s.groups[name]
	switch {
	case j.Member != 0 && (g == nil || g.members[j.Member] == nil):
		out.refuseUnknownMember(name, j.Member)
	case j.Member != 0 && g.members[j.Member].instance != j.Instance:
		out.refuse(api.Code_INVALID_REQUEST, "member %d of group %q is not of instance %q; join as a new one", j.Member, name, j.Instance)
	case g != nil && g.fencesJoin(j):
		out.refuse(api.Code_FENCED_INSTANCE, "%s", fencedMessage(name, j.Former, j.Instance))
	case g == nil && len(s.groups) >= MaxGroups:
		out.tooManyGroups()
	case j.Member == 0 && g != nil && len(g.members) >= MaxMembers && g.joiner(j) == nil:
		out.refuse(api.Code_GROUPS_FULL, "group %q has %d members, which is as many as there may be", name, MaxMembers)
	case g != nil && g.topicsWith(j) > MaxTopics:
		out.refuse(api.Code_INVALID_REQUEST, "the members of group %q want more than %d topics; use more groups", name, MaxTopics)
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
	return cmp.Or(g.members[j.Member], g.byToken(j.Token), g.staticMember(j.Instance))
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
	for _, t := range slices.Compact(slices.Sorted(slices.Values(j.Topics))) {
		if others[t] == 0 {
			n++
		}
	}
	return n
}

// byToken returns the member that joined with the given idempotency token (Join.Token), or nil.
func (g *group) byToken(token string) *member {
	if token == "" {
		return nil
	}
	//detvet:allow maporder a token has one member
	for _, m := range g.members {
		if m.token == token {
			return m
		}
	}
	return nil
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
	return j.Former != 0 && g.byToken(j.Token) == nil && g.fences(j.Instance, j.Former)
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
// The member keeps its partitions.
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
			g.removeOwner(p)
			freed = append(freed, p)
		}
	}
	if len(freed) > 0 {
		g.epochs.giveNewEpoch(m)
		g.grantFreed(freed)
	}
	out.Member = g.view(m)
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
	m := g.members[c.member]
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
	g.grantFreed(freed)
	g.due = len(g.members) > 0
	out.Topics, out.Due = true, g.due
	if len(g.members) == 0 && len(g.offsets) == 0 {
		s.drop(c.group) // nothing is left to keep
		return
	}
	if len(g.members) == 0 {
		g.emptied = s.clock.Elapsed()
		g.topics = nil
		g.beginGeneration()
	}
}

// updateTopics applies a catalogue: the list of a group's topics, which the leader proposes after
// each change of members, subscriptions or topics. It begins a new generation if one is needed, so
// rebalances start here. Deleted topics are removed even if the catalogue is refused for exceeding
// MaxBytes, because removing them frees memory.
func (s *State) updateTopics(c *decoded, out *Outcome) {
	g := s.groups[c.group]
	if !validTopics(c.catalogue.Topics) {
		out.refuse(api.Code_INVALID_REQUEST, "%d topics are no catalogue", len(c.catalogue.Topics))
		return
	}
	if g == nil || c.catalogue.Version < g.catalogue {
		return
	}
	lost := g.removeTopics(c.catalogue.Gone)
	s.updateSize(c.group, true)
	partitions := 0
	for _, t := range c.catalogue.Topics {
		partitions += int(t.Partitions)
	}
	changed := false
	if !s.exceedsMemory(2*partitionBytes*(partitions-len(g.owners)), out) {
		changed = !slices.Equal(c.catalogue.Topics, g.topics)
		g.catalogue, g.topics = c.catalogue.Version, c.catalogue.Topics
		if g.began == 0 {
			g.began = c.catalogue.Began
		}
	}
	if g.due || lost || changed {
		g.beginGeneration()
	}
}

// validTopics reports whether topics are sorted by id, have valid names and partition counts, and
// stay within MaxTopics and MaxPartitions.
func validTopics(topics []Topic) bool {
	all, last := int64(0), api.TopicID(0)
	for _, t := range topics {
		all += int64(t.Partitions)
		if t.ID <= last || t.Partitions < 1 || t.Added < 0 || t.Added > t.Partitions || !validName(t.Name) {
			return false
		}
		last = t.ID
	}
	return len(topics) <= MaxTopics && all <= MaxPartitions
}

// removeTopics removes deleted topics with their owners and offsets. It reports whether any of
// their partitions had an owner.
func (g *group) removeTopics(list []api.TopicID) bool {
	gone := make(map[api.TopicID]bool)
	for _, id := range list {
		gone[id] = true
	}
	g.topics = slices.DeleteFunc(slices.Clone(g.topics), func(t Topic) bool { return gone[t.ID] })
	losers := make(map[MemberID]bool)
	for _, p := range slices.SortedFunc(maps.Keys(g.owners), comparePartitions) {
		if gone[p.Topic] {
			losers[g.owners[p].member] = true
			g.removeOwner(p)
		}
	}
	for _, m := range g.sortedMembers() {
		if losers[m.id] {
			g.epochs.giveNewEpoch(m)
		}
	}
	//detvet:allow maporder each is looked at by itself
	for p := range g.offsets {
		if gone[p.Topic] {
			g.forgetOffset(p)
		}
	}
	return len(losers) > 0
}

// beginGeneration begins a rebalance. The assignor of the oldest member decides which member is to
// own each partition. A free partition goes to its new owner immediately. Any other partition stays
// with its present owner until that owner gives it up in a heartbeat.
//
// A member also loses partitions if
//   - their topic is deleted (removeTopics);
//   - a new client takes over its static name, and with it the partitions (replace);
//   - it leaves (State.leave). The coordinator makes it leave when it is silent, or too slow to give
//     a partition up (Shard.checkSessions);
//   - its client drops them by itself, because the application stops polling or the heartbeats stay
//     unanswered (endIfNotPolled and endIfExpired in package client/core).
func (g *group) beginGeneration() {
	g.generation++
	g.due = false
	members := g.sortedMembers()
	candidates := g.candidates(members)
	if len(members) > 0 {
		assign(members[0].assignor, candidates, g.topics)
	}
	before := g.targets
	g.targets = make(map[Partition]*member, len(before))
	for i, m := range members {
		g.setTarget(m, candidates[i].assigned, before)
	}
}

// candidates converts members to the form that assignors use.
func (g *group) candidates(members []*member) []*candidate {
	at := make(map[string]int)
	for i, t := range g.topics {
		at[t.Name] = i
	}
	list := make([]*candidate, len(members))
	for i, m := range members {
		c := &candidate{id: m.id, owned: m.owned}
		if i > 0 && slices.Equal(members[i-1].topics, m.topics) {
			c.wants = list[i-1].wants // most members want the same topics
		} else {
			c.wants = make([]bool, len(g.topics))
			for _, name := range m.topics {
				if t, known := at[name]; known {
					c.wants[t] = true
				}
			}
		}
		list[i] = c
	}
	return list
}

// setTarget sets the partitions that a member is to own, and grants it the free ones immediately.
// The new assignment may let the member keep a partition that it was told to give up. The member
// then gets a new epoch, so that a delayed Sync of the old epoch cannot free that partition.
func (g *group) setTarget(m *member, assigned []Partition, before map[Partition]*member) {
	var kept []Partition
	for _, p := range assigned {
		g.targets[p] = m
		if g.owners[p].member == m.id && before[p] != m {
			kept = append(kept, p)
		}
	}
	if len(kept) > 0 {
		g.epochs.giveNewEpoch(m)
		for _, p := range kept {
			g.setOwner(p, m, g.owners[p].since, m.epoch)
		}
	}
	g.grant(m, assigned)
}

// grantFreed grants freed partitions to the members that are to own them.
func (g *group) grantFreed(freed []Partition) {
	heirs := make(map[MemberID][]Partition)
	for _, p := range freed {
		if heir := g.targets[p]; heir != nil {
			heirs[heir.id] = append(heirs[heir.id], p)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(heirs)) {
		g.grant(g.members[id], heirs[id])
	}
}

// grant makes a member the owner of those partitions in a list that have no owner.
func (g *group) grant(m *member, list []Partition) {
	free := slices.DeleteFunc(slices.Clone(list), func(p Partition) bool {
		_, owned := g.owners[p]
		return owned
	})
	if len(free) == 0 {
		return
	}
	g.epochs.giveNewEpoch(m)
	for _, p := range free {
		g.setOwner(p, m, m.epoch, m.epoch)
	}
}
