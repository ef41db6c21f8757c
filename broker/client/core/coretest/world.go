// Not a stable API:
// package coretest is a simulated cluster for tests of the client core and its users. Its nodes
// have no raft and no disk, and answer immediately. Faults can lose messages, delay or repeat
// answers, redirect clients, and leave outcomes in doubt. Partitions follow the rules of the real
// ones (broker/partition) as far as clients can tell: dense offsets and duplicate detection.
//
// The package does not replace the simulator, because its cluster has no replicas. Do not extend
// it: it is a second broker, which can differ from the real one unnoticed. Test new features on
// sim/testcluster, which runs real nodes.
package coretest

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/timers"
)

// World holds the virtual time, the nodes, and the links between nodes and clients.
type World struct {
	// ProduceRate is the quota that metadata tells. Nothing enforces it.
	ProduceRate int64

	// Faults may be changed while the world runs.
	Faults Faults
	// Script, if set, may answer instead of a node. It returns true if it does. A nil response then
	// means that no answer comes.
	Script func(id api.NodeID, request *api.Request) (response *api.Response, ok bool)

	now    env.Time
	events timers.Queue
	random *prng.Stream
	nodes  []*node
	meta   api.NodeID
	// before is the cluster's metadata as it was before a node was last replaced, nil if none was.
	before *api.MetadataResponse
	topics map[string]*Topic
	groups map[string]*Group
	// Deleted are the deleted topics.
	Deleted []*Topic
	// The topic id, producer id, member epoch and member id that were handed out last.
	lastTopic    api.TopicID
	lastProducer api.ProducerID
	lastEpoch    uint64
	lastMember   uint64
	epochs       map[api.ProducerID]api.Epoch
	clients      []*Host
}

// Faults says how likely each fault is for a request, in thousandths, and how long messages take.
type Faults struct {
	// LoseRequest and LoseAnswer: the message is lost.
	// LateAnswer: the answer comes up to 5 s late.
	// Twice: the answer is duplicated.
	LoseRequest, LoseAnswer, LateAnswer, Twice int64
	// Break: the link breaks, and no answer comes. The node may have executed the request.
	Break int64
	// Refuse: the node does not execute the request, and answers with a retriable error.
	Refuse int64
	// Doubt: the node answers LEADERSHIP_LOST to a request that changes something. The change takes
	// effect now, within 5 s, or never.
	Doubt int64
	// NoHint: an answer NOT_LEADER does not name the leader.
	NoHint int64
	// Behind: a request for metadata gets the metadata from before a node was last replaced.
	Behind int64
	// Delay is the longest delay of a message.
	Delay env.Time
}

// longest is the maximum delay of an answer under Faults.LateAnswer, and of a request's execution
// under Faults.Doubt.
const longest = 5 * env.Second

// NewWorld makes a cluster of running nodes; the first is the meta leader.
func NewWorld(seed uint64, nodes int) *World {
	w := &World{
		random: prng.New(seed), topics: map[string]*Topic{}, groups: map[string]*Group{}, epochs: map[api.ProducerID]api.Epoch{}, meta: 1,
		Faults: Faults{Delay: 2 * env.Millisecond},
	}
	for range nodes {
		w.join()
	}
	return w
}

// Rename changes the address of a node.
func (w *World) Rename(id api.NodeID, name env.Endpoint) { w.node(id).name = name }

// Answer is a node's answer to a request, without faults; nil if the request gets none.
func (w *World) Answer(id api.NodeID, request *api.Request) *api.Response {
	response := w.node(id).checkCluster(request)
	if response == nil {
		response = w.executeOrRedirect(w.node(id), request)
	}
	if silent(request) {
		return nil
	}
	response.Id = request.Id
	return response
}

// Endpoints are the addresses of the nodes, including removed ones.
func (w *World) Endpoints() []env.Endpoint {
	var all []env.Endpoint
	for _, n := range w.nodes {
		all = append(all, n.name)
	}
	return all
}

// Now is the virtual time.
func (w *World) Now() env.Time { return w.now }

// At calls a function at a given time.
func (w *World) At(at env.Time, then func()) {
	w.events.Call(max(at, w.now), then)
}

