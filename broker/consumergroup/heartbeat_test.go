package consumergroup

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
)

// consumerClient follows KIP-848. It lists its partitions only after a change, or a lost answer.
type consumerClient struct {
	who           *api.KafkaMember
	reads, target []int32
	changed       bool
}

// consumerModel runs three clients, of which the last is static, on one topic.
type consumerModel struct {
	state   *State
	clients [3]*consumerClient
	ids     int
}

const modelPartitions = 6

func (m *consumerModel) restart(i int) {
	m.ids++
	m.clients[i] = &consumerClient{who: &api.KafkaMember{Id: fmt.Sprint(m.ids), Instance: []string{"", "", "static"}[i]}}
}

func (m *consumerModel) assign() {
	m.state.Apply(EncodeTopics(tag, now, "g", Catalogue{Topics: []Topic{{"t", 3, modelPartitions, 0}}}))
}

// send does what the coordinator does with a heartbeat.
func (m *consumerModel) send(t *rapid.T, c *consumerClient) *api.ConsumerBeatResponse {
	q := &api.ConsumerBeatRequest{Group: "g", Member: c.who}
	if c.who.Generation == JoinEpoch {
		q = newConsumer(c.who.Id, c.who.Instance)
	} else if c.changed {
		q.Owned = &api.ConsumerBeatRequest_Owned{}
		for _, n := range c.reads {
			q.Owned.Partitions = append(q.Owned.Partitions, &api.GroupPartition{TopicId: 3, Partition: n})
		}
	}
	changes, e := m.state.BeatChanges("g", q)
	if e != nil || changes && m.state.Apply(EncodeConsumerBeat(tag, now, q)).Code != api.Code_OK {
		t.Fatalf("%v is refused: %v", q, e)
	}
	if m.state = restarted(t, m.state); m.state.Beaten("g", c.who) == nil {
		m.assign()
	}
	return m.state.Beaten("g", c.who).GetConsumerBeat()
}

// beat makes a client read its new partitions at once. It gives up the others only in revoke.
func (m *consumerModel) beat(t *rapid.T, c *consumerClient) {
	told := m.send(t, c)
	c.who.Generation, c.target, c.changed = told.Epoch, nil, false
	for _, p := range told.Keeps {
		if c.target = append(c.target, p.Partition); !slices.Contains(c.reads, p.Partition) {
			c.reads, c.changed = append(c.reads, p.Partition), true
		}
	}
}

func (m *consumerModel) revoke(t *rapid.T, c *consumerClient) {
	for _, n := range c.reads {
		if out := m.state.Apply(commitAs("g", c.who, api.Partition(n))); out.Code != api.Code_OK {
			t.Fatalf("%v cannot commit its partition %d: %s", c.who, n, out.Message)
		}
	}
	c.reads, c.changed = slices.Clone(c.target), c.changed || len(c.reads) != len(c.target)
}

func (m *consumerModel) disturb(t *rapid.T) {
	i := rapid.IntRange(0, 2).Draw(t, "client")
	switch c, what := m.clients[i], rapid.IntRange(0, 5).Draw(t, "what"); {
	case what == 5 && c.who.Generation > 0:
		c.who.Generation = rapid.Int32Range(AwayEpoch, LeaveEpoch).Draw(t, "epoch")
		m.send(t, c)
		m.restart(i)
	case what == 4:
		m.send(t, c)
		c.changed = true
	case what == 3:
		m.assign()
	case what == 2:
		m.revoke(t, c)
	default:
		m.beat(t, c)
	}
	read := slices.Concat(m.clients[0].reads, m.clients[1].reads, m.clients[2].reads)
	if len(slices.Compact(slices.Sorted(slices.Values(read)))) != len(read) {
		t.Fatalf("two clients read one partition: %v", read)
	}
}

// Whatever answers are lost, a partition has one reader, that reader can commit, and the group
// settles without a timeout. The epochs pass the highest int32 on the way.
func TestConsumerGroupAgainstClients(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &consumerModel{state: New(api.KafkaLevel, 0)}
		m.state.epochs.last += math.MaxInt32 - 8
		for i := range m.clients {
			m.restart(i)
		}
		for range 60 {
			m.disturb(t)
		}
		for n := range 15 {
			m.assign()
			m.beat(t, m.clients[n%3])
			m.revoke(t, m.clients[n%3])
		}
		for _, c := range m.clients {
			changes, _ := m.state.BeatChanges("g", &api.ConsumerBeatRequest{Member: c.who})
			if len(c.reads) != modelPartitions/3 || changes {
				t.Fatalf("%v reads %v; its heartbeats still write: %t", c.who, c.reads, changes)
			}
		}
	})
}

func TestDelayedHeartbeatFreesNothing(t *testing.T) {
	s := apply(kafkaExample()...)
	beat := func(epoch int32) api.Code {
		return s.Apply(EncodeConsumerBeat(tag, now, &api.ConsumerBeatRequest{Group: "g", Member: &api.KafkaMember{Id: "x", Generation: epoch}})).Code
	}
	granted := s.Beaten("g", &api.KafkaMember{Id: "x"}).GetConsumerBeat().Epoch
	beat(granted)
	s.Apply(EncodeConsumerBeat(tag, now, newConsumer("y", "")))
	s.Apply(EncodeTopics(tag, now, "g", s.Known("g")))
	if code := beat(granted - 1); code != api.Code_MEMBER_FENCED || !s.Rebalancing("g") {
		t.Errorf("%v in %v", code, s.Mode("g"))
	}
}
