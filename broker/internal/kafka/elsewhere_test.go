package kafka

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
)

func lookUpTopic(name string) kmsg.Request {
	return &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
}

// cutOff makes a node deaf to its peers, mute, or both, and lets it notice.
func (c *testCluster) cutOff(node int32, deaf, mute bool) {
	alone, peers := []string{string(addressOf(node))}, []string{string(addressOf(node%3 + 1)), string(addressOf((node+1)%3 + 1))}
	c.World.StartFault(1, netsim.Fault{Sides: [][]string{peers, alone}, OneWay: true, Cut: deaf})
	c.World.StartFault(2, netsim.Fault{Sides: [][]string{alone, peers}, OneWay: true, Cut: mute})
	c.Run(5 * env.Second)
}

// insist repeats a request up to ten times, and returns the number of answers before it is sent away.
func (k *testClient) insist(q kmsg.Request) (answers int) {
	k.cluster.t.Helper()
	for ; answers < 10; answers++ {
		k.send(q)
		k.cluster.waitFor("an answer or the end", func() bool { return len(k.received) > 0 || k.err != nil })
		if errors.Is(k.err, ErrElsewhere) {
			if q.Key() == kmsg.FindCoordinator.Int16() && len(k.received) == 0 {
				k.cluster.t.Error("the connection ends without an answer to FindCoordinator")
			}
			break
		}
		receive[kmsg.Response](k)
		k.cluster.Run(300 * env.Millisecond)
	}
	return answers
}

func TestCutOffNodeSendsClientsElsewhere(t *testing.T) {
	for _, way := range []struct{ deaf, mute bool }{{true, true}, {true, false}, {false, true}} {
		t.Run(fmt.Sprintf("%+v", way), func(t *testing.T) {
			c, find := newTestCluster(t), &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}
			k := c.createTopic("orders", 1)
			roundTrip[kmsg.Response](k, find)
			c.cutOff(k.node, way.deaf, way.mute)
			repeated := []kmsg.Request{lookUpTopic("unknown"), kmsg.NewPtrInitProducerIDRequest()}
			if way.deaf { // otherwise the node knows the new leaders
				repeated = append(repeated, lookUpTopic("orders"), &kmsg.MetadataRequest{}, find)
			}
			for _, q := range repeated {
				if n := c.connect(k.node, Config{}).insist(q); n < 1 || n > 2 {
					t.Errorf("%T gets %d answers, want 1 or 2", q, n)
				}
			}
			if r := roundTrip[*kmsg.FindCoordinatorResponse](c.connect(k.node, Config{}), &kmsg.FindCoordinatorRequest{
				Version: 4, CoordinatorKeys: strings.Split("abcdefghijklmnop", ""),
			}); slices.ContainsFunc(r.Coordinators, func(c kmsg.FindCoordinatorResponseCoordinator) bool { return c.ErrorCode != codeNone }) {
				t.Errorf("FindCoordinator gets an error: %+v", r.Coordinators)
			}
			alter := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"}}}
			if n := c.connect(k.node, Config{}).insist(alter); n != 0 {
				t.Errorf("AlterConfigs gets %d answers", n)
			}
			create := &kmsg.CreateTopicsRequest{Version: 4, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: 1, ReplicationFactor: 1}}}
			if code := roundTrip[*kmsg.CreateTopicsResponse](k, create).Topics[0].ErrorCode; code != codeNotController {
				t.Errorf("CreateTopics gets code %d", code)
			}
			m := roundTrip[*kmsg.MetadataResponse](k, lookUpTopic("orders"))
			if p := m.Topics[0].Partitions[0]; m.ControllerID == k.node || len(m.Brokers) != 3 || (p.LeaderEpoch == -1) != way.deaf {
				t.Errorf("node %d answers %+v", k.node, m)
			}
			c.World.HealFault(1)
			c.World.HealFault(2)
			c.Run(3 * env.Second)
			for _, q := range repeated {
				if n := k.insist(q); n != 10 {
					t.Fatalf("after the heal, %T gets only %d answers", q, n)
				}
			}
		})
	}
}

