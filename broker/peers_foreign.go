package broker

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file holds what keeps clusters apart: how a node treats the requests of another cluster, and how it finds
// out that it has founded a second cluster by mistake, or was removed from its own.

// ErrRemoved: the cluster has removed the node. To join as a new node, move its data folder aside,
// and start it with --join.
var ErrRemoved = errors.New("the node was removed from its cluster")

// maxClusterChecks limits how many times this node asks an address in --join which cluster it
// belongs to.
const maxClusterChecks = 60

// ErrSecondCluster: Config.Init has made the node found a cluster at an address at which another cluster has a
// member. Mount that member's volume, or start without Init if the new cluster is meant.
var ErrSecondCluster = errors.New("--init has created a second cluster")

// ErrLeftBehind: the node's cluster was recovered without it. Keep the folder if it has records that the recovery
// has lost, and start the node on an empty one.
var ErrLeftBehind = errors.New("the cluster was recovered without this node")

// foreignClusters handles nodes and clients of other clusters.
type foreignClusters struct {
	*self
	network   env.Network
	calls     *calls
	directory *directory
	meta      *metaGroup
	disk      *diskReporter
	// reported lists other clusters that expect a node at this address. The log has a warning about
	// each of them.
	reported []string
	// asking counts the nodes listed in --join whose cluster is still being asked for. Each has a call
	// or a timer.
	asking int
	// knowledge and expectedBy count only while the node has no identity; see bootstrap.Host.
	knowledge  bootstrap.Knowledge
	expectedBy env.Endpoint
}

// MembersAfter returns the recorded addresses of the cluster's members, and the last entry of meta that the node has
// applied. The map is nil unless that entry is later than seen.
func (n *Node) MembersAfter(seen api.Index) (members map[api.NodeID]env.Endpoint, at api.Index) {
	if !n.serving || !n.meta.hasState() || n.meta.group.replica.Applied() <= seen {
		return nil, seen
	}
	members = make(map[api.NodeID]env.Endpoint)
	for _, node := range n.meta.state.Nodes() {
		members[node.ID] = env.Endpoint(node.Address)
	}
	return members, n.meta.group.replica.Applied()
}

// checkRequest returns an error if the node cannot handle a request in its present state.
func (x *foreignClusters) checkRequest(q *api.Request) *api.Error {
	_, joins := q.GetBody().(*api.Request_Join)
	_, tells := q.GetBody().(*api.Request_UpdateNode)
	mine := x.identity.Cluster
	theirs := q.GetClusterId()
	// A node without metadata still takes announcements of addresses. After all nodes have moved, it may be
	// the only one through which the others can meet.
	needsNoMeta := tells || q.GetDescribeNode().GetEvenIfRecovering()
	asksItself := joins && env.Endpoint(q.GetJoin().GetAddress()) == x.cfg.Address

	switch {
	case mine != "" && theirs != "" && mine != theirs:
		return api.Errorf(api.Code_WRONG_CLUSTER, "node %d at %s is of cluster %s, and not of %s",
			x.identity.Node, x.cfg.Address, mine, theirs)
	case x.failed != nil:
		return api.Errorf(api.Code_SHUTTING_DOWN, "node %d failed and is stopping; ask another", x.identity.Node)
	case x.serving && x.meta.hasState(), needsNoMeta && mine != "":
		return nil
	case joins && mine != "": // NOT_READY would let the joiner think that no cluster exists yet
		return api.Errorf(api.Code_META_UNAVAILABLE,
			"the node is of cluster %s, and is still recovering; retry after a pause", mine)
	case asksItself: // the node finds out which addresses lead to it
	case joins && (x.knowledge == bootstrap.SomeCluster || x.expectedBy != ""):
		return api.Errorf(api.Code_META_UNAVAILABLE,
			"the node is still joining, and has heard of a cluster; retry after a pause, or restart that node if the cluster is gone for good")
	case joins && x.knowledge == bootstrap.NothingYet: // to the joiner, this is as good as no answer
		return api.Errorf(api.Code_TIMED_OUT, "the node has not read its data folder yet; retry after a pause")
	}

	e := api.Errorf(api.Code_NOT_READY, "the node is still recovering or joining; retry after a pause")
	if x.disk.slow {
		e.Message = fmt.Sprintf("the node is still recovering or joining, and its disk is slow: %s; retry after a pause", x.disk.trouble())
	}
	if asksItself || joins && x.cfg.Init {
		// The asking node may have --init, too. It compares this address with its own to decide
		// which of the two founds the cluster.
		e.LeaderAddress = string(x.cfg.Address)
	}
	return e
}

// askJoinTargets finds out whether the nodes listed in --join belong to this node's cluster.
func (x *foreignClusters) askJoinTargets() {
	for _, to := range x.cfg.Join {
		x.asking++
		x.askCluster(to, maxClusterChecks)
	}
}

// askCluster asks a node to which cluster it belongs. It tries again while the node is not ready.
func (x *foreignClusters) askCluster(to env.Endpoint, tries int) {
	q := api.NewRequest(&api.MetadataRequest{})
	x.calls.ask(to, q, func(response *api.Response) {
		theirs := response.GetMetadata()
		decided := theirs.GetClusterId() == x.identity.Cluster
		if !decided && theirs != nil {
			decided = x.noteCluster(to, theirs, tries)
		}
		if decided || tries == 1 {
			x.asking--
			return
		}
		x.clock.callAfter(bootstrap.JoinPause, func() { x.askCluster(to, tries-1) })
	})
}

