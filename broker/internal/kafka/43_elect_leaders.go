package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// Types of elections.
const (
	preferredElection = 0
	uncleanElection   = 1
)

// electLeaders waits for elections that the cluster holds by itself: a leader hands over to the
// preferred replica within seconds once that has caught up. No election is ever unclean.
func electLeaders(x *exchange, q *kmsg.ElectLeadersRequest, out *kmsg.ElectLeadersResponse) {
	deadline := x.leaderDeadline(q.TimeoutMillis)
	x.checkCluster(api.Acl_ALTER, func(refusal *api.Error) {
		if q.ElectionType != preferredElection && q.ElectionType != uncleanElection {
			refusal = cmp.Or(refusal, invalidRequest("an election is preferred (0) or unclean (1)"))
		}
		out.ErrorCode = errorCode(refusal)
		x.latest(nil, func(v *view) {
			e := elections{unclean: q.ElectionType == uncleanElection, refusal: refusal}
			lists := q.Topics
			if lists == nil && refusal == nil {
				lists = e.allNeeded(v)
			}
			for _, list := range lists {
				out.Topics = append(out.Topics, e.begin(v, list))
			}
			x.watch(mapped(e.open, func(o openElection) string { return o.topic }), deadline, e.update, func(*view) {
				if refusal == nil {
					x.reportElections(out.Topics)
				}
			})
		})
	})
}

// electionErrors names the errors of a partition's election.
var electionErrors = map[int16]string{
	codeUnknownTopicOrPartition:     "UNKNOWN_TOPIC_OR_PARTITION",
	codeElectionNotNeeded:           "ELECTION_NOT_NEEDED",
	codeEligibleLeadersNotAvailable: "ELIGIBLE_LEADERS_NOT_AVAILABLE",
	codePreferredLeaderNotAvailable: "PREFERRED_LEADER_NOT_AVAILABLE",
}

// reportElections tells the audit log of the answers, because no api.Request asks for these elections.
func (x *exchange) reportElections(topics []kmsg.ElectLeadersResponseTopic) {
	for _, t := range topics {
		for _, p := range t.Partitions {
			change := api.NewRequest(&api.ElectLeaderRequest{Topic: topicRef(t.Topic), Partition: p.Partition})
			x.conn.cfg.Witness.Decided(x.origin(), change, electionErrors[p.ErrorCode])
		}
	}
}

// elections are those of one request.
type elections struct {
	unclean bool
	// refusal, if not nil, is the answer for every partition.
	refusal *api.Error
	open    []openElection
}

// openElection may still succeed. Until then its answer has an error.
type openElection struct {
	topic  string
	answer *kmsg.ElectLeadersResponseTopicPartition
}

func (e *elections) isNeeded(v *view, p *api.PartitionInfo) bool {
	return !v.isUp(p.Leader) || !e.unclean && p.Leader != p.Replicas[0].Node
}

func (e *elections) allNeeded(v *view) []kmsg.ElectLeadersRequestTopic {
	return mapped(v.Topics, func(t *api.TopicInfo) kmsg.ElectLeadersRequestTopic {
		needed := slices.DeleteFunc(slices.Clone(t.Partitions), func(p *api.PartitionInfo) bool { return !e.isNeeded(v, p) })
		return kmsg.ElectLeadersRequestTopic{Topic: topicName(t.Name), Partitions: mapped(needed, (*api.PartitionInfo).GetPartition)}
	})
}

func (e *elections) begin(v *view, list kmsg.ElectLeadersRequestTopic) kmsg.ElectLeadersResponseTopic {
	answers := defaults[kmsg.ElectLeadersResponseTopicPartition](len(list.Partitions))
	for i, number := range list.Partitions {
		answer := &answers[i]
		answer.Partition = number
		p, unknown := v.partition(list.Topic, number)
		switch refusal := cmp.Or(e.refusal, unknown); {
		case refusal != nil:
			answer.ErrorCode, answer.ErrorMessage = errorCode(refusal), errorMessage(refusal)
		case !e.isNeeded(v, p):
			answer.ErrorCode, answer.ErrorMessage = codeElectionNotNeeded, new("the partition has its leader")
		case e.unclean:
			answer.ErrorCode, answer.ErrorMessage = codeEligibleLeadersNotAvailable, new("only a majority of the replicas can elect a leader; start their nodes")
		case v.isDemoted(p.Replicas[0].Node):
			answer.ErrorCode, answer.ErrorMessage = codePreferredLeaderNotAvailable, new("the preferred replica's node is demoted; see 'reprise cluster demote --help'")
		default:
			answer.ErrorCode, answer.ErrorMessage = codePreferredLeaderNotAvailable, new("the preferred replica is down, behind or has failed repeatedly; it will lead once it has recovered")
			e.open = append(e.open, openElection{list.Topic, answer})
		}
	}
	return kmsg.ElectLeadersResponseTopic{Topic: list.Topic, Partitions: answers}
}

func (v *view) isDemoted(node uint64) bool {
	return slices.ContainsFunc(v.Nodes, func(n *api.NodeInfo) bool { return n.Id == node && n.Demoted })
}

// update closes the elections that have succeeded or cannot, and reports whether all are closed.
func (e *elections) update(v *view) bool {
	e.open = slices.DeleteFunc(e.open, func(o openElection) bool {
		p, _ := v.partition(o.topic, o.answer.Partition)
		if p == nil || e.isNeeded(v, p) {
			return p == nil || !v.isUp(p.Replicas[0].Node)
		}
		o.answer.ErrorCode, o.answer.ErrorMessage = codeNone, nil
		return true
	})
	return len(e.open) == 0
}
