package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// describeConfigs lists the configs of topics, and of this node.
func describeConfigs(x *exchange, q *kmsg.DescribeConfigsRequest, out *kmsg.DescribeConfigsResponse) {
	resources := mapped(q.Resources, func(r kmsg.DescribeConfigsRequestResource) configResource {
		return configResource{r.ResourceType, r.ResourceName}
	})
	out.Resources = defaults[kmsg.DescribeConfigsResponseResource](len(resources))
	x.latest(topicsAmong(resources), func(v *view) {
		d := configDescriber{q, v, x.brokerConfigs(v)}
		for i, r := range resources {
			answer := &out.Resources[i]
			x.checkConfigAccess(api.Acl_DESCRIBE_CONFIGS, r, func(e *api.Error) {
				if e == nil {
					answer.Configs, e = d.describe(r, q.Resources[i].ConfigNames)
				}
				answer.ResourceType, answer.ResourceName, answer.ErrorCode, answer.ErrorMessage = r.kind, r.name, errorCode(e), errorMessage(e)
			})
		}
	})
}

// configDescriber answers for the resources of one request.
type configDescriber struct {
	request *kmsg.DescribeConfigsRequest
	view    *view
	broker  []meta.ConfigInfo
}

// describe lists the named configs of a resource, or all if there are no names.
func (d configDescriber) describe(r configResource, names []string) (out []kmsg.DescribeConfigsResponseResourceConfig, e *api.Error) {
	configs, e := d.configsOf(r)
	for _, c := range configs {
		if len(names) > 0 && !slices.Contains(names, c.Name) {
			continue
		}
		one := kmsg.DescribeConfigsResponseResourceConfig{
			Name: c.Name, Value: new(c.Value), ReadOnly: !r.isTopic(), Source: sourceOf(c), ConfigType: kmsg.ConfigType(c.Type),
		}
		if d.request.IncludeDocumentation {
			one.Documentation = new(c.Note)
		}
		if d.request.IncludeSynonyms {
			one.ConfigSynonyms = d.synonyms(c)
		}
		out = append(out, one)
	}
	return out, e
}

func (d configDescriber) configsOf(r configResource) ([]meta.ConfigInfo, *api.Error) {
	switch e := r.check(d.view); {
	case len(d.request.Resources) > maxResources:
		return nil, errTooMany
	case e != nil, !r.isTopic() && r.name == "":
		return nil, e
	case !r.isTopic():
		return d.broker, nil
	case !meta.ValidName(r.name):
		return nil, api.Errorf(api.Code_INVALID_TOPIC_NAME, "%+.64q cannot name a topic", r.name)
	}
	t, e := d.view.topic(r.name)
	if e != nil {
		return nil, e
	}
	return topicConfigs(t), nil
}

// synonyms lists where a value may come from, the strongest first: the topic, then the broker.
func (d configDescriber) synonyms(c meta.ConfigInfo) []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym {
	var chain []meta.ConfigInfo
	if c.Set {
		chain = append(chain, c)
	}
	if standard, ok := configNamed(d.broker, cmp.Or(brokerNames[c.Name], c.Name)); ok {
		chain = append(chain, standard)
	}
	return mapped(chain, func(c meta.ConfigInfo) kmsg.DescribeConfigsResponseResourceConfigConfigSynonym {
		return kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{Name: c.Name, Value: new(c.Value), Source: sourceOf(c)}
	})
}
