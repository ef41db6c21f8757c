package world

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/netsim"
)

// network carries messages as frames between hosts. Nodes send each other single frames. A client
// has a connection to each node that it uses; the node knows the connection by a name that is never
// used again.
type network struct {
	world   *World
	watcher NetworkWatcher
	links   *netsim.Network
	// live holds the connections that their client considers open, by client name and node address.
	live map[pair]*connection
	// named holds the connections that their node considers open, by connection name, such as c1#7.
	named map[env.Endpoint]*connection
	// streams has the dialing ends of byte streams, oldest first. Some may be broken.
	streams []*Stream
	made    uint64
	// sent is the number of the last message that was sent.
	sent uint64
	// flap is the next time at which a flapping link goes down or comes up, if there is one.
	flap netsim.Time
}

type pair struct{ client, node env.Endpoint }

// connection links a client to a node. It breaks when the process of either of them ends.
type connection struct {
	client, node         *Host
	clientLife, nodeLife uint64
	name                 env.Endpoint // by which the node knows the client, such as c1#7
	address              env.Endpoint // at which the client reached the node
	broken               bool
}

func newNetwork(w *World, profile netsim.Profile, watcher NetworkWatcher) *network {
	return &network{
		world: w, watcher: watcher, links: netsim.New(prng.Hash(w.seed, drawNetwork), profile),
		live: make(map[pair]*connection), named: make(map[env.Endpoint]*connection),
	}
}

// Links returns the network's message statistics, summed over all links.
func (w *World) Links() netsim.Counts { return w.network.links.Counts() }

// StartFault begins a network fault. If the fault cuts links, their connections break.
func (w *World) StartFault(id int, f netsim.Fault) {
	w.network.links.Start(w.network.now(), id, f)
	w.network.breakCut()
	w.network.watchFlaps()
}

// HealFault ends a network fault.
func (w *World) HealFault(id int) { w.network.links.Heal(id) }

func (n *network) now() netsim.Time { return netsim.Time(n.world.Agenda.Now()) }

// Send sends a message as if the host's process had done so.
func (h *Host) Send(to env.Endpoint, m *api.Message) { h.world.network.send(h, to, m) }

// send sends a message.
func (n *network) send(h *Host, to env.Endpoint, m *api.Message) {
	w := n.world
	frame := api.EncodeFrame(m)
	target := w.at[to]
	n.sent++
	number := n.sent
	switch {
	case h.config.Client:
		if c := n.connect(h, to); c != nil {
			n.watcher.Sent(c.name, c.node.Name, m, n.sent)
			h.transmit(c.node, len(frame), func() { n.onConnection(c, h, c.node, frame, number) })
		}
	case target != nil && !target.config.Client:
		n.watcher.Sent(h.Name, target.Name, m, n.sent)
		h.transmit(target, len(frame), func() { n.toPeer(h, target, frame, number) })
	case n.named[to] != nil && n.named[to].node == h:
		c := n.named[to]
		n.watcher.Sent(h.Name, to, m, n.sent)
		h.transmit(c.client, len(frame), func() { n.onConnection(c, h, c.client, frame, number) })
	case target == nil && n.named[to] == nil:
		n.reportUnreachable(h, to)
	}
}

// toPeer sends a frame from node to node. The network may drop, damage or duplicate the frame, and
// delays each copy separately.
func (n *network) toPeer(h, target *Host, frame []byte, number uint64) {
	copies := n.links.Send(n.now(), string(h.Name), string(target.Name), len(frame), netsim.Peer)
	if len(copies) == 0 && n.links.Cut(n.now(), string(h.Name), string(target.Name)) {
		n.watcher.DroppedByCut(h.Name, target.Name)
	}
	for _, d := range copies {
		copied := frame
		if d.Damaged != netsim.Intact {
			copied = slices.Clone(frame)
			copied[d.Damaged/8] ^= 1 << (d.Damaged % 8)
		}
		from, to := h.Address, target.Address
		n.world.Agenda.At(env.Time(d.At), func() {
			if target.Address == to {
				n.arrive(from, target, copied, number)
			}
		})
	}
}

// arrive delivers a frame to the process that the target runs at that time.
func (n *network) arrive(from env.Endpoint, target *Host, frame []byte, number uint64) {
	if !target.Up() {
		return
	}
	m, err := api.DecodeFrame(frame)
	if err != nil {
		return // damaged on the way; the sender repeats the message if it matters
	}
	w := n.world
	w.Digest.Note(w.Agenda.Now(), "deliver", string(from)+">"+string(target.Name), 0, frame)
	n.watcher.Delivered(from, target.Name, frame, number)
	target.call(target.life, func(p env.Process) { p.Receive(from, m) })
}

// connect returns the client's connection to a node. If there is none, it makes one. It returns nil
// if the node cannot be reached.
func (n *network) connect(h *Host, to env.Endpoint) *connection {
	if c := n.live[pair{h.Name, to}]; c != nil && c.clientLife == h.life {
		return c
	}
	node := n.reach(h, to)
	if node == nil {
		n.reportUnreachable(h, to)
		return nil
	}
	c := &connection{client: h, node: node, clientLife: h.life, nodeLife: node.life, name: n.nextName(h), address: to}
	n.live[pair{h.Name, to}] = c
	n.named[c.name] = c
	return c
}