// Run advances the time to a given moment.
func (w *World) Run(until env.Time) {
	for e := w.events.PopDue(until); e != nil; e = w.events.PopDue(until) {
		w.now = e.Time()
		e.Do()
		// If another event is due at the same instant, skip the Flush half of the time, so that
		// clients also see bursts of events.
		if w.events.Next() == w.now && w.chance(500) {
			continue
		}
		for _, c := range w.clients {
			c.process.Flush()
		}
	}
	w.now = until
}

// SetUp starts or stops a node. Links to a stopped node break.
func (w *World) SetUp(id api.NodeID, up bool) {
	n := w.node(id)
	if n.up && !up {
		w.Cut(id)
	}
	n.up = up
}

// Cut breaks every link to a node, which keeps running.
func (w *World) Cut(id api.NodeID) {
	for _, c := range w.clients {
		c.cut(w.node(id))
	}
}

// LeadMeta makes a node the leader of the meta group.
func (w *World) LeadMeta(id api.NodeID) { w.meta = id }

func (w *World) node(id api.NodeID) *node { return w.nodes[id-1] }

func (w *World) chance(thousandths int64) bool { return w.random.Chance(thousandths, 1000) }

func (w *World) delay() env.Time { return 1 + env.Time(w.random.Below(int64(w.Faults.Delay)+1)) }

// Host is the environment of one client: its clock and its network.
type Host struct {
	world   *World
	name    env.Endpoint
	process env.Process
	// alarm counts the calls of WakeAt, so that only the latest one wakes the client.
	alarm uint64
	links map[env.Endpoint]*link
}

// link is a connection. It delivers messages in order until it is cut.
type link struct {
	// generation counts the cuts. Messages sent before a cut do not arrive after it.
	generation int
	// there is the arrival time of the last message to the node.
	// back is the arrival time of the last message to the client.
	there, back env.Time
}

// NewHost makes the environment of a client; see Attach.
func (w *World) NewHost(name env.Endpoint) *Host {
	return &Host{world: w, name: name, links: map[env.Endpoint]*link{}}
}

func (h *Host) link(to env.Endpoint) *link {
	l := h.links[to]
	if l == nil {
		l = &link{}
		h.links[to] = l
	}
	return l
}

// Attach connects the client to its environment.
func (h *Host) Attach(p env.Process) {
	h.process = p
	h.world.clients = append(h.world.clients, h)
}

// Now implements env.Clock.
func (h *Host) Now() env.Time { return h.world.now }

// Wall implements env.Clock.
func (h *Host) Wall() int64 { return 1_700_000_000_000 + int64(h.world.now/env.Millisecond) }

// WakeAt implements env.Clock.
func (h *Host) WakeAt(t env.Time) {
	h.alarm++
	mine := h.alarm
	h.world.At(t, func() {
		if h.alarm == mine {
			h.process.Wake()
		}
	})
}

// Send implements env.Network. The message is encoded and decoded on its way.
func (h *Host) Send(to env.Endpoint, m *api.Message) {
	w := h.world
	if !slices.ContainsFunc(w.nodes, func(n *node) bool { return n.name == to }) {
		panic(fmt.Sprintf("coretest: message to %q, which is no node", to))
	}
	l := h.link(to)
	frame := api.EncodeFrame(m)
	l.there = max(l.there, w.now+w.delay())
	generation := l.generation
	w.At(l.there, func() {
		if l.generation == generation {
			w.arrive(h, to, frame)
		}
	})
}

func (h *Host) answer(from *node, response *api.Response) {
	w := h.world
	l := h.link(from.name)
	frame := api.EncodeFrame(&api.Message{Body: &api.Message_Response{Response: response}})
	l.back = max(l.back, w.now+w.delay())
	generation := l.generation
	w.At(l.back, func() {
		if l.generation == generation {
			h.deliver(from, frame)
		}
	})
}

func (h *Host) deliver(from *node, frame []byte) {
	m, err := api.DecodeFrame(frame)
	if err != nil {
		panic("coretest: " + err.Error())
	}
	h.process.Receive(from.name, m)
}

// cut breaks the link to a node. The client is told a little later.
func (h *Host) cut(n *node) {
	h.link(n.name).generation++
	h.world.At(h.world.now+h.world.delay(), func() { h.process.Lost(n.name) })
}
