package ownership

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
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

func newGroup(t *testing.T) *group {
	t.Helper()
	p := &plan.Plan{}
	w := world.New(1, p.Config.Network, tracehash.New(nil), world.Unwatched{})
	g := &group{Run: testbed.New(p, w, oracle.New(nil))}
	g.judge = New(g.Run)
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
// 1's 10 s session, when not even a fast clock can have expired it (see atLeast).
func TestSession(t *testing.T) {
	for _, c := range []struct {
		what   string
		before func(*group)
		want   oracle.Name
	}{
		{"at once", func(*group) {}, LeaseBroken},
		{"shortly before the end", func(g *group) { g.pass(7 * env.Second) }, LeaseBroken},
		{"after the end", func(g *group) { g.pass(8 * env.Second) }, ""},
		{"after a heartbeat", func(g *group) { g.pass(7 * env.Second); g.answer(1, []int32{0}, nil); g.pass(7 * env.Second) }, LeaseBroken},
		{"after the member gave the partition up", func(g *group) { g.first.GiveUp([]int32{0}, 1) }, ""},
		{"after the member left", func(g *group) { g.first.End() }, ""},
	} {
		t.Run(c.what, func(t *testing.T) {
			g := newGroup(t)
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
	p := core.AssignedPartition{Topic: "t"}
	for member, epoch := range []uint64{3, 4, 4} {
		g.want(t, "")
		p.Epoch = epoch
		g.judge.CheckEpoch(uint64(member), p)
	}
	g.want(t, Unfenced)
}

// A member keeps reading after its session has expired. The failure message must give the session
// timeout, and the times of the last sent and the last confirmed heartbeat.
func TestLastContactIsNamed(t *testing.T) {
	g := newGroup(t)
	g.join("m1", 1, "")
	g.pass(11 * env.Second)
	g.send("m1", api.NewRequest(&api.BeatRequest{Group: plan.GroupName, Member: 1}))
	g.pass(env.Second)
	g.beginReading()
	g.judge.checkRecordReceiver(1, 0)
	want := "heartbeat 1000 ms ago, and the coordinator last confirmed one 12000 ms ago, longer than the session timeout of 10000 ms"
	if v := g.Violation(); v == nil || !strings.HasSuffix(v.Message, want) {
		t.Errorf("%+v", v)
	}
}

func (g *group) send(client env.Endpoint, q *api.Request) {
	g.judge.Contacts.Sent(client+"#1", "n1", &api.Message{Body: &api.Message_Request{Request: q}})
}

func (g *group) join(client env.Endpoint, member uint64, instance string) {
	g.send(client, api.NewRequest(&api.JoinGroupRequest{Group: plan.GroupName, Instance: instance, SessionMs: 10_000}))
	g.judge.Contacts.Sent("n1", client+"#1", &api.Message{Body: &api.Message_Response{Response: api.NewResponse(&api.MembershipResponse{Member: member})}})
}

// readAfter hands member 1 a record of a partition that member 2 has begun to read.
func (g *group) readAfter(millis env.Time) excusetest.Judged {
	g.first.End()
	g.pass(millis * env.Millisecond)
	g.beginReading()
	g.judge.checkRecordReceiver(1, 0)
	return g.Run
}

// A clock is wrong for a second. Some time later, member 1 reads a partition that it has lost.
func TestSkewedLease(t *testing.T) {
	type drift struct {
		host   env.Endpoint
		rate   int64
		millis env.Time
	}
	for name, c := range map[string]struct{ within, beyond drift }{
		"after a node's drift": {drift{"n1", 1100, 9_999}, drift{"n1", 1100, 10_000}},
		"after its own drift":  {drift{"m1", 800, 10_199}, drift{"m1", 800, 10_200}},
		"a slow node":          {drift{"n1", 1001, 1}, drift{"n1", 999, 1}},
		"a fast member":        {drift{"m1", 999, 1}, drift{"m1", 1001, 1}},
		"another client":       {drift{"m1", 800, 1}, drift{"m3", 800, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			excusetest.Bound(t, excuse.SkewedLease, LeaseBroken, func(beyond bool) excusetest.Judged {
				g, d := newGroup(t), c.within
				if g.join("m1", 1, ""); beyond {
					d = c.beyond
				}
				h := g.World.Host(d.host, world.Config{Client: d.host != "n1"})
				h.Drift(d.rate)
				g.pass(env.Second)
				h.SetClockRight()
				return g.readAfter(d.millis)
			})
		})
	}
}

func TestReplacedMemberReadsForOneSession(t *testing.T) {
	excusetest.Bound(t, excuse.RivalInstance, LeaseBroken, func(beyond bool) excusetest.Judged {
		g := newGroup(t)
		g.join("m1", 1, "a")
		if g.join("m2", 2, "a"); beyond {
			return g.readAfter(10_001)
		}
		return g.readAfter(10_000)
	})
}

func TestOnlyALaterJoinFences(t *testing.T) {
	excusetest.Bound(t, excuse.RivalInstance, LeaseBroken, func(beyond bool) excusetest.Judged {
		g := newGroup(t)
		g.pass(env.Millisecond)
		if g.join("m2", 2, "a"); beyond {
			g.pass(env.Millisecond)
		}
		g.join("m1", 1, "a")
		g.first.Fenced(api.Errorf(api.Code_FENCED_INSTANCE, "replaced"))
		return g.Run
	})
}

// A plan may double the rate of a node's clock. A session of 10 s may then end after 5 s, and no earlier.
func TestSessionOnAFastClock(t *testing.T) {
	for millis, want := range map[env.Time]oracle.Name{4_999: LeaseBroken, 5_000: ""} {
		g := newGroup(t)
		g.Plan.Faults = []plan.Fault{{Kind: plan.Drift, Strength: 2_000}}
		g.answer(1, []int32{0}, nil)
		g.pass(millis * env.Millisecond)
		g.first.Unknown(api.Errorf(api.Code_UNKNOWN_MEMBER, "expired"))
		g.want(t, want)
	}
}

// Member 1 gives up a partition. Unless it counts as overtaken, the checker reports an overlap with member 2.
func TestOvertaken(t *testing.T) {
	for _, c := range []struct {
		what, rival string
		rate        int64
		millis      env.Time
		taken, want bool
	}{
		{"replaced", "a", 1000, 10_000, true, true},
		{"replaced over a session ago", "a", 1000, 10_001, true, false},
		{"replaced, and nobody else reads", "a", 1000, 1, false, false},
		{"no fault", "b", 1000, 1, true, false},
		{"a fast coordinator", "b", 1100, 9_999, true, true},
		{"a fast coordinator a session ago", "b", 1100, 10_000, true, false},
	} {
		for _, p := range []core.TopicPartition{{}, {Topic: "not the shared one"}} {
			g := newGroup(t)
			g.first.End()
			h := g.World.Host("n1", world.Config{})
			h.Drift(c.rate)
			g.pass(env.Second)
			h.SetClockRight()
			begin := func(member uint64) {
				g.event(histories.Event{Op: histories.Assigned, Note: &histories.Note{Group: plan.GroupName, Topic: p.Topic, Member: member}})
				g.judge.CheckEpoch(member, core.AssignedPartition{TopicPartition: p})
			}
			g.join("m1", 1, "a")
			begin(1)
			if g.join("m2", 2, c.rival); c.taken {
				begin(2)
			}
			if g.pass(c.millis * env.Millisecond); g.judge.Overtaken(1, p) != c.want {
				t.Errorf("%s, topic %q: overtaken is %t", c.what, p.Topic, !c.want)
			}
		}
	}
}

// Member 1 begins to read after member 2, which has replaced it and has epoch 4.
func TestStaleStart(t *testing.T) {
	type start struct {
		rival  string
		millis env.Time
		epoch  uint64
	}
	for _, wrong := range []start{{"a", 10_001, 3}, {"b", 10_000, 3}, {"a", 10_000, 4}} {
		excusetest.Bound(t, excuse.RivalInstance, Unfenced, func(beyond bool) excusetest.Judged {
			g, s := newGroup(t), start{"a", 10_000, 3}
			if g.join("m1", 1, "a"); beyond {
				s = wrong
			}
			g.join("m2", 2, s.rival)
			g.judge.CheckEpoch(2, core.AssignedPartition{Epoch: 4})
			g.pass(s.millis * env.Millisecond)
			g.judge.CheckEpoch(1, core.AssignedPartition{Epoch: s.epoch})
			return g.Run
		})
	}
}
