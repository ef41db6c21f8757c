package kafkaclient

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/shares"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// ShareGroup is what the members of a share group and its operator have in common.
type ShareGroup struct {
	*shares.Group
	run *testbed.Run
	// produced reports whether all producers are done.
	produced func() bool
	// stoppedUntil is the true time until which the operator wants the group empty.
	stoppedUntil env.Time
	// lastSession is the last number that the history has got for a share session.
	lastSession uint64
	finished    bool
	// applicants has the id of each member that has ever tried to join.
	applicants map[string]bool
}

// NewShareGroup returns a group without members. They leave when produced returns true after the heal, and
// all records are settled.
func NewShareGroup(run *testbed.Run, judge *shares.Group, produced func() bool) *ShareGroup {
	return &ShareGroup{Group: judge, run: run, produced: produced, applicants: make(map[string]bool)}
}

// NewMember returns a client that is a member of the group.
func (g *ShareGroup) NewMember(c Config) *Client {
	return &Client{config: c, launch: func(p *process) application {
		m := &shareMember{
			coordinator: g.coordinator(p), group: g, id: string(p.Host.Name), codecs: testbed.NewCodecs(),
			sessions: make(map[env.Endpoint]*shareSession), modern: p.random.Chance(2, 3), work: p.drawMillis(10, 300),
		}
		if g.Configs.Session > 0 { // the default session of an abandoned id would outlast the run
			m.id += fmt.Sprintf("-%x", p.random.Below(1<<16))
		}
		if m.modern {
			p.floors[kmsg.ShareFetch], p.floors[kmsg.ShareAcknowledge] = 2, 2
		}
		return m
	}}
}

func (g *ShareGroup) coordinator(p *process) *coordinator {
	p.floors[kmsg.Metadata], p.floors[kmsg.ShareGroupHeartbeat] = 10, 1 // Metadata for the ids of topics
	return &coordinator{router: newRouter(p, g.run.Plan.Topics()...), name: g.Name, purpose: kmsg.JoinGroup}
}

func (g *ShareGroup) isServed() bool { return g.run.Oracle.Level(api.MetaGroup) >= api.ShareLevel }

// isFinished reports whether the members may leave for good.
func (g *ShareGroup) isFinished() bool {
	if g.finished || !g.run.Healed() || !g.produced() || g.isServed() && !g.run.Plan.Unrestricted && g.Backlog().Exists() {
		return g.finished
	}
	g.finished = true
	for _, p := range g.run.PartitionsOf(g.run.Plan.Topics()...) {
		if end := g.In(p).Start(); end > 0 && g.InForce.Start == plan.FromEarliest {
			g.run.Recorder.Note(g.run.Now(), histories.Note{Op: histories.Drained, Group: g.Name, Topic: p.Topic, Partition: p.Number, Offset: end})
		}
	}
	return true
}

// nextSession numbers a share session. Before the first, it tells the checker of the group.
func (g *ShareGroup) nextSession() uint64 {
	if g.lastSession++; g.lastSession == 1 {
		g.run.Recorder.Note(g.run.Now(), histories.Note{Op: histories.Share, Group: g.Name, DeliveryLimit: int16(g.InForce.Deliveries)})
	}
	return g.lastSession
}

// shareMember keeps up its membership, and a share session with each leader of its partitions.
type shareMember struct {
	*coordinator
	group  *ShareGroup
	id     string
	codecs batch.Codecs
	// modern: it may renew locks, and ask for an exact number of records. work is its longest time for an answer.
	modern bool
	work   env.Time

	epoch    int32
	assigned []place
	sessions map[env.Endpoint]*shareSession
	// beating: a heartbeat is under way. nextBeat and awayUntil are by the client's clock.
	beating             bool
	nextBeat, awayUntil env.Time
	// renewedAt and safeUntil are the true times from and until which its session lasts. hasLeft: a late copy of its
	// leave may end that.
	renewedAt, safeUntil env.Time
	hasLeft              bool
}

// shareStep is the time between two looks of a share member or an operator at what is to do.
const shareStep = 50 * env.Millisecond

// fullPause is the time between two attempts to join a full group.
const fullPause = 200 * env.Millisecond

func (m *shareMember) step() {
	g, now := m.group, m.clock.Now()
	if m.misbehaves(1, 150) {
		m.awayUntil = now + m.drawMillis(100, 1_000)
	}
	away := g.isFinished() || !g.isServed() || now < m.awayUntil || m.Run.World.Agenda.Now() < g.stoppedUntil ||
		g.DeadLetters.Unattended && g.LettersWait()
	switch {
	case m.beating:
	case away && m.epoch > 0:
		m.assigned, m.hasLeft = nil, true
		m.beat(leaveEpoch)
	case g.finished && len(m.sessions) == 0:
		m.Done()
		return
	case !away && now >= m.nextBeat:
		m.beat(m.epoch)
	}
	m.openSessions()
	m.after(shareStep, m.step)
}

