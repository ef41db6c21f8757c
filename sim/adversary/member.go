package adversary

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/ownership"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// rogueMember is a member of the consumer group that breaks the rules. Its heartbeats come late or
// never. It keeps partitions that it should give up. It commits partitions that it does not own,
// and in wrong epochs.
//
// The other members lose nothing by this. The rogue reads no records, and its valid commits only
// repeat the committed offset.
type rogueMember struct {
	adversary *Adversary
	run       *testbed.Run
	fault     *plan.Fault
	left      int64
	// coordinator is the node to ask, until a request there fails.
	coordinator env.Endpoint
	// instance is this member's instance name, as in Kafka's static membership; "" for none.
	instance string
	// replaces is true if this member has taken its instance name from another member.
	replaces bool
	token    []byte
	tokens   byte
	// membership is this client's current membership in the group, nil if there is none.
	membership *ownership.Membership
	// former holds the member ids of this client's earlier memberships.
	former []uint64
	// delayed is a heartbeat that gives partitions up, held back to be sent much later.
	delayed *api.BeatRequest
	// commits counts the commits of the current membership. acknowledged is the sequence of the
	// last commit that succeeded.
	commits, acknowledged uint64
	// committed holds the group's committed offset in each partition this member owns and reads.
	committed map[int32]api.Offset
	// others are the group's members in the last answer to DescribeGroup.
	others []*api.GroupMember
}

// StartMember starts a consumer group member that deliberately violates the protocol. It takes
// f.Strength random steps, such as heartbeats and commits. StartMember returns false if there is no
// consumer group.
func (a *Adversary) StartMember(f *plan.Fault) bool {
	if a.group == nil || a.run.SharedTopic() == 0 || f.Strength == 0 {
		return false
	}
	a.client()
	m := &rogueMember{adversary: a, run: a.run, fault: f, left: f.Strength}
	switch m.draw(drawDetail, 8) {
	case 0, 1:
		m.instance = fmt.Sprintf("rogue%d", f.Number)
	case 2, 3, 4, 5:
		// Only one misbehaving member may take over a static member's instance name. Two would keep
		// fencing each other.
		m.instance, a.group.Replaceable = a.group.Replaceable, ""
		m.replaces = m.instance != ""
	}
	a.run.LogFault(f, plan.GroupName, histories.Point)
	m.step()
	return true
}

func (m *rogueMember) draw(purpose uint64, below int64) int64 {
	return prng.Scale(prng.Hash(m.run.Plan.Seed, prng.HashString("rogue member"), uint64(m.fault.Number), uint64(m.left), purpose), below)
}

// stepLater takes the next step after a pause.
func (m *rogueMember) stepLater() { m.run.After(m.fault, 1, m.fault.Strength, m.step) }

// step sends one request. The next step follows some time after the answer.
func (m *rogueMember) step() {
	if m.left--; m.left < 0 || m.run.Healed() || m.run.Over() {
		return
	}
	if m.run.Partition(m.run.Plan.Coordinator()) == nil { // the first regular member creates the shards
		m.stepLater()
		return
	}
	if m.membership == nil {
		m.join()
		return
	}
	switch m.draw(drawStep, 14) {
	case 0, 1:
		m.commitLost()
	case 2, 3:
		m.commitAs()
	case 4, 5:
		m.commitOwn()
	case 6:
		m.commitOlder()
	case 7:
		m.repeatOther()
	case 8:
		m.describe()
	case 9:
		m.leaveOrRejoin()
	default:
		m.beat()
	}
}

// beatAtExpiry sends a heartbeat up to 300 ms after the session timeout, so that it races with the
// coordinator's proposal to remove the member.
func (m *rogueMember) beatAtExpiry() {
	s, r := m.membership, m.run
	at := s.LastAnswered + s.Session + env.Time(m.draw(drawVariant, int64(300*env.Millisecond)))
	r.World.Agenda.After(max(0, at-r.World.Agenda.Now()), func() {
		if !r.Healed() && !r.Over() {
			m.send(m.plainBeat())
		}
	})
}

func (m *rogueMember) plainBeat() *api.BeatRequest {
	return &api.BeatRequest{Shard: shard(), Group: plan.GroupName, Member: m.membership.ID, Epoch: m.membership.Epoch, Instance: m.instance}
}

