package core_test

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/sim/world"
)

// stage shows one real node to clients as a cluster. The clients reach proxies, and the test says which
// of these exist, run and lead (see routes_test.go). So it can arrange in an instant what a real cluster
// does rarely and slowly. Topics, logs, producers and groups are the real node's.
//
// Clients and proxies have a world of their own, whose time stands still while the test uses the backend.
type stage struct {
	*backend
	front  *world.World
	random *prng.Stream
	faults faults
	// script, if set, may answer instead of a node. It returns true if it does. A nil response then
	// means that no answer comes. It does not see pings.
	script func(api.NodeID, *api.Request) (*api.Response, bool)

	clients []*world.Host
	proxies []*proxy // by node id, from 1
	meta    api.NodeID
	routes  map[partitionKey]*route
	// before is the metadata from before a node was last replaced, or nil.
	before *api.MetadataResponse
}

// faults has the chance of each fault for a request, in thousandths.
type faults struct {
	loseRequest, loseAnswer, lateAnswer, twice int64
	// cut breaks the link, before or after the request is executed.
	cut int64
	// refuse answers with a retriable error.
	refuse int64
	// doubt answers a change with LEADERSHIP_LOST. It takes effect now, late or never.
	doubt int64
	// noHint leaves the leader out of NOT_LEADER.
	noHint int64
	// behind answers a look-up from stage.before.
	behind int64
}

func newStage(t tester, seed uint64, nodes int) *stage {
	w := &stage{
		backend: newBackend(t, seed), random: prng.New(seed), meta: 1, routes: map[partitionKey]*route{},
		front: world.New(seed, netsim.Profile{Latency: 1, Jitter: netsim.Time(2 * env.Millisecond)}, tracehash.New(nil), world.Unwatched{}),
	}
	w.front.Failed = w.World.Failed
	for range nodes {
		w.join()
	}
	return w
}

// connect starts a client.
func (w *stage) connect(config core.Config) (c *core.Client) {
	h := w.front.Host(env.Endpoint(fmt.Sprint("client", len(w.clients))), world.Config{Client: true})
	h.Start(func(p world.Place) env.Process { c = core.New(config, p.Clock, p.Network, p.Random); return c })
	w.clients = append(w.clients, h)
	return c
}

func (w *stage) now() env.Time { return w.front.Agenda.Now() }

// at schedules a function, which may call clients.
func (w *stage) at(t env.Time, then func()) {
	w.front.Agenda.At(t, func() {
		then()
		for _, h := range w.clients {
			h.Do(func(env.Process) {}) // a Flush follows
		}
	})
}

// run lets both worlds advance in step. An idle backend stands still, because its ticks would take
// most of a test's time.
func (w *stage) run(d env.Time) {
	front, back := w.front.Agenda, w.World.Agenda
	for until, more := w.now()+d, true; more; {
		if back.Now() > w.idleAt {
			more = front.Next(until)
			continue
		}
		pause := back.Due(back.Now()+front.Due(until)-front.Now()) - back.Now()
		next := front.Now() + pause
		front.Next(next - 1) // only moves the clock, so that an answer of the backend does not leave in the past
		more = back.Next(back.Now() + pause)
		more = front.Next(next) || more
	}
}

// setFaults also adds a random delay, up to jitter, to each message.
func (w *stage) setFaults(f faults, jitter env.Time) {
	w.faults = f
	w.front.HealFault(1)
	w.front.StartFault(1, netsim.Fault{Worse: netsim.Profile{Jitter: netsim.Time(jitter)}})
}

func (w *stage) chance(thousandths int64) bool { return w.random.Chance(thousandths, 1000) }

func (w *stage) late(then func()) { w.at(w.now()+env.Time(w.random.Below(int64(5*env.Second))), then) }

// proxy is what clients take for a node.
type proxy struct {
	env.Process // nil: a proxy has no timers and no disk
	stage       *stage
	id          api.NodeID
	host        *world.Host
	network     env.Network
	// past is the metadata that a removed node still serves, and nil for a member.
	past *api.MetadataResponse
	// foreign, if set, is the node of another cluster, which gets all requests.
	foreign *backend
	// old: the foreign node ignores the cluster id of requests, as older releases do.
	old bool
}

func (*proxy) Flush()            {}
func (*proxy) Lost(env.Endpoint) {}

func (n *proxy) Receive(from env.Endpoint, m *api.Message) {
	w, q := n.stage, m.GetRequest()
	reply := func(r *api.Response) {
		send := func() { r.Id = q.Id; n.network.Send(from, responseMessage(r)) }
		switch {
		case r == nil || isOneWay(q) || w.chance(w.faults.loseAnswer):
		case w.chance(w.faults.lateAnswer):
			w.late(send)
		default:
			if send(); w.chance(w.faults.twice) {
				send()
			}
		}
	}
	// Not within the process, because the world would catch the panics with which rapid ends a script.
	w.at(w.now(), func() { w.handle(n, q, reply) })
}

func (w *stage) handle(n *proxy, q *api.Request, reply func(*api.Response)) {
	if w.chance(w.faults.loseRequest) {
		return
	}
	if w.script != nil && q.Body != nil && n.foreign == nil {
		if r, ok := w.script(n.id, q); ok {
			reply(r)
			return
		}
	}
	switch {
	case w.chance(w.faults.cut):
		if w.cut(n.id); w.chance(500) {
			w.act(n.id, q)
		}
	case w.chance(w.faults.refuse):
		codes := []api.Code{api.Code_OVERLOADED, api.Code_NOT_READY, api.Code_STORAGE_FULL, api.Code_META_UNAVAILABLE}
		reply(errorResponse(codes[w.random.Below(int64(len(codes)))]))
	case isChange(q) && w.chance(w.faults.doubt):
		if w.chance(333) {
			w.act(n.id, q)
		} else if w.chance(500) {
			w.late(func() { w.act(n.id, q) })
		}
		reply(errorResponse(api.Code_LEADERSHIP_LOST))
	default:
		w.execute(n.id, q, reply)
	}
}

// act executes a request, and drops the answer.
func (w *stage) act(id api.NodeID, q *api.Request) { w.execute(id, q, func(*api.Response) {}) }

// answer executes a request while the clients' time stands still. It returns nil if no answer comes.
func (w *stage) answer(id api.NodeID, q *api.Request) (answer *api.Response) {
	w.execute(id, q, func(r *api.Response) { answer, r.Id = r, q.Id })
	w.World.Run(w.World.Agenda.Now()+10*env.Second, func() bool { return answer != nil || isOneWay(q) })
	return answer
}

func responseMessage(r *api.Response) *api.Message {
	return &api.Message{Body: &api.Message_Response{Response: r}}
}

func isOneWay(q *api.Request) bool { return q.GetProduce().GetAcks() == api.Acks_NONE }

func isChange(q *api.Request) bool {
	return q.Body != nil && q.GetMetadata() == nil && q.GetFetch() == nil && q.GetListOffsets() == nil && q.GetFetchOffsets() == nil
}
