package coordinator

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// This file handles the requests that the gateway sends for Kafka's clients.

// rematchEvery is the longest time between two matches of a member's pattern. A change of topics
// causes a match at once, but a change of ACLs does not.
const rematchEvery api.Milliseconds = 30_000

// proposeKafka proposes a command that needs api.KafkaLevel. It calls done with the outcome.
func (s *Shard) proposeKafka(encode func(command.Tag, api.Milliseconds) []byte, done func(*api.Response)) {
	if level := s.state.Level(); level < api.KafkaLevel {
		done(&api.Response{Error: api.Errorf(api.Code_NOT_READY,
			"Kafka's groups need cluster level %d, and the coordinator is at level %d; upgrade all nodes", api.KafkaLevel, level)})
		return
	}
	s.propose(asker{answer: done}, encode, func(*api.Response) {})
}

// sender is a Kafka client that sends a request as a member of a group.
type sender struct {
	client
	group  string
	member *api.KafkaMember
}

// touch restarts the session of a sender, and returns it. It returns nil for one that is no member.
func (s *Shard) touch(who sender) *memberSession {
	return s.touchSession(who.group, s.state.Find(who.group, who.member), who.at)
}

func (s *Shard) classicJoin(c client, q *api.ClassicJoinRequest) {
	s.withMeta(c, func() *api.Error { return s.checkClassicJoin(q) }, func() {
		s.proposeAndWait(waiter{sender{c, q.GetGroup(), q.GetMember()}, s.state.Joined}, func(tag command.Tag, now api.Milliseconds) []byte {
			return consumergroup.EncodeClassicJoin(tag, now, q)
		})
	})
}

func (s *Shard) classicSync(c client, q *api.ClassicSyncRequest) {
	if id := s.state.Find(q.GetGroup(), q.GetMember()); s.overdue(q.GetGroup(), id) {
		s.refuseOverdue(c, q.GetGroup(), id)
		return
	}
	s.proposeAndWait(waiter{sender{c, q.GetGroup(), q.GetMember()}, s.state.Synced}, func(tag command.Tag, now api.Milliseconds) []byte {
		return consumergroup.EncodeClassicSync(tag, now, q)
	})
}

// classicBeat answers a heartbeat from the state. While the member's removal is proposed and not
// applied yet, it first waits for an empty sync, which follows the removal in the log.
func (s *Shard) classicBeat(c client, q *api.ClassicBeatRequest) {
	id := s.state.Find(q.GetGroup(), q.GetMember())
	if s.overdue(q.GetGroup(), id) {
		s.refuseOverdue(c, q.GetGroup(), id)
		return
	}
	response := func() *api.Response { return s.state.ClassicBeat(q.GetGroup(), q.GetMember()) }
	if m := s.touchSession(q.GetGroup(), id, c.at); m == nil || !m.expireProposed {
		s.read(c.answer, response)
		return
	}
	s.proposeKafka(func(tag command.Tag, now api.Milliseconds) []byte {
		return consumergroup.EncodeSync(tag, now, q.GetGroup(), id, 0, nil)
	}, func(r *api.Response) {
		if r.GetError() == nil {
			r = response()
		}
		c.answer(r)
	})
}

// consumerBeat answers a heartbeat of KIP-848. Whether it needs a command is decided after the
// barrier, because the answer must come from the same state as that decision.
func (s *Shard) consumerBeat(c client, q *api.ConsumerBeatRequest) {
	if q.GetShare() && s.state.Level() < api.ShareLevel {
		c.refuse(s.checkShareLevel())
		return
	}
	name, who := q.GetGroup(), sender{c, q.GetGroup(), q.GetMember()}
	if id := s.state.Find(name, who.member); who.member.GetGeneration() > 0 && s.overdue(name, id) {
		s.refuseOverdue(c, name, id)
		return
	}
	who.answer = func(r *api.Response) {
		if out := r.GetConsumerBeat(); out != nil && (q.GetPattern() != nil || !s.takeRematch(who)) {
			out.Rematch = ""
		}
		s.tellTiming(who, r.GetConsumerBeat())
		c.answer(r)
	}
	session := s.touch(who)
	s.log.Barrier(func(lost *api.Error) {
		switch changes, e := s.state.BeatChanges(name, q); {
		case lost != nil:
			c.refuse(lost)
		case e != nil:
			c.refuse(e)
		case q.GetShare() && who.member.GetGeneration() == consumergroup.JoinEpoch:
			s.joinShareGroup(who, q)
		case changes || session == nil || session.expireProposed:
			s.proposeAndWait(waiter{who, s.state.Beaten}, func(tag command.Tag, now api.Milliseconds) []byte {
				return consumergroup.EncodeConsumerBeat(tag, now, q)
			})
		default:
			who.answer(s.state.Beaten(name, who.member))
		}
	})
}

// takeRematch reports whether a member's pattern is due to be matched, and notes that it will be. The
// gateway matches it, because only the client's session knows which topics the client may see.
func (s *Shard) takeRematch(who sender) bool {
	m, now, changes := s.touch(who), s.cluster.Uptime(), s.cluster.Meta().TopicChanges()
	if m == nil || m.topicChanges == changes && now < m.rematchAt {
		return false
	}
	m.topicChanges, m.rematchAt = changes, now+rematchEvery
	return true
}

func (s *Shard) removeMembers(c client, q *api.RemoveMembersRequest) {
	if n := len(q.GetMembers()); n > consumergroup.MaxMembers {
		c.refuse(api.Errorf(api.Code_INVALID_REQUEST, "%d members are to leave, and a group has %d at most", n, consumergroup.MaxMembers))
		return
	}
	s.proposeKafka(func(tag command.Tag, now api.Milliseconds) []byte {
		return consumergroup.EncodeRemoveMembers(tag, now, q)
	}, c.answer)
}

// kafkaCommit commits any offsets, negative ones too, and counts as a heartbeat, as in Kafka.
func (s *Shard) kafkaCommit(c client, q *api.CommitOffsetsRequest) {
	s.withOffsets(c, q.GetOffsets(), anyOffset, func(offsets []consumergroup.Offset) {
		s.proposeKafka(func(tag command.Tag, now api.Milliseconds) []byte {
			return consumergroup.EncodeKafkaCommit(tag, now, q, offsets)
		}, func(r *api.Response) {
			if r.GetError() == nil {
				s.touch(sender{c, q.GetGroup(), q.GetKafka()})
				r = api.NewResponse(&api.CommitOffsetsResponse{})
			}
			c.answer(r)
		})
	})
}

func (s *Shard) deleteOffsets(c client, q *api.DeleteOffsetsRequest) {
	for _, p := range q.GetPartitions() {
		// ACLs and subscriptions go by names, and offsets by ids.
		if t := s.cluster.Meta().TopicByID(api.TopicID(p.GetTopicId())); t == nil || t.Name != p.GetTopic() {
			c.refuse(api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION, "there is no topic %+.249q with the id %d; see topic list", p.GetTopic(), p.GetTopicId()))
			return
		}
	}
	if q.GetShare() {
		s.deleteShares(c, q)
		return
	}
	s.proposeKafka(func(tag command.Tag, now api.Milliseconds) []byte {
		return consumergroup.EncodeDeleteOffsets(tag, now, q)
	}, c.answer)
}
