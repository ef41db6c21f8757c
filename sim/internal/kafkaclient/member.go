package kafkaclient

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// member is a member of the group. It has one request at a time with the coordinator, and each chain
// of them schedules the next step. Its fetches go on meanwhile.
type member struct {
	*membership
	group    *Group
	consumer *consumer
	recorder *histories.Member
	owned    []*ownership
	// fetching has the nodes with a fetch under way, and "" while one waits to learn its leader.
	fetching map[env.Endpoint]bool
	// lastCommit is the last commit that was acknowledged, or nil.
	lastCommit *kmsg.OffsetCommitRequest
	// commits is how many of two heartbeats a commit precedes. With 0, only revocations and the heal bring one.
	commits int64
	gone    bool
}

func newMember(p *router, g *Group) *member {
	m := &member{group: g, consumer: newConsumer(p), recorder: histories.NewMember(p.Run.Recorder, plan.KafkaGroupName)}
	m.membership = newMembership(p, plan.KafkaGroupName, p.Run.Plan.Kafka.Protocol, m)
	if name := string(p.Host.Name); prng.Hash(p.Run.Plan.Seed, prng.HashString("static "+name))%3 == 0 {
		m.instance = &name
		maps.Copy(p.floors, map[kmsg.Key]int16{kmsg.JoinGroup: 5, kmsg.SyncGroup: 3, kmsg.Heartbeat: 3, kmsg.LeaveGroup: 3, kmsg.OffsetCommit: max(7, p.floors[kmsg.OffsetCommit])})
	}
	if m.commits = 1; m.varies(1, 2) {
		m.commits = 2 * m.random.Below(2)
	}
	if p.Run.Plan.Pipeline.Used() {
		m.consumer.isolation = 1 // the history has no members that read aborted records
	}
	m.fetching = make(map[env.Endpoint]bool)
	m.poll()
	return m
}

func (m *member) stepLater() { m.after(m.interval, m.step) }

// step does what is due with the coordinator. Until the heal, a member sometimes leaves and comes back.
func (m *member) step() {
	beat := func() { m.protocol.beat(m.stepLater) }
	switch old := m.lastCommit; {
	case m.group.isFinished():
		m.leave(false, func() { m.gone = true; m.Done() })
	case !isServed(m.Run), m.Run.Plan.Habits.Restless && m.id == "" && !m.Run.Healed() && m.random.Chance(1, 2):
		m.stepLater()
	case !m.Run.Healed() && m.random.Chance(1, 30):
		m.leave(false, func() { m.after(m.drawMillis(0, 4_000), m.step) })
	case !m.Run.Healed() && m.instance != nil && m.varies(1, 8):
		m.leave(true, func() {
			m.lastCommit = nil // it stays valid until the member is back
			m.after(m.drawMillis(0, 500), m.step)
		})
	case m.wantsChange():
		m.change(m.stepLater)
	case old != nil && m.protocol.fences(old, m.hasPassedOn(old)):
		m.commitLate(beat)
	case m.Run.Healed() || m.random.Chance(m.commits, 2):
		m.commit(beat)
	default:
		beat()
	}
}

// poll fetches regularly in all partitions that the member reads. Like real clients it has one fetch at a
// time with a node, because a second one would wait behind the first.
func (m *member) poll() {
	var cursors []*cursor
	for _, o := range m.owned {
		cursors = append(cursors, &o.cursor)
	}
	m.random.Shuffle(len(cursors), func(i, j int) { cursors[i], cursors[j] = cursors[j], cursors[i] })
	for _, at := range cursors {
		if node := m.consumer.sourceOf(at.partition); !at.busy && !m.fetching[node] {
			m.fetching[node] = true
			m.consumer.fetch(at, cursors, 500, func() { m.fetching[node] = false })
		}
	}
	if !m.gone {
		m.pause(m.interval, m.poll)
	}
}

// renamed begins a new member in the history.
func (m *member) renamed() {
	m.group.lastMember++
	m.recorder.ID = m.group.lastMember
}

// hasPassedOn reports whether another member has since got a partition of a commit.
func (m *member) hasPassedOn(old *kmsg.OffsetCommitRequest) bool {
	return slices.ContainsFunc(committedBy(old), func(o position) bool { return m.group.owners[o.partition].member != m })
}

func (m *member) partitions() []place {
	list := []place{}
	for _, o := range m.owned {
		list = append(list, o.partition)
	}
	return list
}

// adopt makes an assignment the member's own: it revokes what is missing there, and acquires the rest.
func (m *member) adopt(assigned []place, done func()) {
	m.revoke(assigned, func() {
		added := slices.DeleteFunc(slices.Clone(assigned), func(p place) bool { return slices.Contains(m.partitions(), p) })
		if len(added) == 0 || m.generation == 0 {
			done()
			return
		}
		m.coordinator.fetchOffsets(added, func(offsets []api.Offset) {
			for i, partition := range added {
				m.acquire(partition, offsets[i])
			}
			done()
		})
	})
}

