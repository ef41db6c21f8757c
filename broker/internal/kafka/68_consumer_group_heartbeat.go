package kafka

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// maxPatternSteps limits what repetitions add to a compiled pattern, and so the work for each byte of a topic's name.
const maxPatternSteps = 8192

// assignorNames has the name of each api.Assignor. Kafka lacks the last one.
var assignorNames = []string{api.Assignor_STICKY: "uniform", api.Assignor_RANGE: "range", api.Assignor_ROUND_ROBIN: "roundrobin"}

// consumerGroupHeartbeat is the one request of a member by KIP-848: it joins, subscribes, gives up
// partitions, learns its assignment, and leaves.
func consumerGroupHeartbeat(x *exchange, q *kmsg.ConsumerGroupHeartbeatRequest, out *kmsg.ConsumerGroupHeartbeatResponse) {
	if q.Version == 0 && q.MemberID == "" && q.MemberEpoch == consumergroup.JoinEpoch {
		q.MemberID = base64.RawURLEncoding.EncodeToString(x.token())
	}
	b := consumerBeat{x, q, out}
	switch code, why := checkConsumerBeat(q); {
	case code != codeNone:
		out.ErrorCode, out.ErrorMessage = code, &why
	case q.SubscribedTopicRegex != nil && q.MemberEpoch >= 0:
		b.matchAndSend(*q.SubscribedTopicRegex)
	default:
		b.sendWith(nil)
	}
}

func checkConsumerBeat(q *kmsg.ConsumerGroupHeartbeatRequest) (code int16, why string) {
	joins := q.MemberEpoch == consumergroup.JoinEpoch
	switch {
	case isBlank(&q.Group) || isBlank(&q.MemberID) || isBlank(q.InstanceID) || isBlank(q.RackID):
		return codeInvalidRequest, "the ids of the group, the member, its instance and its rack must not be empty"
	case joins && (q.RebalanceTimeoutMillis < 0 || q.Topics == nil || len(q.Topics) > 0):
		return codeInvalidRequest, "a member joins with a rebalance timeout, and an empty list of partitions"
	case joins && q.SubscribedTopicNames == nil && q.SubscribedTopicRegex == nil:
		return codeInvalidRequest, "a member joins with a list of topics, or a pattern"
	case q.MemberEpoch == consumergroup.AwayEpoch && q.InstanceID == nil:
		return codeInvalidRequest, "a static member leaves with its instance id"
	case q.ServerAssignor != nil && !slices.Contains(assignorNames, *q.ServerAssignor):
		return codeUnsupportedAssignor, fmt.Sprintf("there is no assignor %+.64q; choose one of %q", *q.ServerAssignor, assignorNames)
	}
	return codeNone, ""
}

// consumerBeat is a heartbeat on its way.
type consumerBeat struct {
	x   *exchange
	q   *kmsg.ConsumerGroupHeartbeatRequest
	out *kmsg.ConsumerGroupHeartbeatResponse
}

// matchAndSend sends the heartbeat with the topics that match a pattern, as far as the client may
// describe them.
func (b consumerBeat) matchAndSend(text string) {
	pattern := &api.ConsumerBeatRequest_Pattern{Text: text}
	if text == "" {
		b.sendWith(pattern)
		return
	}
	matcher, err := compilePattern(text)
	if err != nil {
		b.out.ErrorCode, b.out.ErrorMessage = codeInvalidRegularExpression, errorMessage(&api.Error{Message: err.Error()})
		return
	}
	b.x.countsPartitions = true
	b.x.allTopics(func(v *view) {
		var matching []string
		for _, t := range v.Topics {
			if matcher.MatchString(topicName(t.Name)) {
				matching = append(matching, t.Name)
			}
		}
		for some := range slices.Chunk(matching, access.MaxAtOnce) {
			b.addIfAllowed(pattern, some)
		}
	})
	b.x.then(func() {
		if b.out.ErrorCode == codeNone {
			b.sendWith(pattern)
		}
	})
}

