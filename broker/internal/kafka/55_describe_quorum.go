package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// metadataTopic is the name by which Kafka's clients know the log of the meta group.
const metadataTopic = "__cluster_metadata"

type quorumMember = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// describeQuorum describes the meta group as its leader sees it. Learners are observers. Raft counts entries
// from 1, so the index of an entry is the offset behind it.
func describeQuorum(x *exchange, q *kmsg.DescribeQuorumRequest, out *kmsg.DescribeQuorumResponse) {
	x.relay(&api.DescribeNodeRequest{MetaLeader: true}, func(r *api.Response) {
		if out.ErrorCode, out.ErrorMessage = errorCode(r.Error), errorMessage(r.Error); r.Error != nil {
			return
		}
		if len(q.Topics) != 1 || q.Topics[0].Topic != metadataTopic || len(q.Topics[0].Partitions) != 1 || q.Topics[0].Partitions[0].Partition != 0 {
			out.Topics = mapped(q.Topics, unknownQuorum)
			return
		}
		x.topics(nil, func(v *view) {
			quorum := v.quorumOf(r.GetDescribeNode())
			out.Topics = []kmsg.DescribeQuorumResponseTopic{{Topic: metadataTopic, Partitions: []kmsg.DescribeQuorumResponseTopicPartition{quorum}}}
			out.Nodes = v.endpointsOf(quorum.CurrentVoters)
		})
	})
}

func unknownQuorum(t kmsg.DescribeQuorumRequestTopic) kmsg.DescribeQuorumResponseTopic {
	out := kmsg.DescribeQuorumResponseTopic{Topic: t.Topic}
	for _, p := range t.Partitions {
		out.Partitions = append(out.Partitions, kmsg.DescribeQuorumResponseTopicPartition{
			Partition: p.Partition, ErrorCode: codeUnknownTopicOrPartition, ErrorMessage: new("name only partition 0 of " + metadataTopic),
		})
	}
	return out
}

func (v *view) quorumOf(leader *api.DescribeNodeResponse) kmsg.DescribeQuorumResponseTopicPartition {
	g := leader.Groups[0]
	out := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: v.brokerID(g.Replica), LeaderEpoch: int32(g.Term), HighWatermark: int64(g.Commit)}
	own := &api.PeerProgress{Replica: g.Replica, Match: g.LastIndex, HeardAt: leader.Now, InSyncAt: leader.Now}
	for _, p := range append([]*api.PeerProgress{own}, g.Progress...) {
		member := quorumMember{
			ReplicaID: v.brokerID(p.Replica), LogEndOffset: cmp.Or(int64(p.Match), -1),
			LastFetchTimestamp: cmp.Or(p.HeardAt, -1), LastCaughtUpTimestamp: cmp.Or(p.InSyncAt, -1),
		}
		if slices.Contains(g.Learners, p.Replica) {
			out.Observers = append(out.Observers, member)
		} else {
			out.CurrentVoters = append(out.CurrentVoters, member)
		}
	}
	return out
}

// endpointsOf gives the addresses of voters, under the name that Kafka's listener for them usually has.
func (v *view) endpointsOf(voters []quorumMember) (out []kmsg.DescribeQuorumResponseNode) {
	for _, n := range v.Nodes {
		if slices.ContainsFunc(voters, func(m quorumMember) bool { return m.ReplicaID == brokerID(n) }) {
			host, port := splitAddress(n.Address)
			out = append(out, kmsg.DescribeQuorumResponseNode{
				NodeID: brokerID(n), Listeners: []kmsg.DescribeQuorumResponseNodeListener{{Name: "CONTROLLER", Host: host, Port: uint16(port)}},
			})
		}
	}
	return out
}
