package kafka

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
)

// maxShareMemberBytes is the length of a UUID as text, which is Kafka's limit for a member's id.
const maxShareMemberBytes = 36

// shareSession has the partitions from which a member of a share group fetches. A connection has at most one.
// The locks are the node's, which ends them with the connection.
type shareSession struct {
	group, member string
	// epoch is that of the next request.
	epoch int32
	// line has the partitions, with the one first that has waited longest for its turn. has is the same as a set.
	line []partitionKey
	has  map[partitionKey]bool
	// reserved is the highest size of the session, because maps do not shrink.
	reserved int
	// lockMillis is how long locks last, as the node has last said.
	lockMillis int32
	// latest is the last record that the member has got. It is nil once the member has settled it.
	latest *delivery
}

// delivery says when a member has got a record.
type delivery struct {
	partitionKey
	offset int64
	at     env.Time
}

// Acquires reports whether a ShareFetch is unanswered. The node must then learn at once if the client closes
// the connection, because it would use up deliveries of records that nobody gets.
func (c *Conn) Acquires() bool {
	return slices.ContainsFunc(c.exchanges, func(x *exchange) bool { return x.key == kmsg.ShareFetch })
}

// Undelivered returns the requests that take back the records of a ShareFetch which has got no answer. When the
// connection has ended, the caller sends them before it tells the node, which would count the deliveries.
func (c *Conn) Undelivered() []*api.Request {
	requests := slices.Clone(c.undelivered)
	for _, x := range c.exchanges {
		requests = append(requests, x.undo...)
	}
	return requests
}

// noteAcquired prepares Undelivered for the records of an acquisition, if there are any.
func (x *exchange) noteAcquired(q *api.AcquireRequest, got *api.Acquisition) {
	if len(got.GetRanges()) == 0 {
		return
	}
	source := q.Sources[got.Source]
	x.undo = append(x.undo, api.NewRequest(&api.AcknowledgeRequest{
		Topic: source.Topic, Partition: source.Partition, Group: q.Group, Member: q.Member, Acknowledgements: undelivered(got.Ranges),
	}))
}

// enter checks a request's names and epoch, and counts it in the session. It returns false after a refusal.
// It leaves the cluster level to the node, which confirms it with meta before it refuses anything.
func (a *shareAnswer) enter(member string, epoch int32) bool {
	c := a.x.conn
	known := c.share != nil && c.share.group == a.group && c.share.member == member
	switch {
	case a.group == "" || len(a.group) > consumergroup.MaxName || member == "" || len(member) > maxShareMemberBytes:
		a.refuse(codeInvalidRequest, "the request needs a group of 1 to 249 bytes, and a member id of 1 to 36 bytes")
	case epoch == initialEpoch && a.x.key != kmsg.ShareFetch:
		a.refuse(codeInvalidShareSessionEpoch, "only a ShareFetch begins a share session")
	case epoch == initialEpoch:
		c.share = &shareSession{group: a.group, member: member, epoch: 1, has: make(map[partitionKey]bool)}
		a.session = c.share
	case !known:
		a.refuse(codeShareSessionNotFound, "the member has no share session on this connection; begin one with epoch 0")
	case epoch == finalEpoch:
		a.session, a.final = c.share, true
		c.endShareSession()
	case epoch != c.share.epoch:
		a.refuse(codeInvalidShareSessionEpoch, "the share session expects another epoch; begin a new one with epoch 0")
	default:
		a.session, c.share.epoch = c.share, epoch%math.MaxInt32+1
	}
	return a.session != nil
}

func (c *Conn) endShareSession() {
	c.share = nil
	c.reserveSessions(c.fetchSessionBytes)
}

// update adds the partitions that a request names, and then removes the forgotten ones. These keep their
// locks, because clients still acknowledge records of a partition that they have lost.
func (s *shareSession) update(named []shareAcks, forgotten []kmsg.ShareFetchRequestForgottenTopicsData) {
	for _, p := range named {
		if !s.has[p.key] {
			s.has[p.key], s.line = true, append(s.line, p.key)
		}
	}
	s.reserved = max(s.reserved, len(s.line)*sessionPartitionBytes)
	for _, t := range forgotten {
		for _, number := range t.Partitions {
			delete(s.has, partitionKey{topicKey{uuid: t.TopicID}, number})
		}
	}
	if len(s.has) < len(s.line) {
		s.line = slices.DeleteFunc(s.line, func(key partitionKey) bool { return !s.has[key] })
	}
}

// requeue sends the partitions that have given records to the end of the line, so that none starves.
func (s *shareSession) requeue(served func(partitionKey) bool) {
	var back []partitionKey
	s.line = slices.DeleteFunc(s.line, func(key partitionKey) bool {
		if served(key) {
			back = append(back, key)
		}
		return served(key)
	})
	s.line = append(s.line, back...)
}

// topicIDs returns the topics of the session and of a request.
func (s *shareSession) topicIDs(named []shareAcks) [][16]byte {
	return append(mapped(s.line, func(key partitionKey) [16]byte { return key.uuid }), mapped(named, func(p shareAcks) [16]byte { return p.key.uuid })...)
}
