// Package core is the client of a Reprise cluster as a state machine. It finds leaders, retries
// requests and collects records into batches. It uses only env.Clock and env.Network, never a
// goroutine, a socket or a file. So the blocking client (broker/client) and the simulator can run
// the same code.
//
// A method of Client starts an operation. Its last argument is the function that receives the
// Result. That function runs in a later Flush, never inside the method, and may start the next
// operation. If Latest is called right after the method, it returns a handle with which the caller
// can give the operation up.
//
// # Results
//
// An attempt to send a request ends with the code of the node's answer, or with TIMED_OUT or
// DISCONNECTED if no answer came. Some codes do not say whether the request was carried out (see
// api.Traits). Then the attempt is in doubt.
//
// The result of an operation is definite if no attempt was in doubt. The result of a read is always
// definite.
//
// After an attempt in doubt, a request is retried only if it may happen twice without harm: reads,
// InitProducer for a new id, DeleteRecords up to a given offset, DeleteTopic (by id), produce with
// a producer identity, and requests to group coordinators. So may every change of topics, replicas,
// leaders, nodes, users and ACLs, if the cluster has reached api.IdempotencyLevel: it then carries
// an idempotency token. Any other request waits for its one answer until the operation's deadline.
//
// # Producer identities
//
// In Kafka a producer has one id for all partitions. Here it has one id for each partition. The
// reason: after a batch of unknown outcome, the id needs a new epoch. With one id for all
// partitions, the producer would first have to stop writing everywhere, until all its batches in
// flight were answered. Only the partitions of a Transaction share an id: such a batch aborts it.
//
// # Consumer groups
//
// A Consumer is a member of a group. It joins, sends heartbeats, fetches from its partitions, hands
// out records and commits. Requests about a group go to the partition of api.GroupsTopic that
// coordinates the group (api.GroupShard).
//
// This package is not a stable API.
package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/timers"
)

// Client is one client of one cluster. It implements env.Process: the driver calls one method at a
// time, and Flush after a burst of calls.
type Client struct {
	config   Config
	clock    env.Clock
	random   *prng.Stream
	cluster  *cluster
	network  networkClient
	metadata metadata
	silence  silence
	search   search
	producer producer

	timers timers.Queue
	// nextWake is when the clock will wake the client, or noWake if no wake-up is requested.
	nextWake env.Time

	backoff backoff

	operations
}

// noWake means that no wake-up is requested. It is negative, because the clock's time never is.
const noWake env.Time = -1

// New makes a client. The random stream must be the client's own. It makes clients retry at
// different times, and ask different nodes first.
func New(config Config, clock env.Clock, network env.Network, random *prng.Stream) *Client {
	config = config.withDefaults()
	c := &Client{
		config:   config,
		clock:    clock,
		random:   random,
		cluster:  newCluster(config.Bootstrap, random),
		backoff:  backoff{config.BackoffMin, config.BackoffMax, random},
		nextWake: noWake,
	}
	c.operations.config = &c.config
	c.producer = producer{client: c, writers: map[writerKey]*partitionWriter{}, buffers: batchBuffers{limits: &c.config.Limits}}
	c.network = networkClient{
		config: &c.config, clock: clock, network: network, timers: &c.timers, cluster: c.cluster,
		inflight: map[uint64]*attempt{},
		overdue:  map[uint64]func(){},
		links:    map[env.Endpoint]*link{},
		// The request ids begin at a random number, so that a late answer to a request from before
		// a restart matches no request.
		lastRequest: random.Uint64() >> 16,
	}
	c.silence = silence{clock: clock, timers: &c.timers, cluster: c.cluster, network: &c.network, checkAt: never}
	c.silence.timer.Do = c.silence.check
	c.search.network, c.search.timer.Do = &c.network, c.search.next
	c.metadata = metadata{
		limits: &c.config.Limits, clock: clock, timers: &c.timers, cluster: c.cluster, run: c.run, writtenTopics: c.producer.topics,
	}
	c.metadata.refreshTimer.Do = c.metadata.refreshNodes
	c.timers.Set(&c.metadata.refreshTimer, clock.Now()+config.Limits.IdleMetadataAge)
	return c
}

// Pending returns the number of operations whose result was not delivered yet.
func (c *Client) Pending() int { return c.waiting + len(c.finished) }

// Receive processes an answer.
func (c *Client) Receive(from env.Endpoint, message *api.Message) {
	if response := message.GetResponse(); response != nil {
		c.network.handleResponse(from, response)
	}
}

// Lost is called when the connection to a node breaks. It stops waiting for that node's responses.
// Requests that were already sent may have taken effect.
func (c *Client) Lost(peer env.Endpoint) { c.network.disconnected(peer) }

// Wake fires the timers that are due.
func (c *Client) Wake() {
	c.nextWake = noWake
	now := c.clock.Now()
	for t := c.timers.PopDue(now); t != nil; t = c.timers.PopDue(now) {
		t.Do()
	}
}

// Flush sends the collected batches and delivers results, until nothing is left to do now.
func (c *Client) Flush() {
	for len(c.producer.scheduled) > 0 || len(c.finished) > 0 {
		c.producer.pump()
		c.deliver()
	}
	c.search.prune()
	if at := c.timers.Next(); at != timers.Never && at != c.nextWake {
		c.nextWake = at
		c.clock.WakeAt(at)
	}
}

// Synced is never called: a client has no disk.
func (c *Client) Synced(env.Ticket, error) { panic("core: a client has no disk") }

// Loaded is never called: a client has no disk.
func (c *Client) Loaded(env.Ticket, []byte, error) { panic("core: a client has no disk") }

// Listed is never called: a client has no disk.
func (c *Client) Listed(env.Ticket, []env.FileInfo, error) { panic("core: a client has no disk") }
