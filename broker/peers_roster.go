package broker

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
)

// This file holds the roster: which nodes are down, whether this node is cut off, and the nodes' extra addresses.

// roster knows what clients are told about the nodes, beyond the metadata: which nodes are down, and
// the addresses of their extra listeners. Both travel in the header of every PeerBatch and are never
// stored, because they matter only while their sender runs.
type roster struct {
	*self
	directory *directory
	meta      *metaGroup
	outbox    *outbox
	// down lists the nodes that the leader of the meta group has not heard lately. Only that node
	// can tell, because it is the only one to which all nodes send messages.
	down []uint64
	// downSince has the time at which each node got on that list.
	downSince map[api.NodeID]env.Time
	// outOfTouch counts the ticks since this node and that leader last heard each other.
	outOfTouch uint64
	// inTouch counts the ticks at which they did, since the node last had a lease.
	inTouch uint64
	// extra has the Config.ExtraAddresses of the other nodes.
	extra map[api.NodeID][]string
	// unconfirmed says of each other node whether it called itself unconfirmed in its latest batch.
	unconfirmed map[api.NodeID]bool
	// inSyncAt has the tick at which this node, as the leader of the meta group, last heard each node in sync.
	inSyncAt map[api.NodeID]uint64
}

// greetEvery is the interval, in ticks, at which a node with extra listeners sends every node a batch.
const greetEvery = 10

// watch is called at every tick.
func (r *roster) watch() {
	if r.meta.group.leads {
		r.findDown()
		r.noteInSync()
	}
	r.watchContact()
	r.timeOutages()
	if len(r.cfg.ExtraAddresses) > 0 && r.clock.ticks%greetEvery == 0 {
		r.outbox.greetAll()
	}
}

// findDown lists the nodes that are down.
func (r *roster) findDown() {
	var down []uint64
	silent := r.directory.silentNodes()
	for _, node := range r.meta.state.Nodes() {
		// A new leader knows no silent nodes at first, so it keeps those of its predecessor until it hears
		// them.
		if r.isDown(node.ID) || slices.Contains(silent, node.ID) {
			down = append(down, uint64(node.ID))
		}
	}
	r.down = down
}

// justDownTime and the silence before it add up to Kafka's default broker.session.timeout.ms.
const justDownTime = 7500 * env.Millisecond

// timeOutages brings downSince into line with down.
func (r *roster) timeOutages() {
	before := r.downSince
	r.downSince = nil
	for _, node := range r.down {
		if r.downSince == nil {
			r.downSince = make(map[api.NodeID]env.Time)
		}
		r.downSince[api.NodeID(node)] = cmp.Or(before[api.NodeID(node)], r.clock.source.Now())
	}
}

// isJustDown reports whether a node has been down for less than justDownTime.
func (r *roster) isJustDown(id api.NodeID) bool {
	if !r.isDown(id) {
		return false
	}
	since, timed := r.downSince[id]
	return !timed || r.clock.source.Now()-since < justDownTime
}

// isDown reports whether neither the leader of the meta group nor this node has heard a node lately.
func (r *roster) isDown(id api.NodeID) bool {
	if id == r.identity.Node || !slices.Contains(r.down, uint64(id)) {
		return false
	}
	last, seen := r.directory.sightings[id]
	return !seen || r.clock.ticks-last.tick >= r.cfg.stretch(silentTicks)
}

// downNodes lists the members that are down.
func (r *roster) downNodes() (down []api.NodeID) {
	for _, node := range r.meta.state.Nodes() {
		if r.isDown(node.ID) {
			down = append(down, node.ID)
		}
	}
	return down
}

// tell fills in the roster's part of a batch for another node.
func (r *roster) tell(out *api.PeerBatch) {
	out.ExtraAddresses = r.cfg.ExtraAddresses
	out.Unconfirmed = r.isUnconfirmed(r.identity.Node)
	out.Down = nil
	if r.meta.group.leads {
		out.Down = r.down
		if r.meta.state.Node(api.NodeID(out.To)) == nil {
			// A removed node still gets the beats of its session, but hears of no new leaders.
			out.Down = []uint64{out.To}
		}
	}
}

// heard takes the roster's part of a batch from another node.
func (r *roster) heard(from api.NodeID, in *api.PeerBatch) {
	r.extra[from] = in.GetExtraAddresses()
	r.unconfirmed[from] = in.GetUnconfirmed()
	if slices.Equal(r.down, in.GetDown()) {
		return
	}
	// Only the list of the meta group's leader counts, because no other node hears from all nodes.
	if leader, ok := r.directory.leaderOf(api.MetaGroup); ok && leader == from {
		r.down = in.GetDown()
	}
}

