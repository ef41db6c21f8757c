package coordinator

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
)

func (s *Shard) commit(c client, q *api.CommitOffsetsRequest) {
	if q.GetTransactor() != nil {
		s.withTransactions(c, func() { s.stage(c, q) })
		return
	}
	if q.GetKafka() != nil {
		s.kafkaCommit(c, q)
		return
	}
	s.withOffsets(c, q.GetOffsets(), 0, func(offsets []consumergroup.Offset) {
		commit := commitOf(q, offsets)
		s.propose(asker{c, q.GetGroup(), commit.Member, q.GetInstance()}, func(tag command.Tag, now api.Milliseconds) []byte {
			return consumergroup.EncodeCommit(tag, now, q.GetGroup(), commit)
		}, func(r *api.Response) {
			r.Body = &api.Response_CommitOffsets{CommitOffsets: &api.CommitOffsetsResponse{}}
		})
	})
}

func commitOf(q *api.CommitOffsetsRequest, offsets []consumergroup.Offset) consumergroup.Commit {
	return consumergroup.Commit{
		Member: consumergroup.MemberID(q.GetMember()), Epoch: consumergroup.Epoch(q.GetEpoch()), Sequence: q.GetSequence(), Offsets: offsets,
	}
}

func (s *Shard) resetOffsets(c client, q *api.ResetOffsetsRequest) {
	if q.GetShare() {
		s.resetShares(c, q)
		return
	}
	s.withOffsets(c, q.GetOffsets(), consumergroup.Forget, func(offsets []consumergroup.Offset) {
		s.propose(asker{client: c}, func(tag command.Tag, now api.Milliseconds) []byte {
			return consumergroup.EncodeReset(tag, now, q.GetGroup(), offsets)
		}, func(r *api.Response) {
			r.Body = &api.Response_ResetOffsets{ResetOffsets: &api.ResetOffsetsResponse{}}
		})
	})
}

// anyOffset is the lowest offset that a Kafka client may commit. It may also commit in the topic of
// the groups, which it sees as an empty topic.
const anyOffset api.Offset = math.MinInt64

// withOffsets checks the offsets of a request, and passes them to the callback if all are valid. It
// refuses the request if a partition does not exist, or if an offset is below the given minimum.
// Before it reports a missing partition, it confirms that this node's metadata is up to date.
func (s *Shard) withOffsets(c client, list []*api.GroupOffset, least api.Offset, then func([]consumergroup.Offset)) {
	var offsets []consumergroup.Offset
	for _, o := range list {
		at, e := partitionsOf([]*api.GroupPartition{o.GetPartition()})
		if e == nil && (api.Offset(o.GetOffset()) < least || len(o.GetMetadata()) > consumergroup.MaxMetadata) {
			e = api.Errorf(api.Code_INVALID_REQUEST, "offset %d with metadata of %d bytes: offsets begin at %d here, and metadata ends at %d bytes",
				o.GetOffset(), len(o.GetMetadata()), least, consumergroup.MaxMetadata)
		}
		if e != nil {
			c.refuse(e)
			return
		}
		offset := consumergroup.Offset{Partition: at[0], Offset: api.Offset(o.GetOffset()), Metadata: o.GetMetadata()}
		if o.LeaderEpoch != nil {
			offset.LeaderEpoch = consumergroup.LeaderEpoch(o.GetLeaderEpoch()) + 1
		}
		offsets = append(offsets, offset)
	}
	if len(offsets) == 0 {
		c.refuse(api.Errorf(api.Code_INVALID_REQUEST, "no offset is given; name a partition and its offset at least"))
		return
	}
	s.withMeta(c, func() *api.Error {
		return missingPartition(s.cluster.Meta(), offsets, list, least)
	}, func() { then(offsets) })
}

// missingPartition returns an error for the first partition that does not exist, unless its offset
// is being deleted (Forget). It also rejects a topic name that does not match the topic id, because
// the request was authorized by name.
func missingPartition(state *meta.State, offsets []consumergroup.Offset, list []*api.GroupOffset, least api.Offset) *api.Error {
	for i, o := range offsets {
		name := list[i].GetPartition().GetTopic()
		t := state.TopicByID(o.Partition.Topic)
		switch there := t != nil && int(o.Partition.Number) < len(t.Partitions); {
		case !there && (o.Offset != consumergroup.Forget || least == anyOffset):
			return api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION, "there is no partition %d of a topic with the id %d, or no longer; see topic list",
				o.Partition.Number, o.Partition.Topic)
		case there && name != "" && name != t.Name:
			return api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION, "the topic with the id %d is not %+q; see topic list", t.ID, name)
		case there && t.Name == api.GroupsTopic && least != anyOffset:
			return api.Errorf(api.Code_INVALID_REQUEST, "topic %s has no records, so nobody has an offset in it", t.Name)
		}
	}
	return nil
}

// noneCommitted is the offset of a partition for which the group has committed none.
const noneCommitted api.Offset = -1

func (s *Shard) fetchOffsets(c client, q *api.FetchOffsetsRequest) {
	if n := len(q.GetPartitions()); n > consumergroup.MaxOffsets {
		c.refuse(api.Errorf(api.Code_INVALID_REQUEST,
			"the offsets of %d partitions are asked for, and a group has %d at most; name fewer at a time, or none for all", n, consumergroup.MaxOffsets))
		return
	}
	asked, e := partitionsOf(q.GetPartitions())
	if e != nil {
		c.refuse(e)
		return
	}
	if q.GetShare() {
		s.fetchShares(c, q, asked)
		return
	}
	response := func(staged []consumergroup.Partition) *api.Response {
		if e := s.state.CheckReader(q.GetGroup(), q.GetKafka()); e != nil {
			return &api.Response{Error: e}
		}
		offsets := s.state.Offsets(q.GetGroup())
		if len(asked) > 0 {
			offsets = nil
			for _, p := range asked {
				o, ok := s.state.Committed(q.GetGroup(), p)
				if !ok {
					o = consumergroup.Offset{Partition: p, Offset: noneCommitted}
				}
				offsets = append(offsets, o)
			}
		}
		return api.NewResponse(&api.FetchOffsetsResponse{Offsets: s.offsets(offsets), Staged: s.partitions(staged)})
	}
	s.afterBarrier(c, func() {
		staged, producers := s.state.Staged(q.GetGroup(), asked)
		if q.GetListStaged() {
			c.answer(response(staged))
			return
		}
		s.afterStaged(c, producers, func() { c.answer(response(nil)) })
	})
}
