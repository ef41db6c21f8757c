package verify

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

const (
	heartbeatRole = string(KIP848)
	// revocationTimeout is so long that a coordinator has no right to take a partition from a live member.
	revocationTimeout = 5 * time.Minute
	// readingTurn limits how long a member begins fetches between two heartbeats.
	readingTurn = time.Second
	// A member joins with joinEpoch, and leaves with leaveEpoch.
	joinEpoch, leaveEpoch = 0, -1
)

// heartbeatGroup is the state that the members of the KIP-848 group share, under the recording's lock.
type heartbeatGroup struct {
	members uint64
	// owners has, for each partition, the last member that has begun to read it.
	owners map[int32]identity
}

// identity is what a member calls itself in a request. number is its name in the history.
type identity struct {
	id     string
	epoch  int32
	number uint64
}

// heartbeatMember reads the queue in a group of KIP-848 (group.protocol=consumer), and commits after each read.
//
// It sends the requests itself. A library keeps to the coordinator's interval, in Kafka 5 s for each step of a
// handover. It also gives up on leaving during a fault, and its partitions then stand still for 45 s.
type heartbeatMember struct {
	*Run
	identity
	group   *heartbeatGroup
	history *histories.Member
	// connection is the member's own client. coordinator is nil until it is known, and after an error.
	connection  *kgo.Client
	coordinator *kgo.Broker

	// assignment has the partitions in the coordinator's last answer. positions has the next offset in those
	// that the member has begun to read.
	assignment []int32
	positions  map[int32]api.Offset
	// turn counts the fetches, which go round the partitions. lastRead is the time of the last round.
	turn     int
	lastRead time.Time
	// lease is a time until which the member's session has certainly not expired.
	lease time.Time
	// unanswered: a heartbeat may still be on its way, and release partitions behind the member's back.
	unanswered bool
}

// formerMember is a member that has left, with its position in one of its partitions.
type formerMember struct {
	identity
	partition int32
	offset    api.Offset
}

// tryHeartbeats leaves a group that does not exist. Kafka lists the request even if the protocol is switched off.
func (r *Run) tryHeartbeats(ctx context.Context) error {
	return r.leaveHeartbeatGroup(ctx, newMemberID())
}

func (r *Run) leaveHeartbeatGroup(ctx context.Context, member string) error {
	q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	q.Group = r.name(heartbeatRole)
	q.MemberID = member
	q.MemberEpoch = leaveEpoch
	response, err := q.RequestWith(ctx, r.client)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(response.ErrorCode)
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	return err
}

func (r *Run) startHeartbeatGroup() {
	g := &heartbeatGroup{owners: map[int32]identity{}}
	for range groupMembers {
		r.workers.Go(func() {
			var former *formerMember
			r.repeatUntilDrained(retryPause, func() bool {
				former = r.newHeartbeatMember(g).live(former)
				return true
			})
		})
	}
	r.watchOffsets(r.name(heartbeatRole))
}

func (r *Run) newHeartbeatMember(g *heartbeatGroup) *heartbeatMember {
	m := &heartbeatMember{Run: r, group: g, positions: map[int32]api.Offset{}}
	m.id = newMemberID()
	m.history = histories.NewMember(r.recorder, r.name(heartbeatRole))
	r.locked(func(histories.Time) {
		g.members++
		m.number = g.members
	})
	m.history.ID = m.number
	return m
}

// live joins, works and leaves. Meanwhile it tries a commit in the name of the member before it, if there is one.
// It returns what the next member needs for the same, or nil.
func (m *heartbeatMember) live(before *formerMember) *formerMember {
	var hangUp func()
	m.connection, hangUp = m.connect()
	defer hangUp()
	length := time.Second + rand.N(2*memberLife)
	if m.number == 1 {
		length = time.Second // so that even a short run has a handover
	}
	life, cancel := m.lifeOfMember(length)
	defer cancel()
	m.repeatUntilDrained(retryPause, func() bool {
		if err := m.beat(); err != nil {
			return mayPass(err) // a member outlasts a change of its coordinator
		}
		if life.Err() != nil {
			return false
		}
		if before != nil && m.commitAsFormer(before) {
			before = nil
		}
		return m.begin() != nil || m.process() == nil
	})
	return m.leave()
}