// misbehaves draws whether the member does something unusual. It never does after the heal.
func (m *shareMember) misbehaves(times, in int64) bool {
	return m.group.Unruly && !m.Run.Healed() && m.random.Chance(times, in)
}

func (m *shareMember) beat(epoch int32) {
	q := &kmsg.ShareGroupHeartbeatRequest{GroupID: m.name, MemberID: m.id, MemberEpoch: epoch}
	if m.beating = true; epoch == 0 {
		q.SubscribedTopicNames = m.topics
		m.group.applicants[m.id] = true
	}
	sent := m.Run.World.Agenda.Now()
	codeOf := func(a *kmsg.ShareGroupHeartbeatResponse) int16 { return a.ErrorCode }
	askCoordinator(m.coordinator, q, codeOf, func(a *kmsg.ShareGroupHeartbeatResponse, e code) {
		m.checkSize(epoch, e)
		if e != groupMaxSizeReached {
			m.checkSession(sent, e)
		}
		m.epoch, m.nextBeat = a.MemberEpoch, m.clock.Now()+env.Time(a.HeartbeatIntervalMillis)*env.Millisecond
		switch {
		case e == groupMaxSizeReached:
			m.nextBeat = m.clock.Now() + fullPause
			m.beating = false
		case e != none || epoch == leaveEpoch:
			m.epoch, m.assigned, m.beating = 0, nil, false
		case a.Assignment == nil:
			m.beating = false
		default:
			m.adopt(a.Assignment)
		}
	})
}

// checkSize judges a heartbeat by the cluster's limit on members. A recovered cluster may have members of the former
// one, and a coordinator that has not heard of the limit yet.
func (m *shareMember) checkSize(epoch int32, e code) {
	most := m.Run.Plan.ShareSize()
	switch {
	case m.Run.Plan.Unrestricted || m.Run.Former != nil && most > 0:
	case e == groupMaxSizeReached && (most == 0 || epoch != 0 || len(m.group.applicants) <= most):
		m.fail(WrongAnswer, oracle.About(oracle.Clients), "it is told in epoch %d that share group %q is full, but only %d members have tried to join",
			epoch, m.name, len(m.group.applicants))
	case e == none && most > 0 && len(m.Run.Oracle.Members(m.name)) > most:
		m.fail(WrongAnswer, oracle.About(oracle.Clients), "it is one of %d members of share group %q, although group.share.max.size is %d",
			len(m.Run.Oracle.Members(m.name)), m.name, most)
	}
}

// checkSession judges the outcome of a heartbeat. The default session is not judged, because its member id
// is that of former processes, too.
func (m *shareMember) checkSession(sent env.Time, e code) {
	if e == none {
		m.renewedAt = sent
		m.safeUntil = sent + min(env.Time(m.group.Configs.Session)*env.Millisecond, session)
		return
	}
	m.expect(kmsg.ShareGroupHeartbeat, e, []code{unknownMemberID, fencedMemberEpoch, groupIDNotFound})
	if e == fencedMemberEpoch || m.hasLeft || m.Run.Plan.Unrestricted || mayHaveExpired(m.Run, m.safeUntil) {
		return
	}
	// A shard drops all members when it is recovered.
	if !m.Run.Excuses().Use(excuse.Recovered, m.Run.Oracle.ShardRecoveredSince(m.name, m.renewedAt)) {
		left := m.safeUntil - m.Run.World.Agenda.Now()
		m.fail(WrongAnswer, oracle.About(oracle.Clients), "it is removed from share group %q, although its session lasts for another %d ms", m.name, left/env.Millisecond)
	}
}

func (m *shareMember) adopt(a *kmsg.ShareGroupHeartbeatResponseAssignment) {
	var same kmsg.ConsumerGroupHeartbeatResponseAssignment
	for _, t := range a.TopicPartitions {
		same.Topics = append(same.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic(t))
	}
	m.resolve(&same, func(list []place) {
		m.assigned, m.beating = list, false
		m.note("is assigned the partitions %v in epoch %d", list, m.epoch)
	})
}

func (m *shareMember) openSessions() {
	for _, p := range m.assigned {
		switch l, known := m.leaders[p]; {
		case !known && len(m.waiting) == 0:
			m.refresh(m.openSessions)
		case known && m.sessions[l.address] == nil:
			s := &shareSession{shareMember: m, conn: m.connTo(l.address, kmsg.ShareFetch), number: m.group.nextSession()}
			m.sessions[l.address] = s
			s.next()
		}
	}
}

// partitionOf returns the partition that an answer names.
func (m *shareMember) partitionOf(id [16]byte, number int32) place {
	name := "an unknown topic"
	if i := slices.IndexFunc(m.topics, func(name string) bool { return m.topicIDs[name] == id }); i >= 0 {
		name = m.topics[i]
	}
	return placeOf(name, number)
}

func (m *shareMember) check(done func()) { done() }
func (m *shareMember) crashed()          {}

func (m *shareMember) missing() testbed.Unmet {
	return m.group.Backlog().Or(testbed.NotYet(oracle.About(oracle.Clients), "it has not left share group %q", m.name))
}
