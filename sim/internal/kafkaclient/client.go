// Package kafkaclient simulates clients that speak Kafka's protocol. They reach the nodes' real
// gateway over byte streams, and react to errors as Java's client, librdkafka and franz-go do. Each
// process draws its request versions, its codec and its timeouts.
//
// Their operations go into the same history as those of our own client. The package itself judges
// only what a history cannot show, such as the order of answers on a connection. A client never gives
// up an operation that is safe to repeat, so a run is stuck if it makes no progress after the heal.
package kafkaclient

import (
	"cmp"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// Names of violations.
const (
	// WrongAnswer: an answer is false, out of order or malformed, or has an error without a cause.
	WrongAnswer oracle.Name = "wrong-kafka-answer"
	// ProducerForgotten: a partition refused the batch that follows an acknowledged one.
	ProducerForgotten oracle.Name = "producer-forgotten"
	// FalseReset: a consumer was told that an offset within the log is out of range.
	FalseReset oracle.Name = "false-reset"
	// StaleGeneration: a coordinator accepted a commit of a generation that is over.
	StaleGeneration oracle.Name = "stale-generation"
	// SharedPartition: a member was assigned a partition that another member may rely on owning.
	SharedPartition oracle.Name = "shared-partition"
)

// Cluster is what the clients use of the simulated cluster.
type Cluster interface {
	// Bootstrap returns the addresses at which a client asks for metadata.
	Bootstrap() []env.Endpoint
	// LogBounds returns the highest start and end that a running replica of a partition has applied.
	LogBounds(p api.Partition) (start, end api.Offset)
	// AppliedEnd returns the end of a partition's log on one node, or 0.
	AppliedEnd(host env.Endpoint, id api.GroupID) api.Offset
}

// Config is the place of a client in a run.
type Config struct {
	Run     *testbed.Run
	Cluster Cluster
	Host    *world.Host
	// ClientID is the name by which quotas know the client. The default is that of its host.
	ClientID string
	// Done is called when the client has done its work, perhaps more than once.
	Done func()
}

// Client is a Kafka client. It outlives the crashes of its process.
type Client struct {
	config  Config
	launch  func(*process) application
	process *process
	app     application
}

// application is what runs in a client's process: a worker, a member, a library, a console or an operator.
type application interface {
	step()
	// check reads once more, at the end of the run, what the cluster has to remember for the client.
	check(done func())
	crashed()
	missing() testbed.Unmet
}

// Start starts a new process of the client.
func (c *Client) Start() {
	c.config.Host.Start(func(place world.Place) env.Process {
		c.process = newProcess(c.config, place)
		c.app = c.launch(c.process)
		c.process.after(0, c.app.step)
		return c.process
	})
}

// Crashed records that the client's process has ended, with its operations under way.
func (c *Client) Crashed() {
	for len(c.process.history.open) > 0 {
		c.process.history.info(c.process.history.open[0], api.Code_DISCONNECTED)
	}
	c.app.crashed()
}

// Check has a client that is done ask the cluster once more: a producer repeats its last batches, and
// a member reads the group's offsets.
func (c *Client) Check(done func()) {
	if !isServed(c.config.Run) || !c.config.Host.Up() {
		done()
		return
	}
	c.config.Host.Do(func(env.Process) { c.app.check(done) })
}

// Left counts the plan's operations that the client has not ended.
func (c *Client) Left() int {
	if w, ok := c.app.(*worker); ok {
		return len(*w.left) + len(w.running)
	}
	return 0
}

// Missing describes what the client waits for.
func (c *Client) Missing() testbed.Unmet {
	u, name := c.app.missing(), c.config.Host.Name
	return testbed.NotYet(u.About.On(name), "Kafka client %s is not done: %s; its last error: %s", name, u.Text, cmp.Or(c.process.lastError, "none"))
}

// isServed reports whether the cluster's level allows Kafka's protocol.
func isServed(run *testbed.Run) bool { return run.Oracle.Level(api.MetaGroup) >= api.KafkaLevel }

// countdown returns a function whose nth call calls done.
func countdown(n int, done func()) func() {
	return func() {
		if n--; n == 0 {
			done()
		}
	}
}
