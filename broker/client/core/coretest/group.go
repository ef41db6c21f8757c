package coretest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Key identifies a partition by the topic's id and the partition's number.
type Key struct {
	Topic     api.TopicID
	Partition api.Partition
}

func keyOf(p *api.GroupPartition) Key {
	return Key{api.TopicID(p.GetTopicId()), api.Partition(p.GetPartition())}
}

// Group is a simulated consumer group. It assigns partitions round-robin. Apart from that, members
// see no difference from a real group (broker/consumergroup).
type Group struct {
	world      *World
	Generation uint64
	Members    []*Member // sorted by id
	// Owners has the owner of each partition, and the owner's epoch when it got the partition.
	Owners  map[Key]Owner
	Offsets map[Key]int64
	// old holds the partitions that existed when the first member joined.
	old map[Key]bool
	// due: the next request begins a new generation.
	due bool
}

// Owner is the id of the member that owns a partition, and that member's epoch when it got the
// partition.
type Owner struct{ Member, Since uint64 }

// Member of a group.
type Member struct {
	ID       uint64
	Instance string
	Epoch    uint64
	token    string
	topics   []string
	session  env.Time
	patience env.Time
	target   map[Key]bool
	beats    int
	sequence uint64
}

// nextEpoch returns an epoch that is higher than those of all members so far.
func (w *World) nextEpoch() uint64 {
	w.lastEpoch++
	return api.FencingEpochs + w.lastEpoch
}

// Group returns a group, nil if it does not exist.
func (w *World) Group(name string) *Group { return w.groups[name] }

// groupOf returns a request's reference to the __groups topic, and the name of the consumer group
// that the request is about. ok is false for requests that are not about a group.
func groupOf(request *api.Request) (ref *api.TopicRef, group string, ok bool) {
	type about interface {
		GetShard() *api.TopicRef
		GetGroup() string
	}
	var a about
	switch body := request.Body.(type) {
	case *api.Request_JoinGroup:
		a = body.JoinGroup
	case *api.Request_Beat:
		a = body.Beat
	case *api.Request_LeaveGroup:
		a = body.LeaveGroup
	case *api.Request_CommitOffsets:
		a = body.CommitOffsets
	case *api.Request_FetchOffsets:
		a = body.FetchOffsets
	case *api.Request_ResetOffsets:
		a = body.ResetOffsets
	case *api.Request_DeleteGroup:
		a = body.DeleteGroup
	case *api.Request_DescribeGroup:
		a = body.DescribeGroup
	default:
		return nil, "", false
	}
	return a.GetShard(), a.GetGroup(), true
}

// shardOf returns the __groups topic and the partition of it that handles a consumer group request.
// It returns false for any other kind of request.
func (w *World) shardOf(request *api.Request) (*api.TopicRef, int32, bool) {
	if list := request.GetListGroups(); list != nil {
		return list.Shard, list.Partition, true
	}
	ref, group, ok := groupOf(request)
	if !ok || w.topics[api.GroupsTopic] == nil {
		return ref, 0, ok
	}
	return ref, int32(api.GroupShard(group, len(w.topics[api.GroupsTopic].Partitions))), true
}

// actGroup executes a request about groups.
func (w *World) actGroup(request *api.Request) *api.Response {
	_, name, _ := groupOf(request)
	g := w.groups[name]
	if g == nil && request.GetJoinGroup() == nil && request.GetListGroups() == nil {
		return w.withoutGroup(request)
	}
	if g != nil && g.due {
		g.Rebalance()
	}
	switch body := request.Body.(type) {
	case *api.Request_JoinGroup:
		return w.joinGroup(body.JoinGroup)
	case *api.Request_Beat:
		return g.beat(body.Beat)
	case *api.Request_LeaveGroup:
		if !g.remove(body.LeaveGroup.Member) {
			return errorResponse(api.Code_UNKNOWN_MEMBER)
		}
		return api.NewResponse(&api.LeaveGroupResponse{})
	case *api.Request_CommitOffsets:
		return g.commit(body.CommitOffsets)
	case *api.Request_FetchOffsets:
		return g.fetchOffsets(body.FetchOffsets.Partitions)
	case *api.Request_ResetOffsets:
		return g.reset(body.ResetOffsets)
	case *api.Request_DeleteGroup:
		if len(g.Members) > 0 {
			return errorResponse(api.Code_GROUP_NOT_EMPTY)
		}
		delete(w.groups, name)
		return api.NewResponse(&api.DeleteGroupResponse{})
	case *api.Request_DescribeGroup:
		return g.describe()
	}
	return w.listGroups(request.GetListGroups())
}

