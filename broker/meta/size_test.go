package meta

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// sizedCluster is a cluster that was founded with a size.
type sizedCluster struct {
	*State
	t *testing.T
}

func foundSized(t *testing.T, level api.Level, size int) sizedCluster {
	s, err := Found(level, "cluster", "n1:1", []byte("token of node 1."), 0)
	if err != nil {
		t.Fatal(err)
	}
	s.SetFirstSize(size)
	return sizedCluster{s, t}
}

// do applies a request that must succeed. Then it restarts the state, and lets its topics grow.
func (c sizedCluster) do(body api.RequestBody) {
	c.t.Helper()
	data, err := Encode(c.level, Tag{}, 0, api.NewRequest(body))
	if err == nil {
		err = c.Apply(data).Response.GetError()
	}
	if err != nil {
		c.t.Fatalf("%v: %v", body, err)
	}
	if err := c.Restore(c.Save()); err != nil {
		c.t.Fatal(err)
	}
	for c.GroupsCanGrow(nil) {
		c.Apply(EncodeGrowGroups(Tag{}, 0, nil))
	}
}

func (c sizedCluster) join() {
	c.t.Helper()
	id := c.lastNode + 1
	c.do(&api.JoinRequest{Token: fmt.Appendf(nil, "token of node %d.", id), Address: fmt.Sprintf("n%d:1", id), Level: uint64(c.level)})
}

func (c sizedCluster) set(name Setting, value int) {
	c.t.Helper()
	c.do(&api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: string(name), Value: fmt.Sprint(value)}}})
}

func (c sizedCluster) wantReplicas(topic string, assigned, expected int) {
	c.t.Helper()
	for _, p := range c.TopicByName(topic).Partitions {
		if len(p.wanted()) != assigned || p.ExpectedReplicas() != expected {
			c.t.Errorf("%s has %d of %d replicas, want %d of %d", p, len(p.wanted()), p.ExpectedReplicas(), assigned, expected)
		}
	}
}

func (c sizedCluster) wantNodes(missing, awaited int) {
	c.t.Helper()
	if c.MissingNodes() != missing || c.AwaitedNodes(MaxNodes) != awaited {
		c.t.Errorf("%d nodes are missing and %d awaited, want %d and %d", c.MissingNodes(), c.AwaitedNodes(MaxNodes), missing, awaited)
	}
}

func TestEarlyTopicsGainTheirReplicas(t *testing.T) {
	c := foundSized(t, api.ProductionLevel, 5)
	c.wantNodes(4, 2)
	c.do(&api.CreateTopicRequest{Name: "default", Partitions: 1})
	c.do(&api.AddPartitionsRequest{Topic: &api.TopicRef{Name: "default"}, Partitions: 2})
	c.do(&api.CreateTopicRequest{Name: api.GroupsTopic, Partitions: 2})
	c.do(&api.CreateTopicRequest{Name: "single", Partitions: 1, ReplicationFactor: 1})
	c.wantReplicas("default", 1, 3)

	c.join()
	c.wantNodes(3, 1)
	c.do(&api.CreateTopicRequest{Name: "pair", Partitions: 1, ReplicationFactor: 2})
	c.do(&api.CreateTopicRequest{Name: "kafka-pair", Partitions: 1, ReplicationFactor: 2, Spare: true})
	c.set(DefaultFactor, 1)
	c.do(&api.CreateTopicRequest{Name: "lower-default", Partitions: 1})

	c.join()
	c.join()
	c.wantNodes(1, 0)
	for topic, replicas := range map[string]int{"default": 3, api.GroupsTopic: 3, "single": 1, "pair": 2, "kafka-pair": 3, "lower-default": 1} {
		c.wantReplicas(topic, replicas, replicas)
	}
	if !c.TopicByName("kafka-pair").Partitions[0].HasSpare() {
		t.Error("Kafka's clients would see three replicas where they have asked for two")
	}
}

func TestALowerSizeEndsTheWait(t *testing.T) {
	c := foundSized(t, api.ProductionLevel, 3)
	c.do(&api.CreateTopicRequest{Name: "t", Partitions: 1})
	c.set(ClusterSize, 2)
	c.wantReplicas("t", 1, 2)
	c.do(&api.AlterSettingsRequest{Unset: []string{string(ClusterSize)}})
	c.wantReplicas("t", 1, 1)
	c.wantNodes(0, 0)

	c.set(ClusterSize, 3)
	if c.AwaitedNodes(0) != 0 {
		t.Error("a higher size takes a running node out of service")
	}
}

func TestARemovalLowersTheSize(t *testing.T) {
	c := foundSized(t, api.ProductionLevel, 3)
	for range 3 {
		c.join()
	}
	c.do(&api.RemoveNodeRequest{Node: 4})
	if c.size() != 3 {
		t.Errorf("the size is %d after a replacement", c.size())
	}

	c.do(&api.DrainNodeRequest{Node: 3})
	c.do(&api.CreateTopicRequest{Name: "t", Partitions: 1})
	c.wantReplicas("t", 2, 3)
	c.do(&api.RemoveNodeRequest{Node: 3})
	c.do(&api.RemoveNodeRequest{Node: 3})
	c.wantReplicas("t", 2, 2)
	c.wantNodes(0, 0)
	if c.size() != 2 {
		t.Errorf("the size is %d after a removal", c.size())
	}
}

func TestAnEarlyReplacementKeepsTheSize(t *testing.T) {
	c := foundSized(t, api.ProductionLevel, 3)
	c.join()
	c.do(&api.JoinRequest{Token: []byte("token of another"), Address: "n2:1", Level: uint64(c.level)})
	c.do(&api.RemoveNodeRequest{Node: 2})
	if c.MissingNodes() != 1 {
		t.Errorf("the size is %d, although the third machine has never joined", c.size())
	}
}

func TestARecoveredClusterAwaitsNobody(t *testing.T) {
	c := foundSized(t, api.ProductionLevel, 3)
	c.join()
	c.Recover("next", []Survivor{{ID: 1, Token: []byte("token of node 1."), Address: "n1:1"}})
	c.wantNodes(2, 0)
	c.do(&api.CreateTopicRequest{Name: "t", Partitions: 1})
	c.wantReplicas("t", 1, 3)
}

func TestOlderLevelsHaveNoSize(t *testing.T) {
	if !slices.Equal(foundSized(t, api.ShareLevel, 3).Save(), foundSized(t, api.ShareLevel, 0).Save()) {
		t.Error("an older node could not read the state")
	}
}
