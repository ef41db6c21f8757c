package bootstrap

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// This file keeps a member that has come up without its volume from joining its cluster as a further node.

// ErrAddressTaken: the disk is empty, and a member of the cluster has the node's address or had its data folder.
// Mount the member's volume, and start the node again.
var ErrAddressTaken = errors.New("the data folder is empty, but this node is a member of the cluster")

// Former is what a machine remembers of the node that last ran on a data folder. It is kept outside that folder.
type Former struct {
	Cluster string
	Node    api.NodeID
	// Peers has the addresses of the cluster's other members.
	Peers []env.Endpoint
}

// askForCluster calls found with the metadata of the cluster at an address. It changes nothing there, and uses only
// requests that every release answers.
func (s *start) askForCluster(to env.Endpoint, again func(*api.Error), found func(*api.MetadataResponse)) {
	s.Call(to, api.NewRequest(&api.MetadataRequest{Linearizable: true, OnlyNamed: true}), func(response *api.Response) {
		switch {
		case response.GetMetadata() != nil:
			s.noteCluster(to)
			found(response.GetMetadata())
		case response.GetError().GetCode() == api.Code_NOT_READY:
			// Only the refusal of a join tells a node that recovers from one that has no cluster either.
			s.Call(to, s.probe(), func(response *api.Response) { again(response.GetError()) })
		default:
			again(response.GetError())
		}
	})
}

// probe returns a request to join that is always refused, because it has no token. If it comes back to this node,
// the refusal names this node's address.
func (s *start) probe() *api.Request {
	return api.NewRequest(&api.JoinRequest{Address: string(s.cfg.Address)})
}

// checkMembers calls then once it knows that this node stands in for none of a cluster's members, or may replace that member.
func (s *start) checkMembers(to env.Endpoint, m *api.MetadataResponse, again func(*api.Error), then func()) {
	members := slices.DeleteFunc(slices.Clone(m.GetNodes()), (*api.NodeInfo).GetRemoving)
	isFormer := func(member *api.NodeInfo) bool {
		return m.GetClusterId() == s.cfg.Former.Cluster && api.NodeID(member.GetId()) == s.cfg.Former.Node
	}
	s.findOwnAddresses(members, func() {
		members = slices.DeleteFunc(members, func(member *api.NodeInfo) bool {
			at := env.Endpoint(member.GetAddress())
			if s.cfg.Replace {
				// The cluster knows a successor by the spelling of its address.
				return at == s.cfg.Address || !s.search.own[at]
			}
			return !s.search.own[at] && !isFormer(member)
		})
		s.checkTokens(to, members, again, then)
	})
}

// findOwnAddresses notes the members' addresses that lead to this node, however they are spelled.
func (s *start) findOwnAddresses(members []*api.NodeInfo, then func()) {
	var waiting []env.Endpoint
	for _, member := range members {
		if at := env.Endpoint(member.GetAddress()); !s.search.own[at] && !slices.Contains(waiting, at) {
			waiting = append(waiting, at)
		}
	}
	if len(waiting) == 0 {
		then()
		return
	}
	stopWaiting := func(isDone func(env.Endpoint) bool) {
		had := len(waiting)
		waiting = slices.DeleteFunc(waiting, isDone)
		if had > 0 && len(waiting) == 0 {
			then()
		}
	}
	for _, at := range slices.Clone(waiting) {
		s.probeAddress(at, func() { stopWaiting(func(other env.Endpoint) bool { return other == at }) })
	}
	// This node accepts a connection at once. So a member that is down need not delay the join for a whole timeout.
	s.After(JoinPause, func() { stopWaiting(func(at env.Endpoint) bool { return !s.Accepts(at) }) })
}

// probeAddress notes whether an address leads to this node.
func (s *start) probeAddress(at env.Endpoint, done func()) {
	// A node that serves refuses an empty request, and it would take a probe for a mistake of an operator.
	s.Call(at, &api.Request{}, func(response *api.Response) {
		if response.GetError().GetCode() != api.Code_NOT_READY {
			done()
			return
		}
		s.Call(at, s.probe(), func(response *api.Response) {
			s.search.own[at] = s.isOwnRefusal(response.GetError())
			done()
		})
	})
}

// isOwnRefusal reports whether this node itself has refused a probe.
func (s *start) isOwnRefusal(e *api.Error) bool {
	return e.GetCode() == api.Code_NOT_READY && env.Endpoint(e.GetLeaderAddress()) == s.cfg.Address
}

// checkTokens fails unless each of the members is this very node. That is so if the answer to an earlier join was lost.
func (s *start) checkTokens(to env.Endpoint, members []*api.NodeInfo, again func(*api.Error), then func()) {
	if len(members) == 0 {
		then()
		return
	}
	member := members[0]
	q := api.NewRequest(&api.UpdateNodeRequest{NodeId: member.GetId(), Token: s.token, Address: member.GetAddress(), Rack: s.cfg.Rack})
	s.Call(to, q, func(response *api.Response) {
		e := response.GetError()
		isMember := func(a *api.NodeAddress) bool { return a.GetNodeId() == member.GetId() }
		switch {
		case e.GetCode() == api.Code_UNKNOWN_NODE:
			s.Fail(s.addressTaken(member))
		case e != nil:
			again(e)
		case !slices.ContainsFunc(response.GetUpdateNode().GetAddresses(), isMember):
			again(api.Errorf(api.Code_META_UNAVAILABLE, "%s has restarted, and cannot check a token yet", to))
		default:
			s.checkTokens(to, members[1:], again, then)
		}
	})
}

func (s *start) addressTaken(member *api.NodeInfo) error {
	flags := "--empty-folder replace"
	if at := env.Endpoint(member.GetAddress()); at != s.cfg.Address && s.search.own[at] {
		flags += " and --advertise " + string(at)
	}
	return fmt.Errorf("%w: node %d at %s. Is its volume mounted? Mount it, and start again. "+
		"If its data is lost, start with %s, or drain and remove node %[2]d", ErrAddressTaken, member.GetId(), member.GetAddress(), flags)
}
