package broker

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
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

// errAside is the error of a node that refuses all requests, because it has founded a second
// cluster by mistake (see noteForeignCluster).
var errAside = errors.New("the node founded a cluster at an address that another cluster knows, " +
	"and stands aside; its log says what to do")

// foreignClusters handles nodes and clients of other clusters.
type foreignClusters struct {
	*self
	calls     *calls
	directory *directory
	local     *localGroups
	meta      *metaGroup
	disk      *diskReporter
	// aside is normally "". If this node has founded a second cluster by mistake, aside is the id
	// of the first cluster, and the node refuses all requests (see noteForeignCluster).
	aside string
	// reported lists other clusters that expect a node at this address. The log has a warning about
	// each of them.
	reported []string
	// asking counts the nodes listed in --join whose cluster is still being asked for. Each has a call
	// or a timer.
	asking int
	// knowledge counts only while the node has no identity.
	knowledge bootstrap.Knowledge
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

	switch {
	case x.failed != nil:
		return api.Errorf(api.Code_SHUTTING_DOWN, "node %d failed and is stopping; ask another", x.identity.Node)
	case mine != "" && theirs != "" && mine != theirs:
		return api.Errorf(api.Code_WRONG_CLUSTER, "node %d at %s is of cluster %s, and not of %s",
			x.identity.Node, x.cfg.Address, mine, theirs)
	case x.aside != "":
		return api.Errorf(api.Code_NOT_READY,
			"the node at %s founded cluster %s, which is empty, at an address where cluster %s has a node; "+
				"ask another, and see the node's log",
			x.cfg.Address, mine, x.aside)
	case x.serving && x.meta.hasState(), needsNoMeta && mine != "":
		return nil
	case joins && mine != "": // NOT_READY would let the joiner think that no cluster exists yet
		return api.Errorf(api.Code_META_UNAVAILABLE,
			"the node is of cluster %s, and is still recovering; retry after a pause", mine)
	case joins && x.knowledge == bootstrap.SomeCluster:
		return api.Errorf(api.Code_META_UNAVAILABLE,
			"the node is still joining, and has heard of a cluster; retry after a pause, or restart that node if the cluster is gone for good")
	case joins && x.knowledge == bootstrap.NothingYet: // to the joiner, this is as good as no answer
		return api.Errorf(api.Code_TIMED_OUT, "the node has not read its data folder yet; retry after a pause")
	}

	e := api.Errorf(api.Code_NOT_READY, "the node is still recovering or joining; retry after a pause")
	if x.disk.slow {
		e.Message = fmt.Sprintf("the node is still recovering or joining, and its disk is slow: %s; retry after a pause", x.disk.trouble())
	}
	if joins && x.cfg.Init {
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
// This node may be the one in the wrong cluster. It then refuses all requests, or stops with
// ErrWrongCluster.
func (x *foreignClusters) noteCluster(to env.Endpoint, theirs *api.MetadataResponse, tries int) bool {
	if !x.serving || !x.meta.hasState() {
		return false
	}

	alone := len(x.meta.state.Nodes()) == 1
	// first is the address of the other cluster's only node, if that cluster is empty. Otherwise first is
	// "", which is lower than any address, so the other cluster wins against an unused one.
	var first env.Endpoint
	if len(theirs.GetNodes()) == 1 && len(theirs.GetTopics()) == 0 {
		first = env.Endpoint(theirs.GetNodes()[0].GetAddress())
	}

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
	case x.cfg.Init && x.isUnused() && first < x.cfg.Address:
		x.stepAside(to, theirs.GetClusterId())
	case x.cfg.Init && x.isUnused(): // both clusters are empty; the lower address (ours) wins
	case alone || tries == 1:
		x.Fail(fmt.Errorf("%w: it is of cluster %s, and %s of %s; "+
			"start on another folder, or without --join if this folder's cluster was not replaced by a recovery",
			ErrWrongCluster, x.identity.Cluster, to, theirs.GetClusterId()))
	default:
		return false
	}
	return true
}

// isUnused reports whether the node has founded a cluster that is still empty: without other nodes,
// and without records.
func (x *foreignClusters) isUnused() bool {
	// Empty topics do not count, because they may be accidental: a node that has lost its disk may found a new
	// cluster, and its old clients then create their topics there.
	records := func(g *group) bool { return g.hasRecords() && g.partition().state.End() > 0 }
	foundedAlone := x.identity.Founded != "" && x.meta.hasState() && len(x.meta.state.Nodes()) == 1
	return foundedAlone && !slices.ContainsFunc(x.local.order, records)
}

// noteForeignCluster handles a message from another cluster, which expects one of its own nodes at this
// address. Probably this node was in that cluster, and lost its disk. When it was started again
// with its old command line, it founded a second cluster. Clients of the first cluster must not use
// the second.
func (x *foreignClusters) noteForeignCluster(from env.Endpoint, cluster string) {
	switch {
	case x.aside != "" || slices.Contains(x.reported, cluster):
	case !x.serving || !x.meta.hasState(): // too early to decide; the sender will try again
	case x.isUnused():
		x.stepAside(from, cluster)
	case len(x.reported) < maxForeignClusters:
		x.reported = append(x.reported, cluster)
		x.trace(trace.Event{Level: trace.Warn, Name: "another cluster expects a node at this address",
			Detail: fmt.Sprintf(
				"this node is of cluster %s, and %s of %s; remove the node that was here from there",
				x.identity.Cluster, from, cluster)})
	}
}

// maxForeignClusters limits the number of other clusters that the node warns about.
const maxForeignClusters = 16

// stepAside makes a node that founded a second cluster by mistake refuse all requests from now on.
// Clients then try their next address.
func (x *foreignClusters) stepAside(from env.Endpoint, cluster string) {
	x.aside = cluster
	x.trace(trace.Event{Level: trace.Warn, Name: "the node has founded a second cluster and stands aside",
		Detail: fmt.Sprintf(
			"%s is of cluster %s, which has a node at %s, "+
				"and this node has just founded cluster %s there, which is empty. "+
				"Is its disk mounted? If the disk is lost, stop the node, move this empty cluster's data folder aside, "+
				"and start it with --join %s instead of --init. "+
				"If a new cluster is meant, remove the old node from cluster %s, and start this one again",
			from, cluster, x.cfg.Address, x.identity.Cluster, from, cluster)})
}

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