// withoutGroup answers a request about a group that does not exist.
func (w *World) withoutGroup(request *api.Request) *api.Response {
	switch body := request.Body.(type) {
	case *api.Request_FetchOffsets:
		return (&Group{}).fetchOffsets(body.FetchOffsets.Partitions)
	case *api.Request_Beat, *api.Request_LeaveGroup, *api.Request_CommitOffsets:
		return errorResponse(api.Code_UNKNOWN_MEMBER)
	}
	return errorResponse(api.Code_UNKNOWN_GROUP)
}

func (w *World) joinGroup(q *api.JoinGroupRequest) *api.Response {
	g := w.groups[q.Group]
	if g == nil {
		g = &Group{world: w, Owners: map[Key]Owner{}, Offsets: map[Key]int64{}, old: map[Key]bool{}}
		for _, t := range w.topics {
			for p := range t.Partitions {
				g.old[Key{t.ID, api.Partition(p)}] = true
			}
		}
		w.groups[q.Group] = g
	}
	m := g.find(func(m *Member) bool {
		return m.ID == q.Member || q.Member == 0 && len(q.Token) > 0 && m.token == string(q.Token)
	})
	if m == nil && (q.Member != 0 || q.Former != 0 && g.nonMemberCode(q.Former, q.Instance) == api.Code_FENCED_INSTANCE) {
		return errorResponse(g.nonMemberCode(q.Member+q.Former, q.Instance))
	}
	if m == nil {
		w.lastMember++
		m = &Member{ID: w.lastMember, Instance: q.Instance, Epoch: w.nextEpoch(), token: string(q.Token)}
		if old := g.find(func(m *Member) bool { return q.Instance != "" && m.Instance == q.Instance }); old != nil {
			g.replace(old, m)
		}
		g.Members = append(g.Members, m)
	}
	m.session, m.patience = env.Time(q.SessionMs)*env.Millisecond, env.Time(q.RebalanceMs)*env.Millisecond
	changed := !slices.Equal(m.topics, q.Topics)
	m.topics = q.Topics
	g.restartSession(m)
	if changed {
		g.due = true // the generation begins after the join is answered
	}
	return g.membership(m)
}

// nonMemberCode returns the error for a sender that is not a member.
func (g *Group) nonMemberCode(id uint64, instance string) api.Code {
	if g.member(id) == nil && g.find(func(m *Member) bool { return instance != "" && m.Instance == instance }) != nil {
		return api.Code_FENCED_INSTANCE
	}
	return api.Code_UNKNOWN_MEMBER
}

func (g *Group) find(match func(*Member) bool) *Member {
	if at := slices.IndexFunc(g.Members, match); at >= 0 {
		return g.Members[at]
	}
	return nil
}

func (g *Group) member(id uint64) *Member {
	return g.find(func(m *Member) bool { return m.ID == id })
}

func (g *Group) replace(old, m *Member) {
	m.target, m.topics, m.Epoch = old.target, old.topics, g.world.nextEpoch()
	for key, o := range g.Owners {
		if o.Member == old.ID {
			g.Owners[key] = Owner{m.ID, m.Epoch}
		}
	}
	g.Members = slices.DeleteFunc(g.Members, func(m *Member) bool { return m == old })
}