func TestLibrdkafkaIsToldOfALostNodeLater(t *testing.T) {
	c := newTestCluster(t)
	c.createTopic("orders", 1)
	expect := func(software string, brokers int) {
		t.Helper()
		k := c.connect(1, Config{})
		roundTrip[kmsg.Response](k, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1"})
		if m := roundTrip[*kmsg.MetadataResponse](k, lookUpTopic("orders")); len(m.Brokers) != brokers {
			t.Errorf("%s is told of %v, want %d brokers", software, m.Brokers, brokers)
		}
	}
	c.cutOff(3, true, true)
	expect("kgo", 2)
	expect("confluent-kafka-python", 3)
	c.Run(5 * env.Second)
	expect("confluent-kafka-python", 2)
}

func TestLibrdkafkaIsMadeToFetchOffsetsAgain(t *testing.T) {
	c := newTestCluster(t)
	k, find := c.createTopic("orders", 1), &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}
	roundTrip[kmsg.Response](k, find)
	c.Run(3 * env.Second)
	other := roundTrip[*kmsg.FindCoordinatorResponse](k, find).NodeID%3 + 1
	for software, want := range map[string][]int16{"kgo": {codeNotCoordinator}, "librdkafka": {codeNotCoordinator, codeUnstableOffsetCommit}} {
		k := c.connect(other, Config{})
		roundTrip[kmsg.Response](k, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1"})
		r := roundTrip[*kmsg.OffsetFetchResponse](k, &kmsg.OffsetFetchRequest{Version: 7, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: []int32{0}}}})
		got := []int16{r.ErrorCode}
		for _, topic := range r.Topics {
			got = append(got, topic.Partitions[0].ErrorCode)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s gets the codes %v, want %v", software, got, want)
		}
	}
}

func TestPartitionsStayUsableWithoutMeta(t *testing.T) {
	c := newTestCluster(t)
	k := c.connect(1, Config{})
	k.askNode(&api.CreateTopicRequest{Name: "orders", Partitions: 1, ReplicationFactor: 1})
	c.Run(env.Second)
	k = c.connect(roundTrip[*kmsg.MetadataResponse](k, lookUpTopic("orders")).Topics[0].Partitions[0].Leader, Config{})
	c.cutOff(k.node, true, true)
	if n := k.insist(lookUpTopic("orders")); n != 10 {
		t.Fatalf("the client is sent away after %d answers", n)
	}
	if p := roundTrip[*kmsg.ProduceResponse](k, produceBytes(0, 1)).Topics[0].Partitions[0]; p.ErrorCode != codeNone {
		t.Errorf("a produce gets %+v", p)
	}
}

func TestClientsWaitForANodeThatStarts(t *testing.T) {
	c := newTestCluster(t)
	c.World.StartFault(1, netsim.Fault{Sides: netsim.Isolate("n4:9092", []string{"n1:9092"}), Cut: true})
	c.start(4)
	cfg := Config{Level: func() api.Level { return c.Nodes[addressOf(4)].Level() }}
	c.Run(env.Millisecond)
	hello := &kmsg.ApiVersionsRequest{Version: 5, ClientSoftwareName: "a", ClientSoftwareVersion: "1", ClusterID: new("any"), NodeID: 4}
	k, begun := c.connect(4, cfg), c.World.Agenda.Now()
	if code := roundTrip[*kmsg.ApiVersionsResponse](k, hello).ErrorCode; code != codeNone {
		t.Errorf("ApiVersions gets code %d", code)
	}
	if n, took := k.insist(lookUpTopic("orders")), c.World.Agenda.Now()-begun; n != 0 || !k.conn.IsNew() || took > startWait+maxPause {
		t.Errorf("a node that cannot join gives %d answers in %d ns", n, took)
	}

	c.Hosts[addressOf(4)].Kill()
	c.World.HealFault(1)
	c.start(4)
	k, hasty := c.connect(4, cfg), c.connect(4, cfg)
	hasty.send(&kmsg.MetadataRequest{})
	hello.Version = 4
	if r := roundTrip[*kmsg.ApiVersionsResponse](k, hello); len(r.FinalizedFeatures) == 0 {
		t.Error("ApiVersions is answered before the node knows the features")
	}
	if m := receive[*kmsg.MetadataResponse](hasty); len(m.Brokers) < 3 {
		t.Errorf("the brokers are %v", m.Brokers)
	}
}