// leaveOrRejoin takes one of these steps at random: leave the group, repeat the join request, send
// a heartbeat just as the session expires, or pause.
func (m *rogueMember) leaveOrRejoin() {
	switch m.draw(drawVariant, 6) {
	case 0:
		m.leave()
	case 1:
		m.joinAgain()
	case 2, 3:
		m.beatAtExpiry()
	default:
		m.stepLater()
	}
}

// ask sends a request about the group. done gets nil if there is no answer.
func (m *rogueMember) ask(q *api.Request, done func(*api.Response)) {
	r := m.run
	if m.coordinator == "" {
		m.coordinator = cluster.NodeName(1)
		if p := r.Partition(r.Plan.Coordinator()); p != nil {
			if host, _, ok := r.Oracle.Leader(p.Group); ok {
				m.coordinator = host
			}
		}
	}
	m.adversary.client().ask(m.coordinator, q, func(answer *api.Response) {
		if answer == nil || answer.GetError().GetCode().Retriable() {
			m.coordinator = ""
		}
		done(answer)
		m.stepLater()
	})
}

func shard() *api.TopicRef { return &api.TopicRef{Name: api.GroupsTopic} }

func (m *rogueMember) partition(p int32) *api.GroupPartition {
	return &api.GroupPartition{TopicId: uint64(m.run.SharedTopic()), Partition: p}
}

func (m *rogueMember) partitions(list []int32) []*api.GroupPartition {
	var all []*api.GroupPartition
	for _, p := range list {
		all = append(all, m.partition(p))
	}
	return all
}

// join joins the group as a new member.
func (m *rogueMember) join() {
	m.tokens++
	m.token = []byte{byte(m.fault.Number), m.tokens}
	s := m.adversary.group.NewMembership(m.replaces,
		env.Second+env.Time(m.draw(drawValue, 4000))*env.Millisecond, env.Second+env.Time(m.draw(drawVariant, 4000))*env.Millisecond)
	m.joinAs(s, func(sent env.Time, answer *api.MembershipResponse) {
		s.Begin(answer.GetMember())
		m.membership, m.delayed, m.committed = s, nil, map[int32]api.Offset{}
		m.commits, m.acknowledged = 0, 0
		s.Answered(sent, answer)
	})
}

// joinAgain repeats this member's join request. The repeat must not create a second member.
func (m *rogueMember) joinAgain() {
	s := m.membership
	m.joinAs(s, func(sent env.Time, answer *api.MembershipResponse) {
		if answer.GetMember() == s.ID {
			s.Answered(sent, answer)
			return
		}
		s.JoinedAnew(answer.GetMember())
		m.end()
	})
}

func (m *rogueMember) joinAs(s *ownership.Membership, joined func(env.Time, *api.MembershipResponse)) {
	sent := m.run.World.Agenda.Now()
	m.ask(api.NewRequest(&api.JoinGroupRequest{
		Shard: shard(), Group: plan.GroupName, Instance: m.instance, Token: m.token, Topics: []string{m.run.Plan.Workload.Topic},
		SessionMs: int64(s.Session / env.Millisecond), RebalanceMs: int64(s.Rebalance / env.Millisecond),
	}), func(answer *api.Response) {
		if given := answer.GetMembership(); given != nil && answer.GetError() == nil {
			joined(sent, given)
			return
		}
		m.expect(answer, "joins", api.Code_UNKNOWN_MEMBER)
		if m.membership != nil && answer.GetError().GetCode() == api.Code_UNKNOWN_MEMBER {
			m.membership.Unknown(answer.GetError())
			m.end()
		}
	})
}

// expect fails the run unless the answer is a success, a retriable error, or one of the given error
// codes.
func (m *rogueMember) expect(answer *api.Response, what string, may ...api.Code) {
	if code := answer.GetError().GetCode(); code != api.Code_OK && !code.Retriable() && !slices.Contains(may, code) {
		m.run.FailAbout(GoodInputRefused, oracle.About(oracle.Consumers).On(rawName),
			"the client raw, a member of group %q, %s, and gets an error that this request must not get: %v", plan.GroupName, what, answer.GetError())
	}
}

