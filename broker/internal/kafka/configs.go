package kafka

import (
	"fmt"
	"slices"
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
	case c.FromCluster:
		return kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	return kmsg.ConfigSourceDefaultConfig
}

func topicConfigs(t *api.TopicInfo) []meta.ConfigInfo {
	return meta.AllConfigs(t.Configs, fewestReplicas(t))
}

func fewestReplicas(t *api.TopicInfo) int {
	return slices.Min(mapped(t.Partitions, func(p *api.PartitionInfo) int { return len(p.Replicas) }))
}

// configNamed finds a config in a list.
func configNamed(list []meta.ConfigInfo, name string) (meta.ConfigInfo, bool) {
	if i := slices.IndexFunc(list, func(c meta.ConfigInfo) bool { return c.Name == name }); i >= 0 {
		return list[i], true
	}
	return meta.ConfigInfo{}, false
}
