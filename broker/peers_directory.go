package broker

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/detour"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file holds the directory: where the nodes are, when each was last heard, who leads which group, and which
// links are dead.

// directory knows the addresses of the nodes, the nodes of the replicas, and the leaders of the
// raft groups. It learns them from the metadata, and from newer messages of other nodes.
type directory struct {
	*self
	local *localGroups
	meta  *metaGroup
	// router knows which links to other nodes are dead, and the ways around them.
	router *detour.Router
	// revision counts the changes of this node's own address. It is stored in the address file.
	revision uint64
	// sightings says when and where each node was last heard.
	sightings map[api.NodeID]sighting
	// newer has the addresses that are newer than those in the metadata.
	newer map[api.NodeID]location
	// hints has the latest announced leader of each raft group. It is how this node knows the
	// leaders of groups that have no replica here.
	hints map[api.GroupID]heardHint
}

// heardHint is a leader's announcement, and the tick at which it last arrived.
type heardHint struct {
	*api.LeaderHint
	tick uint64
}

// location is a node's address, and its revision: the number of times that the address has changed.
type location struct {
	at       env.Endpoint
	revision uint64
}

// sighting says when and where a node was last heard, and the highest cluster level that the node
// supports.
type sighting struct {
	at    env.Endpoint
	tick  uint64
	level api.Level
}

// silentTicks is how long a node may be silent before it counts as down. It is longer than an
// election timeout. Nodes that are up are heard more often, because they answer the heartbeats of
// the meta group.
const silentTicks = 30

func newDirectory(me *self) *directory {
	return &directory{
		self:      me,
		sightings: make(map[api.NodeID]sighting),
		newer:     make(map[api.NodeID]location),
		hints:     make(map[api.GroupID]heardHint),
	}
}

// reachesMetaLeader reports whether the node leads the meta group, or has heard its leader lately.
func (d *directory) reachesMetaLeader() bool {
	r := d.meta.group.replica
	if r == nil || r.Role().Leader == 0 {
		return false
	}
	node, ok := d.nodeOf(api.MetaGroup, r.Role().Leader)
	heardLately := ok && d.clock.ticks-d.sightings[node].tick < d.cfg.stretch(silentTicks)
	return r.Leads() || heardLately
}

// locationOf is the latest known address of a node.
func (d *directory) locationOf(node *meta.Node) location {
	if node.ID == d.identity.Node {
		return location{at: d.cfg.Address, revision: d.revision}
	}
	told, ok := d.newer[node.ID]
	if ok && told.revision > node.Revision {
		return told
	}
	return location{at: env.Endpoint(node.Address), revision: node.Revision}
}

// noteSighting records a message from another node.
func (d *directory) noteSighting(id api.NodeID, from env.Endpoint, level api.Level) {
	d.sightings[id] = sighting{at: from, tick: d.clock.ticks, level: level}

	// A node may go back to a release of level 0, which can move without a new revision. So if such a node is
	// heard away from the address that it once announced, that address no longer counts.
	if level == 0 && d.newer[id].at != from {
		delete(d.newer, id)
	}
}

// disputedAddresses lists the addresses in the metadata that differ from what their node has
// announced. At cluster level 0 the metadata has no revisions, so either address may be the newer
// one. At higher levels the revisions decide, and the list is empty.
func (d *directory) disputedAddresses() (list []env.Endpoint) {
	if d.meta.state.Level() > 0 {
		return nil
	}
	for _, node := range d.meta.state.Nodes() {
		at := env.Endpoint(node.Address)
		isOwn := at == d.cfg.Address || node.ID == d.identity.Node
		if at != d.locationOf(node).at && !isOwn {
			list = append(list, at)
		}
	}
	return list
}

// addresses returns the latest known addresses of all nodes, including the nodes that are not in
// the local metadata yet.
func (d *directory) addresses() (list []*api.NodeAddress) {
	add := func(id api.NodeID, l location) {
		list = append(list, &api.NodeAddress{NodeId: uint64(id), Address: string(l.at), Revision: l.revision})
	}
	if d.meta.hasState() {
		for _, node := range d.meta.state.Nodes() {
			add(node.ID, d.locationOf(node))
		}
	}

	// After all nodes have moved, this node may be the only one that the others can reach. So it also passes
	// on the addresses of nodes that its metadata lacks.
	for _, id := range slices.Sorted(maps.Keys(d.newer)) {
		if !d.meta.hasState() || d.joinedLater(id) {
			add(id, d.newer[id])
		}
	}
	return list
}

// joinedLater reports whether the given node joined too recently to be in the local metadata. Such
// a node may lead the meta group by now. Then it needs the local node's address, to send the newer
// metadata there.
func (d *directory) joinedLater(id api.NodeID) bool { return id > d.meta.state.LastNode() }

