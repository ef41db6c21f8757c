package broker

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file holds the announcer, through which nodes learn each other's addresses, the file that stores this
// node's address, and the claim by which a node at a new address proves that it is no copy.

// announcer tells the other nodes this node's address, and learns theirs. Meta records addresses
// too, but only while it has a quorum. If all nodes restart at new addresses, they have to find
// each other before there is a quorum.
type announcer struct {
	*self
	accepts         func(env.Endpoint) bool // see World.Accepts
	calls           *calls
	directory       *directory
	files           *files.Files
	meta            *metaGroup
	outbox          *outbox
	roster          *roster
	foreignClusters *foreignClusters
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
func (a *announcer) watch() {
	a.clock.callAfter(announcePause, a.watch)
	if a.meta.group.restoring && a.failed == nil { // the repair needs peers that know the address
		a.proveAddress()
	}
	if a.failed != nil || !a.proven {
		return
	}

	// A node at a disputed address answers with its latest revision, which ends the dispute.
	for _, at := range a.directory.disputedAddresses() {
		a.announceTo(at)
	}

	me := a.meta.state.Node(a.identity.Node)
	recordedElsewhere := me != nil && env.Endpoint(me.Address) != a.cfg.Address
	switch {
	case recordedElsewhere && me.Revision >= a.directory.revision:
		a.noteOwnAddress(location{at: env.Endpoint(me.Address), revision: me.Revision})
	case me == nil || !a.isRecorded(me, a.request().GetUpdateNode()) || !a.roster.isInTouch():
		// A node that is out of touch announces itself, too, because the answers tell it if it was removed.
		a.announce()
	}
}

// announceNewRack does not wait for watch, because a script may rebalance as soon as the node is back.
func (a *announcer) announceNewRack() {
	if me := a.meta.state.Node(a.identity.Node); me != nil && me.Rack != a.cfg.Rack {
		a.announce()
	}
}

// announce sends this node's address to every node that it knows.
func (a *announcer) announce() {
	a.proposeAddress(a.request())
	// Even an empty batch names the cluster and the receiver. A receiver that has come up without its
	// volume learns from it that its cluster still exists (see noteForeignCluster).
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
			a.foreignClusters.checkMembership(to)
		}
		for _, known := range response.GetUpdateNode().GetAddresses() {
			a.noteAddress(api.NodeID(known.GetNodeId()), env.Endpoint(known.GetAddress()), known.GetRevision())
		}
	})
}

