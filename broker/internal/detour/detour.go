// Package detour carries a node's messages around dead links, by way of one other node. It lies between
// the node and its network, so raft, calls and copies need not know of it.
//
// Each node probes its link to every other. A link is dead if either end hears nothing over it. Both
// ends then ask in their probes who still reaches the other end, and send through a node that does.
//
// The package knows addresses only, and keeps no message. A change of route may lose or reorder messages,
// which env.Network allows.
package detour

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/trace"
)

// Times, in ticks of the node.
const (
	// probeTicks is the time between two probes of a link. A probe with news leaves at the next tick.
	probeTicks = 5
	// deadTicks is the silence from which a link is dead. Two probes in a row may be lost.
	deadTicks = 16
	// warnTicks is how long a detour lasts before the log names it. Shorter ones are usual when a node
	// stops or starts, because its peers notice that one after the other.
	warnTicks = 30
)

// Router is the env.Network of one node. Until SetPeers, it sends every message directly.
type Router struct {
	network env.Network
	limits  *limits.Node
	trace   trace.Sink
	cluster string
	// links are in the order of SetPeers. byAddress has the same ones.
	links     []*link
	byAddress map[env.Endpoint]*link
	ticks     int
}

// link is the direct link to a peer.
type link struct {
	to env.Endpoint
	// theirs and mine are the latest probes from the peer and to it, or nil.
	theirs, mine *api.LinkProbe
	// silent, dead and detoured count the ticks for which the link has been so.
	silent, dead, detoured int
	// via is the link that carries this one's messages, or nil.
	via *link
	// warned: the log has named a detour, and the link has not worked since.
	warned bool
}

func (l *link) isSilent() bool { return l.silent >= deadTicks }
func (l *link) isDead() bool   { return l.isSilent() || l.theirs.GetDeaf() }

// works is false also for a new link, which is not dead yet.
func (l *link) works() bool { return l != nil && l.theirs != nil && !l.isDead() }

func (l *link) leadsTo(to env.Endpoint) bool {
	return l.works() && slices.Contains(l.theirs.GetOffered(), string(to))
}

// New returns a router without peers.
func New(network env.Network, l *limits.Node, sink trace.Sink) *Router {
	return &Router{network: network, limits: l, trace: sink}
}

// SetPeers names the node's cluster, and the distinct addresses of its other nodes.
func (r *Router) SetPeers(cluster string, peers []env.Endpoint) {
	r.cluster = cluster
	if slices.EqualFunc(r.links, peers, func(l *link, at env.Endpoint) bool { return l.to == at }) {
		return
	}
	known := r.byAddress
	r.links, r.byAddress = nil, make(map[env.Endpoint]*link)
	for _, at := range peers {
		l := known[at]
		if l == nil {
			l = &link{to: at}
		}
		l.via = nil // that peer may be gone
		r.links, r.byAddress[at] = append(r.links, l), l
	}
}

// Tick chooses the routes, and sends the probes that are due.
func (r *Router) Tick() {
	r.ticks++
	var wanted []string
	for _, l := range r.links {
		l.silent++
		if l.dead++; !l.isDead() {
			l.dead = 0
		}
		if l.dead >= r.limits.DetourTicks {
			wanted = append(wanted, string(l.to))
		}
	}
	for _, l := range r.links {
		l.via = r.choose(l)
		r.report(l)
		r.probe(l, wanted)
	}
}

// Link describes the direct link to a peer.
type Link struct {
	// Dead: it fails in at least one direction. Silent: nothing arrives over it.
	Dead, Silent bool
	// Via is the peer that forwards the messages, or "".
	Via env.Endpoint
}

// Link returns the zero value for an address that is no peer's.
func (r *Router) Link(to env.Endpoint) (state Link) {
	if l := r.byAddress[to]; l != nil {
		if state.Dead, state.Silent = l.isDead(), l.isSilent(); l.via != nil {
			state.Via = l.via.to
		}
	}
	return state
}

// choose returns the detour for a link, or nil. It keeps one that works, because a change reorders messages.
func (r *Router) choose(l *link) *link {
	switch {
	case !l.isDead():
		return nil
	case l.via.leadsTo(l.to):
		return l.via
	}
	for _, other := range r.links {
		if other.leadsTo(l.to) {
			return other
		}
	}
	return nil
}

func (r *Router) report(l *link) {
	if l.detoured++; l.via == nil {
		l.detoured = 0
	}
	switch {
	case !l.warned && l.detoured >= warnTicks:
		l.warned = true
		r.trace(trace.Event{Level: trace.Warn, Name: "link is dead, messages take a detour", Detail: fmt.Sprintf("to %s, through %s", l.to, l.via.to)})
	case l.warned && l.works():
		l.warned = false
		r.trace(trace.Event{Level: trace.Info, Name: "link works again", Detail: "to " + string(l.to)})
	}
}

func (r *Router) probe(l *link, wanted []string) {
	var offered []string
	for _, at := range l.theirs.GetWanted() {
		if r.byAddress[env.Endpoint(at)].works() {
			offered = append(offered, at)
		}
	}
	told := l.mine != nil && l.mine.Deaf == l.isSilent() && slices.Equal(l.mine.Wanted, wanted) && slices.Equal(l.mine.Offered, offered)
	if !told || r.ticks%probeTicks == 0 {
		l.mine = &api.LinkProbe{ClusterId: r.cluster, Deaf: l.isSilent(), Wanted: wanted, Offered: offered}
		r.network.Send(l.to, &api.Message{Body: &api.Message_Probe{Probe: l.mine}})
	}
}
