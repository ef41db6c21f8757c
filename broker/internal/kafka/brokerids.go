package kafka

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// This file translates between the ids of nodes and the ids by which clients know them; see Config.HasBrokerIDs.

// brokerID returns the id by which clients know a node.
func brokerID(node *api.NodeInfo) int32 {
	if node.BrokerId != nil {
		return *node.BrokerId
	}
	return int32(node.Id)
}

// brokerIDs has the nodes of a cluster whose nodes have broker ids, and is otherwise empty.
type brokerIDs []*api.NodeInfo

func brokerIDsOf(m *api.MetadataResponse) brokerIDs {
	if nodes := m.GetNodes(); len(nodes) > 0 && nodes[0].BrokerId != nil {
		return nodes
	}
	return nil
}

// of returns the id by which clients know a node.
func (ids brokerIDs) of(node uint64) int32 {
	if i := slices.IndexFunc(ids, func(n *api.NodeInfo) bool { return n.Id == node }); i >= 0 {
		return brokerID(ids[i])
	}
	return int32(node)
}

// brokerID returns the id by which clients know a node.
func (v *view) brokerID(node uint64) int32 { return brokerIDsOf(v.MetadataResponse).of(node) }

// toNodes replaces the broker ids in a client's assignments by the ids of the nodes.
func (ids brokerIDs) toNodes(assignments ...*api.Assignment) *api.Error {
	if len(ids) == 0 {
		return nil
	}
	for _, a := range assignments {
		for i, id := range a.GetNodes() {
			at := slices.IndexFunc(ids, func(n *api.NodeInfo) bool { return brokerID(n) == int32(id) })
			if at < 0 {
				return api.Errorf(api.Code_INVALID_REPLICA_ASSIGNMENT, "there is no broker %d", int32(id))
			}
			a.Nodes[i] = ids[at].Id
		}
	}
	return nil
}

// withBrokerIDs is for requests that have no view. It looks the ids up once, and only if nodes have any.
func (x *exchange) withBrokerIDs(done func(brokerIDs)) {
	if !x.conn.cfg.HasBrokerIDs || x.brokerIDs != nil {
		done(x.brokerIDs)
		return
	}
	x.awaitingIDs = append(x.awaitingIDs, done)
	if len(x.awaitingIDs) > 1 {
		return
	}
	x.topics(nil, func(v *view) {
		waiting := x.awaitingIDs
		x.brokerIDs, x.awaitingIDs = brokerIDsOf(v.MetadataResponse), nil
		for _, done := range waiting {
			done(x.brokerIDs)
		}
	})
}
