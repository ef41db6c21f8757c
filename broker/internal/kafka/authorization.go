package kafka

import (
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The session checks every api.Request. The functions here ask it for what Kafka wants beyond that.

// checkCluster finds out whether the client may do something to the cluster.
func (x *exchange) checkCluster(o api.Acl_Operation, done func(denied *api.Error)) {
	x.retry(&api.AuthorizeRequest{Resource: api.Acl_CLUSTER, Names: []string{access.ClusterName}, Operation: o}, func(r *api.Response) { done(r.Error) })
}

// operationSet is the form of Kafka's authorized operations: one bit for each kmsg.ACLOperation.
type operationSet = int32

func mayDescribe(set operationSet) bool { return set&(1<<kmsg.ACLOperationDescribe) != 0 }

// operationsOn finds out what the client may do with some resources. found gets each index in names.
func (x *exchange) operationsOn(kind api.Acl_Resource, names []string, found func(int, operationSet)) {
	for first := 0; first < len(names); first += access.MaxAtOnce {
		x.retry(&api.AuthorizeRequest{Resource: kind, Names: names[first:min(first+access.MaxAtOnce, len(names))]}, func(r *api.Response) {
			if r.Error != nil {
				x.sendAway(r.Error) // as in withView
			}
			for i, resource := range r.GetAuthorize().GetResources() {
				found(first+i, operationSetOf(resource.Operations))
			}
		})
	}
}

func operationSetOf(list []api.Acl_Operation) (set operationSet) {
	for _, o := range list {
		set |= 1 << aclOperations[o]
	}
	return set
}

// fillOperations sets a field of authorized operations. It lists none unless the client may
// describe the resource.
func (x *exchange) fillOperations(kind api.Acl_Resource, name string, field *operationSet) {
	x.operationsOn(kind, []string{name}, func(_ int, set operationSet) {
		if *field = 0; mayDescribe(set) {
			*field = set
		}
	})
}