// describe returns a node's entry in the metadata, with the address of its first listener.
func (r *roster) describe(node *meta.Node) *api.NodeInfo {
	return &api.NodeInfo{
		Id:         uint64(node.ID),
		Address:    string(r.directory.locationOf(node).at),
		Rack:       node.Rack,
		MetaVoter:  node.Voter,
		Removing:   node.Removing,
		Draining:   node.Draining,
		ReplacedBy: uint64(node.ReplacedBy),
		Demoted:    r.meta.state.Demotions().Has(node.ID),
		Down:       r.isDown(node.ID),
		JustDown:   r.isJustDown(node.ID),
	}
}

// forListener returns a response in which the nodes have their addresses for the given listener.
func (r *roster) forListener(listener uint32, response *api.Response) *api.Response {
	if listener == 0 || !hasAddresses(response) {
		return response
	}

	// The original must stay unchanged, because several callers may share it.
	response = proto.CloneOf(response)
	if e := response.GetError(); e != nil {
		e.LeaderAddress = r.extraAddress(api.NodeID(e.LeaderId), listener)
	}
	for _, refusal := range response.GetFetch().GetAcquisition().GetRefusals() {
		refusal.Error.LeaderAddress = r.extraAddress(api.NodeID(refusal.Error.LeaderId), listener)
	}
	for _, node := range response.GetMetadata().GetNodes() {
		if at := r.extraAddress(api.NodeID(node.Id), listener); at != "" {
			node.Address = at
			continue
		}
		node.Down = true
		node.JustDown = false
		if r.cfg.SeparateListeners {
			// The first listener may refuse this client for good, or take it for another principal.
			node.Address = ""
		}
	}
	return response
}

// extraAddress returns a node's address for a listener above 0, or "" if none is known.
func (r *roster) extraAddress(id api.NodeID, listener uint32) string {
	list := r.extra[id]
	if id == r.identity.Node {
		list = r.cfg.ExtraAddresses
	}
	if listener > uint32(len(list)) {
		return ""
	}
	return list[listener-1]
}

// cutOffTicks is how long a node must be out of touch with the leader of the meta group before it
// counts as cut off. It is the longest election timeout, so that an ordinary failover is over sooner.
const cutOffTicks = 20

// isInTouch reports whether the node hears the leader of the meta group, and that leader does not list it
// as down. So a link that works only one way does not count, nor does the session of a removed node.
func (r *roster) isInTouch() bool {
	return r.directory.reachesMetaLeader() && !slices.Contains(r.down, uint64(r.identity.Node))
}

// watchContact is called at every tick.
func (r *roster) watchContact() {
	r.outOfTouch++
	if r.isInTouch() {
		r.outOfTouch = 0
		r.inTouch++
	}
	if r.meta.lease.holds() {
		r.inTouch = 0
	}
}

// patience is the number of ticks that a failover of the meta group takes at most.
func (r *roster) patience() uint64 {
	return r.cfg.stretch(cutOffTicks) + r.meta.group.electionSyncTicks()
}

// isCutOff reports whether the node has been out of touch with the leader of the meta group for longer than a
// failover of that group takes.
func (r *roster) isCutOff() bool { return r.outOfTouch >= r.patience() }

// isUnconfirmed reports whether a node has no lease, because it is cut off, or far behind the leader of the meta
// group. The moment that any start needs to get a lease does not count. Neither does the same moment after a late
// election in the meta group.
func (r *roster) isUnconfirmed(id api.NodeID) bool {
	if id != r.identity.Node {
		return r.unconfirmed[id]
	}
	return (r.isCutOff() || r.inTouch >= r.patience()) && !r.meta.lease.holds()
}

// markDoubts notes in a node's metadata that the node is cut off, and which leaders it has lost sight of.
func (r *roster) markDoubts(m *api.MetadataResponse) {
	m.CutOff = r.isCutOff()
	if !m.CutOff {
		return
	}

	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			p.LeaderInDoubt = !r.stillLeads(api.NodeID(p.Leader), api.GroupID(p.Group))
		}
	}
}

// stillLeads reports whether there is recent evidence for the leader that the directory names.
func (r *roster) stillLeads(leader api.NodeID, id api.GroupID) bool {
	if leader == r.identity.Node {
		return true
	}
	last, seen := r.directory.sightings[leader]
	heardLately := seen && r.clock.ticks-last.tick < r.cfg.stretch(silentTicks)
	return heardLately && r.directory.isAnnounced(id)
}

// noteInSync updates inSyncAt. This node must lead the meta group.
func (r *roster) noteInSync() {
	behind := r.meta.group.replica.Behind()
	for _, node := range r.meta.state.Nodes() {
		if !slices.Contains(behind, uint64(node.ID)) {
			r.inSyncAt[node.ID] = r.directory.sightings[node.ID].tick
		}
	}
}

// hasAddresses reports whether a response may name the address of a node.
func hasAddresses(response *api.Response) bool {
	return response.GetMetadata() != nil ||
		response.GetError().GetLeaderAddress() != "" ||
		response.GetFetch().GetAcquisition().GetRefusals() != nil
}
