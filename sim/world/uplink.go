package world

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
)

// packetBytes is how much one queue sends before the next has its turn.
const packetBytes = 1500

// uplink is the sending side of a host's network interface. It has a queue for each other host. Like TCP
// connections, the queues keep their order, drop nothing, and share the rate evenly.
type uplink struct {
	// rate is in bytes per second; 0 is unlimited.
	rate int64
	// queues are in the order of their turns. None is empty.
	queues []*sendQueue
	// busy: a packet is being sent.
	busy bool
	// carried counts the bytes that have reached each host.
	carried map[*Host]uint64
}

type sendQueue struct {
	to       *Host
	messages []unsent
}

type unsent struct {
	bytes int
	// left is called when the last byte has left the host.
	left func()
}

// LimitUplink limits what the host sends to all others together, in bytes per second. 0 ends the limit.
func (h *Host) LimitUplink(rate int64) {
	h.uplink.rate = rate
	if h.uplink.carried == nil {
		h.uplink.carried = make(map[*Host]uint64)
	}
}

// received implements Place.Received.
func (h *Host) received(from env.Endpoint) uint64 {
	if sender := h.world.at[from]; sender != nil {
		return sender.uplink.carried[h]
	}
	return 0
}

// QueuedForPeers returns the bytes for nodes that wait in the host's uplink.
func (h *Host) QueuedForPeers() (bytes int64) {
	for _, q := range h.uplink.queues {
		if !q.to.config.Client {
			for _, m := range q.messages {
				bytes += int64(m.bytes)
			}
		}
	}
	return bytes
}

// transmit calls left when a message has passed the uplink. A message for a host that is down takes no
// time, because no connection would carry it.
func (h *Host) transmit(to *Host, bytes int, left func()) {
	u := &h.uplink
	if u.rate == 0 && !u.busy || !to.Up() {
		left()
		return
	}
	i := slices.IndexFunc(u.queues, func(q *sendQueue) bool { return q.to == to })
	if i < 0 {
		i, u.queues = len(u.queues), append(u.queues, &sendQueue{to: to})
	}
	u.queues[i].messages = append(u.queues[i].messages, unsent{bytes, left})
	if !u.busy {
		h.sendPacket()
	}
}

// sendPacket sends a packet of the first queue, and goes on until all queues are empty.
func (h *Host) sendPacket() {
	u := &h.uplink
	if u.busy = len(u.queues) > 0; !u.busy {
		return
	}
	q, bytes, takes := u.queues[0], 0, env.Time(0)
	for i := 0; i < len(q.messages) && bytes < packetBytes; i++ {
		bytes = min(bytes+q.messages[i].bytes, packetBytes)
	}
	if u.rate > 0 {
		takes = env.Time(bytes) * env.Second / env.Time(u.rate)
	}
	h.world.Agenda.After(takes, func() {
		if slices.Contains(u.queues, q) {
			if n := h.world.network; !n.links.Cut(n.now(), string(h.Name), string(q.to.Name)) {
				u.carried[q.to] += uint64(bytes)
			}
			u.drop(q.to)
			if q.advance(bytes); len(q.messages) > 0 {
				u.queues = append(u.queues, q)
			}
		}
		h.sendPacket()
	})
}

// drop removes the queue for a host.
func (u *uplink) drop(to *Host) {
	u.queues = slices.DeleteFunc(u.queues, func(q *sendQueue) bool { return q.to == to })
}

// advance removes bytes that have been sent.
func (q *sendQueue) advance(bytes int) {
	for len(q.messages) > 0 {
		m := &q.messages[0]
		if m.bytes > bytes {
			m.bytes -= bytes
			return
		}
		bytes, q.messages = bytes-m.bytes, q.messages[1:]
		m.left()
	}
}
