package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// checkCluster replaces a response from another cluster by the error WRONG_CLUSTER. Newer nodes
// send that error themselves, older ones do not.
func (k *cluster) checkCluster(from env.Endpoint, r *api.Response) *api.Response {
	told := cmp.Or(r.GetMetadata().GetClusterId(), r.GetClusterId())
	if k.id == "" {
		k.id = told
	}
	if told == "" {
		told = r.GetDescribeNode().GetClusterId()
	}
	wrong := r.GetError().GetCode() == api.Code_WRONG_CLUSTER
	if !wrong && (told == "" || told == k.id) {
		delete(k.foreign, from)
		return r
	}
	k.foreign[from] = told
	why := fmt.Sprintf("the node at %s is of cluster %s, and not of %s", from, told, k.id)
	if wrong {
		why = fmt.Sprintf("%s says: %s", from, r.Error.Message)
	}
	return localError(api.Code_WRONG_CLUSTER, "%s, which answered this client first; see which nodes run there, or make a new client to go over to the other cluster", why)
}

// allForeign reports whether the nodes at all known addresses belong to other clusters.
func (k *cluster) allForeign() bool {
	return !slices.ContainsFunc(k.endpoints, func(at env.Endpoint) bool { _, foreign := k.foreign[at]; return !foreign })
}

// isFinal reports whether an error ends an operation, because a retry at any node would fail in the
// same way.
func (k *cluster) isFinal(err *api.Error) bool {
	if err.Code == api.Code_WRONG_CLUSTER {
		return k.allForeign()
	}
	return !err.Code.Retriable()
}
