package kafka

import (
	"cmp"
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
	out.Resources = defaults[kmsg.DescribeConfigsResponseResource](len(resources))
	x.latest(topicsAmong(resources), func(v *view) {
		d := configDescriber{q, v, x.brokerConfigs(v)}
		for i, r := range resources {
			answer := &out.Resources[i]
			done := func(all []describedConfig, e *api.Error) {
				answer.Configs = d.asked(all, q.Resources[i].ConfigNames)
				answer.ResourceType, answer.ResourceName, answer.ErrorCode, answer.ErrorMessage = r.kind, r.name, errorCode(e), errorMessage(e)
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
