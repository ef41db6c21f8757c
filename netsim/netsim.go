// Package netsim decides what happens to messages on simulated links: when each one arrives, if at
// all, and whether it was duplicated or damaged on the way. It has no clock and holds no messages:
// the caller passes the time and the size, and gets arrival times.
//
// If one fault is removed from a run, the messages on other links must not change. So random
// numbers do not come from a stream. Each is a hash of the seed, the link, the number of the
// message on that link, which duplicate it is, and what is being decided (latency, loss, and so
// on).
//
// What can happen, by the class of a link:
//
//	                                Peer         Client
//	latency, long tails, bandwidth  yes          yes
//	order                           by chance    kept
//	loss, duplicates, damage        by chance    never
//	too long a queue                drops        only delays
//	a cut                           drops        breaks the connection
//	a break                         -            by chance
//
// This package is not a stable API.
package netsim

import "github.com/reprise-mq/reprise/broker/prng"

// Time is virtual time in nanoseconds.
type Time int64

// Class is the kind of a link.
type Class uint8

const (
	// Peer links, between nodes, may lose, repeat, reorder and damage messages.
	Peer Class = iota
	// Client links deliver each message once and in order, or break.
	Client
)

// Delivery is the arrival of one copy of a message.
type Delivery struct {
	// At is the arrival time, never earlier than the send time. Messages with the same arrival time
	// are delivered in the order in which they were sent.
	At Time
	// Damaged is the number of the bit that was flipped on the way, or Intact.
	Damaged int64
}

// Intact is the value of Delivery.Damaged for a message that arrives undamaged.
const Intact = -1

// Counts says how many messages were sent, and how many were dropped, delayed, duplicated or
// damaged, by cause.
type Counts struct {
	Sent, Cut, Lost, Overflowed, Broken            int64
	Duplicated, Reordered, Tailed, Queued, Damaged int64
}

// Network is the state of all links. The zero value is not usable.
type Network struct {
	seed    uint64
	profile Profile
	links   map[endpoints]*link
	// faults are the faults that are in force. Their order has no effect.
	faults []inForce
	counts Counts
	out    []Delivery
}

type endpoints struct {
	from, to string
	class    Class
}

// link is the state of a link in one direction.
type link struct {
	// hash is a hash of the seed and the link's ends. Every random number of the link depends on
	// it.
	hash uint64
	// sent counts messages, broken counts broken connections.
	sent, broken uint64
	// free is when the link has finished sending the last message, and can begin the next.
	free Time
	// last is the latest arrival so far. On a link that keeps the order, the next message must not
	// arrive earlier.
	last Time
}

// queueLimit is how long a message may wait for bandwidth on a peer link. If it would wait longer,
// it is dropped, as by a full router. On a client's link it waits.
const queueLimit = Time(2_000_000_000)

// These constants say what a random number decides, and are hashed into that number. Add new ones
// at the end, because renumbering would change the runs of existing seeds.
const (
	forLatency = iota
	forTail
	forTailLength
	forLoss
	forDuplicate
	forReorder
	forReorderLength
	forDamage
	forDamagedBit
	forBreak
	forHalfOpen
	forHalfOpenLength
)

// New makes a network without faults. The profile must pass its Check.
func New(seed uint64, profile Profile) *Network {
	must(profile.Check())
	return &Network{seed: seed, profile: profile, links: make(map[endpoints]*link)}
}

// Send puts a message on a link, and returns its deliveries. A lost message has no delivery, and a
// duplicated message has several. On a Client link there is one delivery, or none if the connection
// broke. In that case, call Break for the times at which the two ends notice. The result of Send is
// valid until the next Send.
func (n *Network) Send(now Time, from, to string, size int, class Class) []Delivery {
	l := n.link(from, to, class)
	d := draws{link: l.hash, number: l.sent}
	l.sent++
	n.counts.Sent++
	n.out = n.out[:0]
	profile, cut := n.conditions(now, from, to)
	if class == Client {
		// A cut in either direction breaks the connection.
		cut = cut || n.Cut(now, to, from)
		return n.sendClient(now, l, d, &profile, cut, size)
	}
	return n.sendPeer(now, l, d, &profile, cut, size)
}

