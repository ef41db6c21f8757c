package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

var everyBroker = configResource{kind: kmsg.ConfigResourceTypeBroker}

func TestSettingsShapeNewTopics(t *testing.T) {
	c := newTestCluster(t)
	k, flagged := c.connect(2, Config{}), c.connect(2, Config{AutoCreateTopics: true})
	use := func(k *testClient, name string) int {
		q := &kmsg.MetadataRequest{Version: 9, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
		roundTrip[kmsg.Response](k, q)
		return len(roundTrip[*kmsg.MetadataResponse](k, q).Topics[0].Partitions)
	}
	k.editConfigs(everyBroker, setting("num.partitions", "4"), setting("default.replication.factor", "1"))
	got := roundTrip[*kmsg.CreateTopicsResponse](k, &kmsg.CreateTopicsRequest{
		Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "asked", NumPartitions: -1, ReplicationFactor: -1}},
	}).Topics[0]
	wantText(t, "partitions and replicas", []int32{got.NumPartitions, int32(got.ReplicationFactor)}, "[4 1]")
	wantText(t, "by the flag", []int{use(k, "a"), use(flagged, "b")}, "[0 4]")
	k.editConfigs(everyBroker, setting("auto.create.topics.enable", "false"))
	wantText(t, "off", use(flagged, "c"), "0")
	k.editConfigs(everyBroker, setting("auto.create.topics.enable", "true"))
	wantText(t, "on", use(k, "d"), "4")
}

func TestDefaultsReachAnExistingTopic(t *testing.T) {
	k := newTestCluster(t).createTopic("orders", 1)
	produce := func(r batch.Record) int16 {
		return roundTrip[*kmsg.ProduceResponse](k, produceRecord(0, batch.NoProducer, r)).Topics[0].Partitions[0].ErrorCode
	}
	k.editConfigs(everyBroker, setting("log.cleanup.policy", "compact"), setting("message.max.bytes", "200"))
	k.cluster.Run(2 * env.Second)
	codes := []int16{produce(batch.Record{}), produce(batch.Record{Key: make([]byte, 200)}), produce(batch.Record{Key: []byte("k")})}
	wantText(t, "without a key, too large, good", codes, "[87 10 0]")
	roundTrip[kmsg.Response](k, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "log.retention.ms", Value: new("1000")}},
	}}})
	k.cluster.Run(5 * env.Second)
	wantText(t, "settings after they were replaced", len(k.describeConfigs(everyBroker).Configs), "1")
	wantText(t, "code and start", k.deleteBefore(0), "[0 1]")
}
