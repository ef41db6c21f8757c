package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

const (
	groupMembers = 2
	// sessionTimeout is the least that Kafka allows by default. It is also the rebalance timeout, so that a rebalance
	// removes a dead member soon even where sessions must be longer.
	sessionTimeout = 6 * time.Second
	// A member leaves after one to three times memberLife, and a new one joins.
	memberLife = 5 * time.Second
)

// group is the state that members share, under the recording's lock.
type group struct {
	members uint64
	// generation is the highest in which a member has begun to read.
	generation int32
}

// member reads the queue, and commits after each poll. Kafka's members have no lease, so each ownership is
// recorded as lost: two members may read a partition for a while, but only the later one may commit.
type member struct {
	*Run
	group   *group
	history *histories.Member
}

func (r *Run) startGroup() {
	g := &group{}
	for range groupMembers {
		r.workers.Go(func() {
			r.repeatUntilDrained(retryPause, func() bool {
				(&member{r, g, histories.NewMember(r.recorder, r.name("group"))}).live()
				return true
			})
		})
	}
	r.watchOffsets(r.name("group"))
}

// watchOffsets reads the offsets of a group during the load.
func (r *Run) watchOffsets(group string) {
	// A former coordinator of Kafka may tell old offsets. The checker would take them for lost commits.
	if slices.Contains(r.config.Demands, Linearizable) {
		r.workers.Go(func() {
			r.repeat(4*r.config.pollInterval(), func() bool {
				_ = r.fetchOffsets(group) // the history has the error
				return true
			})
		})
	}
}

// groupOptions selects the classic protocol with eager rebalances, in which all members share a generation.
func (r *Run) groupOptions(role string, more ...kgo.Opt) []kgo.Opt {
	return append(more,
		kgo.ConsumerGroup(r.name(role)), kgo.ConsumeTopics(r.queue.name), kgo.Balancers(kgo.RoundRobinBalancer()),
		kgo.SessionTimeout(r.session), kgo.RebalanceTimeout(sessionTimeout), kgo.HeartbeatInterval(2*retryPause),
		kgo.ConsumeResetOffset(kgo.NoResetOffset().AtStart()), kgo.FetchMaxWait(retryPause), kgo.FetchMaxBytes(fetchBytes),
		kgo.AdjustFetchOffsetsFn(r.skipOldRecords))
}

// skipOldRecords lets a group that has committed nothing begin at the run's first record.
func (r *Run) skipOldRecords(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	for _, p := range r.queue.partitions {
		offset, assigned := offsets[p.name][p.number]
		if assigned && p.first > 0 && offset.EpochOffset().Offset < 0 {
			offsets[p.name][p.number] = kgo.NoResetOffset().At(int64(p.first))
		}
	}
	return offsets, nil
}

// startOf returns where a member begins in a partition of the queue. A negative offset says that none is committed.
func (r *Run) startOf(number int32, committed int64) api.Offset {
	if committed >= 0 || number < 0 || int(number) >= len(r.queue.partitions) {
		return api.Offset(max(committed, 0))
	}
	return r.queue.partitions[number].first
}

func (m *member) live() {
	m.locked(func(histories.Time) { m.group.members++; m.history.ID = m.group.members })
	client, leave := m.connect(m.groupOptions("group", kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.OnOffsetsFetched(m.assigned), kgo.OnPartitionsRevoked(m.lost), kgo.OnPartitionsLost(m.lost))...)
	defer leave()
	life, cancel := m.lifeOfMember(memberLife + rand.N(2*memberLife))
	defer cancel()
	m.repeatUntilDrained(2*m.config.pollInterval(), func() bool {
		defer client.AllowRebalance()
		fetches := client.PollFetches(life)
		return fetches.Err() == nil && m.process(client, fetches) == nil
	})
}

// assigned refuses the assignment of a past generation, whose offsets were delayed. In the history, the member
// would seem to take the partitions back from their present owner.
func (m *member) assigned(_ context.Context, client *kgo.Client, offsets *kmsg.OffsetFetchResponse) (err error) {
	_, generation := client.GroupMetadata()
	m.locked(func(now histories.Time) {
		if generation < m.group.generation {
			err = kerr.IllegalGeneration
			return
		}
		m.group.generation = generation
		for _, t := range offsets.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					m.history.Assigned(now, m.queue.name, api.Partition(p.Partition), m.startOf(p.Partition, p.Offset), p.Offset >= 0)
				}
			}
		}
	})
	return err
}

func (m *member) lost(context.Context, *kgo.Client, map[string][]int32) {
	m.locked(func(now histories.Time) {
		for _, p := range m.queue.partitions {
			m.history.Ended(now, histories.Lost, m.history.Reads(p.name, api.Partition(p.number)))
		}
	})
}

