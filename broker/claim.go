package broker

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
)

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
	// behind names a group of which this folder lacks acknowledged entries; "" for none.
	behind string
}

// proveAddress makes a claim if the node has started at a new address. Call it when the meta group's
// log is open, because that names the peers, or when that log waits for a repair.
func (a *announcer) proveAddress() {
	if a.proven || a.claiming {
		return
	}
	previous := a.stored
	if me := a.meta.state.Node(a.identity.Node); me != nil && (previous.at == "" || me.Revision > previous.revision) {
		previous = location{at: env.Endpoint(me.Address), revision: me.Revision}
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
	a.proven, a.claiming = true, false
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
		a.failAsCopy("another process has taken over as node %d at %s, on a copy of this folder", a.identity.Node, told.at)
	default:
		// An equal revision proves no copy: level 0 has no revisions, and a late request to join
		// changes the recorded address without one.
		a.beginClaim(told)
	}
}

func (a *announcer) failAsCopy(format string, args ...any) {
	a.Fail(fmt.Errorf("%w: %s; move this folder aside, and to add a node, start it with --join on an empty folder", ErrCopy, fmt.Sprintf(format, args...)))
}

// isDisplaced reports whether a node's message comes from another address than its latest. At
// cluster level 0 there are no revisions, so no address is known to be the latest.
func (a *announcer) isDisplaced(id api.NodeID, from env.Endpoint) bool {
	node := a.meta.state.Node(id)
	return node != nil && a.meta.hasState() && a.meta.state.Level() > 0 && a.directory.locationOf(node).at != from
}

func (a *announcer) beginClaim(previous location) {
	a.proven, a.claiming = false, true
	now := a.clock.source.Now()
	c := &claim{announcer: a, previous: previous, since: now, warnAt: now + claimPatience/2}
	c.beginRound()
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
		c.calls.send(to, api.NewRequest(&api.DescribeNodeRequest{EvenIfRecovering: true}), func(response *api.Response) {
			c.noteResponse(to, response)
			if c.round.waiting--; c.round.waiting == 0 && c.failed == nil {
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
		if there := env.Endpoint(heard.GetAddress()); heard.GetNodeId() == me && there != c.cfg.Address {
			c.rival, c.round.doubt = there, fmt.Sprintf("node %d still hears node %d at %s", node.GetNodeId(), me, there)
		}
	}
	for _, g := range node.GetGroups() {
		if c.isBehind(g) {
			c.round.behind = c.directory.groupName(api.GroupID(g.GetGroup()))
		}
	}
}

// isBehind reports whether a group's leader counts on entries here that the journal does not have.
// A leader of an earlier term does not count, because a later one may have replaced its entries.
func (c *claim) isBehind(g *api.GroupStatus) bool {
	image := c.journal.Image(api.GroupID(g.GetGroup()))
	return image != nil && api.Term(g.GetTerm()) >= image.Hard.Term && slices.ContainsFunc(g.GetProgress(), func(p *api.PeerProgress) bool {
		return api.ReplicaID(p.GetReplica()) == image.Replica && api.Index(min(p.GetMatch(), g.GetCommit())) > image.Last()
	})
}

// endRound takes the new address, ends the node, or schedules another round.
func (c *claim) endRound() {
	if c.round.behind != "" {
		c.failAsCopy("node %d has acknowledged entries of %s that this folder lacks, as an older copy does", c.identity.Node, c.round.behind)
		return
	}
	doubt := c.round.doubt
	if !c.round.answered && c.round.mute != "" {
		doubt = fmt.Sprintf("no answer of %s arrives: does the advertised address %s lead to this node?", c.round.mute, c.cfg.Address)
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
		c.trace(trace.Event{Level: trace.Warn, Name: "the node waits to take its new address", Detail: fmt.Sprintf(
			"node %d was at %s, and this may be a copy of its folder; %s", c.identity.Node, c.previous.at, doubt)})
	}
	c.clock.callAfter(claimPause, c.beginRound)
}
