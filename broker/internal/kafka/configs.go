package kafka

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
)

// configResource is something that has configs.
type configResource struct {
	kind kmsg.ConfigResourceType
	name string
}

func (r configResource) isTopic() bool { return r.kind == kmsg.ConfigResourceTypeTopic }

// check refuses what is neither a topic nor the answering node. A broker without a name stands for
// the defaults of all brokers.
func (r configResource) check(v *view) *api.Error {
	switch {
	case r.isTopic():
	case r.kind != kmsg.ConfigResourceTypeBroker:
		return api.Errorf(api.Code_INVALID_REQUEST, "only topics and brokers have configs, not resources of type %v", r.kind)
	case r.name != "" && r.name != fmt.Sprint(v.NodeId):
		return api.Errorf(api.Code_INVALID_REQUEST, "this is broker %d; ask broker %+.16q itself about its configs", v.NodeId, r.name)
	}
	return nil
}

// checkConfigAccess finds out whether the client may do something to the configs of a resource.
func (x *exchange) checkConfigAccess(o api.Acl_Operation, r configResource, done func(denied *api.Error)) {
	if !r.isTopic() {
		x.checkCluster(o, done)
		return
	}
	x.retry(&api.AuthorizeRequest{Resource: api.Acl_TOPIC, Names: []string{topicRef(r.name).Name}, Operation: o}, func(r *api.Response) { done(r.Error) })
}

// topicsAmong returns the names of the resources that are topics. The result is never nil.
func topicsAmong(resources []configResource) []string {
	names := []string{}
	for _, r := range resources {
		if r.isTopic() {
			names = append(names, r.name)
		}
	}
	return names
}

func configOf(name, value string) *api.TopicConfig {
	return &api.TopicConfig{Name: name, Value: strings.TrimSpace(value)}
}

func nullConfig(code api.Code, name string) *api.Error {
	return api.Errorf(code, "config %+.64q cannot be null; give a value, or leave it out", name)
}

func sourceOf(c meta.ConfigInfo) kmsg.ConfigSource {
	switch {
	case c.Set:
		return kmsg.ConfigSourceDynamicTopicConfig
	case c.Name == "node.id", c.Name == "broker.id", c.Name == "broker.rack":
		return kmsg.ConfigSourceStaticBrokerConfig
	}
	return kmsg.ConfigSourceDefaultConfig
}

func topicConfigs(t *api.TopicInfo) []meta.ConfigInfo {
	return meta.AllConfigs(t.Configs, fewestReplicas(t))
}

func fewestReplicas(t *api.TopicInfo) int {
	return slices.Min(mapped(t.Partitions, func(p *api.PartitionInfo) int { return len(p.Replicas) }))
}

// brokerNames has the names by which a broker shows the defaults of topic configs.
var brokerNames = map[string]string{
	"cleanup.policy":                 "log.cleanup.policy",
	"compression.type":               "compression.type",
	"delete.retention.ms":            "log.cleaner.delete.retention.ms",
	"flush.messages":                 "log.flush.interval.messages",
	"max.compaction.lag.ms":          "log.cleaner.max.compaction.lag.ms",
	"max.message.bytes":              "message.max.bytes",
	"message.timestamp.type":         "log.message.timestamp.type",
	"min.cleanable.dirty.ratio":      "log.cleaner.min.cleanable.ratio",
	"min.compaction.lag.ms":          "log.cleaner.min.compaction.lag.ms",
	"min.insync.replicas":            "min.insync.replicas",
	"retention.bytes":                "log.retention.bytes",
	"retention.ms":                   "log.retention.ms",
	"segment.bytes":                  "log.segment.bytes",
	"segment.ms":                     "log.roll.ms",
	"unclean.leader.election.enable": "unclean.leader.election.enable",
}

// brokerConfigs describes this node by those of Kafka's broker configs that tools ask for.
func (x *exchange) brokerConfigs(v *view) []meta.ConfigInfo {
	replicas := min(meta.DefaultReplicas, len(slices.DeleteFunc(slices.Clone(v.Nodes), (*api.NodeInfo).GetRemoving)))
	number := func(name string, value int, note string) meta.ConfigInfo {
		return meta.ConfigInfo{Name: name, Value: strconv.Itoa(value), Type: meta.IntConfig, Note: note}
	}
	flag := func(name string, value bool, note string) meta.ConfigInfo {
		return meta.ConfigInfo{Name: name, Value: strconv.FormatBool(value), Type: meta.BooleanConfig, Note: note}
	}
	list := []meta.ConfigInfo{
		number("broker.id", int(v.NodeId), "the id of the node"),
		number("node.id", int(v.NodeId), "the id of the node"),
		number("num.partitions", 1, "the default number of a topic's partitions"),
		number("default.replication.factor", replicas, "the default number of a partition's replicas"),
		number("offset.metadata.max.bytes", consumergroup.MaxMetadata, "the longest metadata of a committed offset"),
		number("offsets.retention.minutes", int(consumergroup.Retention/60_000), "how long a group without members keeps its offsets"),
		flag("auto.create.topics.enable", x.conn.cfg.AutoCreateTopics, "the flag --auto-create-topics"),
		flag("auto.leader.rebalance.enable", true, "a preferred replica leads again soon after it has caught up"),
		flag("delete.topic.enable", true, "topics can be deleted"),
	}
	for _, n := range v.Nodes {
		if n.GetId() == v.NodeId && n.GetRack() != "" {
			list = append(list, meta.ConfigInfo{Name: "broker.rack", Value: n.GetRack(), Type: meta.StringConfig, Note: "the flag --rack"})
		}
	}
	segments := &api.TopicConfig{Name: "segment.bytes", Value: fmt.Sprint(v.DefaultSegmentBytes), IsDefault: true}
	for _, c := range meta.AllConfigs([]*api.TopicConfig{segments}, replicas) {
		if c.Name = brokerNames[c.Name]; c.Name != "" {
			list = append(list, c)
		}
	}
	return list
}

// configNamed finds a config in a list.
func configNamed(list []meta.ConfigInfo, name string) (meta.ConfigInfo, bool) {
	if i := slices.IndexFunc(list, func(c meta.ConfigInfo) bool { return c.Name == name }); i >= 0 {
		return list[i], true
	}
	return meta.ConfigInfo{}, false
}
