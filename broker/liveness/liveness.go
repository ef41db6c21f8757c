// Package liveness watches the other nodes, so that idle raft groups need not watch each other.
//
// Two nodes have a session while each hears the other. Every batch carries the sender's number for
// the session. A node takes a new number when it starts, and when it gives a session up. So both
// nodes learn of the end of a session, even if only one of them has noticed the cause.
//
// The package knows no raft group and sends nothing. No promise of the broker rests on it: a wrong
// answer only makes an election come early or late.
//
// This package is not a stable API.
package liveness

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Times, in ticks of the node.
const (
	// beatTicks is the time between two beats to another node, while a group relies on the session
	// with that node. A beat is a batch, possibly empty, that shows that this node is up.
	beatTicks = 2
	// SilentTicks is how long a node may send no batch before the session with it ends.
	SilentTicks = 6
	// RelyTicks is how long this node keeps watching a session after a call of Rely: it sends beats
	// to the other node, and reports the session's end.
	RelyTicks = 200
)

// Number is the id that one of the two nodes has chosen for their session. A node whose sessions
// are off sends 0.
type Number uint64

// Sessions are the sessions of one node. They are off at first.
type Sessions struct {
	ended func(api.NodeID)
	on    bool
	// last is the newest number that this node has taken. Numbers are odd, so none is 0.
	last  Number
	ticks int
	// peers is sorted by node id.
	peers []*peer
}

// peer is what a node knows of its session with another node.
type peer struct {
	node api.NodeID
	// mine and theirs are the session numbers that this node and the other node have chosen. theirs
	// is 0 while there is no session.
	mine, theirs Number
	// silent counts the ticks since the last batch from the other node.
	silent int
	// reliedOn counts down the ticks for which a group may still rely on the session.
	reliedOn int
}

// New returns the sessions of a node. nonce must differ from one start of the node to the next.
// The callback ended runs when a session ends while a group may still rely on it.
func New(nonce uint64, ended func(api.NodeID)) *Sessions {
	return &Sessions{ended: ended, last: Number(nonce | 1)}
}

// Switch turns the sessions on or off. Turning them off ends them all.
func (s *Sessions) Switch(on bool) {
	if !on {
		for _, p := range s.peers {
			s.giveUp(p)
		}
		s.peers = nil
	}
	s.on = on
}

// On reports whether the sessions are on.
func (s *Sessions) On() bool { return s.on }

// NumberFor returns the number to put into a batch for a node.
func (s *Sessions) NumberFor(node api.NodeID) Number {
	if !s.on {
		return 0
	}
	return s.peer(node).mine
}

// Heard notes a batch from a node, with its number. Call it before the batch's messages are handled.
func (s *Sessions) Heard(node api.NodeID, number Number) {
	if !s.on {
		return
	}
	p := s.peer(node)
	p.silent = 0
	if number != p.theirs {
		// The other node has begun a new session. This node does not change p.mine, because the two
		// nodes would then answer each other's new numbers with new numbers for ever.
		s.end(p)
		p.theirs = number
	}
}

// Rely reports whether there is a session with a node. If so, for the next RelyTicks this node
// sends beats to keep the session alive, and calls the callback ended if the session ends.
func (s *Sessions) Rely(node api.NodeID) bool {
	at, found := s.find(node)
	if !found || s.peers[at].theirs == 0 {
		return false
	}
	s.peers[at].reliedOn = RelyTicks
	return true
}

// Lost ends the session with a node whose link has broken.
func (s *Sessions) Lost(node api.NodeID) {
	if at, found := s.find(node); found {
		s.giveUp(s.peers[at])
	}
}

// Tick ends the sessions with silent nodes. It calls beat for each node that must get a batch now,
// even an empty one.
func (s *Sessions) Tick(beat func(api.NodeID)) {
	s.ticks++
	for _, p := range s.peers {
		if p.silent++; p.silent == SilentTicks {
			s.giveUp(p)
		}
		p.reliedOn = max(p.reliedOn-1, 0)
		if p.reliedOn > 0 && s.ticks%beatTicks == 0 {
			beat(p.node)
		}
	}
	s.peers = slices.DeleteFunc(s.peers, func(p *peer) bool { return p.silent > RelyTicks })
}

// giveUp ends a session for a cause that the other node may not have noticed. It takes a new
// number, from which the other node learns that the session has ended.
func (s *Sessions) giveUp(p *peer) {
	p.mine = s.newNumber()
	s.end(p)
}

func (s *Sessions) end(p *peer) {
	lasted := p.theirs != 0
	p.theirs = 0
	if lasted && p.reliedOn > 0 {
		s.ended(p.node)
	}
}

func (s *Sessions) newNumber() Number {
	s.last += 2
	return s.last
}

func (s *Sessions) peer(node api.NodeID) *peer {
	at, found := s.find(node)
	if !found {
		s.peers = slices.Insert(s.peers, at, &peer{node: node, mine: s.newNumber()})
	}
	return s.peers[at]
}

func (s *Sessions) find(node api.NodeID) (int, bool) {
	return slices.BinarySearchFunc(s.peers, node, func(p *peer, node api.NodeID) int { return cmp.Compare(p.node, node) })
}
