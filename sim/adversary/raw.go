package adversary

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// rawClient sends requests to a node without the client library, and returns the answers unchanged.
// So it can send requests that the library never makes. It runs as the process of a simulated host.
type rawClient struct {
	run     *testbed.Run
	host    *world.Host
	network env.Network
	next    uint64
	waits   map[uint64]*wait
}

// wait is a request that has no answer yet.
type wait struct {
	node env.Endpoint
	done func(*api.Response) // gets nil if there is no answer in time
}

// rawName is the name of the raw client's host.
const rawName = "raw"

// rawTimeout is how long a raw request waits for its answer.
const rawTimeout = 3 * env.Second

// client returns the raw client, and creates it at the first call.
func (a *Adversary) client() *rawClient {
	if a.raw == nil {
		c := &rawClient{run: a.run, host: a.run.ClientHost(rawName), waits: make(map[uint64]*wait)}
		c.host.Start(func(p world.Place) env.Process {
			c.network = p.Network
			return c
		})
		a.raw = c
	}
	return a.raw
}

// ask sends a request to a node. done is called once.
func (c *rawClient) ask(node env.Endpoint, q *api.Request, done func(*api.Response)) {
	c.next++
	id := c.next
	q.Id, q.ClusterId = id, c.run.Oracle.Meta().Cluster()
	c.waits[id] = &wait{node, done}
	c.host.Do(func(env.Process) { c.network.Send(node, &api.Message{Body: &api.Message_Request{Request: q}}) })
	c.run.World.Agenda.After(rawTimeout, func() { c.end(id, nil) })
}

func (c *rawClient) end(id uint64, answer *api.Response) {
	if w := c.waits[id]; w != nil {
		delete(c.waits, id)
		w.done(answer)
	}
}

// Receive implements env.Process.
func (c *rawClient) Receive(_ env.Endpoint, m *api.Message) {
	if answer := m.GetResponse(); answer != nil {
		// A node of another cluster may have taken over the address. Treat that as a temporary
		// error.
		if answer.GetError().GetCode() == api.Code_WRONG_CLUSTER {
			answer.Error.Code = api.Code_NOT_READY
		}
		c.end(answer.GetId(), answer)
	}
}

// Lost implements env.Process.
func (c *rawClient) Lost(node env.Endpoint) {
	for _, id := range slices.Sorted(maps.Keys(c.waits)) {
		if w := c.waits[id]; w != nil && w.node == node {
			c.end(id, nil)
		}
	}
}

// The rest of env.Process, which a raw client does not use.
func (c *rawClient) Wake()                                    {}
func (c *rawClient) Synced(env.Ticket, error)                 {}
func (c *rawClient) Loaded(env.Ticket, []byte, error)         {}
func (c *rawClient) Listed(env.Ticket, []env.FileInfo, error) {}
func (c *rawClient) Flush()                                   {}