// noteCluster handles a node that is listed in --join but belongs to another cluster. It returns
// false if that node has to be asked again.
//
// This node may be the one in the wrong cluster. It then stops with ErrWrongCluster.
func (x *foreignClusters) noteCluster(to env.Endpoint, theirs *api.MetadataResponse, tries int) bool {
	if !x.serving || !x.meta.hasState() {
		return false
	}

	alone := len(x.meta.state.Nodes()) == 1
	switch {
	case len(x.directory.sightings) > 0:
		// This node has heard peers of its own cluster, so it only warns. The listed node may have lost its
		// disk and founded a new cluster.
		x.trace(trace.Event{Level: trace.Warn, Name: "a node of another cluster is among those to join",
			Detail: fmt.Sprintf(
				"this node and others are of cluster %s, and %s is of %s",
				x.identity.Cluster, to, theirs.GetClusterId())})
	case x.identity.Recovered():
		x.trace(trace.Event{Level: trace.Warn, Name: "a node of another cluster is among those to join",
			Detail: fmt.Sprintf(
				"this node was recovered into cluster %s, and %s is of %s; "+
					"if that node is from before the recovery, stop it",
				x.identity.Cluster, to, theirs.GetClusterId())})
	case alone || tries == 1:
		x.Fail(fmt.Errorf("%w: it is of cluster %s, and %s of %s; "+
			"start on another folder, or without --join if this folder's cluster was not replaced by a recovery",
			ErrWrongCluster, x.identity.Cluster, to, theirs.GetClusterId()))
	default:
		return false
	}
	return true
}

// noteForeignCluster handles a message from another cluster, which expects one of its own nodes at this
// address. Probably this node is that member, and has come up without its volume.
func (x *foreignClusters) noteForeignCluster(from env.Endpoint, in *api.PeerBatch) {
	cluster := in.GetClusterId()
	if x.serving && x.meta.hasState() && meta.Lineage(cluster) == meta.Lineage(x.identity.Cluster) {
		x.compareRecoveries(from, in)
	}

	switch {
	case in.GetRecoveries() > 0: // an answer, whose sender expects nobody here
	case cluster == "" || slices.Contains(x.reported, cluster):
	case x.identity.Cluster == "":
		x.expectedBy = from
	case !x.serving || !x.meta.hasState(): // too early to decide; the sender will try again
	case x.cfg.Init && x.identity.Founded != "" && len(x.meta.state.Nodes()) == 1:
		// That cluster was silent at the start, and the machine remembered nothing. Its clients must not go on here.
		x.Fail(fmt.Errorf("%w: this node is alone in cluster %s, but %s is of cluster %s, which has a member at %s. "+
			"Is that member's volume mounted? If its data is lost, move this data folder aside, and start with "+
			"--join %[3]s --empty-folder replace. To keep this cluster, or to read what clients have written to it, start without --init",
			ErrSecondCluster, x.identity.Cluster, from, cluster, x.cfg.Address))
	case len(x.reported) < maxForeignClusters:
		x.reported = append(x.reported, cluster)
		x.trace(trace.Event{Level: trace.Warn, Name: "another cluster expects a node at this address",
			Detail: fmt.Sprintf(
				"this node is of cluster %s, and %s of %s; remove the node that was here from there",
				x.identity.Cluster, from, cluster)})
	}
}

// compareRecoveries handles a batch from a cluster that has a common past with this one. It keeps the nodes that a
// recovery has given up from forming their old cluster again when they return.
func (x *foreignClusters) compareRecoveries(from env.Endpoint, in *api.PeerBatch) {
	own := uint64(x.meta.group.replica.Role().Term / meta.TermJump)
	// A cluster that has kept running must not be ended by a recovered copy of one of its folders.
	isReturning := !x.meta.lease.granted || x.clock.uptime() < x.meta.lease.longest()

	switch {
	case in.GetRecoveries() == 0 && own > 0:
		answer := &api.PeerBatch{ClusterId: x.identity.Cluster, Recoveries: own}
		x.network.Send(from, &api.Message{Body: &api.Message_Peer{Peer: answer}})
	case in.GetRecoveries() > own && isReturning:
		x.Fail(fmt.Errorf("%w: node %d is of cluster %s, which goes on as cluster %s at %s. To add this machine to it, move the "+
			"data folder aside, and start with --join. If that recovery was a mistake, stop %[5]s, and start this node again",
			ErrLeftBehind, x.identity.Node, x.identity.Cluster, in.GetClusterId(), from))
	}
}

// maxForeignClusters limits the number of other clusters that the node warns about.
const maxForeignClusters = 16

// checkMembership is called when another node does not know this one. Either that node is behind,
// or this one was removed from the cluster. To find out, this node reads the list of nodes
// linearizably, and stops with ErrRemoved if it is not listed.
func (x *foreignClusters) checkMembership(to env.Endpoint) {
	q := api.NewRequest(&api.MetadataRequest{Linearizable: true})
	x.calls.send(to, q, func(response *api.Response) {
		m := response.GetMetadata()
		me := func(node *api.NodeInfo) bool { return api.NodeID(node.GetId()) == x.identity.Node }
		if m.GetClusterId() != x.identity.Cluster || slices.ContainsFunc(m.GetNodes(), me) {
			return
		}
		x.Fail(fmt.Errorf("%w: node %d is no node of cluster %s any more, says %s; "+
			"to have it join as a new one, move its data folder aside and start it with --join",
			ErrRemoved, x.identity.Node, x.identity.Cluster, to))
	})
}