// reach returns the running host that a client reaches at an address, or nil.
func (n *network) reach(client *Host, address env.Endpoint) *Host {
	node := n.world.at[address]
	if node == nil {
		node = n.world.hosts[address] // a machine's name is an address too, as in DNS
	}
	if node == nil || !node.Up() || n.isCut(client.Name, node.Name) {
		return nil
	}
	return node
}

// nextName returns the name of a client's new connection.
func (n *network) nextName(client *Host) env.Endpoint {
	n.made++
	return env.Endpoint(fmt.Sprintf("%s#%d", client.Name, n.made))
}

// reportUnreachable is called when a process sends to an address where no host answers. It tells
// the process, after a delay, that the connection is lost.
func (n *network) reportUnreachable(h *Host, to env.Endpoint) {
	at, _ := n.links.Break(n.now(), string(h.Name), string(to))
	n.reportLostAt(h, h.life, to, at)
}

// onConnection sends a frame from one end of a connection to the other, or breaks the connection.
func (n *network) onConnection(c *connection, from, to *Host, frame []byte, number uint64) {
	if c.broken {
		return // the sender has not noticed the break yet, and the frame is lost
	}
	arrivals := n.links.Send(n.now(), string(from.Name), string(to.Name), len(frame), netsim.Client)
	if len(arrivals) == 0 {
		n.sever(c)
		return
	}
	life, name := c.nodeLife, c.name
	if to == c.client {
		life, name = c.clientLife, c.address
	}
	n.world.Agenda.At(env.Time(arrivals[0].At), func() {
		if !c.broken {
			n.deliver(name, to, life, frame, number)
		}
	})
}

func (n *network) deliver(from env.Endpoint, to *Host, life uint64, frame []byte, number uint64) {
	w := n.world
	m, err := api.DecodeFrame(frame)
	if err != nil {
		panic(fmt.Sprintf("world: a frame of %d bytes on a connection does not decode", len(frame)))
	}
	w.Digest.Note(w.Agenda.Now(), "deliver", string(from)+">"+string(to.Name), 0, frame)
	n.watcher.Delivered(from, to.Name, frame, number)
	to.call(life, func(p env.Process) { p.Receive(from, m) })
}

// sever breaks a connection. Each end notices at its own time.
func (n *network) sever(c *connection) {
	if c.broken {
		return
	}
	c.broken = true
	atClient, atNode := n.breakLink(c.client, c.node)
	n.world.Agenda.At(env.Time(atClient), func() {
		if at := (pair{c.client.Name, c.address}); n.live[at] == c {
			delete(n.live, at)
		}
		n.reportLost(c.client, c.clientLife, c.address)
	})
	n.world.Agenda.At(env.Time(atNode), func() {
		delete(n.named, c.name)
		n.reportLost(c.node, c.nodeLife, c.name)
	})
}

// breakLink returns the times at which two hosts notice that a connection between them breaks now.
func (n *network) breakLink(a, b *Host) (atA, atB netsim.Time) {
	if n.isCut(a.Name, b.Name) {
		n.watcher.DroppedByCut(a.Name, b.Name)
	}
	return n.links.Break(n.now(), string(a.Name), string(b.Name))
}

// severAll breaks the connections and streams between the hosts that a function selects.
func (n *network) severAll(selects func(client, node *Host) bool) {
	for _, name := range slices.Sorted(maps.Keys(n.named)) {
		if c := n.named[name]; selects(c.client, c.node) {
			n.sever(c)
		}
	}
	for _, s := range n.streams {
		if selects(s.host, s.peer.host) {
			s.sever()
		}
	}
}

func (n *network) isCut(client, node env.Endpoint) bool {
	now := n.now()
	return n.links.Cut(now, string(client), string(node)) || n.links.Cut(now, string(node), string(client))
}

func (n *network) reportLostAt(h *Host, life uint64, peer env.Endpoint, at netsim.Time) {
	n.world.Agenda.At(env.Time(at), func() { n.reportLost(h, life, peer) })
}

func (n *network) reportLost(h *Host, life uint64, peer env.Endpoint) {
	if h.alive(life) {
		n.world.Digest.Note(n.world.Agenda.Now(), "lost", string(h.Name)+" "+string(peer), life, nil)
		h.call(life, func(p env.Process) { p.Lost(peer) })
	}
}

// breakConnections breaks the connections of a host whose process has ended.
func (n *network) breakConnections(h *Host) {
	n.severAll(func(client, node *Host) bool { return client == h || node == h })
	h.uplink.queues = nil
	if h.config.Client {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(n.world.hosts)) {
		peer := n.world.hosts[name]
		peer.uplink.drop(h)
		if peer == h || peer.config.Client || !peer.Up() || n.links.Cut(n.now(), string(h.Name), string(name)) {
			continue
		}
		at, _ := n.links.Break(n.now(), string(name), string(h.Name))
		n.reportLostAt(peer, peer.life, h.Address, at)
	}
}

// breakCut breaks the connections whose links are cut at the moment.
func (n *network) breakCut() {
	n.severAll(func(client, node *Host) bool { return n.isCut(client.Name, node.Name) })
}

// watchFlaps calls breakCut whenever a flapping link goes down or comes up, so that connections
// that were made while it was up break.
func (n *network) watchFlaps() {
	at, ok := n.links.NextFlap(n.now())
	if !ok || n.flap > n.now() && n.flap <= at {
		return
	}
	n.flap = at
	n.world.Agenda.At(env.Time(at), func() {
		n.breakCut()
		n.watchFlaps()
	})
}
