package broker

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/timers"
)

// calls tracks this node's unanswered requests to other nodes.
type calls struct {
	*self
	network env.Network
	last    uint64
	waiting map[uint64]call
}

type call struct {
	to   env.Endpoint
	done func(*api.Response)
	// timeout ends the call if no answer comes.
	timeout *timers.Timer
}

// callPatience is how long a node waits for the answer of another.
const callPatience = 2 * env.Second

func newCalls(me *self, network env.Network, random *prng.Stream) *calls {
	// The ids begin at a random number. So a late response to a request from before a restart
	// matches no call.
	return &calls{self: me, network: network, last: random.Uint64() >> 16, waiting: make(map[uint64]call)}
}

// send sends a request to another node of the cluster. It calls done() exactly once, with the
// answer or with an error of the link. A node of another cluster answers WRONG_CLUSTER.
func (c *calls) send(to env.Endpoint, request *api.Request, done func(*api.Response)) {
	request.ClusterId = c.identity.Cluster
	c.ask(to, request, done)
}

// ask is like send, but the other node may belong to any cluster.
func (c *calls) ask(to env.Endpoint, request *api.Request, done func(*api.Response)) {
	c.last++
	id := c.last
	request.Id = id
	timeout := &timers.Timer{Do: func() {
		c.finish(id, &api.Response{Error: api.Errorf(api.Code_TIMED_OUT, "no answer from %s", to)})
	}}
	c.waiting[id] = call{to, done, timeout}
	c.clock.timers.Set(timeout, c.clock.source.Now()+callPatience)
	c.network.Send(to, &api.Message{Body: &api.Message_Request{Request: request}})
}

// answered passes a response to the call that waits for it, or drops it if no call waits. Only the
// id identifies the call, because a node may answer from another address.
func (c *calls) answered(response *api.Response) { c.finish(response.GetId(), response) }

// lost fails all calls to an endpoint.
func (c *calls) lost(peer env.Endpoint) {
	for _, id := range slices.Sorted(maps.Keys(c.waiting)) {
		if c.waiting[id].to == peer {
			c.finish(id, &api.Response{Error: api.Errorf(api.Code_DISCONNECTED, "link to %s broke", peer)})
		}
	}
}

func (c *calls) finish(id uint64, response *api.Response) {
	if waiting, ok := c.waiting[id]; ok {
		delete(c.waiting, id)
		c.clock.timers.Stop(waiting.timeout)
		waiting.done(response)
	}
}
