package coordinator

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

func (s *Shard) describeGroup(c client, q *api.DescribeGroupRequest) {
	s.read(c.answer, func() *api.Response {
		d, ok := s.state.Describe(q.GetGroup())
		if !ok {
			return &api.Response{Error: api.Errorf(api.Code_UNKNOWN_GROUP, "there is no group %q; see group list", q.GetGroup())}
		}
		out := &api.DescribeGroupResponse{
			Generation: uint64(d.Generation), Assignor: api.Assignor(d.Assignor), Offsets: s.offsets(d.Offsets),
		}
		for _, m := range d.Members {
			member := &api.GroupMember{
				Member: uint64(m.ID), Instance: m.Instance, Epoch: uint64(m.Epoch), Topics: m.Topics,
				Keeps: s.partitions(m.Keeps), Gives: s.partitions(m.Gives),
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
			out.Groups = append(out.Groups, &api.GroupSummary{Group: g.Name, Members: int32(g.Members), Generation: uint64(g.Generation)})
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
		out = append(out, &api.GroupOffset{
			Partition: s.partitions([]consumergroup.Partition{o.Partition})[0], Offset: int64(o.Offset), Metadata: o.Metadata,
		})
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
