package kafka

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

var ordersConfigs = configResource{kmsg.ConfigResourceTypeTopic, "orders"}

func setting(name, value string) configEdit { return configEdit{Name: name, Value: &value} }

func (k *testClient) editConfigs(r configResource, edits ...configEdit) int16 {
	q := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: r.kind, ResourceName: r.name, Configs: edits}}}
	return roundTrip[*kmsg.IncrementalAlterConfigsResponse](k, q).Resources[0].ErrorCode
}

func (k *testClient) describeConfigs(r configResource, names ...string) kmsg.DescribeConfigsResponseResource {
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: r.kind, ResourceName: r.name, ConfigNames: names}
	q := &kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{resource}}
	return roundTrip[*kmsg.DescribeConfigsResponse](k, q).Resources[0]
}

// ownConfigs lists the configs that the topic "orders" has set.
func (k *testClient) ownConfigs() (list []string) {
	for _, c := range k.describeConfigs(ordersConfigs).Configs {
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			list = append(list, c.Name+"="+*c.Value)
		}
	}
	return list
}

func TestIncrementalAlterConfigs(t *testing.T) {
	c := newTestCluster(t)
	reader, writer := c.createTopic("orders", 1), c.connect(3, Config{})
	for _, step := range []struct {
		edits []configEdit
		want  string
	}{
		{nil, "0 []"},
		{[]configEdit{setting("segment.ms", " 5 ")}, "0 [segment.ms=5]"},
		{[]configEdit{setting("segment.ms", "6"), setting("min.insync.replicas", "3")}, "40 [segment.ms=5]"},
		{[]configEdit{setting("segment.ms", "6"), setting("segment.ms", "7")}, "42 [segment.ms=5]"},
		{[]configEdit{{Name: "segment.ms"}}, "42 [segment.ms=5]"},
		{[]configEdit{{Name: "segment.ms", Op: kmsg.IncrementalAlterConfigOpAppend, Value: new("1")}}, "40 [segment.ms=5]"},
		{[]configEdit{{Name: "segment.ms", Op: kmsg.IncrementalAlterConfigOpDelete}}, "0 []"},
		{[]configEdit{{Name: "cleanup.policy", Op: kmsg.IncrementalAlterConfigOpAppend, Value: new("compact, delete")}}, "0 [cleanup.policy=delete,compact]"},
		{[]configEdit{{Name: "cleanup.policy", Op: kmsg.IncrementalAlterConfigOpSubtract, Value: new("delete")}}, "0 [cleanup.policy=compact]"},
	} {
		wantText(t, fmt.Sprint(step.edits), fmt.Sprint(writer.editConfigs(ordersConfigs, step.edits...), reader.ownConfigs()), step.want)
	}
}

// A node that is behind must not append to the policy that it knows, which would bring "delete" back.
func TestEditNeedsTheLatestConfigs(t *testing.T) {
	c := newTestCluster(t)
	c.createTopic("orders", 1)
	current, behind := c.connect(1, Config{}), c.connect(3, Config{})
	c.Hosts[addressOf(3)].Disk.Stall(c.World.Agenda.Now() + 4*env.Second)
	wantText(t, "set", current.editConfigs(ordersConfigs, setting("cleanup.policy", "compact")), "0")
	wantText(t, "append", behind.editConfigs(ordersConfigs, configEdit{Name: "cleanup.policy", Op: kmsg.IncrementalAlterConfigOpAppend, Value: new("compact")}), "0")
	wantText(t, "configs", current.ownConfigs(), "[cleanup.policy=compact]")
}

// Tools that copy a topic set everything that they were told, the defaults too.
func TestDescribedConfigsCanBeSetAndReplaced(t *testing.T) {
	k := newTestCluster(t).createTopic("orders", 1)
	all := mapped(k.describeConfigs(ordersConfigs).Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) configEdit { return setting(c.Name, *c.Value) })
	wantText(t, "code", k.editConfigs(ordersConfigs, all...), "0")
	q := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: ordersConfigs.kind, ResourceName: "orders", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("9")}},
	}}}
	for _, q.ValidateOnly = range []bool{true, false} {
		wantText(t, "configs before", len(k.ownConfigs()), fmt.Sprint(len(all)))
		wantText(t, "code", roundTrip[*kmsg.AlterConfigsResponse](k, q).Resources[0].ErrorCode, "0")
	}
	wantText(t, "replaced", k.ownConfigs(), "[retention.ms=9]")
	synonyms := k.describeConfigs(ordersConfigs, "retention.ms").Configs[0].ConfigSynonyms
	wantText(t, "synonyms", mapped(synonyms, func(s kmsg.DescribeConfigsResponseResourceConfigConfigSynonym) string { return s.Name + "=" + *s.Value }),
		"[retention.ms=9 log.retention.ms=-1]")
}

func TestBrokerConfigs(t *testing.T) {
	k := newTestCluster(t).connect(2, Config{AutoCreateTopics: true})
	own, other := configResource{kmsg.ConfigResourceTypeBroker, "2"}, configResource{kmsg.ConfigResourceTypeBroker, "1"}
	got := k.describeConfigs(own, "default.replication.factor", "auto.create.topics.enable", "min.insync.replicas", "unknown").Configs
	wantText(t, "values", mapped(got, func(c kmsg.DescribeConfigsResponseResourceConfig) string { return *c.Value }), "[3 true 2]")
	wantText(t, "another broker", k.describeConfigs(other).ErrorCode, "42")
	wantText(t, "set", k.editConfigs(own, setting("log.retention.ms", "1")), "42")
	wantText(t, "delete", k.editConfigs(own, configEdit{Name: "leader.replication.throttled.rate", Op: kmsg.IncrementalAlterConfigOpDelete}), "0")
}

func TestRetentionNeedsThePolicyDelete(t *testing.T) {
	k := newTestCluster(t).createTopic("orders", 1)
	k.editConfigs(ordersConfigs, setting("cleanup.policy", "compact"), setting("retention.ms", "1000"))
	roundTrip[kmsg.Response](k, produceRecord(0, batch.NoProducer, batch.Record{Key: []byte("k")}))
	k.cluster.Run(5 * env.Second)
	wantText(t, "delete records", k.deleteBefore(1), "[44 -1]")
	wantText(t, "records", fetchedCounts(roundTrip[*kmsg.FetchResponse](k, fetchFrom(0, 0))), "[1 0]")
	k.editConfigs(ordersConfigs, setting("cleanup.policy", "compact, delete"))
	k.cluster.Run(5 * env.Second)
	wantText(t, "code and start", k.deleteBefore(0), "[0 1]")
}

func TestTopicAllowsLateTimestamps(t *testing.T) {
	k := newTestCluster(t).createTopic("orders", 1)
	late := func() int16 {
		return roundTrip[*kmsg.ProduceResponse](k, produceRecord(0, batch.NoProducer, batch.Record{Timestamp: 1 << 50})).Topics[0].Partitions[0].ErrorCode
	}
	wantText(t, "codes", []int16{late(), k.editConfigs(ordersConfigs, setting("message.timestamp.after.max.ms", "9223372036854775807")), late()}, "[32 0 0]")
}
