package bootstrap

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// ErrAddressTaken: the disk is empty, a member of the cluster has the node's address, and
// Config.RefuseTakenAddress is set. Mount the member's volume, and start the node again.
var ErrAddressTaken = errors.New("the data folder is empty, but the cluster has a node at this address")

// errNobodyToAsk: the disk is empty, and Config.FoundWithMajority is set, but Config.Join names no node.
var errNobodyToAsk = errors.New("the data folder is empty, and without --join the node cannot find out whether it has lost " +
	"its volume, as --empty-folder asks. Mount the volume, or list the cluster's nodes in --join. " +
	"To create a new cluster, leave out --empty-folder for this start")

// checkAddress calls join with a cluster's id once it knows that no other member of that cluster has this node's
// address. It changes nothing in the cluster, and uses only requests that every release answers.
func (s *start) checkAddress(to env.Endpoint, again func(*api.Error), join func(cluster string)) {
	s.Call(to, api.NewRequest(&api.MetadataRequest{Linearizable: true, OnlyNamed: true}), func(response *api.Response) {
		m := response.GetMetadata()
		switch {
		case m != nil:
			s.search.exists = true
			s.checkMembers(to, m.GetNodes(), again, func() { join(m.GetClusterId()) })
		case response.GetError().GetCode() == api.Code_NOT_READY:
			// Only the refusal of a join tells a node that recovers from one that has no cluster either. A
			// request without a token is always refused.
			s.Call(to, api.NewRequest(&api.JoinRequest{}), func(response *api.Response) { again(response.GetError()) })
		default:
			again(response.GetError())
		}
	})
}

// checkMembers fails if one of the members has this node's address, and is not this node.
func (s *start) checkMembers(to env.Endpoint, members []*api.NodeInfo, again func(*api.Error), then func()) {
	if len(members) == 0 {
		then()
		return
	}
	member := members[0]
	next := func() { s.checkMembers(to, members[1:], again, then) }
	if env.Endpoint(member.GetAddress()) != s.cfg.Address || member.GetRemoving() {
		next()
		return
	}

	// The member may be this node, if the answer to an earlier join was lost. Then it has this node's token.
	q := api.NewRequest(&api.UpdateNodeRequest{NodeId: member.GetId(), Token: s.token, Address: member.GetAddress(), Rack: s.cfg.Rack})
	s.Call(to, q, func(response *api.Response) {
		e := response.GetError()
		isMember := func(a *api.NodeAddress) bool { return a.GetNodeId() == member.GetId() }
		switch {
		case e.GetCode() == api.Code_UNKNOWN_NODE:
			s.Fail(fmt.Errorf("%w: node %d is at %s. Is its volume mounted? Mount it, and start again. "+
				"If its data is lost, start with --empty-folder replace", ErrAddressTaken, member.GetId(), s.cfg.Address))
		case e != nil:
			again(e)
		case !slices.ContainsFunc(response.GetUpdateNode().GetAddresses(), isMember):
			again(api.Errorf(api.Code_META_UNAVAILABLE, "%s has restarted, and cannot check a token yet", to))
		default:
			next()
		}
	})
}
