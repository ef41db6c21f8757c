package core

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// membership makes a consumer a member of its group: it joins, sends heartbeats and keeps the
// lease. One join or heartbeat is in flight at a time, so answers arrive in the order of their
// requests.
type membership struct {
	*consumerBase
	subscription *subscription
	assignment   *assignment
	// lost is called when the membership ends.
	lost func()

	memberState
	// toLeave is the id of an ended membership that the coordinator must still be told about, 0 for
	// none.
	toLeave uint64
	// leaving: the consumer leaves the group for good.
	leaving bool
}

// memberState has the state that is reset when a membership ends.
type memberState struct {
	// id is 0 while the consumer is not a member.
	id                uint64
	epoch, generation uint64
	// joinToken identifies the join in progress, nil if there is none.
	joinToken []byte
	// ended counts the memberships that the consumer has lost. An answer is ignored if this count
	// has changed since the request was sent.
	// former is the previous member id, 0 for none.
	ended, former uint64

	// inFlight: a join or heartbeat has no answer yet.
	// sendAgain: when the answer comes, the next request follows immediately.
	inFlight, sendAgain bool
	// sendAt is when the next request is due.
	sendAt   env.Time
	failures int
	// earlyHeartbeats is how many more heartbeats a new member may send ahead of schedule, to get
	// its first partitions sooner.
	earlyHeartbeats int
	// subscriptionChanged: the topics have changed since the last join.
	subscriptionChanged bool

	// lease is when the ownership of all partitions ends if no more heartbeats are answered.
	// confirmedAt is when the last answered request was sent.
	lease, confirmedAt env.Time
	// released has the partitions that the member has given up, until an answer shows that the
	// coordinator knows.
	released []releasedPartition
}

// releasedPartition is a partition that the member has given up. The coordinator must learn of that
// before the time knownBy.
type releasedPartition struct {
	TopicPartition
	knownBy env.Time
}

func (m *membership) hasReleased(p TopicPartition) bool {
	return slices.ContainsFunc(m.released, func(r releasedPartition) bool { return same(r.TopicPartition, p) })
}

// pump joins the group or sends a heartbeat, if one is due. mayJoin says whether the application
// polls the consumer. Without polls the consumer does not join.
func (m *membership) pump(now env.Time, mayJoin bool) {
	switch {
	case m.inFlight || now < m.sendAt || m.leaving || m.fatalError != nil:
	case m.id == 0:
		if mayJoin && !m.closing && m.subscription.complete {
			m.join(now)
		}
	case m.subscriptionChanged:
		m.join(now)
	default:
		m.heartbeat(now)
	}
}

// join joins the group, or updates the member's subscription.
func (m *membership) join(now env.Time) {
	if m.id == 0 && m.joinToken == nil {
		m.joinToken = make([]byte, 16)
		_, _ = m.client.random.Read(m.joinToken) // never fails
	}
	request := &api.JoinGroupRequest{
		Group: m.options.Group, Member: m.id, Instance: m.options.Instance, Assignor: m.options.Assignor,
		SessionMs: int64(m.options.Session / env.Millisecond), RebalanceMs: int64(m.options.Rebalance / env.Millisecond),
		Topics: m.subscription.topics, Token: m.joinToken,
	}
	if m.id == 0 && m.options.Instance != "" {
		request.Former = m.former
	}
	m.subscriptionChanged = false
	m.send(now, func(done func(Result)) {
		// The lease counts from when the join is sent. With half the lease as the timeout, even a
		// late answer leaves the member the other half for reading.
		m.client.JoinGroup(request, m.options.leaseTime()/2, done)
	}, func(r Result) {
		if r.Err != nil {
			m.subscriptionChanged = true
			return
		}
		if m.id == 0 {
			m.id, m.joinToken = r.Response.GetMembership().Member, nil
			m.epoch, m.generation, m.released, m.confirmedAt = 0, 0, nil, now
			m.earlyHeartbeats = maxEarlyHeartbeats
			m.leaveFormer()
		}
	})
}

// heartbeat sends a heartbeat with the partitions that the member has released.
func (m *membership) heartbeat(now env.Time) {
	request := &api.BeatRequest{Group: m.options.Group, Instance: m.options.Instance, Member: m.id, Epoch: m.epoch}
	for _, r := range m.released {
		request.Given = append(request.Given, groupPartition(r.TopicPartition))
	}
	m.send(now, func(done func(Result)) {
		m.client.Heartbeat(request, m.options.leaseTime()/heartbeatsPerLease, done)
	}, func(Result) {})
}

// send sends a join or heartbeat. A successful answer renews the lease. The lease counts from the
// first attempt, even after retries, so that it never outlasts the session at the coordinator.
func (m *membership) send(now env.Time, start func(done func(Result)), then func(Result)) {
	m.inFlight, m.sendAgain = true, false
	ended := m.ended
	start(func(r Result) {
		if ended != m.ended {
			return
		}
		m.inFlight = false
		then(r)
		if r.Err != nil {
			m.requestFailed(r.Err)
		} else {
			m.failures = 0
			m.sendAt = now + m.options.leaseTime()/heartbeatsPerLease
			m.applyAnswer(now, r.Response.GetMembership())
			m.heartbeatEarly(r.Response.GetMembership())
		}
		if m.sendAgain {
			m.sendAt = 0
		}
		m.resume()
	})
}

func (m *membership) requestFailed(err *api.Error) {
	if m.id != 0 && (err.Code == api.Code_UNKNOWN_MEMBER || err.Code == api.Code_UNKNOWN_GROUP) {
		m.end(false)
		return
	}
	if err.Code == api.Code_FENCED_INSTANCE {
		m.fence(err)
		return
	}
	m.failures++
	m.sendAt = m.retryTime(m.failures)
	m.reportError(err)
}