// end ends the current membership.
func (m *rogueMember) end() {
	m.membership.End()
	m.former, m.membership = append(m.former, m.membership.ID), nil
}

// beat sends one of three heartbeats: a correct one, a delayed one, or one that gives up a
// partition that this member was told to keep.
func (m *rogueMember) beat() {
	s := m.membership
	q := m.plainBeat()
	gives := slices.Sorted(maps.Keys(s.Gives))
	switch kind := m.draw(drawVariant, 24); {
	case m.delayedHasNoEffect() && (kind < 3 || kind < 18 && len(gives) > 0):
		q, m.delayed = m.delayed, nil
	case kind < 6 && len(gives) > 0:
		q.Given = m.partitions(gives)
		m.delayed = q
		m.stepLater() // the heartbeat is sent much later, or never
		return
	case kind < 15 && len(gives) > 0:
		q.Given = m.partitions(gives)
		m.giveUp(gives, s.Epoch)
	case kind == 15 && len(s.Keeps) > 0:
		one := slices.Sorted(maps.Keys(s.Keeps))[:1]
		q.Given = m.partitions(one)
		m.giveUp(one, ownership.EveryEpoch)
	}
	m.send(q)
}

// delayedHasNoEffect reports whether there is a held-back heartbeat that the coordinator must
// ignore as stale. The heartbeat gives partitions up. It is stale once the coordinator has told
// this member, in a later epoch, to keep every one of them.
func (m *rogueMember) delayedHasNoEffect() bool {
	return m.delayed != nil && !slices.ContainsFunc(m.delayed.GetGiven(), func(p *api.GroupPartition) bool {
		return !m.membership.Overrules(m.delayed.GetEpoch(), p.GetPartition())
	})
}

// giveUp records that this member releases partitions. For the ownership check they count as
// released from now on, even if the heartbeat that says so reaches the coordinator much later.
func (m *rogueMember) giveUp(list []int32, epoch uint64) {
	m.membership.GiveUp(list, epoch)
	for _, p := range list {
		delete(m.committed, p)
	}
}

func (m *rogueMember) send(q *api.BeatRequest) {
	s, sent := m.membership, m.run.World.Agenda.Now()
	m.ask(api.NewRequest(q), func(answer *api.Response) {
		switch e := answer.GetError(); {
		case answer == nil:
		case e.GetCode() == api.Code_FENCED_INSTANCE:
			s.Fenced(e)
			m.end()
		case e.GetCode() == api.Code_UNKNOWN_MEMBER || e.GetCode() == api.Code_UNKNOWN_GROUP:
			s.Unknown(e)
			m.end()
		case e != nil:
			m.expect(answer, "sends a heartbeat")
		default:
			s.Answered(sent, answer.GetMembership())
		}
	})
}

func (m *rogueMember) leave() {
	s := m.membership
	s.StopReading(s.Reading())
	m.end()
	m.ask(api.NewRequest(&api.LeaveGroupRequest{Shard: shard(), Group: plan.GroupName, Member: s.ID}),
		func(answer *api.Response) { m.expect(answer, "leaves", api.Code_UNKNOWN_MEMBER) })
}

// describe requests the list of members.
func (m *rogueMember) describe() {
	m.ask(api.NewRequest(&api.DescribeGroupRequest{Shard: shard(), Group: plan.GroupName}),
		func(answer *api.Response) {
			m.expect(answer, "asks for the list of members", api.Code_UNKNOWN_GROUP)
			if all := answer.GetDescribeGroup(); all != nil {
				m.others = all.GetMembers()
			}
		})
}

// repeatOther repeats an old commit of another member. This must not change the committed offset.
func (m *rogueMember) repeatOther() {
	old := m.adversary.commits.acknowledged
	if len(old) == 0 {
		m.describe()
		return
	}
	q := proto.Clone(old[m.draw(drawVariant, int64(len(old)))]).(*api.Request)
	m.ask(q, func(answer *api.Response) {
		m.expect(answer, "repeats a commit", api.Code_UNKNOWN_TOPIC_OR_PARTITION, api.Code_STALE_COMMIT, api.Code_MEMBER_FENCED, api.Code_UNKNOWN_MEMBER, api.Code_FENCED_INSTANCE)
	})
}
