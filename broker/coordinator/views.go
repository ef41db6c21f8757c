package coordinator

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// Describe is State.Describe, where the members of a classic group keep those of their assigned
// partitions that exist.
func (s *Shard) Describe(name string) (consumergroup.Description, bool) {
	d, ok := s.state.Describe(name)
	for i := range d.Members {
		m := &d.Members[i]
		for _, topic := range slices.Sorted(maps.Keys(m.Assigned)) {
			m.Keeps = append(m.Keeps, s.existing(topic, m.Assigned[topic])...)
		}
	}
	return d, ok
}

func (s *Shard) existing(topic string, numbers []api.Partition) (list []consumergroup.Partition) {
	t := s.cluster.Meta().TopicByName(topic)
	for _, n := range slices.Compact(slices.Sorted(slices.Values(numbers))) {
		if t != nil && int(n) < len(t.Partitions) {
			list = append(list, consumergroup.Partition{Topic: t.ID, Number: n})
		}
	}
	return list
}

func (s *Shard) describeGroup(c client, q *api.DescribeGroupRequest) {
	s.read(c.answer, func() *api.Response {
		d, ok := s.Describe(q.GetGroup())
		if !ok {
			return &api.Response{Error: api.Errorf(api.Code_UNKNOWN_GROUP, "there is no group %q; see group list", q.GetGroup())}
		}
		out := &api.DescribeGroupResponse{
			Generation: uint64(d.Generation), Assignor: api.Assignor(d.Assignor), Mode: s.state.Mode(q.GetGroup()),
		}
		if !q.GetWithoutOffsets() {
			out.Offsets = s.offsets(d.Offsets)
		}
		targets := s.state.Targets(q.GetGroup())
		for _, m := range d.Members {
			member := &api.GroupMember{
				Member: uint64(m.ID), Instance: m.Instance, Epoch: uint64(m.Epoch), Topics: m.Topics,
				Keeps: s.partitions(m.Keeps), Gives: s.partitions(m.Gives), Target: s.partitions(targets[m.ID]), Kafka: m.Kafka,
			}
			if known := s.sessions[memberKey{q.GetGroup(), m.ID}]; known != nil {
				member.Client = string(known.client)
			}
			out.Members = append(out.Members, member)
		}
		return api.NewResponse(out)
	})
}

func (s *Shard) listGroups(c client) {
	s.read(c.answer, func() *api.Response {
		out := &api.ListGroupsResponse{}
		for _, g := range s.state.Groups() {
			out.Groups = append(out.Groups, &api.GroupSummary{Group: g.Name, Members: int32(g.Members), Generation: uint64(g.Generation), Mode: s.state.Mode(g.Name)})
		}
		return api.NewResponse(out)
	})
}

// membership is the response that tells a member which partitions it has.
func (s *Shard) membership(v consumergroup.MemberView) *api.Response {
	told := &api.MembershipResponse{
		Member: uint64(v.ID), Generation: uint64(v.Generation), Epoch: uint64(v.Epoch),
		Keeps: s.partitions(v.Keeps), Gives: s.partitions(v.Gives),
	}
	for i, added := 0, v.Added; len(added) > 0; i++ {
		if v.Keeps[i] == added[0] {
			told.Keeps[i].Added, added = true, added[1:]
		}
	}
	return api.NewResponse(told)
}

func (s *Shard) partitions(list []consumergroup.Partition) []*api.GroupPartition {
	state := s.cluster.Meta()
	var out []*api.GroupPartition
	for _, p := range list {
		named := &api.GroupPartition{TopicId: uint64(p.Topic), Partition: int32(p.Number)}
		if t := state.TopicByID(p.Topic); t != nil {
			named.Topic = t.Name
		}
		out = append(out, named)
	}
	return out
}

func (s *Shard) offsets(list []consumergroup.Offset) []*api.GroupOffset {
	var out []*api.GroupOffset
	for _, o := range list {
		offset := &api.GroupOffset{
			Partition: s.partitions([]consumergroup.Partition{o.Partition})[0], Offset: int64(o.Offset), Metadata: o.Metadata,
		}
		if o.LeaderEpoch != 0 {
			offset.LeaderEpoch = new(int32(o.LeaderEpoch - 1))
		}
		out = append(out, offset)
	}
	return out
}

// partitionsOf validates the partitions listed in a request, and converts them from their protobuf
// form.
func partitionsOf(list []*api.GroupPartition) ([]consumergroup.Partition, *api.Error) {
	var out []consumergroup.Partition
	for _, p := range list {
		if p.GetTopicId() == 0 || p.GetPartition() < 0 {
			return nil, api.Errorf(api.Code_INVALID_REQUEST, "partition %d of the topic with the id %d: both count from 0, and a topic's id from 1",
				p.GetPartition(), p.GetTopicId())
		}
		out = append(out, consumergroup.Partition{Topic: api.TopicID(p.GetTopicId()), Number: api.Partition(p.GetPartition())})
	}
	return out, nil
}
