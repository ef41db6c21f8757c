package coretest

import "github.com/reprise-mq/reprise/broker/api"

// Cluster is the cluster id that the fake nodes report by default.
const Cluster = "make-believe"

// SetCluster moves a node to another cluster, as if it had lost its disk and founded a new one. If
// cluster is "", the node returns to its original cluster. If old is true, the node ignores the
// cluster id of requests, as older releases do.
func (w *World) SetCluster(id api.NodeID, cluster string, old bool) {
	w.Cut(id)
	n := w.node(id)
	n.otherCluster, n.old = cluster, old
}

// cluster is the id of the cluster that a node belongs to.
func (n *node) cluster() string {
	if n.otherCluster != "" {
		return n.otherCluster
	}
	return Cluster
}

// checkCluster returns an error response if a request names another cluster or has no body (a
// ping). For any other request it returns nil.
func (n *node) checkCluster(request *api.Request) *api.Response {
	switch {
	case request.ClusterId != "" && request.ClusterId != n.cluster() && !n.old:
		return &api.Response{Error: api.Errorf(api.Code_WRONG_CLUSTER, "this node belongs to cluster %s, not %s", n.cluster(), request.ClusterId)}
	case request.Body == nil:
		return errorResponse(api.Code_INVALID_REQUEST)
	}
	return nil
}

// answerAlone answers a request to a node that has founded a cluster of its own. That cluster is
// empty.
func (n *node) answerAlone(request *api.Request) *api.Response {
	q := request.GetMetadata()
	if q == nil || len(q.Topics) > 0 {
		return errorResponse(api.Code_UNKNOWN_TOPIC_OR_PARTITION)
	}
	return api.NewResponse(&api.MetadataResponse{
		ClusterId: n.cluster(), NodeId: 1, MetaLeader: 1, Nodes: []*api.NodeInfo{{Id: 1, Address: string(n.name)}},
	})
}
