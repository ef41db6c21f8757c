package kafka

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// holdersOf lists the nodes that really have each partition of a topic.
func (k *testClient) holdersOf(topic string) [][]uint64 {
	m := k.askNode(&api.MetadataRequest{Topics: []*api.TopicRef{{Name: topic}}}).GetMetadata()
	return mapped(m.Topics[0].Partitions, func(p *api.PartitionInfo) []uint64 { return mapped(p.Replicas, (*api.ReplicaInfo).GetNode) })
}

func TestTwoReplicasSurviveEachNode(t *testing.T) {
	c := newTestCluster(t)
	created := c.connect(1, Config{}).createTopics(newTopic{Topic: "orders", NumPartitions: 3, ReplicationFactor: 2})
	wantText(t, "the answer's factor", created[0].ReplicationFactor, "2")
	wantText(t, "min.insync.replicas", *c.connect(1, Config{}).describeConfigs(ordersConfigs, "min.insync.replicas").Configs[0].Value, "1")
	for _, stopped := range []int32{1, 2, 3} {
		c.Host(addressOf(stopped)).Kill()
		c.Run(10 * env.Second)
		m := roundTrip[*kmsg.MetadataResponse](c.connect(stopped%3+1, Config{}), &kmsg.MetadataRequest{Version: 12})
		for _, p := range m.Topics[0].Partitions {
			if len(p.Replicas) != 2 || !slices.Equal(p.ISR, []int32{p.Leader}) || !slices.Equal(p.OfflineReplicas, []int32{stopped}) {
				t.Fatalf("without node %d, a partition is %+v; want its leader and that node", stopped, p)
			}
			got := roundTrip[*kmsg.ProduceResponse](c.connect(p.Leader, Config{}), produceBytes(p.Partition, 1))
			wantText(t, "produce", got.Topics[0].Partitions[0].ErrorCode, "0")
		}
		c.start(stopped)
		c.Run(5 * env.Second)
	}
}

func TestToolsSeeWhatTheyAskedFor(t *testing.T) {
	c := newTestCluster(t)
	k := c.connect(1, Config{})
	k.createTopics(topicOn("orders", []int32{2, 1}))
	c.start(4)
	want := func(step, shownAndReal string) {
		t.Helper()
		c.Run(10 * env.Second)
		wantText(t, step, fmt.Sprint(k.placesOf("orders"), k.holdersOf("orders")), shownAndReal)
	}
	want("created", "[2[2 1]] [[2 1 3]]")
	k.reassign(2, 4)
	k.reassign()
	want("taken back", "[2[2 1]] [[2 1 3]]")
	k.reassign(2, 4)
	want("moved", "[2[2 4]] [[2 4 3]]")
	k.reassign(3, 2)
	want("moved onto the spare", "[3[3 2]] [[3 2 4]]")
	k.reassign(3, 2, 1)
	k.reassign()
	want("cancelled", "[3[3 2]] [[3 2 4]]")
	c.Host(addressOf(4)).Kill()
	want("the spare is down", "[3[3 4]] [[3 2 4]]")
	k.reassign(3, 2)
	want("moved off the dead node", "[3[3 2]] [[3 2 1]]")
	c.start(4)
	roundTrip[kmsg.Response](k, &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{
		Topic: "orders", Count: 2, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{1, 2}}},
	}}})
	want("extended", "[3[3 2] 1[1 2]] [[3 2 1] [1 2 4]]")
	k.reassign(3, 2, 1)
	want("three are asked for", "[3[3 2 1] 1[1 2]] [[3 2 1] [1 2 4]]")
	k.askNode(&api.AlterTopicRequest{Topic: topicRef("orders"), Set: []*api.TopicConfig{configOf("replication.factor", "3")}})
	want("the factor is set", "[3[3 2 1] 1[1 2 4]] [[3 2 1] [1 2 4]]")
}

func TestExactlyTwoReplicas(t *testing.T) {
	k := newTestCluster(t).connect(1, Config{})
	create := func(name string, configs ...kmsg.CreateTopicsRequestTopicConfig) {
		t.Helper()
		k.createTopics(newTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 2, Configs: configs})
		wantText(t, name, len(k.holdersOf(name)[0]), "2")
	}
	create("by-config", kmsg.CreateTopicsRequestTopicConfig{Name: "replication.factor", Value: new("2")})
	k.askNode(&api.DrainNodeRequest{Node: 3})
	create("on-two-nodes")
	k.askNode(&api.DrainNodeRequest{Node: 3, Undo: true})
	k.askNode(&api.AlterSettingsRequest{Set: []*api.TopicConfig{configOf("spare.replica.enable", "false")}})
	create("by-setting")
}
