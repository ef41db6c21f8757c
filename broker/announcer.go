package broker

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/trace"
)

// announcer tells the other nodes this node's address, and learns theirs. Meta records addresses
// too, but only while it has a quorum. If all nodes restart at new addresses, they have to find
// each other before there is a quorum.
type announcer struct {
	*self
	accepts   func(env.Endpoint) bool // see World.Accepts
	calls     *calls
	directory *directory
	files     *files.Files
	meta      *metaGroup
	outbox    *outbox
	roster    *roster
	strangers *strangers
	// stored is what the address file said when the node started.
	stored     location
	fileExists bool
	// claiming: a claim is under way. whenProven, if not nil, is called when it succeeds.
	claiming   bool
	whenProven func()
	// checkAt is the earliest tick at which announcer.ask may send its next request.
	checkAt uint64
}

// announcePause is how long the node waits before it announces its address again.
const announcePause = env.Second

// checkEvery is the minimum number of ticks between two requests sent by announcer.ask.
const checkEvery = 10

// watch checks regularly whether the cluster knows the node's address and rack, and announces them if not.
// A node that is out of touch does so too, and learns from the answers if it was removed.
// watch also asks at each disputed address, because a node there answers with its latest revision.
func (a *announcer) watch() {
	a.clock.callAfter(announcePause, a.watch)
	if a.meta.group.restoring && a.failed == nil { // the repair needs peers that know the address
		a.proveAddress()
	}
	if a.failed != nil || !a.proven {
		return
	}
	for _, at := range a.directory.disputedAddresses() {
		a.announceTo(at)
	}
	switch me := a.meta.state.Node(a.identity.Node); {
	case me != nil && env.Endpoint(me.Address) != a.cfg.Address && me.Revision >= a.directory.revision:
		a.noteOwnAddress(location{at: env.Endpoint(me.Address), revision: me.Revision})
	case me == nil || !a.isRecorded(me, a.request().GetUpdateNode()) || !a.roster.isInTouch():
		a.announce()
	}
}

// announceNewRack does not wait for watch, because a script may rebalance as soon as the node is back.
func (a *announcer) announceNewRack() {
	if me := a.meta.state.Node(a.identity.Node); me != nil && me.Rack != a.cfg.Rack {
		a.announce()
	}
}

// announce sends this node's address to every node that it knows. It also sends each node of the
// cluster an empty PeerBatch, which names the cluster and the receiver. A receiver that has lost
// its disk and founded a second cluster by mistake learns from this batch that its old cluster
// still exists (see noteStranger).
func (a *announcer) announce() {
	a.proposeAddress(a.request())
	a.outbox.greetAll()
	for _, to := range a.targets() {
		a.announceTo(to)
	}
}

// announceTo sends this node's address to another node. The other node answers with all addresses
// that it knows. So two nodes can find each other through a third one.
func (a *announcer) announceTo(to env.Endpoint) {
	if !a.proven {
		return
	}
	a.calls.send(to, a.request(), func(response *api.Response) {
		if response.GetError().GetCode() == api.Code_UNKNOWN_NODE {
			a.strangers.checkMembership(to)
		}
		for _, known := range response.GetUpdateNode().GetAddresses() {
			a.noteAddress(api.NodeID(known.GetNodeId()), env.Endpoint(known.GetAddress()), known.GetRevision())
		}
	})
}

func (a *announcer) request() *api.Request {
	return api.NewRequest(&api.UpdateNodeRequest{
		NodeId: uint64(a.identity.Node), Token: a.identity.Token, Address: string(a.cfg.Address), Revision: a.directory.revision,
		Rack: a.cfg.Rack,
	})
}

// checkSender notices when another node has moved: its message comes from an unknown address. The
// message does not prove who sent it. So this node announces itself at the new address, and the
// answer says which node is there.
func (a *announcer) checkSender(id api.NodeID, from env.Endpoint) {
	if at, ok := a.directory.addressOf(id); !ok || at != from {
		a.ask(from)
	}
}

// introduce is called when a peer announces an address, but the local metadata is missing or too
// old to verify the peer's token. If the address is new, this node sends a request there to learn
// which node answers.
func (a *announcer) introduce(to env.Endpoint) {
	if !slices.Contains(a.targets(), to) {
		a.ask(to)
	}
}

// ask finds out which node is at an address. It does nothing if its last request, to any address,
// was less than checkEvery ticks ago.
func (a *announcer) ask(at env.Endpoint) {
	if a.clock.ticks >= a.checkAt {
		a.checkAt = a.clock.ticks + checkEvery
		a.announceTo(at)
	}
}

// targets are the addresses at which other nodes may be: the addresses in Config.Join, and all that
// this node has learned.
func (a *announcer) targets() []env.Endpoint {
	list := slices.Clone(a.cfg.Join)
	for _, node := range a.meta.state.Nodes() {
		if at, ok := a.directory.addressOf(node.ID); ok {
			list = append(list, at)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(a.directory.newer)) {
		if a.directory.joinedLater(id) {
			list = append(list, a.directory.newer[id].at)
		}
	}
	slices.Sort(list)
	return slices.DeleteFunc(slices.Compact(list), func(at env.Endpoint) bool { return at == a.cfg.Address })
}

// noteAddress handles a node's address that another node has reported. The report may be about this
// node itself.
func (a *announcer) noteAddress(id api.NodeID, at env.Endpoint, revision uint64) {
	node := a.meta.state.Node(id)
	switch {
	case id != a.identity.Node && a.directory.joinedLater(id):
		if revision >= a.directory.newer[id].revision {
			a.directory.newer[id] = location{at: at, revision: revision}
		}
	case node == nil:
	case id == a.identity.Node:
		a.noteOwnAddress(location{at: at, revision: revision})
	case revision > a.directory.locationOf(node).revision:
		if a.directory.locationOf(node).at != at {
			a.trace(trace.Event{Level: trace.Info, Name: "node has another address", Detail: string(at)})
		}
		a.directory.newer[id] = location{at: at, revision: revision}
	case revision == a.directory.locationOf(node).revision:
		// Two different addresses can have the same revision (version number), because the meta
		// group stores no revisions at cluster level 0. If the reported address differs from the
		// known one, send a request there to learn which node answers.
		a.checkSender(id, at)
	}
}

// proposeAddress proposes a node's announced address to meta. It does so only if this node leads
// the meta group and knows no newer address.
func (a *announcer) proposeAddress(q *api.Request) {
	r := q.GetUpdateNode()
	node := a.meta.state.Node(api.NodeID(r.GetNodeId()))
	if !a.serving || !a.meta.group.replica.Leads() || node == nil || a.directory.locationOf(node).revision > r.GetRevision() {
		return
	}
	if !a.isRecorded(node, r) {
		a.meta.propose(q, nil)
	}
}

// isRecorded reports whether the metadata already has what a node announces, as far as the cluster
// level lets it store that: the address, at least its revision (version number), and the rack.
func (a *announcer) isRecorded(node *meta.Node, r *api.UpdateNodeRequest) bool {
	level := a.meta.state.Level()
	return node.Address == r.GetAddress() && (node.Revision >= r.GetRevision() || level == 0) &&
		(node.Rack == r.GetRack() || level < api.OperationsLevel)
}