// beat sends a heartbeat, and stops reading what the answer takes away. The next heartbeat confirms that.
func (m *heartbeatMember) beat() error {
	queue := *m.queue.id.Load()
	q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	q.Group = m.name(heartbeatRole)
	q.MemberID = m.id
	q.MemberEpoch = m.epoch
	// A request with all fields gets the whole assignment, so a lost answer does no harm.
	q.RebalanceTimeoutMillis = int32(revocationTimeout.Milliseconds())
	q.SubscribedTopicNames = []string{m.queue.name}
	q.SubscribedTopicRegex = new("") // as librdkafka says that it has none; its mock cluster aborts on a null
	q.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if m.epoch != joinEpoch && len(m.assignment) > 0 {
		q.Topics = append(q.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: queue, Partitions: m.assignment})
	}
	if err := m.findCoordinator(); err != nil {
		return err
	}
	sent := time.Now()
	response, err := q.RequestWith(m.alive, m.coordinator)
	if err != nil {
		m.unanswered = true
		return m.failed(err)
	}
	if response.ErrorCode != 0 {
		return m.failed(kerr.ErrorForCode(response.ErrorCode))
	}
	m.epoch = response.MemberEpoch
	// The answer does not tell the session timeout, but that is longer than the interval.
	m.lease = sent.Add(time.Duration(response.HeartbeatIntervalMillis) * time.Millisecond)
	if response.MemberID != nil && *response.MemberID != "" {
		m.id = *response.MemberID
	}
	if response.Assignment != nil {
		m.assignment = m.partitionsIn(response.Assignment)
		m.giveUpAllBut(m.assignment)
	}
	return nil
}

