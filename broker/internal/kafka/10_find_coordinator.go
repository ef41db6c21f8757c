package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// keyResources has the types of a coordinator's key.
var keyResources = map[int8]api.Acl_Resource{0: api.Acl_GROUP, 1: api.Acl_TRANSACTIONAL_ID}

// findCoordinator names the leader of each key's shard.
func findCoordinator(x *exchange, q *kmsg.FindCoordinatorRequest, out *kmsg.FindCoordinatorResponse) {
	keys := q.CoordinatorKeys
	if q.Version < 4 {
		keys = []string{q.CoordinatorKey}
	}
	refused := make([]*api.Error, len(keys))
	for i, key := range keys {
		if resource, ok := keyResources[q.CoordinatorType]; ok {
			x.retry(&api.AuthorizeRequest{Resource: resource, Names: []string{clipName(key)}, Operation: api.Acl_DESCRIBE},
				func(r *api.Response) { refused[i] = r.GetError() })
		} else {
			refused[i] = api.Errorf(api.Code_INVALID_REQUEST, "there are no coordinators of type %d", q.CoordinatorType)
		}
	}
	var leaders []*api.NodeInfo
	var standIn *api.NodeInfo
	x.shards(func(leaders []*api.NodeInfo) bool {
		return !slices.ContainsFunc(keys, func(key string) bool { return coordinatorOf(key, leaders) == nil })
	}, func(v *view, found []*api.NodeInfo) {
		if leaders, standIn = found, v.standIn(); slices.ContainsFunc(keys, v.doubtsCoordinator) {
			x.inVain()
		}
	})
	x.then(func() {
		for i, key := range keys {
			c := describeCoordinator(key, cmp.Or(coordinatorOf(key, leaders), standIn), refused[i])
			out.Coordinators = append(out.Coordinators, c)
			out.NodeID, out.Host, out.Port, out.ErrorCode, out.ErrorMessage = c.NodeID, c.Host, c.Port, c.ErrorCode, c.ErrorMessage
		}
	})
}

func coordinatorOf(key string, leaders []*api.NodeInfo) *api.NodeInfo {
	if len(leaders) == 0 {
		return nil
	}
	return leaders[api.GroupShard(key, len(leaders))]
}

func describeCoordinator(key string, node *api.NodeInfo, e *api.Error) kmsg.FindCoordinatorResponseCoordinator {
	if e == nil && node == nil {
		e = api.Errorf(api.Code_NOT_READY, "the key's partition of %s has no leader; retry after a pause", offsetsTopic)
	}
	out := kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, Port: -1, ErrorCode: errorCodeOr(e, codeCoordinatorNotAvailable), ErrorMessage: errorMessage(e)}
	if e == nil {
		out.NodeID = brokerID(node)
		out.Host, out.Port = splitAddress(node.GetAddress())
	}
	return out
}