func (a *announcer) request() *api.Request {
	return api.NewRequest(&api.UpdateNodeRequest{
		NodeId:   uint64(a.identity.Node),
		Token:    a.identity.Token,
		Address:  string(a.cfg.Address),
		Revision: a.directory.revision,
		Rack:     a.cfg.Rack,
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
	// A node that has joined since the local metadata was written may lead the meta group by now.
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
	if !a.serving || !a.meta.group.replica.Leads() || node == nil {
		return
	}
	outdated := a.directory.locationOf(node).revision > r.GetRevision()
	if !outdated && !a.isRecorded(node, r) {
		a.meta.propose(q, nil)
	}
}

// isRecorded reports whether the metadata already has what a node announces, as far as the cluster
// level lets it store that: the address, at least its revision (version number), and the rack.
func (a *announcer) isRecorded(node *meta.Node, r *api.UpdateNodeRequest) bool {
	level := a.meta.state.Level()
	hasRevision := node.Revision >= r.GetRevision() || level == 0
	hasRack := node.Rack == r.GetRack() || level < api.OperationsLevel
	return node.Address == r.GetAddress() && hasRevision && hasRack
}

// load reads the node's last address from the disk. If that is the configured address, the node may
// act there; otherwise proveAddress decides later. load calls then() when it is done.
func (a *announcer) load(then func()) {
	a.files.Load(AddressFile, 0, 2*addressSlot, func(data []byte, err error) {
		last := decodeLocation(data)
		a.stored = last
		a.fileExists = err == nil
		settle := func() {
			a.settle()
			then()
		}

		switch {
		case err != nil && !errors.Is(err, env.ErrNotExist):
			a.Fail(fmt.Errorf("read %s: %w", AddressFile, err))
		case last.at == "" && a.identity.Founded == "" && a.journal.Image(api.MetaGroup) == nil:
			// The node has just joined, and may have moved since it sent the join request. Without
			// metadata it cannot tell. So it stores its current address with revision 1, which
			// overrides the address in the join request (revision 0).
			a.store(1, settle)
		case last.at != a.cfg.Address:
			then()
		default: // rewrite the address: the node may have crashed before syncing it
			a.store(last.revision, settle)
		}
	})
}

// store writes the node's address and revision to the disk, and then calls the given function.
func (a *announcer) store(revision uint64, then func()) {
	if !a.fileExists {
		a.files.Create(AddressFile, 2*addressSlot)
		a.fileExists = true
	}
	slot := location{at: a.cfg.Address, revision: revision}.encode()
	a.files.WriteAt(AddressFile, int64(revision%2)*addressSlot, slot)

	// The node announces a new address only after the sync. Otherwise it could crash, forget the address,
	// and later announce another one with the same revision.
	bootstrap.Sync(a.files, AddressFile, a.Fail, func() {
		a.directory.revision = revision
		then()
	})
}

// A copy of a data folder has the node's token, so it looks like the node after a move. If both
// ran, the node would vote twice. Three rules keep one of them out:
//
//  1. A node that starts at a new address first makes a claim: it asks at its previous address, and
//     asks its peers. It sends no raft message meanwhile. It ends if the node still runs elsewhere.
//  2. A node drops the batches that come from any but the latest address of their sender. So it
//     listens to only one of the two at a time.
//  3. A node ends when it learns that it has a later address. Only a copy can have announced that.

// ErrCopy: another copy of the data folder is in use, or is newer. Move this folder aside. To add a
// node, start it with --join on an empty folder.
var ErrCopy = errors.New("the data folder is a copy, or has been copied")

// proveAddress makes a claim if the node has started at a new address. Call it when the meta group's
// log is open, because that names the peers, or when that log waits for a repair.
func (a *announcer) proveAddress() {
	if a.proven || a.claiming {
		return
	}

	previous := a.stored
	if me := a.meta.state.Node(a.identity.Node); me != nil {
		if previous.at == "" || me.Revision > previous.revision {
			previous = location{at: env.Endpoint(me.Address), revision: me.Revision}
		}
	}
	if previous.at == "" {
		previous.at = env.Endpoint(a.identity.Founded)
	}

	if previous.at == "" || previous.at == a.cfg.Address {
		a.directory.revision = previous.revision
		a.settle()
		return
	}
	a.beginClaim(previous)
}

// settle lets the node act at its address.
func (a *announcer) settle() {
	a.proven = true
	a.claiming = false
	if then := a.whenProven; then != nil {
		a.whenProven = nil
		then()
	}
}

// noteOwnAddress handles a report that this node is at another address.
func (a *announcer) noteOwnAddress(told location) {
	switch {
	case !a.proven || told.at == a.cfg.Address || told.revision < a.directory.revision:
	case told.revision > a.directory.revision:
		// Only a copy of this folder can have announced a later address.
		a.failAsCopy("another process has taken over as node %d at %s, on a copy of this folder",
			a.identity.Node, told.at)
	default:
		// An equal revision proves no copy: level 0 has no revisions, and a late request to join
		// changes the recorded address without one.
		a.beginClaim(told)
	}
}

func (a *announcer) failAsCopy(format string, args ...any) {
	a.Fail(fmt.Errorf("%w: %s; move this folder aside, and to add a node, start it with --join on an empty folder",
		ErrCopy, fmt.Sprintf(format, args...)))
}

// isDisplaced reports whether a node's message comes from another address than its latest.
func (a *announcer) isDisplaced(id api.NodeID, from env.Endpoint) bool {
	node := a.meta.state.Node(id)
	if node == nil || !a.meta.hasState() {
		return false
	}
	// At cluster level 0 there are no revisions, so no address is known to be the latest.
	return a.meta.state.Level() > 0 && a.directory.locationOf(node).at != from
}

func (a *announcer) beginClaim(previous location) {
	a.proven = false
	a.claiming = true

	now := a.clock.source.Now()
	c := &claim{announcer: a, previous: previous, since: now, warnAt: now + claimPatience/2}
	c.beginRound()
}

const (
	// claimPause is the time between two rounds of a claim.
	claimPause = 500 * env.Millisecond
	// claimPatience is how long a claim waits for a previous address that accepts connections but
	// gives no answer. The node may be paused there, or another program may have the port now.
	claimPatience = 5 * env.Second
	// claimWarnPause is the time between two warnings about a claim that does not end.
	claimWarnPause = 30 * env.Second
)

// A claim finds out whether this node may take the place of the one at its previous address. It asks
// in rounds, until a round leaves no doubt.
type claim struct {
	*announcer
	previous      location
	since, warnAt env.Time
	// rival is the latest other address at which a peer has heard this node; "" for none.
	rival env.Endpoint
	round claimRound
}

// claimRound has the results of one round of a claim.
type claimRound struct {
	waiting int
	// answered: an answer has arrived, so this node's address leads to it.
	answered bool
	// mute is a peer that has accepted a connection, and whose answer has not arrived.
	mute env.Endpoint
	// doubt says why the node may still run elsewhere; "" if nothing suggests that.
	doubt string
}

// beginRound asks every address at which this node or a peer may be.
func (c *claim) beginRound() {
	targets := append(c.targets(), c.previous.at)
	if c.rival != "" {
		targets = append(targets, c.rival)
	}
	slices.Sort(targets)
	targets = slices.Compact(targets)

	c.round = claimRound{waiting: len(targets)}
	for _, to := range targets {
		q := api.NewRequest(&api.DescribeNodeRequest{EvenIfRecovering: true, CounterOf: uint64(c.identity.Node)})
		c.calls.send(to, q, func(response *api.Response) {
			c.noteResponse(to, response)
			c.round.waiting--
			// An old copy must not take the address, because the original would then end as well.
			node := response.GetDescribeNode()
			current := c.failed == nil && c.outbox.witness.agrees(api.NodeID(node.GetNodeId()), node)
			if c.round.waiting == 0 && current {
				c.endRound()
			}
		})
	}
}

func (c *claim) noteResponse(from env.Endpoint, response *api.Response) {
	code := response.GetError().GetCode()
	switch {
	case code != api.Code_TIMED_OUT && code != api.Code_DISCONNECTED:
		c.round.answered = true
		c.checkNode(from, response.GetDescribeNode())
	case !c.accepts(from):
	case from == c.previous.at:
		// The node may be paused there, or another program may have the port now. So the claim waits, but only
		// for claimPatience.
		if c.clock.source.Now()-c.since < claimPatience {
			c.round.doubt = fmt.Sprintf("something accepts connections at %s", from)
		}
	case code == api.Code_TIMED_OUT:
		c.round.mute = from
	}
}

// checkNode looks for signs of a copy in what a node says of itself.
func (c *claim) checkNode(at env.Endpoint, node *api.DescribeNodeResponse) {
	me := uint64(c.identity.Node)
	// A node with this node's id and address is this node, reached by another name.
	if node.GetNodeId() == me && env.Endpoint(node.GetAddress()) != c.cfg.Address {
		c.failAsCopy("another process is running as node %d at %s", me, at)
	}

	for _, heard := range node.GetHeard() {
		there := env.Endpoint(heard.GetAddress())
		if heard.GetNodeId() == me && there != c.cfg.Address {
			c.rival = there
			c.round.doubt = fmt.Sprintf("node %d still hears node %d at %s", node.GetNodeId(), me, there)
		}
	}
}

// endRound takes the new address, ends the node, or schedules another round.
func (c *claim) endRound() {
	doubt := c.round.doubt
	if !c.round.answered && c.round.mute != "" {
		doubt = fmt.Sprintf("no answer of %s arrives: does the advertised address %s lead to this node?",
			c.round.mute, c.cfg.Address)
	}
	if doubt == "" {
		c.store(c.previous.revision+1, func() {
			c.settle()
			c.announce()
		})
		return
	}

	if now := c.clock.source.Now(); now >= c.warnAt {
		c.warnAt = now + claimWarnPause
		c.trace(trace.Event{Level: trace.Warn, Name: "the node waits to take its new address",
			Detail: fmt.Sprintf("node %d was at %s, and this may be a copy of its folder; %s",
				c.identity.Node, c.previous.at, doubt)})
	}
	c.clock.callAfter(claimPause, c.beginRound)
}

// The file "address" has the node's last address. A node creates the file when it joins a cluster.
// The node that founded the cluster creates it when its address first changes. The file has two
// slots of 512 bytes; each change overwrites the older slot:
//
//	bytes    magic "reprise address 1"
//	uvarint  revision: the number of address changes
//	bytes    address
//	fixed    CRC-32C of the above
const (
	AddressFile  = "address"
	addressMagic = "reprise address 1"
	addressSlot  = 512
)

// DecodeAddress returns the latest address in the contents of AddressFile, or "".
func DecodeAddress(file []byte) (at env.Endpoint, revision uint64) {
	latest := decodeLocation(file)
	return latest.at, latest.revision
}

func (l location) encode() []byte {
	b := codec.AppendBytes(nil, addressMagic)
	b = codec.AppendUvarint(b, l.revision)
	b = codec.AppendBytes(b, string(l.at))
	return codec.AppendFixed(b, bootstrap.Sum(b))
}

// decodeLocation returns the latest address in the file, or the zero value.
func decodeLocation(file []byte) (latest location) {
	for len(file) > 0 {
		slot := file[:min(addressSlot, len(file))]
		file = file[len(slot):]

		r := codec.NewReader(slot)
		magic := r.String()
		l := location{revision: r.Uvarint(), at: env.Endpoint(r.String())}
		body := len(slot) - r.Len()
		sum := r.Fixed()

		// A crash may leave a slot half written. Skipping that slot loses nothing, because the node never
		// announced the address in it.
		intact := r.Err() == nil && magic == addressMagic && sum == bootstrap.Sum(slot[:body])
		if intact && l.revision >= latest.revision {
			latest = l
		}
	}
	return latest
}
