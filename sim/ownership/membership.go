package ownership

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// Membership is one client's membership in the consumer group, from its join to its end. It follows
// the coordinator's answers, and so knows which partitions the member may read. The answers come in
// order, because the member sends one request at a time.
type Membership struct {
	// ID is the member's id, Epoch the epoch in the last answer.
	ID, Epoch uint64
	// Session and Rebalance are the timeouts that the member sends when it joins.
	Session, Rebalance env.Time
	// Keeps are the partitions that the member must keep, and Gives those that it must give up.
	// Both come from the last answer.
	Keeps, Gives map[int32]bool
	// LastAnswered is the time at which the member sent the last request that got an answer.
	LastAnswered env.Time

	judge *Judge
	// replaces: the member joined with the instance name of another member, and so replaced that
	// member. The replaced member may not know this yet, and may still read its partitions.
	replaces bool
	// keptIn maps a partition to the last epoch in which the coordinator told the member to keep
	// it.
	keptIn map[int32]uint64
	// givenIn maps each partition that the member released to the epoch of the releasing heartbeat.
	// If the coordinator tells the member in a later epoch to keep the partition, the entry is
	// deleted: that heartbeat is now stale, and is ignored however late it arrives.
	givenIn map[int32]uint64
	// reading are the partitions that the member reads now, according to the history.
	reading map[int32]bool
	// ownsUntil is the earliest time at which the member's session can expire. rebalanceUntil is
	// the earliest time at which its rebalance timeout can pass.
	ownsUntil, rebalanceUntil env.Time
}

// EveryEpoch is higher than any real epoch. A partition that is given up in EveryEpoch stays given
// up, whatever the coordinator answers.
const EveryEpoch = 1 << 62

// NewMembership makes a membership that has not begun. If replaces is set, the member replaces an
// earlier member with the same instance name.
func (j *Judge) NewMembership(replaces bool, session, rebalance env.Time) *Membership {
	return &Membership{
		judge: j, replaces: replaces, Session: session, Rebalance: rebalance, Keeps: make(map[int32]bool), Gives: make(map[int32]bool),
		keptIn: make(map[int32]uint64), givenIn: make(map[int32]uint64), reading: make(map[int32]bool),
	}
}

// Begin begins the membership. The coordinator has given the member this id.
func (m *Membership) Begin(id uint64) {
	m.ID = id
	m.judge.memberships = append(m.judge.memberships, m)
}

// End ends the membership. From now on, the member owns no partitions and reads none.
func (m *Membership) End() {
	m.ownsUntil = 0
	m.StopReading(m.Reading())
	m.judge.memberships = slices.DeleteFunc(m.judge.memberships, func(other *Membership) bool { return other == m })
}

// Answered handles the coordinator's answer to the request that the member sent at the given time.
func (m *Membership) Answered(sent env.Time, answer *api.MembershipResponse) {
	run := m.judge.run
	keeps, gives := SharedPartitions(run, answer.GetKeeps()), SharedPartitions(run, answer.GetGives())
	for _, p := range m.owned() {
		if _, given := m.givenIn[p]; !given && !keeps[p] && !gives[p] {
			run.FailAbout(LeaseBroken, m.judge.about(p, oracle.Sessions).Of(m.ID),
				"member %d loses partition %d of %s without having given it up: the coordinator lists it in epoch %d, and not in epoch %d",
				m.ID, p, run.Plan.Workload.Topic, m.Epoch, answer.GetEpoch())
		}
	}
	m.Epoch, m.Keeps, m.Gives = answer.GetEpoch(), keeps, gives
	for _, p := range slices.Sorted(maps.Keys(keeps)) {
		m.keptIn[p] = m.Epoch
		if in, given := m.givenIn[p]; given && in < m.Epoch {
			delete(m.givenIn, p)
		}
	}
	m.LastAnswered, m.ownsUntil = sent, sent+atLeast(run.Plan, m.Session)
	if len(answer.GetGives()) == 0 {
		m.rebalanceUntil = sent + atLeast(run.Plan, m.Rebalance)
	}
	for _, p := range m.Owned() {
		m.judge.checkNewReader(m.ID, p, false)
	}
}

// SharedPartitions returns those partitions in a list that belong to the workload's main topic. The
// list may include other topics, because a member that replaces a static member inherits all its
// partitions.
func SharedPartitions(run *testbed.Run, list []*api.GroupPartition) map[int32]bool {
	all, shared := make(map[int32]bool), run.SharedTopic()
	for _, p := range list {
		if api.TopicID(p.GetTopicId()) == shared {
			all[p.GetPartition()] = true
		}
	}
	return all
}

// atLeast returns the shortest true time in which a coordinator's timeout can expire. It takes off
// a fifth, because the coordinator's clock may be fast, or more if the plan has a faster one. If the
// plan freezes clocks, it takes off another second for the jump at the end of a freeze.
func atLeast(p *plan.Plan, timeout env.Time) env.Time {
	const leap = env.Second // the largest clock jump that a node counts (broker.maxStep)
	timeout = min(timeout*4/5, timeout*world.TrueRate/env.Time(p.FastestClock()))
	if slices.ContainsFunc(p.Faults, func(f plan.Fault) bool { return f.Kind == plan.Freeze }) {
		timeout -= leap
	}
	return timeout
}