// leaderTerm is the term of the leader that leaderOf returns.
func (d *directory) leaderTerm(id api.GroupID) api.Term {
	term := api.Term(d.hints[id].GetTerm())
	if g := d.local.groups[id]; g != nil && g.replica != nil && g.replica.Role().Leader != 0 {
		term = max(term, g.replica.Role().Term)
	}
	return term
}

// holders returns the addresses of the other nodes that may have a raft group's log.
func (d *directory) holders(id api.GroupID) []env.Endpoint {
	var list []env.Endpoint
	add := func(node api.NodeID) {
		if address, ok := d.addressOf(node); ok && node != d.identity.Node {
			list = append(list, address)
		}
	}

	p := d.meta.state.PartitionOf(id)
	switch {
	case id == api.MetaGroup && !d.meta.hasState():
		for _, node := range d.seenNodes() {
			list = append(list, d.sightings[node].at)
		}
	case id == api.MetaGroup:
		for _, node := range d.meta.state.Nodes() {
			add(node.ID)
		}
	case p != nil && d.meta.hasState():
		for _, r := range p.Replicas {
			add(r.Node)
		}
	}
	return list
}

// isDeleted reports whether a raft group's topic was deleted. It is false for a group that this
// node's metadata does not contain yet.
func (d *directory) isDeleted(id api.GroupID) bool {
	return id != api.MetaGroup && id <= d.meta.state.LastGroup() && d.meta.state.PartitionOf(id) == nil
}

// seenNodes lists the nodes from which this node has received a message, in ascending order.
func (d *directory) seenNodes() []api.NodeID { return slices.Sorted(maps.Keys(d.sightings)) }

// silentNodes lists the nodes from which the leader of the meta group has heard nothing for
// silentTicks.
func (d *directory) silentNodes() (nodes []api.NodeID) {
	for _, node := range d.meta.state.Nodes() {
		// A new leader lists no node before it has led for silentTicks, because only the leader hears from all
		// nodes.
		last := max(d.sightings[node.ID].tick, d.meta.group.ledSince)
		if node.ID != d.identity.Node && d.clock.ticks-last >= d.cfg.stretch(silentTicks) {
			nodes = append(nodes, node.ID)
		}
	}
	return nodes
}

// noteHint records a leader's announcement, unless one of a later term is known.
func (d *directory) noteHint(hint *api.LeaderHint) {
	id := api.GroupID(hint.GetGroup())
	if d.hints[id].GetTerm() <= hint.GetTerm() {
		d.hints[id] = heardHint{hint, d.clock.ticks}
	}
}

// isAnnounced reports whether a partition's leader still repeats its announcement. It allows for one
// that is lost, and for one that is late.
func (d *directory) isAnnounced(id api.GroupID) bool {
	hint, ok := d.hints[id]
	return ok && d.clock.ticks-hint.tick < 3*announceEvery*reconcileEvery
}

// dropHints forgets the last announced leaders of the raft groups whose topic was deleted.
func (d *directory) dropHints() {
	//detvet:allow maporder the same hints are dropped in any order
	maps.DeleteFunc(d.hints, func(id api.GroupID, _ heardHint) bool { return d.isDeleted(id) })
}

// nodeOf returns the node of a replica, from the metadata. If the metadata lacks the replica, it is
// the node from which the replica's last message came.
func (d *directory) nodeOf(id api.GroupID, r api.ReplicaID) (api.NodeID, bool) {
	if node, ok := d.meta.nodeOf(id, r); ok {
		return node, true
	}
	if g := d.local.groups[id]; g != nil {
		return g.routeTo(r)
	}
	return 0, false
}

// addressOf returns the latest known address of a node. It returns false if there is none, or if
// this node has since taken over that address from the other node.
func (d *directory) addressOf(id api.NodeID) (env.Endpoint, bool) {
	at := d.sightings[id].at
	if node := d.meta.state.Node(id); node != nil {
		at = d.locationOf(node).at
	}
	takenOver := at == d.cfg.Address && id != d.identity.Node
	return at, at != "" && !takenOver
}

// isNode reports whether an endpoint is the known address of a node. Other endpoints are clients,
// which do not matter to raft groups.
func (d *directory) isNode(peer env.Endpoint) bool {
	at := func(id api.NodeID) bool {
		address, ok := d.addressOf(id)
		return ok && address == peer
	}
	return slices.ContainsFunc(d.meta.state.Nodes(), func(node *meta.Node) bool { return at(node.ID) }) ||
		slices.ContainsFunc(d.seenNodes(), at)
}

// isAt reports whether an endpoint is the address of a replica's node.
func (d *directory) isAt(id api.GroupID, r api.ReplicaID, peer env.Endpoint) bool {
	node, ok := d.nodeOf(id, r)
	address, known := d.addressOf(node)
	return ok && known && address == peer
}

