package kafka

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// describeConfigs lists the configs of topics, of groups, of this node, and of all nodes.
func describeConfigs(x *exchange, q *kmsg.DescribeConfigsRequest, out *kmsg.DescribeConfigsResponse) {
	resources := mapped(q.Resources, func(r kmsg.DescribeConfigsRequestResource) configResource {
		return configResource{r.ResourceType, r.ResourceName}
	})
	// Each resource is encoded at once. Its structs take several times as much memory as its bytes, and the node's
	// goroutine would need a long step to encode thousands of them.
	encoded := make([][]byte, len(resources))
	x.body = func(head []byte) [][]byte { return joinResources(head, out, encoded) }
	x.latest(topicsAmong(resources), func(v *view) {
		d := configDescriber{q, v, x.brokerConfigs(v)}
		for i, r := range resources {
			done := func(all []describedConfig, e *api.Error) {
				encoded[i] = encodeResource(q.Version, kmsg.DescribeConfigsResponseResource{
					ResourceType: r.kind, ResourceName: r.name, ErrorCode: errorCode(e), ErrorMessage: errorMessage(e),
					Configs: d.asked(all, q.Resources[i].ConfigNames),
				})
			}
			x.checkConfigAccess(api.Acl_DESCRIBE_CONFIGS, r, func(denied *api.Error) {
				switch e := cmp.Or(denied, r.check(v)); {
				case e != nil:
					done(nil, e)
				case len(resources) > maxResources:
					done(nil, errTooMany)
				case r.isGroup():
					x.groupConfigs(r.name, done)
				default:
					done(d.configsOf(r))
				}
			})
		}
	})
}

// encodeResource returns a resource as it stands in a response.
func encodeResource(version int16, r kmsg.DescribeConfigsResponseResource) []byte {
	one := &kmsg.DescribeConfigsResponse{Version: version, Resources: []kmsg.DescribeConfigsResponseResource{r}}
	around := joinResources(nil, one, [][]byte{nil})
	whole := one.AppendTo(nil)
	return bytes.Clone(whole[len(around[0]) : len(whole)-len(around[2])])
}

// joinResources returns the pieces of a response: head and what precedes the resources, these, and what follows them.
func joinResources(head []byte, out *kmsg.DescribeConfigsResponse, resources [][]byte) [][]byte {
	head = order.AppendUint32(head, uint32(out.ThrottleMillis))
	var tags []byte
	if out.IsFlexible() {
		head = binary.AppendUvarint(head, uint64(len(resources)+1))
		tags = []byte{0}
	} else {
		head = order.AppendUint32(head, uint32(len(resources)))
	}
	return slices.Concat([][]byte{head}, resources, [][]byte{tags})
}

// configDescriber answers for the resources of one request.
type configDescriber struct {
	request *kmsg.DescribeConfigsRequest
	view    *view
	broker  brokerConfigs
}

// asked returns the named configs, or all if there are no names.
func (d configDescriber) asked(configs []describedConfig, names []string) (out []describedConfig) {
	for _, c := range configs {
		if len(names) > 0 && !slices.Contains(names, c.Name) {
			continue
		}
		if !d.request.IncludeDocumentation {
			c.Documentation = nil
		}
		if !d.request.IncludeSynonyms {
			c.ConfigSynonyms = nil
		}
		out = append(out, c)
	}
	return out
}

func (d configDescriber) configsOf(r configResource) ([]describedConfig, *api.Error) {
	switch {
	case !r.isTopic() && r.name == "":
		return d.broker.ofCluster(), nil
	case !r.isTopic():
		return d.broker.ofNode(), nil
	case !meta.ValidName(r.name):
		return nil, api.Errorf(api.Code_INVALID_TOPIC_NAME, "%+.64q cannot name a topic", r.name)
	}
	t, e := d.view.topic(r.name)
	if e != nil {
		return nil, e
	}
	return mapped(topicConfigs(t), d.ofTopic), nil
}

// ofTopic describes a topic's config. The synonyms list where its value may come from, the strongest first.
func (d configDescriber) ofTopic(c meta.ConfigInfo) describedConfig {
	out := describedBy([]synonym{{Name: c.Name, Value: &c.Value, Source: sourceOf(c)}}, c.Type, c.Note)
	if !c.Set {
		out.ConfigSynonyms = nil
	}
	if d.request.IncludeSynonyms {
		out.ConfigSynonyms = append(out.ConfigSynonyms, d.broker.defaultsOf(c.Name)...)
	}
	return out
}