// restartSession restarts a member's session timeout.
func (g *Group) restartSession(m *Member) {
	m.beats++
	beats := m.beats
	g.world.At(g.world.now+m.session, func() {
		if m.beats == beats {
			g.remove(m.ID)
		}
	})
}

// Expire ends a membership as if the session had timed out.
func (g *Group) Expire(id uint64) { g.remove(id) }

func (g *Group) remove(id uint64) bool {
	m := g.member(id)
	if m == nil {
		return false
	}
	g.Members = slices.DeleteFunc(g.Members, func(other *Member) bool { return other == m })
	maps.DeleteFunc(g.Owners, func(_ Key, o Owner) bool { return o.Member == id })
	g.Rebalance()
	return true
}

// Rebalance begins a generation with a new assignment.
func (g *Group) Rebalance() {
	g.due = false
	g.Generation++
	turn := int(g.Generation)
	before := map[uint64]map[Key]bool{}
	for _, m := range g.Members {
		before[m.ID] = m.target
		m.target = map[Key]bool{}
	}
	for _, name := range slices.Sorted(maps.Keys(g.world.topics)) {
		t := g.world.topics[name]
		for p := range t.Partitions {
			for range g.Members {
				m := g.Members[turn%len(g.Members)]
				turn++
				if slices.Contains(m.topics, name) {
					m.target[Key{t.ID, api.Partition(p)}] = true
					break
				}
			}
		}
	}
	for _, m := range g.Members {
		g.renew(m, before[m.ID])
	}
	g.grant()
	for _, m := range slices.Clone(g.Members) {
		for _, key := range g.owned(m.ID) {
			if !m.target[key] {
				g.removeIfLate(m, key, g.Owners[key])
			}
		}
	}
}

// renew gives the member a new epoch if it had to give up partitions and may now keep them after
// all. A heartbeat that gives them up may still arrive later. It has the old epoch, so the group
// ignores it.
func (g *Group) renew(m *Member, before map[Key]bool) {
	for _, key := range g.owned(m.ID) {
		if m.target[key] && !before[key] {
			m.Epoch = g.world.nextEpoch()
			g.Owners[key] = Owner{m.ID, m.Epoch}
		}
	}
}

// removeIfLate removes a member if it does not give up a partition within its rebalance timeout.
func (g *Group) removeIfLate(m *Member, key Key, owner Owner) {
	generation := g.Generation
	g.world.At(g.world.now+m.patience, func() {
		if g.Generation == generation && g.Owners[key] == owner && g.member(m.ID) != nil {
			g.remove(m.ID)
		}
	})
}

func (g *Group) grant() {
	for _, m := range g.Members {
		granted := false
		for _, key := range slices.SortedFunc(maps.Keys(m.target), compareKeys) {
			if _, taken := g.Owners[key]; !taken {
				if !granted {
					m.Epoch = g.world.nextEpoch()
				}
				granted = true
				g.Owners[key] = Owner{m.ID, m.Epoch}
			}
		}
	}
}

func compareKeys(a, b Key) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

func (g *Group) owned(id uint64) []Key {
	var list []Key
	for _, key := range slices.SortedFunc(maps.Keys(g.Owners), compareKeys) {
		if g.Owners[key].Member == id {
			list = append(list, key)
		}
	}
	return list
}

func (g *Group) beat(q *api.BeatRequest) *api.Response {
	m := g.member(q.Member)
	if m == nil {
		return errorResponse(g.nonMemberCode(q.Member, q.Instance))
	}
	g.restartSession(m)
	freed := false
	for _, p := range q.Given {
		key := keyOf(p)
		if o := g.Owners[key]; o.Member == m.ID && !m.target[key] && o.Since <= q.Epoch {
			delete(g.Owners, key)
			freed = true
		}
	}
	if freed {
		m.Epoch = g.world.nextEpoch()
		g.grant()
	}
	return g.membership(m)
}

