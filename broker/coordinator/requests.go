package coordinator

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// Request is a request about consumer groups or transactions.
type Request struct {
	// Topic is the client's reference to the topic __groups. The node resolves it like any other
	// topic, to find the shard.
	Topic *api.TopicRef
	// Partition is the shard to ask, unless Named is true.
	Partition int32
	// Named is true if the request is about one consumer group or transactional id. Group is then its
	// name, from which the shard is computed.
	Named   bool
	Group   string
	invalid *api.Error
	handle  func(*Shard, client)
}

// Parse finds the handler of a request. It returns false if the request is not about consumer
// groups or transactions.
func Parse(q *api.Request) (Request, bool) {
	switch body := q.GetBody().(type) {
	case *api.Request_JoinGroup:
		return about(body.JoinGroup, (*Shard).join), true
	case *api.Request_Beat:
		return about(body.Beat, (*Shard).beat), true
	case *api.Request_LeaveGroup:
		return about(body.LeaveGroup, (*Shard).leave), true
	case *api.Request_CommitOffsets:
		return about(body.CommitOffsets, (*Shard).commit), true
	case *api.Request_FetchOffsets:
		return about(body.FetchOffsets, (*Shard).fetchOffsets), true
	case *api.Request_ResetOffsets:
		return about(body.ResetOffsets, (*Shard).resetOffsets), true
	case *api.Request_DeleteGroup:
		return about(body.DeleteGroup, (*Shard).deleteGroup), true
	case *api.Request_DescribeGroup:
		return about(body.DescribeGroup, (*Shard).describeGroup), true
	case *api.Request_ClassicJoin:
		return about(body.ClassicJoin, (*Shard).classicJoin), true
	case *api.Request_ClassicSync:
		return about(body.ClassicSync, (*Shard).classicSync), true
	case *api.Request_ClassicBeat:
		return about(body.ClassicBeat, (*Shard).classicBeat), true
	case *api.Request_ConsumerBeat:
		return about(body.ConsumerBeat, (*Shard).consumerBeat), true
	case *api.Request_RemoveMembers:
		return about(body.RemoveMembers, (*Shard).removeMembers), true
	case *api.Request_DeleteOffsets:
		return about(body.DeleteOffsets, (*Shard).deleteOffsets), true
	case *api.Request_ListGroups:
		return Request{Topic: body.ListGroups.GetShard(), Partition: body.ListGroups.GetPartition(), handle: (*Shard).listGroups}, true
	}
	return parseTransactional(q)
}

func parseTransactional(request *api.Request) (Request, bool) {
	switch body := request.GetBody().(type) {
	case *api.Request_InitTransactor:
		q := body.InitTransactor
		return aboutID(q.GetShard(), q.GetTransactor().GetTransactionalId(), q, (*Shard).initTransactor), true
	case *api.Request_AddToTransaction:
		q := body.AddToTransaction
		return aboutID(q.GetShard(), q.GetTransactor().GetTransactionalId(), q, (*Shard).addToTransaction), true
	case *api.Request_Enlist:
		q := body.Enlist
		return aboutID(&api.TopicRef{Name: api.GroupsTopic}, q.GetTransactor().GetTransactionalId(), q, (*Shard).enlist), true
	case *api.Request_EndTransaction:
		q := body.EndTransaction
		return aboutID(q.GetShard(), q.GetTransactor().GetTransactionalId(), q, (*Shard).endTransaction), true
	case *api.Request_DescribeTransaction:
		q := body.DescribeTransaction
		return aboutID(q.GetShard(), q.GetTransactionalId(), q, (*Shard).describeTransaction), true
	case *api.Request_AbortTransaction:
		q := body.AbortTransaction
		return aboutID(q.GetShard(), q.GetTransactionalId(), q, (*Shard).abortTransaction), true
	case *api.Request_PauseCommits:
		q := body.PauseCommits
		return Request{Topic: q.GetShard(), Partition: q.GetPartition(), handle: func(s *Shard, c client) { s.pauseCommits(c, q) }}, true
	case *api.Request_ListTransactions:
		q := body.ListTransactions
		return Request{Topic: q.GetShard(), Partition: q.GetPartition(), handle: (*Shard).listTransactions}, true
	}
	return Request{}, false
}

// aboutID turns a message that concerns one transactional id into a Request.
func aboutID[Q any](shard *api.TopicRef, id string, q Q, handle func(*Shard, client, Q)) Request {
	return Request{Topic: shard, Named: true, Group: id, invalid: transaction.CheckName(id), handle: func(s *Shard, c client) { handle(s, c, q) }}
}

// about turns a message that concerns one group into a Request.
func about[Q interface {
	GetShard() *api.TopicRef
	GetGroup() string
}](q Q, handle func(*Shard, client, Q)) Request {
	return Request{Topic: q.GetShard(), Named: true, Group: q.GetGroup(), invalid: checkGroupName(q.GetGroup()), handle: func(s *Shard, c client) { handle(s, c, q) }}
}

// Check returns an error for an invalid name of a group or a transactional id.
func (r Request) Check() *api.Error { return r.invalid }

func checkGroupName(name string) *api.Error {
	if name == "" || len(name) > consumergroup.MaxName {
		return api.Errorf(api.Code_INVALID_REQUEST, "a group's name has 1 to %d bytes, not %d", consumergroup.MaxName, len(name))
	}
	return nil
}

// Handle carries out a request from an endpoint, and answers it once.
func (s *Shard) Handle(r Request, from env.Endpoint, answer func(*api.Response)) {
	r.handle(s, client{from, answer})
}

