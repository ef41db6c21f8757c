package core_test

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// groupStory is a consumer group in a simulated world with random faults. It checks that no two
// members process the same partition, that nothing is committed before it is processed, and that
// every record is consumed.
type groupStory struct {
	testing.TB
	world    *stage
	random   *prng.Stream
	producer *core.Client
	members  []*participant
	// processing has, for each partition, the member that is processing its records now.
	processing map[partitionKey]*participant
	consumed   map[string]int
	produced   int
	lost       int
	digest     uint64
}

// participant is a process with a consumer. It works for a while on the records of each poll.
type participant struct {
	story   *groupStory
	name    string
	client  *core.Client
	current *core.Consumer
	// handed has, for each owned partition, the offset after the last record that was handed out.
	// processed has the offset after the last processed record.
	handed, processed map[partitionKey]api.Offset
	closed            bool
	polling           bool
}

func keyOf(p core.TopicPartition) partitionKey {
	return partitionKey{p.ID, p.Partition}
}

func newGroupStory(t testing.TB, seed uint64) *groupStory {
	s := &groupStory{
		TB: t, world: newStage(t, seed, 4), random: prng.New(seed).Split("groups"),
		processing: map[partitionKey]*participant{}, consumed: map[string]int{},
	}
	s.world.createTopic("t0", 3)
	s.world.createTopic("t1", 2)
	s.world.createGroupsTopic()
	s.world.script = func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		s.watch(q.GetCommitOffsets())
		return nil, false
	}
	config := core.Config{Bootstrap: s.world.endpoints()}
	s.producer = s.world.connect(config)
	for i := range 3 {
		s.members = append(s.members, &participant{story: s, name: fmt.Sprint("member", i), client: s.world.connect(config), closed: true})
	}
	return s
}

// watch fails the test if a member commits an offset beyond the records that it has processed.
func (s *groupStory) watch(q *api.CommitOffsetsRequest) {
	for _, o := range q.GetOffsets() {
		key := partitionKey{api.TopicID(o.Partition.TopicId), api.Partition(o.Partition.Partition)}
		for _, m := range s.members {
			if m.current != nil && m.current.Member() == q.Member && m.processed[key] < api.Offset(o.Offset) {
				s.Errorf("%s commits %d of %v, and has processed %d", m.name, o.Offset, key, m.processed[key])
			}
		}
	}
}

func (m *participant) start() {
	r := m.story.random
	options := core.ConsumerOptions{
		Group: "g", Topics: []string{"t0", "t1"}, Session: env.Time(r.Between(3, 10)) * env.Second,
		Rebalance: env.Time(r.Between(4, 12)) * env.Second, AutoCommit: env.Time(r.Below(3)) * env.Second,
		BufferedBytes: int(r.Between(1000, 100_000)), FetchBytes: int32(r.Between(100, 10_000)),
	}
	m.handed, m.processed = map[partitionKey]api.Offset{}, map[partitionKey]api.Offset{}
	k, err := m.client.Subscribe(options, core.ConsumerEvents{
		Assigned: func(list []core.AssignedPartition) {
			for _, p := range list {
				key := keyOf(p.TopicPartition)
				// Never lower m.processed, which commits are checked against: a delayed commit from
				// the member's earlier ownership of this partition may still arrive.
				m.handed[key], m.processed[key] = p.Offset, max(p.Offset, m.processed[key])
			}
		},
		Revoked: func(list []core.TopicPartition, release func()) {
			for _, p := range list {
				if m.story.processing[keyOf(p)] == m {
					m.story.Errorf("%s gives %v up while it processes records of it", m.name, p)
				}
			}
			if options.AutoCommit == 0 && !m.closed {
				m.current.Commit(func(*api.Error) { release() })
				return
			}
			release()
		},
		Lost: func(list []core.TopicPartition) {
			m.story.lost++
			for _, p := range list {
				m.free(keyOf(p))
			}
		},
	})
	if err != nil {
		m.story.Fatal(err)
	}
	m.current, m.closed = k, false
}

func (m *participant) free(key partitionKey) {
	if m.story.processing[key] == m {
		delete(m.story.processing, key)
	}
}

// finish marks all records that were handed out as processed.
func (m *participant) finish() {
	for key, offset := range m.handed {
		m.processed[key] = max(offset, m.processed[key])
		m.free(key)
	}
}

func (m *participant) poll() {
	if m.closed || m.polling {
		return
	}
	m.finish()
	m.polling = true
	r := m.story.random
	m.current.Poll(int(r.Between(1, 20)), env.Time(r.Below(3000))*env.Millisecond, func(records []core.ConsumedRecord, err *api.Error) {
		m.polling = false
		for _, record := range records {
			m.take(record)
		}
		m.story.digest = prng.Hash(m.story.digest, uint64(m.story.world.now()), uint64(len(records)), uint64(err.GetCode()))
	})
}

