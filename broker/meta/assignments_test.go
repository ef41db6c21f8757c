package meta

import (
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// assigningKinds returns a request of each kind that assigns replicas.
func assigningKinds() []*api.Request {
	topic, on := &api.TopicRef{Name: "t"}, []*api.Assignment{{Nodes: []uint64{2, 1}}}
	return []*api.Request{
		api.NewRequest(&api.CreateTopicRequest{Name: "u", Partitions: 1, Assignments: on}),
		api.NewRequest(&api.AddPartitionsRequest{Topic: topic, Partitions: 4, Assignments: on}),
		api.NewRequest(&api.ReassignRequest{Topic: topic, Partition: 1, Target: on[0], KeepReplicationFactor: true}),
		api.NewRequest(&api.ReassignRequest{Topic: topic}),
	}
}

// assigningHistory returns a seed for FuzzApply that reaches assignments and Kafka's configs.
func assigningHistory(t tester) []byte {
	s, second := founded(t), join("b", "h:2")
	do(t, s, second)
	history := codec.AppendBytes(codec.AppendBytes(nil, encode(t, 0, second)), s.EncodeRaise(Tag{}, 0, api.KafkaLevel))
	create := api.NewRequest(&api.CreateTopicRequest{
		Name: "t", Partitions: 3, Configs: []*api.TopicConfig{config("cleanup.policy", "compact"), config("min.cleanable.dirty.ratio", "0.1")},
	})
	for _, request := range slices.Insert(assigningKinds(), 0, create) {
		history = codec.AppendBytes(history, encodeAt(t, api.KafkaLevel, 0, request))
	}
	return history
}

func TestGoldenAssignments(t *testing.T) {
	want := []string{
		"0182000007" + "0175" + "010000" + "00" + "01020201",
		"0183000007" + "017400" + "04" + "01020201",
		"0184000007" + "017400" + "01" + "020201" + "01",
		"0184000007" + "017400" + "00" + "00" + "00",
	}
	for i, request := range assigningKinds() {
		data, _ := Encode(api.KafkaLevel, Tag{}, 7, request)
		back, err := decode(api.KafkaLevel, data)
		if hex.EncodeToString(data) != want[i] || err != nil || !proto.Equal(back.request, request) {
			t.Errorf("%v is %x, want %s; it is decoded as %v, %v", request, data, want[i], back.request, err)
		}
		if early, _ := decode(api.KafkaLevel-1, data); !early.above {
			t.Errorf("%v is applied below its level", request)
		}
	}
}

// A node of an older release refuses a config that it does not know. If a newer node applied the same command,
// their metadata would differ. So a new row must not copy the level of its neighbours.
func TestEveryConfigStatesItsLevel(t *testing.T) {
	const lastReleasedRow, lastReleasedLevel = timestampDistance, api.ProductionLevel
	for c := range configCount {
		k := &kinds[c]
		if k.level == nil {
			t.Errorf("row %d (%s) states no cluster level", c, k.name)
			continue
		}
		for _, value := range []int64{k.low, k.standard, k.high} {
			level := levelOfValue(c, value)
			if level > api.HighestLevel {
				t.Errorf("%s=%d needs level %d, which no cluster reaches", k.name, value, level)
			}
			if c > lastReleasedRow && level <= lastReleasedLevel {
				t.Errorf("%s is new, but is allowed at level %d, whose releases do not know it", k.name, level)
			}
		}
	}
}

// Saved states have the numbers of configs and of their words.
func TestConfigsKeepTheirNumbers(t *testing.T) {
	var text []byte
	for _, k := range kinds {
		text = fmt.Appendln(text, k.name, k.words)
	}
	if sum := crc32.ChecksumIEEE(text); sum != 0x2bdc295f {
		t.Errorf("the table of configs has changed, to the sum %#x; only add at the ends, and under a new cluster level", sum)
	}
}

// Reassign gives a partition any replicas. A cancellation may follow, and must bring back those of a
// partition that was at rest.
func (m *clusterMachine) Reassign(t *rapid.T) {
	if m.live.Level() < api.KafkaLevel {
		t.Skip("the level is too low")
	}
	p := m.partition(t)
	before, rested := p.Wanted(), !p.Changing()
	nodes := rapid.SliceOfNDistinct(rapid.Uint64Range(1, uint64(m.live.LastNode())), 1, MaxReplicas, rapid.ID).Draw(t, "nodes")
	q := &api.ReassignRequest{Topic: &api.TopicRef{Name: p.Topic.Name}, Partition: int32(p.Number), Target: &api.Assignment{Nodes: nodes}}
	if r := m.apply(t, api.NewRequest(q)); r.Error == nil && !slices.Equal(nodesOf(p.wanted()), nodeIDs(nodes)) {
		t.Fatalf("%s is to be on %v: %v", p, nodes, p.Replicas)
	}
	if rapid.Bool().Draw(t, "cancel") {
		m.apply(t, api.NewRequest(&api.ReassignRequest{Topic: q.Topic, Partition: q.Partition}))
		if rested && !slices.Equal(p.Wanted(), before) {
			t.Fatalf("%s is to have the replicas %v again: %v", p, before, p.Replicas)
		}
	}
}
