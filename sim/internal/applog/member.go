package applog

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// membership follows the requests of all group protocols.
func (r *Recorder) membership(in *Instance, request *api.Request) func(*api.Response) {
	switch q := request.Body.(type) {
	case *api.Request_JoinGroup:
		return r.nativeBeat(in, r.group(q.JoinGroup.Group))
	case *api.Request_Beat:
		return r.nativeBeat(in, r.group(q.Beat.Group))
	case *api.Request_ConsumerBeat:
		return r.consumerBeat(in, q.ConsumerBeat)
	case *api.Request_ClassicJoin:
		r.classicJoin(q.ClassicJoin)
		in.setJoining(slices.Clone(r.group(q.ClassicJoin.Group).Members))
		return func(*api.Response) { in.setJoining(nil) }
	case *api.Request_ClassicSync:
		return r.classicSync(in, q.ClassicSync)
	case *api.Request_LeaveGroup:
		r.group(q.LeaveGroup.Group).leave(Member{ID: q.LeaveGroup.Member})
	case *api.Request_RemoveMembers:
		for _, m := range q.RemoveMembers.Members {
			r.group(q.RemoveMembers.Group).leave(Member{KafkaID: m.GetId()})
		}
	}
	return nil
}

func (in *Instance) setJoining(members []*Member) {
	if in.Stopping == nil {
		in.Joining = members
	}
}

func (r *Recorder) nativeBeat(in *Instance, g *Group) func(*api.Response) {
	return func(a *api.Response) {
		if m := a.GetMembership(); m != nil {
			r.assign(g, r.join(g, Member{ID: m.Member, By: in}), r.named(slices.Concat(m.Keeps, m.Gives)))
		}
	}
}

func (r *Recorder) consumerBeat(in *Instance, q *api.ConsumerBeatRequest) func(*api.Response) {
	g, who := r.group(q.Group), Member{KafkaID: q.Member.GetId(), By: in}
	if q.Member.GetGeneration() < 0 {
		g.leave(who)
		return nil
	}
	return func(a *api.Response) {
		if beat := a.GetConsumerBeat(); beat != nil {
			g.Share = q.Share
			m, owned := r.join(g, who), r.named(beat.Keeps)
			if beat.Revoking {
				owned = append(owned, m.Partitions...)
			}
			r.assign(g, m, owned)
		}
	}
}

// classicJoin revokes what a member does not claim as it joins again. With an eager assignor that is all.
func (r *Recorder) classicJoin(q *api.ClassicJoinRequest) {
	g := r.group(q.Group)
	m := g.find(Member{KafkaID: q.Member.GetId()})
	if m == nil || len(q.Protocols) == 0 {
		return
	}
	var metadata kmsg.ConsumerMemberMetadata
	_ = metadata.ReadFrom(q.Protocols[0].GetData()) // what does not decode claims nothing
	var kept []Partition
	for _, t := range metadata.OwnedPartitions {
		kept = appendPartitions(kept, t.Topic, t.Partitions)
	}
	r.assign(g, m, slices.DeleteFunc(kept, func(p Partition) bool { return !has(m.Partitions, p) }))
}

func (r *Recorder) classicSync(in *Instance, q *api.ClassicSyncRequest) func(*api.Response) {
	g, who := r.group(q.Group), Member{KafkaID: q.Member.GetId(), By: in}
	return func(a *api.Response) {
		if a.GetClassicSync().GetProtocolType() != "consumer" {
			return
		}
		var assignment kmsg.ConsumerMemberAssignment
		_ = assignment.ReadFrom(a.GetClassicSync().Assignment) // a member without partitions may get no bytes
		// A cooperative member still owns what it has to give up, until it joins again.
		m := r.join(g, who)
		owned := slices.Clone(m.Partitions)
		for _, t := range assignment.Topics {
			owned = appendPartitions(owned, t.Topic, t.Partitions)
		}
		r.assign(g, m, owned)
	}
}

func (r *Recorder) group(name string) *Group {
	if r.groups[name] == nil {
		r.groups[name] = &Group{Name: name, Committed: map[Partition]api.Offset{}}
		r.log.Groups = append(r.log.Groups, r.groups[name])
	}
	return r.groups[name]
}

func (g *Group) find(who Member) *Member {
	for _, m := range g.Members {
		if m.ID == who.ID && m.KafkaID == who.KafkaID {
			return m
		}
	}
	return nil
}

func (g *Group) leave(who Member) {
	if m := g.find(who); m != nil {
		m.leaving = true
	}
}

// join returns a member, which it adds if it is new.
func (r *Recorder) join(g *Group, who Member) *Member {
	if m := g.find(who); m != nil {
		return m
	}
	who.known, g.Members = r.exists(g, &who), append(g.Members, &who)
	return &who
}

func (r *Recorder) exists(g *Group, m *Member) bool {
	state := r.coordinator()
	if m.KafkaID != "" {
		return state != nil && state.Find(g.Name, &api.KafkaMember{Id: m.KafkaID}) != 0
	}
	return state != nil && state.Has(g.Name, consumergroup.MemberID(m.ID))
}

func (r *Recorder) syncMembers() {
	for _, g := range r.log.Groups {
		g.Members = slices.DeleteFunc(g.Members, func(m *Member) bool {
			if exists := r.exists(g, m); exists || !m.known {
				m.known = exists
				return false
			}
			kind := Expelled
			if m.leaving {
				kind = Left
			}
			r.add(Event{Kind: kind, By: m.By, Group: g})
			r.assign(g, m, nil)
			return true
		})
	}
}

func (r *Recorder) assign(g *Group, m *Member, owned []Partition) {
	slices.SortFunc(owned, Partition.Compare)
	owned = slices.Compact(owned)
	for _, p := range m.Partitions {
		if !has(owned, p) {
			r.add(Event{Kind: Revoked, By: m.By, Group: g, Partition: p})
		}
	}
	for _, name := range owned {
		if p := r.partition(&api.TopicRef{Name: name.Topic}, name.Index); p != nil && !has(m.Partitions, name) {
			p.reader(m.By).group = g
			r.add(Event{Kind: Assigned, By: m.By, Group: g, Partition: name, Offset: g.offset(name)})
		}
	}
	m.Partitions = owned
}

func (r *Recorder) groupPartition(p *api.GroupPartition) *partition {
	return r.partition(&api.TopicRef{Id: p.GetTopicId(), Name: p.GetTopic()}, p.GetPartition())
}

func (r *Recorder) named(list []*api.GroupPartition) (names []Partition) {
	for _, ref := range list {
		if p := r.groupPartition(ref); p != nil {
			names = append(names, p.Partition)
		}
	}
	return names
}

func appendPartitions(list []Partition, topic string, indexes []int32) []Partition {
	for _, i := range indexes {
		list = append(list, Partition{topic, i})
	}
	return list
}

func has(sorted []Partition, p Partition) bool {
	_, found := slices.BinarySearchFunc(sorted, p, Partition.Compare)
	return found
}