func (m *participant) take(r core.ConsumedRecord) {
	s, key := m.story, keyOf(r.TopicPartition)
	if other := s.processing[key]; other != nil && other != m {
		s.Errorf("%s is handed %v while %s processes records of it", m.name, key, other.name)
	}
	if owner := s.world.owner(key); owner != m.current.Member() {
		s.Errorf("%s, member %d, is handed %v of member %d", m.name, m.current.Member(), key, owner)
	}
	if r.Offset != m.handed[key] {
		s.Errorf("%s is handed offset %d of %v, want %d", m.name, r.Offset, key, m.handed[key])
	}
	s.processing[key] = m
	m.handed[key] = r.Offset + 1
	s.consumed[string(r.Value)]++
}

func (m *participant) close() {
	if !m.closed {
		m.finish()
		m.closed = true
		m.current.Close(func(*api.Error) {})
	}
}

func (s *groupStory) produce() {
	s.produced++
	topic, p := "t0", api.Partition(s.random.Below(3))
	if s.random.Chance(1, 3) {
		topic, p = "t1", p%2
	}
	s.producer.Produce(topic, p, []batch.Record{{Value: fmt.Append(nil, s.produced)}}, core.ProduceOptions{Timeout: 200 * env.Second}, func(core.Result) {})
}

// step performs one random action.
func (s *groupStory) step() {
	m := s.members[s.random.Below(int64(len(s.members)))]
	switch n := s.random.Below(40); {
	case n < 14:
		s.produce()
	case n < 32:
		m.poll()
	case n < 35 && m.closed && (m.current == nil || m.client.Pending() == 0):
		m.start()
	case n == 35 && s.random.Chance(1, 4):
		m.close()
	case n == 36:
		s.world.route(api.GroupsTopic, api.Partition(s.random.Below(groupShards))).lead(pick(s.random, append(s.world.members(), 0)))
	case n == 37 && s.random.Chance(1, 3):
		if id := pick(s.random, s.world.members()); id != 1 {
			s.world.replace(id, s.random.Chance(1, 2))
		}
	case n == 37:
		s.world.setUp(pick(s.random, s.world.members()), s.random.Chance(2, 3))
	case n == 38 && s.random.Chance(1, 6):
		s.world.route("t0", api.Partition(s.random.Below(3))).lead(pick(s.random, s.world.members()))
	case n == 39:
		s.world.cut(pick(s.random, s.world.members()))
	}
}

// run takes random steps under faults for 120 s, and then goes on without faults. By the end, every
// record must have been consumed.
func (s *groupStory) run() {
	f := &s.world.faults
	s.world.setFaults(faults{}, env.Time(s.random.Between(1, 300))*env.Millisecond)
	f.loseRequest, f.loseAnswer, f.cut = s.random.Below(40), s.random.Below(40), s.random.Below(10)
	f.refuse, f.doubt, f.twice, f.behind = s.random.Below(40), s.random.Below(40), s.random.Below(40), s.random.Below(40)
	for s.world.now() < 120*env.Second {
		s.step()
		s.flush()
		s.world.run(env.Time(1+s.random.Below(400)) * env.Millisecond)
	}
	s.world.setFaults(faults{}, 0)
	s.world.setAllUp(true)
	s.world.leadAll(api.GroupsTopic, 1)
	if m := s.members[0]; m.closed {
		s.world.run(30 * env.Second)
		m.start()
	}
	for range 300 {
		for _, m := range s.members {
			m.poll()
		}
		s.flush()
		s.world.run(200 * env.Millisecond)
	}
	for n := 1; n <= s.produced; n++ {
		if s.consumed[fmt.Sprint(n)] == 0 {
			s.Errorf("record %d was never consumed", n)
		}
	}
}

func (s *groupStory) flush() {
	s.producer.Flush()
	for _, m := range s.members {
		m.client.Flush()
	}
}

func TestGroupStories(t *testing.T) {
	t.Parallel()
	produced, consumed, lost := 0, 0, 0
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := newGroupStory(t, seed)
			s.run()
			produced, lost = produced+s.produced, lost+s.lost
			for _, times := range s.consumed {
				consumed += times
			}
		})
	}
	t.Logf("%d records produced, %d handed out, %d losses", produced, consumed, lost)
	if lost == 0 || consumed <= produced {
		t.Errorf("%d losses, %d records handed out of %d: nothing went wrong", lost, consumed, produced)
	}
}

func TestGroupStoryRepeats(t *testing.T) {
	tell := func() uint64 {
		s := newGroupStory(t, 7)
		s.run()
		return s.digest
	}
	if a, b := tell(), tell(); a != b {
		t.Errorf("the same seed told two stories: %x and %x", a, b)
	}
}

// Commits are numbered from 1, because the coordinator does not recognize a late copy of commit 0.
func TestConsumerNumbersItsCommits(t *testing.T) {
	s := withGroups(t)
	s.fill(2)
	r := s.subscribe(core.ConsumerOptions{})
	var numbers []uint64
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		if commit := q.GetCommitOffsets(); commit != nil {
			numbers = append(numbers, commit.GetSequence())
		}
		return nil, false
	})
	for range 2 {
		r.poll(1, env.Second)
		r.Done()
		r.Commit(func(*api.Error) {})
		s.run(env.Second)
	}
	if len(numbers) < 2 || numbers[0] != 1 || numbers[1] != 2 {
		t.Errorf("commits are numbered %v", numbers)
	}
}
