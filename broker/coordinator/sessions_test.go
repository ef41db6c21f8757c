package coordinator

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// rebalance is the rebalance timeout of the members in these tests, in ms.
const rebalance = 1000

// newRebalancingShard returns a coordinator whose consumer group has two members. The returned
// member must give up a partition to the other one; its rebalance timeout starts at time 0. The
// returned function applies an encoded command to the coordinator's state.
func newRebalancingShard(t *testing.T) (s *Shard, member consumergroup.MemberID, apply func([]byte)) {
	s = &Shard{state: consumergroup.New(0, 1<<20), sessions: map[memberKey]*memberSession{}}
	apply = func(data []byte) {
		if out := s.state.Apply(data); out.Code != api.Code_OK {
			t.Fatal(out.Message)
		}
	}
	join := func(token string) {
		apply(consumergroup.EncodeJoin(command.Tag{}, 0, "g", consumergroup.Join{Token: token, Session: 10_000, Rebalance: rebalance, Topics: []string{"t"}}))
	}
	join("a")
	topics := consumergroup.EncodeTopics(command.Tag{}, 0, "g", consumergroup.Catalogue{Version: 1, Topics: []consumergroup.Topic{{Name: "t", ID: 1, Partitions: 2}}})
	apply(topics)
	join("b")
	apply(topics)
	for _, m := range s.state.Sessions("g") {
		if m.Owes {
			member = m.Member
		}
	}
	s.sessions[memberKey{"g", member}] = &memberSession{}
	s.lookAt(member, 0)
	return s, member, apply
}

// lookAt checks one member's rebalance timeout at the time now, as checkSessions does.
func (s *Shard) lookAt(member consumergroup.MemberID, now api.Milliseconds) {
	for _, m := range s.state.Sessions("g") {
		if m.Member == member {
			s.sessions[memberKey{"g", member}].checkRebalance(m, now)
		}
	}
}

func TestSlowMemberIsOverdue(t *testing.T) {
	s, member, _ := newRebalancingShard(t)
	if s.lookAt(member, rebalance); s.overdue("g", member) {
		t.Error("overdue when its time is just over")
	}
	if s.lookAt(member, rebalance+1); !s.overdue("g", member) {
		t.Error("not overdue beyond its time")
	}
	if s.lookAt(member, rebalance+2); !s.overdue("g", member) {
		t.Error("not overdue any more, though nothing was given up")
	}
}

// A member gives up its partitions in time, but the entry for that is applied after the timeout.
// The member is not overdue then, even if the coordinator has noticed the timeout.
func TestGivenUpInTimeIsNotOverdue(t *testing.T) {
	for _, looks := range []bool{false, true} {
		s, member, apply := newRebalancingShard(t)
		s.lookAt(member, rebalance+1)
		view, _ := s.state.View("g", member)
		apply(consumergroup.EncodeSync(command.Tag{}, 0, "g", member, view.Epoch, view.Gives))
		if looks {
			s.lookAt(member, rebalance+2)
		}
		if s.overdue("g", member) {
			t.Errorf("overdue though it has given everything up; looked at since: %t", looks)
		}
		if s.sessions[memberKey{"g", member}].rebalanceTimedOut {
			t.Errorf("not heard any more; looked at since: %t", looks)
		}
	}
}

// A static member that missed its rebalance timeout must get UNKNOWN_MEMBER, so that it can rejoin,
// whether its request has its own member id or id 0. Only a request with the same instance name and
// any other member id gets FENCED_INSTANCE.
func TestRepeatedJoinIsNotFenced(t *testing.T) {
	s := &Shard{state: consumergroup.New(0, 1<<20)}
	out := s.state.Apply(consumergroup.EncodeJoin(command.Tag{}, 0, "g", consumergroup.Join{
		Token: "a", Instance: "i", Session: 10_000, Rebalance: rebalance, Topics: []string{"t"}}))
	member := out.Member.ID
	for id, want := range map[consumergroup.MemberID]api.Code{0: api.Code_UNKNOWN_MEMBER, member: api.Code_UNKNOWN_MEMBER, member + 7: api.Code_FENCED_INSTANCE} {
		told := s.orFenced(asker{group: "g", member: id, instance: "i"}, &api.Response{Error: overdueError("g", member)})
		if code := told.GetError().GetCode(); code != want {
			t.Errorf("who was member %d is told %v, want %v", id, code, want)
		}
	}
}

// The session of a static member's old id may still show a revocation that has ended since the last check.
func TestHeirInheritsOnlyARunningRevocation(t *testing.T) {
	for _, finished := range []bool{false, true} {
		s, heir, apply := newRebalancingShard(t)
		former := heir + 100
		s.sessions = map[memberKey]*memberSession{{"g", former}: s.sessions[memberKey{"g", heir}]}
		view, _ := s.state.View("g", heir)
		if finished {
			apply(consumergroup.EncodeSync(command.Tag{}, 0, "g", heir, view.Epoch, view.Gives))
			view, _ = s.state.View("g", heir)
		}
		s.inheritRevocation("g", former, heir, view.Epoch)
		if m := s.sessions[memberKey{"g", heir}]; (m != nil && m.revoking) == finished {
			t.Errorf("the heir's session is %+v; the revocation has finished: %t", m, finished)
		}
	}
}