// Break returns the times at which the two ends of a connection notice that it breaks now. If the
// break leaves the connection half open, an end notices late.
func (n *Network) Break(now Time, client, node string) (atClient, atNode Time) {
	l := n.link(client, node, Client)
	profile, _ := n.conditions(now, client, node)
	d := draws{link: l.hash, number: l.broken}
	l.broken++
	var at [2]Time
	for end := range at {
		d.copy = uint64(end)
		at[end] = now + n.latency(d, &profile)
		if d.chance(forHalfOpen, profile.HalfOpen) {
			at[end] += d.drawTime(forHalfOpenLength, profile.HalfOpenLimit)
		}
	}
	return at[0], at[1]
}

// Counts returns the network's message counters.
func (n *Network) Counts() Counts { return n.counts }

func (n *Network) link(from, to string, class Class) *link {
	key := endpoints{from, to, class}
	l := n.links[key]
	if l == nil {
		l = &link{hash: prng.Hash(n.seed, prng.HashString(from), prng.HashString(to), uint64(class))}
		n.links[key] = l
	}
	return l
}

func (n *Network) sendClient(now Time, l *link, d draws, p *Profile, cut bool, size int) []Delivery {
	if cut {
		n.counts.Cut++
		return nil
	}
	if d.chance(forBreak, p.Break) {
		n.counts.Broken++
		return nil
	}
	at := n.transmit(now, l, p, size) + n.latency(d, p)
	n.deliver(l.inOrder(at), Intact)
	return n.out
}

func (n *Network) sendPeer(now Time, l *link, d draws, p *Profile, cut bool, size int) []Delivery {
	switch {
	case cut:
		n.counts.Cut++
		return nil
	case d.chance(forLoss, p.Loss):
		n.counts.Lost++
		return nil
	case l.free-now > queueLimit:
		n.counts.Overflowed++
		return nil
	}
	left := n.transmit(now, l, p, size)
	at := left + n.latency(d, p)
	if d.chance(forReorder, p.Reorder) {
		n.counts.Reordered++
		at += d.drawTime(forReorderLength, p.ReorderLimit)
	} else {
		at = l.inOrder(at)
	}
	n.deliver(at, n.chooseFlippedBit(d, p, size))
	if d.chance(forDuplicate, p.Duplicate) {
		n.counts.Duplicated++
		d.copy = 1
		at = left + n.latency(d, p) + d.drawTime(forReorderLength, p.ReorderLimit)
		n.deliver(at, n.chooseFlippedBit(d, p, size))
	}
	return n.out
}

// inOrder delays the arrival of a message until the previous message has arrived.
func (l *link) inOrder(at Time) Time {
	l.last = max(l.last, at)
	return l.last
}

// transmit returns the time at which the message has left the sender. Messages that were queued
// before it go first.
func (n *Network) transmit(now Time, l *link, p *Profile, size int) Time {
	start := max(now, l.free)
	if start > now {
		n.counts.Queued++
	}
	if p.BytesPerSecond == 0 {
		return start
	}
	l.free = start + Time(int64(size)*second/p.BytesPerSecond)
	return l.free
}

func (n *Network) latency(d draws, p *Profile) Time {
	t := p.Latency + d.drawTime(forLatency, p.Jitter)
	if d.chance(forTail, p.Tail) {
		n.counts.Tailed++
		t += d.drawTime(forTailLength, p.TailLimit)
	}
	return t
}

// chooseFlippedBit chooses which bit is flipped on the way. It returns Intact if none is.
func (n *Network) chooseFlippedBit(d draws, p *Profile, size int) int64 {
	if size == 0 || !d.chance(forDamage, p.Damage) {
		return Intact
	}
	n.counts.Damaged++
	return prng.Scale(d.draw(forDamagedBit), int64(size)*8)
}

func (n *Network) deliver(at Time, damaged int64) {
	n.out = append(n.out, Delivery{At: at, Damaged: damaged})
}

// draws holds the hash inputs for the random decisions about one message: its link, its sequence
// number on that link, and which copy it is if the message was duplicated.
type draws struct{ link, number, copy uint64 }

func (d draws) draw(purpose uint64) uint64 {
	return prng.Hash(d.link, d.number, d.copy, purpose)
}

// chance returns true with the given probability, in millionths.
func (d draws) chance(purpose uint64, perMillion int64) bool {
	return perMillion > 0 && prng.Scale(d.draw(purpose), million) < perMillion
}

// drawTime draws a time from 0 up to a limit, both included.
func (d draws) drawTime(purpose uint64, most Time) Time {
	if most == 0 {
		return 0
	}
	return Time(prng.Scale(d.draw(purpose), int64(most)+1))
}
