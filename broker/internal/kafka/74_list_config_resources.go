package kafka

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// configResourceTypes has all of Kafka's. Here are no loggers, and no subscriptions to client metrics.
var configResourceTypes = []kmsg.ConfigResourceType{
	kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger,
	kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigResourceTypeGroupConfig,
}

// listConfigResources lists the nodes, the topics, and the groups that have configs of their own. Version 0
// asks only for subscriptions to client metrics.
func listConfigResources(x *exchange, q *kmsg.ListConfigResourcesRequest, out *kmsg.ListConfigResourcesResponse) {
	kinds := mapped(distinct(q.ResourceTypes), func(n int8) kmsg.ConfigResourceType { return kmsg.ConfigResourceType(n) })
	if len(kinds) == 0 && q.Version > 0 {
		kinds = configResourceTypes
	}
	x.checkCluster(api.Acl_DESCRIBE_CONFIGS, func(denied *api.Error) {
		switch {
		case denied != nil:
			out.ErrorCode = errorCode(denied)
		case slices.ContainsFunc(kinds, func(k kmsg.ConfigResourceType) bool { return !slices.Contains(configResourceTypes, k) }):
			out.ErrorCode = codeUnsupportedVersion
		default:
			for _, kind := range kinds {
				x.listResourcesOf(kind, out)
			}
		}
	})
}

func (x *exchange) listResourcesOf(kind kmsg.ConfigResourceType, out *kmsg.ListConfigResourcesResponse) {
	add := func(name string) {
		out.ConfigResources = append(out.ConfigResources, kmsg.ListConfigResourcesResponseConfigResource{Name: name, Type: int8(kind)})
	}
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		x.latest(nil, func(v *view) {
			for _, t := range v.Topics {
				add(topicName(t.Name))
			}
		})
	case kmsg.ConfigResourceTypeBroker:
		x.topics(nil, func(v *view) {
			for _, n := range v.Nodes {
				if v.isUp(n.Id) {
					add(fmt.Sprint(brokerID(n)))
				}
			}
		})
	case kmsg.ConfigResourceTypeGroupConfig:
		x.retry(&api.DescribeGroupConfigsRequest{}, func(r *api.Response) {
			out.ErrorCode = errorCode(r.Error)
			for _, g := range r.GetDescribeGroupConfigs().GetGroups() {
				add(g.Group)
			}
		})
	}
}