// partitionsIn leaves out what the queue does not have.
func (m *heartbeatMember) partitionsIn(a *kmsg.ConsumerGroupHeartbeatResponseAssignment) (numbers []int32) {
	for _, t := range a.Topics {
		for _, number := range t.Partitions {
			if t.TopicID == *m.queue.id.Load() && number >= 0 && int(number) < len(m.queue.partitions) {
				numbers = append(numbers, number)
			}
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

func (m *heartbeatMember) findCoordinator() error {
	if m.coordinator != nil {
		return nil
	}
	q := kmsg.NewPtrFindCoordinatorRequest()
	q.CoordinatorKey = m.name(heartbeatRole)
	response, err := q.RequestWith(m.alive, m.connection)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return err
	}
	// Requests to a named broker are not retried. A retry could be overtaken by its first attempt, and an old
	// commit would then undo a newer one.
	m.coordinator = m.connection.Broker(int(response.NodeID))
	return nil
}

// failed makes the member look for its coordinator again, and doubt that it is still in the group. It returns err.
func (m *heartbeatMember) failed(err error) error {
	m.coordinator = nil
	m.lease = time.Time{}
	return err
}

// giveUpAllBut ends ownerships. The coordinator must not give a partition away before its owner has confirmed
// the revocation, so the checker allows no overlap with the next owner, unless the member may have been removed.
func (m *heartbeatMember) giveUpAllBut(kept []int32) {
	m.locked(func(now histories.Time) {
		how := histories.Revoked
		if m.unanswered || time.Now().After(m.lease) {
			how = histories.Lost
		}
		for _, number := range slices.Sorted(maps.Keys(m.positions)) {
			if !slices.Contains(kept, number) {
				m.history.Ended(now, how, m.history.Reads(m.queue.name, api.Partition(number)))
				delete(m.positions, number)
			}
		}
	})
}

// begin starts to read the new partitions of the assignment, at the group's offsets.
func (m *heartbeatMember) begin() error {
	fresh := slices.DeleteFunc(slices.Clone(m.assignment), m.owns)
	if len(fresh) == 0 {
		return nil
	}
	offsets, err := m.askStarts(fresh)
	if err != nil {
		return m.failed(err)
	}
	m.locked(func(now histories.Time) {
		for _, number := range fresh {
			offset, told := offsets[number]
			// After a long delay, the member would seem to take the partition back from its present owner.
			if !told || m.epoch < m.group.owners[number].epoch {
				continue
			}
			m.group.owners[number] = m.identity
			m.positions[number] = m.startOf(number, int64(offset))
			m.history.Assigned(now, m.queue.name, api.Partition(number), m.positions[number], offset >= 0)
		}
	})
	return nil
}

func (m *heartbeatMember) owns(number int32) bool {
	_, begun := m.positions[number]
	return begun
}

func (m *heartbeatMember) askStarts(numbers []int32) (map[int32]api.Offset, error) {
	if err := m.findCoordinator(); err != nil {
		return nil, err
	}
	asked := kmsg.OffsetFetchRequestGroupTopic{Topic: m.queue.name, TopicID: *m.queue.id.Load(), Partitions: numbers}
	q := &kmsg.OffsetFetchRequest{RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{{
		Group: m.name(heartbeatRole), MemberID: new(m.id), MemberEpoch: m.epoch,
		Topics: []kmsg.OffsetFetchRequestGroupTopic{asked},
	}}}
	const withGroups = 8
	if !m.listsVersion(kmsg.OffsetFetch, withGroups) {
		return m.askOffsets(m.alive, m.name(heartbeatRole), m.wholeQueue())
	}
	response, err := q.RequestWith(m.alive, m.coordinator)
	if err != nil || len(response.Groups) != 1 {
		return nil, cmp.Or(err, errNoAnswer)
	}
	offsets := make(map[int32]api.Offset)
	err = kerr.ErrorForCode(response.Groups[0].ErrorCode)
	for _, t := range response.Groups[0].Topics {
		for _, p := range t.Partitions {
			offsets[p.Partition] = api.Offset(p.Offset)
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return offsets, err
}

// process reads the member's partitions, and commits. It returns only the error of the commit.
func (m *heartbeatMember) process() error {
	if m.load.Err() == nil && time.Since(m.lastRead) < 4*m.config.pollInterval() {
		return nil
	}
	m.lastRead = time.Now()
	var reached []histories.GroupOffset
	owned := slices.Sorted(maps.Keys(m.positions))
	for i := 0; i < len(owned) && time.Since(m.lastRead) < readingTurn; i++ {
		m.turn++
		p := m.queue.partitions[owned[m.turn%len(owned)]]
		next := m.positions[p.number]
		answer, err := m.fetch(p, p.leader.Load(), &next, false)
		if err != nil || len(answer.Records) == 0 {
			continue // the history has the error
		}
		number := api.Partition(p.number)
		m.locked(func(now histories.Time) { m.history.Handed(now, p.name, number, answer.Records) })
		next = answer.Records[len(answer.Records)-1].Offset + 1
		m.positions[p.number] = next
		reached = append(reached, histories.GroupOffset{Topic: p.name, Partition: number, Offset: next})
	}
	if len(reached) == 0 {
		return nil
	}
	if err := m.do(m.commit(m.identity, reached)); err != nil {
		return m.failed(err)
	}
	return nil
}

func (m *heartbeatMember) commit(as identity, offsets []histories.GroupOffset) step {
	call := histories.Call{Op: histories.Commit, Group: m.name(heartbeatRole), Member: as.number, Offsets: offsets}
	return step{call, func() (histories.Answer, error) { return histories.Answer{}, m.sendCommit(as, offsets) }}
}

func (m *heartbeatMember) sendCommit(as identity, offsets []histories.GroupOffset) error {
	if err := m.findCoordinator(); err != nil {
		return err
	}
	asked := kmsg.OffsetCommitRequestTopic{Topic: m.queue.name, TopicID: *m.queue.id.Load()}
	for _, o := range offsets {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition = int32(o.Partition)
		p.Offset = int64(o.Offset)
		asked.Partitions = append(asked.Partitions, p)
	}
	q := kmsg.NewPtrOffsetCommitRequest()
	q.Group = m.name(heartbeatRole)
	q.MemberID = as.id
	q.Generation = as.epoch
	q.Topics = []kmsg.OffsetCommitRequestTopic{asked}
	response, err := q.RequestWith(m.alive, m.coordinator)
	if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != len(offsets) {
		return m.failed(cmp.Or(err, errNoAnswer))
	}
	for _, p := range response.Topics[0].Partitions {
		err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
	}
	return err
}

// commitAsFormer waits until a partition of a former member has a new owner, and then commits in the former
// member's name. It reports whether it has tried that.
func (m *heartbeatMember) commitAsFormer(f *formerMember) bool {
	var succeeded bool
	m.locked(func(histories.Time) { succeeded = m.group.owners[f.partition].number != f.number })
	if !succeeded {
		return false
	}
	offset := histories.GroupOffset{Topic: m.queue.name, Partition: api.Partition(f.partition), Offset: f.offset}
	m.dare(m.commit(f.identity, []histories.GroupOffset{offset}), Fenced, "commits of former KIP-848 members")()
	return true
}

// leave insists, because the partitions of a member that only vanishes stand still for a whole session.
func (m *heartbeatMember) leave() (f *formerMember) {
	if owned := slices.Sorted(maps.Keys(m.positions)); len(owned) > 0 {
		f = &formerMember{m.identity, owned[0], m.positions[owned[0]]}
	}
	m.giveUpAllBut(nil)
	var last error
	_ = retry(m.alive, func() error { // last has the outcome
		last = m.leaveHeartbeatGroup(m.alive, m.id)
		if mayPass(last) {
			return last
		}
		return nil
	})
	if last != nil {
		return nil
	}
	return f
}
