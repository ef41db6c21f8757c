package kafka

import (
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Types of endpoints.
const (
	brokerEndpoints     = 1
	controllerEndpoints = 2
)

// describeCluster answers with the part of metadata that is not about topics. A node that is down counts as fenced.
func describeCluster(x *exchange, q *kmsg.DescribeClusterRequest, out *kmsg.DescribeClusterResponse) {
	if q.EndpointType != brokerEndpoints {
		out.ErrorCode, out.ErrorMessage = codeUnsupportedEndpointType, new("every node is a broker; ask for the endpoints of brokers")
		if q.EndpointType == controllerEndpoints {
			out.ErrorCode = codeMismatchedEndpointType
		}
		return
	}
	if q.IncludeClusterAuthorizedOperations {
		x.fillOperations(api.Acl_CLUSTER, access.ClusterName, &out.ClusterAuthorizedOperations)
	}
	x.topics(nil, func(v *view) {
		var m kmsg.MetadataResponse
		x.describeNodes(v, &m)
		out.ClusterID, out.ControllerID = *m.ClusterID, m.ControllerID
		if q.IncludeFencedBrokers {
			m.Brokers = mapped(v.Nodes, brokerOf)
		}
		for i, b := range m.Brokers {
			fenced := q.IncludeFencedBrokers && !v.isUp(v.Nodes[i].Id)
			out.Brokers = append(out.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: b.NodeID, Host: b.Host, Port: b.Port, Rack: b.Rack, IsFenced: fenced})
		}
	})
}