// asker is the member that sends a request, with its instance name if it is static.
type asker struct {
	client
	group    string
	member   consumergroup.MemberID
	instance string
}

// orFenced returns the response to a member. It turns UNKNOWN_MEMBER into FENCED_INSTANCE if
// another client has taken over the member's instance name.
func (s *Shard) orFenced(who asker, response *api.Response) *api.Response {
	if response.GetError().GetCode() == api.Code_UNKNOWN_MEMBER {
		if why := s.state.Fenced(who.group, who.member, who.instance); why != "" {
			response.Error = api.Errorf(api.Code_FENCED_INSTANCE, "%s", why)
		}
	}
	return response
}

// propose proposes the command for a request. If the command is applied successfully, the done
// callback fills in the body of the response.
func (s *Shard) propose(who asker, encode func(command.Tag, api.Milliseconds) []byte, done func(*api.Response)) {
	s.log.Propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		data := encode(tag, now)
		if len(data) > s.maxCommand {
			return nil, api.Errorf(api.Code_INVALID_REQUEST, "the request makes a command of %d bytes, and %d is the most; ask for less at once", len(data), s.maxCommand)
		}
		return data, nil
	}, func(response *api.Response) {
		if response.GetError() == nil {
			done(response)
		}
		who.answer(s.orFenced(who, response))
	})
}

func (s *Shard) join(c client, q *api.JoinGroupRequest) {
	j := consumergroup.Join{
		Member: consumergroup.MemberID(q.GetMember()), Token: string(q.GetToken()), Instance: q.GetInstance(), Former: consumergroup.MemberID(q.GetFormer()),
		Session: api.Milliseconds(q.GetSessionMs()), Rebalance: api.Milliseconds(q.GetRebalanceMs()),
		Assignor: consumergroup.Assignor(q.GetAssignor()), Topics: q.GetTopics(),
	}
	e := j.Check(s.state.Level())
	if q.GetAssignor() < 0 || int32(q.GetAssignor()) != int32(j.Assignor) {
		e = api.Errorf(api.Code_INVALID_REQUEST, "there is no assignor %d", q.GetAssignor())
	}
	if e != nil {
		c.refuse(e)
		return
	}
	former := s.state.Joiner(q.GetGroup(), &j)
	if s.overdue(q.GetGroup(), former) {
		s.refuseOverdue(c, q.GetGroup(), former)
		return
	}
	s.touchSession(q.GetGroup(), j.Member, c.at)
	s.propose(asker{c, q.GetGroup(), j.Member, j.Instance}, func(tag command.Tag, now api.Milliseconds) []byte {
		return consumergroup.EncodeJoin(tag, now, q.GetGroup(), j)
	}, func(r *api.Response) {
		// A retried join has the same token as the first attempt, and so gets the existing member.
		// Refuse it if that member's rebalance timeout has passed in the meantime.
		id := consumergroup.MemberID(r.GetMembership().GetMember())
		if s.overdue(q.GetGroup(), id) {
			r.Body, r.Error = nil, overdueError(q.GetGroup(), id)
			return
		}
		s.inheritRevocation(q.GetGroup(), former, id, consumergroup.Epoch(r.GetMembership().GetEpoch()))
		s.touchSession(q.GetGroup(), id, c.at)
	})
}

// beat answers a heartbeat with the member's partitions. Most heartbeats need no entry in the log.
// A heartbeat needs an entry if the member gives up partitions, or if a command that removes the
// member is proposed and not applied yet.
func (s *Shard) beat(c client, q *api.BeatRequest) {
	id := consumergroup.MemberID(q.GetMember())
	given, e := partitionsOf(q.GetGiven())
	if e != nil {
		c.refuse(e)
		return
	}
	if s.overdue(q.GetGroup(), id) {
		s.refuseOverdue(c, q.GetGroup(), id)
		return
	}
	m := s.touchSession(q.GetGroup(), id, c.at)
	who := asker{c, q.GetGroup(), id, q.GetInstance()}
	if len(given) > 0 || m != nil && m.expireProposed {
		s.propose(who, func(tag command.Tag, now api.Milliseconds) []byte {
			return consumergroup.EncodeSync(tag, now, q.GetGroup(), id, consumergroup.Epoch(q.GetEpoch()), given)
		}, func(*api.Response) {})
		return
	}
	s.read(c.answer, func() *api.Response {
		view, ok := s.state.View(q.GetGroup(), id)
		if !ok {
			return s.orFenced(who, &api.Response{Error: api.Errorf(api.Code_UNKNOWN_MEMBER,
				"group %q has no member %d: it left, or was silent for too long; join again", q.GetGroup(), id)})
		}
		return s.membership(view)
	})
}

func (s *Shard) leave(c client, q *api.LeaveGroupRequest) {
	s.propose(asker{client: c}, func(tag command.Tag, now api.Milliseconds) []byte {
		return consumergroup.EncodeLeave(tag, now, q.GetGroup(), consumergroup.MemberID(q.GetMember()))
	}, func(r *api.Response) {
		r.Body = &api.Response_LeaveGroup{LeaveGroup: &api.LeaveGroupResponse{}}
	})
}

func (s *Shard) deleteGroup(c client, q *api.DeleteGroupRequest) {
	name := q.GetGroup()
	c = c.onSuccess(func(r *api.Response) { r.Body = api.NewResponse(&api.DeleteGroupResponse{}).Body })
	encode := func(tag command.Tag, now api.Milliseconds) []byte { return consumergroup.EncodeDelete(tag, now, name) }
	if s.state.IsShare(name) {
		s.deleteShareGroup(c, name, encode)
		return
	}
	s.proposeAndDeliver(c, name, encode) // it may be a share group by the time of the command
}
