package kafka

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// configResource is something that has configs.
type configResource struct {
	kind kmsg.ConfigResourceType
	name string
}

func (r configResource) isTopic() bool { return r.kind == kmsg.ConfigResourceTypeTopic }

func (r configResource) isGroup() bool { return r.kind == kmsg.ConfigResourceTypeGroupConfig }

// check refuses what is not a topic, a group or the answering node. A broker without a name stands for
// the defaults of all brokers.
func (r configResource) check(v *view) *api.Error {
	switch {
	case r.isGroup() && r.name == "":
		return invalidRequest("name a group; the defaults of all groups are broker configs")
	case r.isTopic(), r.isGroup():
	case r.kind != kmsg.ConfigResourceTypeBroker:
		return api.Errorf(api.Code_INVALID_REQUEST, "only topics, groups and brokers have configs, not resources of type %v", r.kind)
	case r.name != "" && r.name != fmt.Sprint(v.brokerID(v.NodeId)):
		return api.Errorf(api.Code_INVALID_REQUEST, "this is broker %d; ask broker %+.16q itself about its configs", v.brokerID(v.NodeId), r.name)
	}
	return nil
}

// checkConfigAccess finds out whether the client may do something to the configs of a resource.
func (x *exchange) checkConfigAccess(o api.Acl_Operation, r configResource, done func(denied *api.Error)) {
	ask := func(kind api.Acl_Resource, name string) {
		x.retry(&api.AuthorizeRequest{Resource: kind, Names: []string{name}, Operation: o}, func(r *api.Response) { done(r.Error) })
	}
	switch {
	case r.isTopic():
		ask(api.Acl_TOPIC, topicRef(r.name).Name)
	case r.isGroup():
		ask(api.Acl_GROUP, r.name)
	default:
		x.checkCluster(o, done)
	}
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

// negativeIsUnlimited has the configs and settings in which Kafka reads every negative number as -1.
var negativeIsUnlimited = []string{"retention.bytes", "log.retention.bytes", "log.retention.ms"}

func configOf(name, value string) *api.TopicConfig {
	value = strings.TrimSpace(value)
	if n, err := strconv.ParseInt(value, 10, 64); err == nil && n < 0 && slices.Contains(negativeIsUnlimited, name) {
		value = strconv.Itoa(meta.NoLimit)
	}
	return &api.TopicConfig{Name: name, Value: value}
}

func nullConfig(code api.Code, name string) *api.Error {
	return api.Errorf(code, "config %+.64q cannot be null; give a value, or leave it out", name)
}

func sourceOf(c meta.ConfigInfo) kmsg.ConfigSource {
	switch {
	case c.Set:
		return kmsg.ConfigSourceDynamicTopicConfig
	case c.FromCluster:
		return kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	return kmsg.ConfigSourceDefaultConfig
}

func topicConfigs(t *api.TopicInfo) []meta.ConfigInfo {
	return meta.AllConfigs(t.Configs, slices.Min(mapped(t.Partitions, quorumBase)))
}

// quorumBase returns the number of replicas whose majority is shown as the default of min.insync.replicas.
// With a spare, writes go on while one of the two listed replicas is in sync.
func quorumBase(p *api.PartitionInfo) int {
	if p.Spare {
		return 1
	}
	// A replica that is still being copied acknowledges nothing.
	staying := slices.DeleteFunc(slices.Clone(p.Replicas), (*api.ReplicaInfo).GetRemoving)
	complete := slices.DeleteFunc(slices.Clone(p.Replicas), (*api.ReplicaInfo).GetAdding)
	return min(len(staying), len(complete))
}

// configNamed finds a config in a list.
func configNamed(list []meta.ConfigInfo, name string) (meta.ConfigInfo, bool) {
	if i := slices.IndexFunc(list, func(c meta.ConfigInfo) bool { return c.Name == name }); i >= 0 {
		return list[i], true
	}
	return meta.ConfigInfo{}, false
}