func (g *Group) membership(m *Member) *api.Response {
	out := &api.MembershipResponse{Member: m.ID, Generation: g.Generation, Epoch: m.Epoch}
	for _, key := range g.owned(m.ID) {
		if m.target[key] {
			p := g.groupPartition(key)
			p.Added = !g.old[key]
			out.Keeps = append(out.Keeps, p)
		} else {
			out.Gives = append(out.Gives, g.groupPartition(key))
		}
	}
	return api.NewResponse(out)
}

func (g *Group) groupPartition(key Key) *api.GroupPartition {
	p := &api.GroupPartition{TopicId: uint64(key.Topic), Partition: int32(key.Partition), Topic: fmt.Sprint("id ", key.Topic)}
	for _, name := range slices.Sorted(maps.Keys(g.world.topics)) {
		if g.world.topics[name].ID == key.Topic {
			p.Topic = name
		}
	}
	return p
}

func (g *Group) commit(q *api.CommitOffsetsRequest) *api.Response {
	m := g.member(q.Member)
	switch {
	case q.Member == 0 && len(g.Members) > 0:
		return errorResponse(api.Code_GROUP_NOT_EMPTY)
	case q.Member != 0 && m == nil:
		return errorResponse(g.nonMemberCode(q.Member, q.Instance))
	case m != nil && q.Sequence < m.sequence:
		return errorResponse(api.Code_STALE_COMMIT)
	}
	for _, o := range q.Offsets {
		if owner := g.Owners[keyOf(o.Partition)]; m != nil && (owner.Member != m.ID || owner.Since > q.Epoch) {
			return errorResponse(api.Code_MEMBER_FENCED)
		}
	}
	if m != nil {
		m.sequence = q.Sequence
	}
	for _, o := range q.Offsets {
		g.Offsets[keyOf(o.Partition)] = o.Offset
	}
	return api.NewResponse(&api.CommitOffsetsResponse{})
}

func (g *Group) fetchOffsets(asked []*api.GroupPartition) *api.Response {
	out := &api.FetchOffsetsResponse{}
	if len(asked) == 0 {
		for _, key := range slices.SortedFunc(maps.Keys(g.Offsets), compareKeys) {
			asked = append(asked, g.groupPartition(key))
		}
	}
	for _, p := range asked {
		offset, there := g.Offsets[keyOf(p)]
		if !there {
			offset = -1
		}
		out.Offsets = append(out.Offsets, &api.GroupOffset{Partition: p, Offset: offset})
	}
	return api.NewResponse(out)
}

func (g *Group) reset(q *api.ResetOffsetsRequest) *api.Response {
	if len(g.Members) > 0 {
		return errorResponse(api.Code_GROUP_NOT_EMPTY)
	}
	for _, o := range q.Offsets {
		if g.Offsets[keyOf(o.Partition)] = o.Offset; o.Offset < 0 {
			delete(g.Offsets, keyOf(o.Partition))
		}
	}
	return api.NewResponse(&api.ResetOffsetsResponse{})
}

func (g *Group) describe() *api.Response {
	out := &api.DescribeGroupResponse{Generation: g.Generation, Offsets: g.fetchOffsets(nil).GetFetchOffsets().Offsets}
	for _, m := range g.Members {
		told := g.membership(m).GetMembership()
		out.Members = append(out.Members, &api.GroupMember{
			Member: m.ID, Instance: m.Instance, Epoch: m.Epoch, Topics: m.topics, Keeps: told.Keeps, Gives: told.Gives,
		})
	}
	return api.NewResponse(out)
}

func (w *World) listGroups(q *api.ListGroupsRequest) *api.Response {
	out := &api.ListGroupsResponse{}
	shards := len(w.topics[api.GroupsTopic].Partitions)
	for _, name := range slices.Sorted(maps.Keys(w.groups)) {
		if api.GroupShard(name, shards) == api.Partition(q.Partition) {
			g := w.groups[name]
			out.Groups = append(out.Groups, &api.GroupSummary{Group: name, Members: int32(len(g.Members)), Generation: g.Generation})
		}
	}
	return api.NewResponse(out)
}