func (m *member) process(client *kgo.Client, fetches kgo.Fetches) error {
	if fetches.NumRecords() == 0 {
		return nil
	}
	m.locked(func(now histories.Time) {
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			if len(p.Records) > 0 {
				m.history.Handed(now, p.Topic, api.Partition(p.Partition), m.queue.recordsOf(p.Records))
			}
		})
	})
	complete := m.Invoke(histories.Call{Op: histories.Commit, Group: m.name("group"), Member: m.history.ID, Offsets: offsetsAfter(fetches)})
	err := client.CommitRecords(m.alive, fetches.Records()...)
	complete(histories.Answer{}, err)
	return err
}

func offsetsAfter(fetches kgo.Fetches) (offsets []histories.GroupOffset) {
	for _, o := range kadm.OffsetsFromFetches(fetches).Sorted() {
		offsets = append(offsets, histories.GroupOffset{Topic: o.Topic, Partition: api.Partition(o.Partition), Offset: api.Offset(o.At)})
	}
	return offsets
}

// fetchOffsets reads what a group has committed in each partition of the queue.
func (r *Run) fetchOffsets(group string) error {
	var completions []func(histories.Answer, error)
	for _, p := range r.queue.partitions {
		call := p.call(histories.FetchOffset)
		call.Group = group
		completions = append(completions, r.Invoke(call))
	}
	offsets, err := r.askOffsets(r.alive, group, r.wholeQueue())
	for i, complete := range completions {
		complete(histories.Answer{Offset: offsets[int32(i)]}, err)
	}
	return err
}

func (r *Run) askOffsets(ctx context.Context, group string, asked kmsg.OffsetFetchRequestTopic) (map[int32]api.Offset, error) {
	q := &kmsg.OffsetFetchRequest{Group: group, Topics: []kmsg.OffsetFetchRequestTopic{asked}, RequireStable: true}
	response, err := q.RequestWith(ctx, r.client)
	if err != nil {
		return nil, err
	}
	offsets, err := make(map[int32]api.Offset), kerr.ErrorForCode(response.ErrorCode)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			offsets[p.Partition], err = api.Offset(p.Offset), cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	if len(offsets) < len(asked.Partitions) {
		err = cmp.Or(err, errNoAnswer)
	}
	return offsets, err
}

// tryGroups asks for the offsets of a group that does not exist yet, and then chooses the session timeout.
func (r *Run) tryGroups(ctx context.Context) error {
	_, err := r.askOffsets(ctx, r.name("group"), kmsg.OffsetFetchRequestTopic{Topic: r.log.name, Partitions: []int32{0}})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) && !errors.Is(err, errNoAnswer) {
		return err
	}
	return r.chooseSession(ctx)
}

// chooseSession finds a short session timeout that the cluster accepts. It asks the coordinator, because the
// limits are broker configs, which the user may not be allowed to read. A join with a made-up member id changes
// nothing: a coordinator checks the timeout, and then refuses the member.
func (r *Run) chooseSession(ctx context.Context) error {
	q := kmsg.NewPtrJoinGroupRequest()
	q.Group = r.name("group")
	q.MemberID = "nobody"
	q.ProtocolType = "consumer"
	q.RebalanceTimeoutMillis = int32(sessionTimeout.Milliseconds())
	q.Protocols = []kmsg.JoinGroupRequestProtocol{{
		Name: "roundrobin", Metadata: kgo.RoundRobinBalancer().JoinGroupMetadata([]string{r.log.name}, nil, -1),
	}}
	for _, session := range sessionChoices() {
		q.SessionTimeoutMillis = int32(session.Milliseconds())
		response, err := q.RequestWith(ctx, r.client)
		if err != nil {
			return err
		}
		err = kerr.ErrorForCode(response.ErrorCode)
		if kerr.IsRetriable(err) {
			return err
		}
		if err == nil { // some brokers take any member id
			r.leaveClassic(ctx, q.Group, response.MemberID)
		}
		if !errors.Is(err, kerr.InvalidSessionTimeout) {
			r.session = session
			return nil
		}
	}
	return fmt.Errorf("the cluster accepts no session timeout from 1 s to 30 min: %w", kerr.InvalidSessionTimeout)
}

// sessionChoices lists session timeouts, the best first. Under a very short one, members of a busy machine expire.
func sessionChoices() (all []time.Duration) {
	for session := sessionTimeout; session <= time.Minute; session += time.Second {
		all = append(all, session)
	}
	for session := sessionTimeout - time.Second; session > 0; session -= time.Second {
		all = append(all, session)
	}
	return append(all, 90*time.Second, 2*time.Minute, 5*time.Minute, 10*time.Minute, 30*time.Minute)
}

func (r *Run) leaveClassic(ctx context.Context, group, member string) {
	q := kmsg.NewPtrLeaveGroupRequest()
	q.Group = group
	q.MemberID = member
	q.Members = []kmsg.LeaveGroupRequestMember{{MemberID: member}}
	_, _ = q.RequestWith(ctx, r.client) // otherwise the first rebalance removes the member
}