func (m *member) acquire(partition place, committed api.Offset) {
	start := max(committed, 0)
	o := &ownership{partition: partition, offset: start, member: m, generation: m.generation, processed: start}
	if !m.group.admit(o) {
		return
	}
	m.group.committed[partition] = max(m.group.committed[partition], start)
	m.recorder.Assigned(m.Run.Now(), partition.Topic, partition.Number, start, committed >= 0)
	o.spell, m.owned = m.recorder.Reads(partition.Topic, partition.Number), append(m.owned, o)
	o.handed = func(records []histories.Record) {
		if !o.stopped {
			m.recorder.Handed(m.Run.Now(), partition.Topic, partition.Number, records)
			m.recorder.Processed(m.Run.Now())
			o.processed = o.offset
		}
	}
}

// revoke gives up all partitions except the kept ones, after a last commit.
func (m *member) revoke(kept []place, done func()) {
	if !slices.ContainsFunc(m.owned, func(o *ownership) bool { return !slices.Contains(kept, o.partition) }) {
		done()
		return
	}
	m.after(m.drawWork(), func() {
		m.stopExcept(kept)
		m.commit(func() {
			m.release(histories.Revoked)
			done()
		})
	})
}

// drawWork draws how long the application reads on before it notices a revocation. Now and then it
// misses the rebalance timeout.
func (m *member) drawWork() env.Time {
	switch {
	case m.Run.Healed() || m.random.Chance(1, 3):
		return 0
	case m.random.Chance(1, 8):
		return m.drawMillis(1_500, 7_000)
	}
	return m.drawMillis(0, 1_500)
}

// lose gives up all partitions without a commit.
func (m *member) lose() {
	m.stopExcept(nil)
	m.release(histories.Lost)
}

// stopExcept stops reading all partitions except the kept ones.
func (m *member) stopExcept(kept []place) {
	for _, o := range m.owned {
		o.stopped = !slices.Contains(kept, o.partition)
	}
}

// release ends the ownership of the stopped partitions. One that has a new owner was lost in any case.
func (m *member) release(how histories.Op) {
	m.owned = slices.DeleteFunc(m.owned, func(o *ownership) bool {
		switch o.ended = o.stopped; {
		case o.ended && m.group.owners[o.partition] != o:
			m.recorder.Ended(m.Run.Now(), histories.Lost, o.spell)
		case o.ended:
			m.recorder.Ended(m.Run.Now(), how, o.spell)
		}
		return o.ended
	})
}

// commit commits what has been processed, if that differs from what the group has committed.
func (m *member) commit(done func()) {
	var list []position
	for _, o := range m.owned {
		if o.processed != m.group.committed[o.partition] {
			list = append(list, position{partition: o.partition, offset: o.processed, epoch: -1})
		}
	}
	if len(list) == 0 {
		done()
		return
	}
	q := &kmsg.OffsetCommitRequest{
		Group: plan.KafkaGroupName, Generation: m.generation, MemberID: m.id, InstanceID: m.instance,
		RetentionTimeMillis: -1, Topics: commitTopics(list),
	}
	m.coordinator.commit(q, m.recorder.ID, func(accepted bool) {
		if accepted {
			m.lastCommit = q
			for _, p := range list {
				m.group.committed[p.partition] = p.offset
			}
		}
		done() // after a refusal, the next heartbeat says what to do
	})
}

// commitLate sends a commit of an earlier generation again, as a late asynchronous commit would. It
// would take back what the partitions' later owners have committed.
func (m *member) commitLate(done func()) {
	q := m.lastCommit
	m.lastCommit = nil
	m.coordinator.commit(q, m.recorder.ID, func(accepted bool) {
		if accepted {
			m.fail(StaleGeneration, m.about(committedBy(q)[0].partition, oracle.KafkaGroup, oracle.Consumers).ShownBy(m.Run.Recorder.Len()-1),
				"its commit as member %q of generation %d is accepted, although it has since become member %q of generation %d",
				q.MemberID, q.Generation, m.id, m.generation)
		}
		done()
	})
}

// check reads all offsets of the group, which the checker compares with the commits.
func (m *member) check(done func()) {
	m.coordinator.fetchOffsets(m.all(), func([]api.Offset) { done() })
}

func (m *member) crashed() { m.lose() }

func (m *member) missing() testbed.Unmet {
	u := m.group.lag().Or(testbed.NotYet(oracle.About(oracle.KafkaGroup, oracle.Consumers), "it waits for its coordinator"))
	return testbed.NotYet(u.About, "%s; it is in generation %d with the partitions %v", u.Text, m.generation, m.partitions())
}