// readError explains to a client why a read of a raft group's state failed.
func (d *directory) readError(id api.GroupID, err error) *api.Error {
	switch {
	case errors.Is(err, replica.ErrReadsFull):
		return api.Errorf(api.Code_OVERLOADED, "node %d has too many reads of %s waiting; retry after a pause",
			d.identity.Node, d.groupName(id))
	case id == api.MetaGroup:
		return api.Errorf(api.Code_META_UNAVAILABLE, "node %d reaches no leader of the meta group; retry after a pause",
			d.identity.Node)
	}
	return d.notLeaderError(id)
}

// notLeaderError is NOT_LEADER with the leader's address, if it is known.
func (d *directory) notLeaderError(id api.GroupID) *api.Error {
	e := api.Errorf(api.Code_NOT_LEADER, "node %d does not lead %s", d.identity.Node, d.groupName(id))
	node, ok := d.leaderOf(id)
	if !ok || node == d.identity.Node {
		return e
	}
	if address, known := d.addressOf(node); known {
		e.LeaderId = uint64(node)
		e.LeaderAddress = string(address)
	}
	return e
}

// leaderOf returns the node that leads a raft group, as far as this node knows: from its own
// replica of the group, or from a hint of another node.
func (d *directory) leaderOf(id api.GroupID) (api.NodeID, bool) {
	hint := d.hints[id].LeaderHint
	if g := d.local.groups[id]; g != nil && g.replica != nil {
		role := g.replica.Role()
		hintIsNewer := hint != nil && api.Term(hint.GetTerm()) > role.Term
		if role.Leader != 0 && !hintIsNewer {
			return d.nodeOf(id, role.Leader)
		}
	}

	// A hint that names this node is outdated, because this node has no replica that leads.
	if hint == nil || api.NodeID(hint.GetNode()) == d.identity.Node {
		return 0, false
	}
	return api.NodeID(hint.GetNode()), true
}

// partitionName returns the name of a raft group's partition, such as orders/2; "" for the meta
// group and for unknown groups.
func (d *directory) partitionName(id api.GroupID) string {
	p := d.meta.state.PartitionOf(id)
	if p == nil {
		return ""
	}
	return fmt.Sprintf("%s/%d", p.Topic.Name, p.Number)
}

// groupName returns a raft group's name for error and log messages, such as "orders/2 (group 7)".
// It includes the group id because file paths and metrics use it.
func (d *directory) groupName(id api.GroupID) string {
	if id == api.MetaGroup {
		return "the meta group"
	}
	if name := d.partitionName(id); name != "" {
		return fmt.Sprintf("%s (group %d)", name, id)
	}
	return fmt.Sprintf("group %d", id)
}

// namingSink returns a sink that adds the partition's name to the events of its raft group.
func (d *directory) namingSink(sink trace.Sink) trace.Sink {
	return func(e trace.Event) {
		if e.Group != api.MetaGroup {
			e.Partition = d.partitionName(e.Group)
		}
		sink(e)
	}
}

// watchLinks gives the router the addresses of the other nodes, and lets it probe them. It is called at every tick.
func (d *directory) watchLinks() {
	var peers []env.Endpoint
	if d.proven && d.meta.state.Level() >= api.FlowLevel {
		for _, node := range d.addresses() {
			if at := env.Endpoint(node.Address); at != d.cfg.Address {
				peers = append(peers, at)
			}
		}
	}
	slices.Sort(peers)
	d.router.SetPeers(d.identity.Cluster, slices.Compact(peers))
	d.router.Tick()
}

// deadLinks lists this node's links that do not work, including those to nodes that are down.
func (d *directory) deadLinks() (list []*api.DeadLink) {
	nodes := d.addresses()
	idAt := make(map[env.Endpoint]uint64)
	for _, node := range nodes {
		idAt[env.Endpoint(node.Address)] = node.NodeId
	}
	for _, node := range nodes {
		if l := d.router.Link(env.Endpoint(node.Address)); l.Dead {
			list = append(list, &api.DeadLink{Node: node.NodeId, Silent: l.Silent, Via: idAt[l.Via]})
		}
	}
	return list
}

// isBehind reports whether a replica is not known to be in sync with the leader on the given node.
func (d *directory) isBehind(id api.GroupID, r meta.Replica, leader api.NodeID) bool {
	if r.Node == leader {
		return false
	}
	hint, announced := d.hints[id]
	// After its start, this node cannot tell until the leader repeats its announcement.
	unknown := !announced && leader != 0
	return unknown || slices.Contains(hint.GetBehind(), uint64(r.ID))
}

// unheardSince lists the other nodes from which no message has come after a tick.
func (d *directory) unheardSince(tick uint64) (nodes []api.NodeID) {
	for _, node := range d.meta.state.Nodes() {
		if node.ID != d.identity.Node && d.sightings[node.ID].tick <= tick {
			nodes = append(nodes, node.ID)
		}
	}
	return nodes
}
