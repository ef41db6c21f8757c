package ownership

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/sim/world"
)

// group is a consumer group in an empty world. Member 1 keeps partition 0, with a session of 10 s.
type group struct {
	*testbed.Run
	judge *Judge
	first *Membership
}

func newGroup(t *testing.T, faults ...plan.Fault) *group {
	t.Helper()
	p := &plan.Plan{Faults: faults}
	w := world.New(1, p.Config.Network, tracehash.New(nil), nil)
	g := &group{Run: testbed.New(p, w, oracle.New(nil))}
	g.judge = New(g.Run, func(uint64) bool { return false })
	g.first = g.judge.NewMembership(false, 10*env.Second, 10*env.Second)
	g.first.Begin(1)
	g.answer(1, []int32{0}, nil)
	return g
}

// answer passes a response of the coordinator to member 1. It leaves the topic ids at 0, which
// matches the workload's topic because the test never creates it.
func (g *group) answer(epoch uint64, keeps, gives []int32) {
	list := func(numbers []int32) (all []*api.GroupPartition) {
		for _, p := range numbers {
			all = append(all, &api.GroupPartition{Partition: p})
		}
		return all
	}
	g.first.Answered(g.World.Agenda.Now(), &api.MembershipResponse{Epoch: epoch, Keeps: list(keeps), Gives: list(gives)})
}

// pass lets time pass.
func (g *group) pass(d env.Time) {
	done := false
	g.World.Agenda.After(d, func() { done = true })
	g.World.Run(g.World.Agenda.Now()+d, func() bool { return done })
}

func (g *group) event(e histories.Event) { g.judge.Observe(e) }

// beginReading lets member 2 begin to read partition 0.
func (g *group) beginReading() {
	g.event(histories.Event{Op: histories.Assigned, Note: &histories.Note{Group: plan.GroupName, Op: histories.Assigned, Member: 2}})
}

func (g *group) want(t *testing.T, name oracle.Name) {
	t.Helper()
	switch v := g.Violation(); {
	case v == nil && name != "":
		t.Errorf("no violation, want %s", name)
	case v != nil && v.Name != name:
		t.Errorf("%s: %s, want %q", v.Name, v.Message, name)
	}
}

// Member 2 begins to read the partition of member 1. This is a failure in the first 8 s of member
// 1's 10 s session, when not even a fast clock can have expired it (see atLeast). If the plan has
// clock drift, the check is skipped, because member 1 may not know that its session has ended.
func TestSession(t *testing.T) {
	for _, c := range []struct {
		what   string
		before func(*group)
		faults []plan.Fault
		want   oracle.Name
	}{
		{"at once", func(*group) {}, nil, LeaseBroken},
		{"shortly before the end", func(g *group) { g.pass(7 * env.Second) }, nil, LeaseBroken},
		{"after the end", func(g *group) { g.pass(8 * env.Second) }, nil, ""},
		{"after a heartbeat", func(g *group) { g.pass(7 * env.Second); g.answer(1, []int32{0}, nil); g.pass(7 * env.Second) }, nil, LeaseBroken},
		{"after the member gave the partition up", func(g *group) { g.first.GiveUp([]int32{0}, 1) }, nil, ""},
		{"after the member left", func(g *group) { g.first.End() }, nil, ""},
		{"with clocks that differ", func(*group) {}, []plan.Fault{{Kind: plan.Drift}}, ""},
	} {
		t.Run(c.what, func(t *testing.T) {
			g := newGroup(t, c.faults...)
			c.before(g)
			g.beginReading()
			g.want(t, c.want)
		})
	}
}

// The coordinator takes a partition from a member twice. The first time is legal, because the
// member has given the partition up. The second time it has not, which must be reported.
func TestLostPartition(t *testing.T) {
	g := newGroup(t)
	g.answer(2, nil, []int32{0})
	g.first.GiveUp([]int32{0}, 2)
	g.answer(3, nil, nil)
	g.want(t, "")
	g.answer(4, []int32{0}, nil)
	g.answer(5, nil, nil)
	g.want(t, LeaseBroken)
}

// A heartbeat that gives a partition up has no effect after the coordinator has told the member, in
// a later epoch, to keep the partition.
func TestOverrules(t *testing.T) {
	g := newGroup(t)
	g.first.GiveUp([]int32{0}, 1)
	if g.first.Overrules(1, 0) {
		t.Error("overruled in the epoch of the heartbeat")
	}
	g.answer(2, []int32{0}, nil)
	if !g.first.Overrules(1, 0) || !g.first.Owns(0) {
		t.Error("the member does not own what it is to keep in a later epoch")
	}
}

// Three members own a partition in turn, in epochs 3, 4 and 4. The third must be reported, because
// its epoch is not higher than its predecessor's.
func TestEpochs(t *testing.T) {
	g := newGroup(t)
	p := core.AssignedPartition{TopicPartition: core.TopicPartition{Topic: "t"}}
	for member, epoch := range []uint64{3, 4, 4} {
		g.want(t, "")
		p.Epoch = epoch
		g.judge.checkEpoch(uint64(member), p)
	}
	g.want(t, Unfenced)
}

// A member keeps reading after its session has expired. The failure message must give the session
// timeout, and the times of the last sent and the last confirmed heartbeat.
func TestLastContactIsNamed(t *testing.T) {
	g := newGroup(t)
	send := func(q *api.Request) {
		g.judge.Contacts.Sent("m1#1", "n1", &api.Message{Body: &api.Message_Request{Request: q}})
	}
	send(api.NewRequest(&api.JoinGroupRequest{SessionMs: 10_000}))
	joined := &api.Response{Body: &api.Response_Membership{Membership: &api.MembershipResponse{Member: 1}}}
	g.judge.Contacts.Sent("n1", "m1#1", &api.Message{Body: &api.Message_Response{Response: joined}})
	g.pass(11 * env.Second)
	send(api.NewRequest(&api.BeatRequest{Member: 1}))
	g.pass(env.Second)
	g.beginReading()
	g.judge.checkRecordReceiver(1, 0)
	want := "heartbeat 1000 ms ago, and the coordinator last confirmed one 12000 ms ago, longer than the session timeout of 10000 ms"
	if v := g.Violation(); v == nil || !strings.HasSuffix(v.Message, want) {
		t.Errorf("%+v", v)
	}
}
