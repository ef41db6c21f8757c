package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// ackBatch acknowledges a range of offsets. Its AcknowledgeTypes (accept, release and so on) has either one entry
// per offset, or a single entry for the whole range.
type ackBatch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

// shareAcks is a partition that a request names. It may have no batches.
type shareAcks struct {
	key     partitionKey
	batches []ackBatch
}

func shareAcknowledge(x *exchange, q *kmsg.ShareAcknowledgeRequest, _ *kmsg.ShareAcknowledgeResponse) {
	a := newShareAnswer(x, q.GroupID)
	if !a.enter(emptyIfNull(q.MemberID), q.ShareSessionEpoch) {
		return
	}
	var named []shareAcks
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			named = append(named, shareAcks{partitionKey{topicKey{uuid: t.TopicID}, p.Partition}, p.AcknowledgementBatches})
		}
	}
	x.withTopicIDs(a.session.topicIDs(named), func() { a.acknowledge(named, q.IsRenewAck) })
}

// acknowledge passes acknowledgements on. The last request of a session then releases the member's other records.
func (a *shareAnswer) acknowledge(named []shareAcks, renews bool) {
	for _, n := range named {
		p, t := a.show(n.key), a.x.topicByID(n.key.uuid)
		switch list, e := acknowledgementsOf(n.batches, renews); {
		case len(n.batches) == 0:
		case t.ref == nil:
			p.acknowledged = unfoundOutcome(t)
		case e != nil:
			p.acknowledged = outcome{codeInvalidRequest, errorMessage(e)}
		default:
			a.settle(p, list)
		}
	}
	if !a.final {
		return
	}
	for _, key := range a.session.line {
		if q := a.acknowledgeRequest(key, nil); q.Topic != nil {
			q.ReleaseRest = true
			a.x.ask(q, func(*api.Response) {}) // after an error, the locks end with the leader's term or their time
		}
	}
}

func (a *shareAnswer) settle(p *sharePartition, list []*api.Acknowledgement) {
	s := a.session
	for _, ack := range list {
		if d := s.latest; d != nil && d.partitionKey == p.partitionKey && ack.First <= d.offset && d.offset <= ack.Last && ack.Type != api.Acknowledgement_RENEW {
			s.latest = nil
		}
	}
	a.x.ask(a.acknowledgeRequest(p.partitionKey, list), func(r *api.Response) {
		s.lockMillis = cmp.Or(r.GetAcknowledge().GetLockMs(), s.lockMillis)
		// As for a produce, only a request that has had no effect sends the client to another node.
		transient := codeRequestTimedOut
		if code := r.GetError().GetCode(); code == api.Code_NOT_LEADER || code == api.Code_NOT_READY || code == api.Code_SHUTTING_DOWN {
			transient = codeNotLeaderOrFollower
		}
		p.acknowledged = cmp.Or(p.acknowledged, a.outcomeOf(p, r.GetError(), transient)) // a request may name it twice
	})
}

func (a *shareAnswer) acknowledgeRequest(key partitionKey, list []*api.Acknowledgement) *api.AcknowledgeRequest {
	return &api.AcknowledgeRequest{Topic: a.x.topicByID(key.uuid).ref, Partition: key.partition, Group: a.group, Member: a.session.member, Acknowledgements: list}
}

// acknowledgementsOf joins neighboring offsets of the same type. The node checks their order.
func acknowledgementsOf(batches []ackBatch, renews bool) (list []*api.Acknowledgement, _ *api.Error) {
	for _, b := range batches {
		types := int64(len(b.AcknowledgeTypes))
		if b.FirstOffset < 0 || b.LastOffset < b.FirstOffset || types != 1 && types-1 != b.LastOffset-b.FirstOffset {
			return nil, invalidRequest("an acknowledgement needs a range of offsets, and one type for all of them or for each")
		}
		for i, number := range b.AcknowledgeTypes {
			kind, first := api.Acknowledgement_Type(number), b.FirstOffset+int64(i)
			if kind < 0 || kind > api.Acknowledgement_RENEW || kind == api.Acknowledgement_RENEW && !renews {
				return nil, invalidRequest("the type of an acknowledgement is 0 to 3, or 4 in a request that renews locks")
			}
			if n := len(list); n == 0 || list[n-1].Type != kind || list[n-1].Last != first-1 {
				list = append(list, &api.Acknowledgement{First: first, Type: kind})
			}
			list[len(list)-1].Last = first
		}
		list[len(list)-1].Last = b.LastOffset
	}
	return list, nil
}
