package world

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/netsim"
)

// Stream is one end of a connection that carries bytes, as TCP does. Bytes arrive in order, but a
// write may arrive in pieces, or together with the next one. If the connection breaks, the other end
// has got some prefix of what was written. Streams use the same links as messages, with their faults.
type Stream struct {
	// Name is the same at both ends and is never used again, such as c1#7.
	Name env.Endpoint
	// Taken, if not nil, is called when the process at the other end gets bytes that this end wrote.
	Taken func(bytes int)

	host     *Host
	life     uint64
	opened   env.Time
	peer     *Stream // nil if nobody listened
	receiver Receiver
	writes   uint64 // counter, hashed into the places where a write is split
	// inbox has the bytes that have arrived, and that the process has not got yet.
	inbox []byte
	// shown has the numbers of the responses that Show has got since the last Write.
	shown []uint64
	// broken: the connection carries nothing more. ended: this host has noticed that, or the other
	// end's Close. closed: the process knows it, or has called Close itself.
	broken, ended, closed bool
	// reset: a fault or a refusal broke the connection, and not a call of Close.
	reset bool
}

// Receiver gets what arrives on a Stream. Its methods run as events of the host's process.
type Receiver interface {
	// Received gets the next bytes, which then belong to the receiver.
	Received(data []byte)
	// Closed is the last call. The other end has closed or refused the connection, or it has broken.
	Closed()
}

// Listen makes the running process accept streams, until it ends.
func (h *Host) Listen(accept func(*Stream) Receiver) { h.accept = accept }

// Dial opens a stream from the running process to an address. The process may write at once.
func (h *Host) Dial(address env.Endpoint, r Receiver) *Stream {
	n := h.world.network
	s := &Stream{Name: n.nextName(h), host: h, life: h.life, opened: h.world.Agenda.Now(), receiver: r}
	node := n.reach(h, address)
	if node == nil || node.accept == nil {
		at, _ := n.links.Break(n.now(), string(h.Name), string(address))
		s.breakAt(at)
		return s
	}
	s.peer = &Stream{Name: s.Name, host: node, life: node.life, peer: s}
	n.streams = append(slices.DeleteFunc(n.streams, func(old *Stream) bool { return old.broken }), s)
	s.send(0, s.peer.notify)
	return s
}

// IsOpen reports whether the stream of a name is intact, and its accepting end has not closed it.
func (w *World) IsOpen(name env.Endpoint) bool {
	return slices.ContainsFunc(w.network.streams, func(s *Stream) bool { return s.Name == name && !s.broken && !s.peer.closed })
}

// OpenedAt returns when the stream of a name was dialled. It may return false once that is broken.
func (w *World) OpenedAt(name env.Endpoint) (env.Time, bool) {
	if i := slices.IndexFunc(w.network.streams, func(s *Stream) bool { return s.Name == name }); i >= 0 {
		return w.network.streams[i].opened, true
	}
	return 0, false
}

// Peer returns the name of the host at the other end, or "" if nobody listened.
func (s *Stream) Peer() env.Endpoint {
	if s.peer == nil {
		return ""
	}
	return s.peer.host.Name
}

// Reset reports whether the connection broke or was refused before a Close of it had arrived.
func (s *Stream) Reset() bool { return s.reset }

// Write sends bytes, which the caller must not change afterwards. It never waits.
func (s *Stream) Write(data []byte) {
	shown := s.shown
	s.shown = nil
	for len(data) > 0 && !s.closed {
		n := s.pieceSize(len(data))
		piece, last := data[:n], n == len(data)
		data = data[n:]
		s.send(n, func() {
			if last {
				s.reportDelivered(shown, piece)
			}
			s.peer.arrive(piece)
		})
	}
}

// Close closes the stream. The other end first gets what was written. This end gets no more calls.
func (s *Stream) Close() {
	if !s.closed {
		s.closed = true
		s.send(0, func() {
			s.broken, s.peer.broken = true, true
			s.peer.end()
		})
	}
}

// Show tells the world's watcher of a request that the accepting end has made of the stream's bytes,
// or of the response to it. The watcher sees them as messages between the two hosts. A response
// counts as delivered when the next Write has arrived.
func (s *Stream) Show(m *api.Message) {
	n := s.host.world.network
	n.sent++
	if m.GetResponse() != nil {
		s.shown = append(s.shown, n.sent)
		n.watcher.Sent(s.host.Name, s.Name, m, n.sent)
		return
	}
	n.watcher.Sent(s.Name, s.host.Name, m, n.sent)
	n.watcher.Delivered(s.Name, s.host.Name, nil, n.sent)
}

func (s *Stream) reportDelivered(numbers []uint64, data []byte) {
	for _, number := range numbers {
		s.host.world.network.watcher.Delivered(s.host.Address, s.peer.host.Name, data, number)
	}
}

// pieceSize draws how many of the next bytes travel together. One write in four is split. Half of the
// splits fall into its first bytes, where protocols have their lengths.
func (s *Stream) pieceSize(left int) int {
	const header = 12
	s.writes++
	draw := prng.Hash(s.host.seed, prng.HashString(string(s.Name)), s.writes)
	switch draw % 8 {
	case 0:
		return 1 + int(prng.Scale(draw, int64(left)))
	case 1:
		return 1 + int(prng.Scale(draw, int64(min(left, header))))
	}
	return left
}

// send queues a packet in the host's uplink.
func (s *Stream) send(size int, arrived func()) {
	if !s.broken {
		s.host.transmit(s.peer.host, size, func() { s.carry(size, arrived) })
	}
}

// carry puts a packet on the link to the other end, or breaks the connection.
func (s *Stream) carry(size int, arrived func()) {
	if s.broken {
		return
	}
	n := s.host.world.network
	arrivals := n.links.Send(n.now(), string(s.host.Name), string(s.peer.host.Name), size, netsim.Client)
	if len(arrivals) == 0 {
		s.sever()
		return
	}
	n.world.Agenda.At(env.Time(arrivals[0].At), func() {
		if !s.broken {
			arrived()
		}
	})
}

func (s *Stream) arrive(data []byte) {
	w := s.host.world
	w.Digest.Note(w.Agenda.Now(), "bytes", string(s.Name+">"+s.host.Name), 0, data)
	s.inbox = append(s.inbox, data...)
	s.notify()
}

// sever breaks the connection. Each end notices at its own time.
func (s *Stream) sever() {
	if !s.broken {
		here, there := s.host.world.network.breakLink(s.host, s.peer.host)
		s.breakAt(here)
		s.peer.breakAt(there)
	}
}

func (s *Stream) breakAt(noticed netsim.Time) {
	s.broken, s.reset = true, true
	s.host.world.Agenda.At(env.Time(noticed), s.end)
}

func (s *Stream) end() {
	w := s.host.world
	w.Digest.Note(w.Agenda.Now(), "lost", string(s.host.Name+" "+s.Name), s.life, nil)
	s.ended = true
	s.notify()
}

// notify gives the process all that has arrived, as soon as it runs.
func (s *Stream) notify() {
	s.host.call(s.life, func(env.Process) {
		if s.receiver == nil {
			s.receiver = s.host.accept(s)
		}
		data := s.inbox
		s.inbox = nil
		if len(data) > 0 && !s.closed {
			s.receiver.Received(data)
			if s.peer.Taken != nil {
				s.peer.Taken(len(data))
			}
		}
		if s.ended && !s.closed {
			s.closed = true
			s.receiver.Closed()
		}
	})
}