// addIfAllowed asks for the client's permissions, because metadata shows more topics than it may
// describe.
func (b consumerBeat) addIfAllowed(pattern *api.ConsumerBeatRequest_Pattern, topics []string) {
	b.x.retry(&api.AuthorizeRequest{Resource: api.Acl_TOPIC, Names: topics}, func(r *api.Response) {
		b.out.ErrorCode = cmp.Or(b.out.ErrorCode, groupCode(r.GetError()))
		for _, topic := range r.GetAuthorize().GetResources() {
			if slices.Contains(topic.Operations, api.Acl_DESCRIBE) {
				pattern.Topics = append(pattern.Topics, topic.Name)
			}
		}
	})
}

// compilePattern returns the matcher of whole names. Kafka's patterns are RE2, like Go's.
func compilePattern(text string) (*regexp.Regexp, error) {
	if len(text) > consumergroup.MaxPattern {
		return nil, fmt.Errorf("a pattern has at most %d bytes, not %d", consumergroup.MaxPattern, len(text))
	}
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if patternSteps(tree) > len(text)+maxPatternSteps {
		return nil, fmt.Errorf("the pattern's repetitions make more than %d steps; use * or + instead", maxPatternSteps)
	}
	return regexp.Compile("^(?:" + tree.String() + ")$")
}

// patternSteps estimates the size of a pattern whose counted repetitions are written out.
func patternSteps(tree *syntax.Regexp) int {
	steps := 1
	if tree.Op == syntax.OpLiteral {
		steps = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		steps += patternSteps(sub)
	}
	return steps * max(1, tree.Min, tree.Max)
}

// sendWith sends the heartbeat. The coordinator asks for a match only if it had no pattern.
func (b consumerBeat) sendWith(pattern *api.ConsumerBeatRequest_Pattern) {
	b.x.askGroup(b.request(pattern), func(r *api.Response, code int16) {
		switch told := r.GetConsumerBeat(); {
		case told == nil:
			b.out.ErrorCode, b.out.ErrorMessage = beatCode(code), groupMessage(r.GetError())
		case told.Rematch != "":
			b.matchAndSend(told.Rematch)
		default:
			b.answer(told)
		}
	})
}

func (b consumerBeat) request(pattern *api.ConsumerBeatRequest_Pattern) *api.ConsumerBeatRequest {
	q := b.q
	request := &api.ConsumerBeatRequest{
		Shard: groupsRef, Group: q.Group, Member: groupMember(q.MemberID, q.InstanceID, q.MemberEpoch),
		Client: b.x.groupClient(q.RackID), RebalanceMs: q.RebalanceTimeoutMillis, Names: subscribedNames(q.SubscribedTopicNames), Pattern: pattern,
	}
	if q.ServerAssignor != nil {
		request.Assignor = new(api.Assignor(slices.Index(assignorNames, *q.ServerAssignor)))
	}
	if q.Topics != nil {
		request.Owned = &api.ConsumerBeatRequest_Owned{}
	}
	for _, t := range q.Topics {
		for _, number := range t.Partitions {
			request.Owned.Partitions = append(request.Owned.Partitions, &api.GroupPartition{TopicId: topicID(t.TopicID), Partition: number})
		}
	}
	return request
}

// subscribedNames returns nil for a null list, which leaves the subscription as it is.
func subscribedNames(topics []string) *api.ConsumerBeatRequest_Names {
	if topics == nil {
		return nil
	}
	return &api.ConsumerBeatRequest_Names{Topics: mapped(topics, func(name string) string { return topicRef(name).Name })}
}

// beatCode returns the code of a refused heartbeat. A wrong epoch has another one than in a commit.
func beatCode(code int16) int16 {
	if code == codeStaleMemberEpoch {
		return codeFencedMemberEpoch
	}
	return code
}

// answer includes the assignment if it may be news. After a lost answer, a client sends all fields.
func (b consumerBeat) answer(told *api.ConsumerBeatResponse) {
	q, out := b.q, b.out
	if out.MemberID, out.MemberEpoch = &q.MemberID, told.Epoch; told.Epoch < 0 {
		return
	}
	out.HeartbeatIntervalMillis = told.HeartbeatMs
	if isFull := q.RebalanceTimeoutMillis >= 0 && q.Topics != nil; !isFull && !told.Revoking && told.Epoch == q.MemberEpoch {
		return
	}
	out.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
	for _, t := range b.x.assignedTopics(told.Keeps) {
		out.Assignment.Topics = append(out.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: t.TopicID, Partitions: t.Partitions})
	}
}