// owned returns the member's partitions according to the last answer. They include the partitions
// that it must give up.
func (m *Membership) owned() []int32 {
	all := maps.Clone(m.Keeps)
	maps.Copy(all, m.Gives)
	return slices.Sorted(maps.Keys(all))
}

// Owned returns the partitions that the coordinator has told the member to keep, and for which Owns
// is true.
func (m *Membership) Owned() []int32 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.Keeps)), func(p int32) bool { return !m.Owns(p) })
}

// Owns reports whether the member is certain to be the only owner of a partition: the partition is
// assigned to it and not given up, and its session cannot have expired. A member that has replaced
// a static member is never certain, because the replaced one may still read.
func (m *Membership) Owns(p int32) bool {
	_, given := m.givenIn[p]
	return !m.replaces && m.judge.run.World.Agenda.Now() < m.ownsUntil && (m.Keeps[p] || m.Gives[p]) && !given
}

// GiveUp notes that the member gives partitions up, with a heartbeat of the given epoch. From now
// on they no longer count as owned, even if the heartbeat arrives much later.
func (m *Membership) GiveUp(list []int32, epoch uint64) {
	m.StopReading(list)
	for _, p := range list {
		m.givenIn[p] = max(m.givenIn[p], epoch)
	}
}

// Overrules reports whether a heartbeat that gives a partition up has become void. It is void if
// the coordinator has told the member to keep the partition, in a later epoch than the heartbeat's.
func (m *Membership) Overrules(epoch uint64, p int32) bool {
	_, given := m.givenIn[p]
	return !given && m.keptIn[p] > epoch
}

// isSessionOpen reports whether the session and the rebalance timeout are certainly not over yet.
func (m *Membership) isSessionOpen() bool {
	now := m.judge.run.World.Agenda.Now()
	return now < m.ownsUntil && now < m.rebalanceUntil
}

// Unknown handles the coordinator's answer that it does not know the member. This fails the run if
// neither the session timeout nor the rebalance timeout can have expired yet.
func (m *Membership) Unknown(what *api.Error) {
	if m.isSessionOpen() {
		m.judge.run.FailAbout(LeaseBroken, oracle.About(oracle.Sessions, oracle.Consumers).Of(m.ID),
			"member %d is removed only %d ms after a confirmed heartbeat, although its session timeout is %d ms: it is told %v",
			m.ID, (m.judge.run.World.Agenda.Now()-m.LastAnswered)/env.Millisecond, m.Session/env.Millisecond, what)
	}
}

// Fenced handles the answer that another client has joined with the member's instance name. That is
// legitimate if one may have done so. Otherwise it fails the run, unless the member may have timed out.
func (m *Membership) Fenced(what *api.Error) {
	if m.isSessionOpen() && !m.mayBeReplaced() {
		m.Unknown(what)
	}
}

// JoinedAnew handles a repeated join that was answered with a new member id instead of the old one.
// This fails the run, unless the old membership may have timed out, or a restarted static member
// may have taken its place.
func (m *Membership) JoinedAnew(id uint64) {
	if m.isSessionOpen() && !(m.replaces && m.mayBeReplaced()) {
		m.judge.run.FailAbout(LeaseBroken, oracle.About(oracle.Retries, oracle.Sessions, oracle.Consumers).Of(m.ID, id),
			"member %d repeats its join with the same token and must keep its id, but becomes member %d", m.ID, id)
	}
}

func (m *Membership) mayBeReplaced() bool {
	return m.judge.run.Excuses().Use(excuse.RivalInstance, m.judge.Contacts.contested(m.ID))
}

// Reading are the partitions that the member reads.
func (m *Membership) Reading() []int32 { return slices.Sorted(maps.Keys(m.reading)) }

// StartReading notes in the history that the member starts to read a partition. It returns false if
// the member already reads the partition, or if Owned does not list it.
func (m *Membership) StartReading(p int32, at api.Offset) bool {
	if !m.Keeps[p] || !m.Owns(p) || m.reading[p] {
		return false
	}
	m.reading[p] = true
	m.note(histories.Assigned, p, at)
	return true
}

// StopReading notes in the history that the member stops reading partitions. The note is Revoked if
// the member still owns the partition, and Lost if not.
func (m *Membership) StopReading(list []int32) {
	for _, p := range list {
		op := histories.Lost
		if m.Owns(p) {
			op = histories.Revoked
		}
		if m.reading[p] {
			delete(m.reading, p)
			m.note(op, p, 0)
		}
	}
}

func (m *Membership) note(op histories.Op, p int32, at api.Offset) {
	run := m.judge.run
	run.Recorder.Note(run.Now(), histories.Note{
		Op: op, Group: plan.GroupName, Member: m.ID, Topic: run.Plan.Workload.Topic, Partition: api.Partition(p),
		Offset: at, Committed: op == histories.Assigned,
	})
}