// applyAnswer applies the answer to a join or heartbeat that was sent at a given time.
func (m *membership) applyAnswer(sent env.Time, answer *api.MembershipResponse) {
	if answer.Epoch < m.epoch || answer.Generation < m.generation {
		return
	}
	releaseBy := m.confirmedAt + m.options.Rebalance
	m.epoch, m.generation, m.confirmedAt = answer.Epoch, answer.Generation, sent
	m.lease = sent + m.options.leaseTime()
	keep, revoke := m.topicPartitions(answer.Keeps), m.topicPartitions(answer.Gives)
	for _, p := range m.assignment.update(keep, revoke, releaseBy) {
		if !m.hasReleased(p) {
			// The coordinator revokes a partition that the member has never started to read, so the
			// member can report it as released at once.
			m.released = append(m.released, releasedPartition{p, releaseBy})
			m.heartbeatSoon()
		}
	}
	m.released = slices.DeleteFunc(m.released, func(r releasedPartition) bool { return !containsPartition(revoke, r.TopicPartition) })
	m.assignment.setEpochs(answer)
}

// topicPartitions converts a partition list from the coordinator to the client's own type. The
// result is sorted and has no duplicates. If the client does not know the name of a topic yet, the
// name stays empty, and the partition cannot be read. Once the client knows the name, it asks the
// coordinator for the list again.
func (m *membership) topicPartitions(list []*api.GroupPartition) []TopicPartition {
	var all []TopicPartition
	for _, g := range list {
		p := TopicPartition{Topic: g.GetTopic(), ID: api.TopicID(g.GetTopicId()), Partition: api.Partition(g.GetPartition())}
		if p.Topic == "" {
			p.Topic = m.subscription.topicName(p.ID, func() {
				m.heartbeatSoon()
				m.resume()
			})
		}
		all = append(all, p)
	}
	slices.SortFunc(all, CompareTopicPartitions)
	return slices.CompactFunc(all, same)
}

// heartbeatSoon makes the next heartbeat due now, or right after the answer to the request in
// flight.
func (m *membership) heartbeatSoon() {
	m.sendAgain = m.inFlight
	if !m.inFlight && m.failures == 0 {
		m.sendAt = 0
	}
}

// heartbeatEarly makes a new member without partitions send its next heartbeats early. Its
// partitions often come only with a later answer, because other members have to release them first.
func (m *membership) heartbeatEarly(answer *api.MembershipResponse) {
	if m.earlyHeartbeats == 0 || len(answer.Keeps)+len(answer.Gives) > 0 {
		m.earlyHeartbeats = 0
		return
	}
	m.earlyHeartbeats--
	m.sendAt = min(m.sendAt, m.retryTime(maxEarlyHeartbeats-m.earlyHeartbeats))
}

// resubscribe asks for an early heartbeat, which tells the coordinator about changed topics.
func (m *membership) resubscribe() {
	m.subscriptionChanged = true
	m.heartbeatSoon()
}

// release ends the ownership of partitions that were revoked, and tells the coordinator.
func (m *membership) release(partitions []*ownedPartition) {
	for _, p := range partitions {
		if !p.removed {
			m.released = append(m.released, releasedPartition{p.key, p.releaseBy})
		}
	}
	m.assignment.remove(func(p *ownedPartition) bool { return slices.Contains(partitions, p) })
	m.heartbeatSoon()
}

// leaseEnd is when the ownership ends if no more heartbeats are answered. That is the end of the
// lease, or the time by which a revoked partition must be released, if that is earlier.
func (m *membership) leaseEnd() env.Time {
	end := min(m.lease, m.assignment.releaseBy())
	for _, r := range m.released {
		end = min(end, r.knownBy)
	}
	return end
}

// endIfExpired ends the membership when its lease is over.
func (m *membership) endIfExpired(now env.Time) {
	if m.id != 0 && now >= m.leaseEnd() {
		m.client.config.traceMark("consumer gave its lease up")
		m.end(true)
	}
}

// end ends the membership. The member loses all partitions immediately, and the consumer joins
// again. If leave is true, it sends LeaveGroup to the coordinator. A static member never sends it,
// because it should get its partitions back when it joins again.
func (m *membership) end(leave bool) {
	if leave && m.options.Instance == "" {
		m.toLeave = m.id
		m.leaveFormer()
	}
	m.reset(cmp.Or(m.id, m.former))
	m.lost()
	m.assignment.dropAll()
}

// fence ends the membership for good, because another consumer has joined under the same instance
// name. If both kept joining, they would fence each other forever. Every poll reports the error.
func (m *membership) fence(err *api.Error) {
	m.client.config.traceMark("consumer was fenced by another of its instance")
	m.fatalError = err
	m.end(false)
}

// reset clears the membership's state, so that late answers to its requests are ignored. former is
// the member id that has ended.
func (m *membership) reset(former uint64) {
	m.memberState = memberState{ended: m.ended + 1, former: former}
}

// leaveFormer tells the coordinator that a former membership has ended. Otherwise its partitions
// would stay assigned until the session timeout.
func (m *membership) leaveFormer() {
	if former := m.toLeave; former != 0 {
		m.toLeave = 0
		m.client.LeaveGroup(m.options.Group, former, closeTimeout, func(r Result) {
			if r.Err != nil && r.Err.Code.Retriable() {
				m.toLeave = former
			}
		})
	}
}

// leave leaves the group for good.
func (m *membership) leave(left func()) {
	m.leaving = true
	m.client.LeaveGroup(m.options.Group, m.id, closeTimeout, func(Result) { left() })
}
