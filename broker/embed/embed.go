// Package embed runs a whole Reprise cluster inside a Go test. The cluster starts in a fraction of
// a second. Its nodes are the real broker: they talk over loopback, and their files are in a
// temporary folder. A test can kill, stop, restart or disconnect nodes.
//
//	func TestMyConsumer(t *testing.T) {
//		c := embed.Run(t, embed.Config{})
//		app, err := client.New(client.Config{Bootstrap: c.Bootstrap()})
//		...
//		leader, err := c.Leader(ctx, "orders", 0)
//		leader.Kill() // as kill -9 would
//		...
//		leader.Start()
//	}
//
// The nodes run the same code as in production. But their files are smaller, their elections are
// quicker, and they are eager (see broker.Config); Config.Node can change that.
package embed

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
)

// Config configures a cluster. A zero field takes the default given in parentheses.
type Config struct {
	// Nodes is the number of nodes at the start (default 3).
	Nodes int
	// Topics to create at the start, with their numbers of partitions (default none). 0 stands for the
	// setting num.partitions. A topic that exists in Data keeps its records, and gets the partitions that it lacks.
	Topics map[string]int32
	// TopicConfigs has configs for some of the Topics, such as cleanup.policy (default none).
	TopicConfigs map[string]map[string]string
	// Settings are the cluster's settings under Kafka's names, such as message.max.bytes (default none).
	Settings map[string]string
	// AutoCreateTopics creates a topic when a Kafka client asks for one that does not exist, and
	// allows its creation (default off).
	AutoCreateTopics bool
	// Dir is the parent of the folder with the nodes' data (default: the system's folder for
	// temporary files). The data folder is removed when the cluster ends.
	Dir string
	// Data is a folder in which the cluster keeps its data, in place of one in Dir (default none). It is
	// created if it is missing. A later cluster with the same Nodes continues with that data, on any ports.
	Data string
	// Journal is a folder in which the nodes keep their journals, usually on another disk (default: in Data). It
	// needs Data, and a later cluster with that Data needs the same Journal.
	Journal string
	// NoSync leaves out every fsync, which saves much time on some disks (default off). A killed node
	// still loses nothing, but a crash of the machine may ruin the data.
	NoSync bool
	// Port is the lowest port for the nodes. Each node takes the first free port from there on
	// (default: the system chooses the ports).
	Port int
	// Listen is the HOST or HOST:PORT at which the nodes listen (default 127.0.0.1). A PORT replaces Port:
	// the first node must get that port, and each further node the next one.
	Listen string
	// Insecure allows a Listen beyond loopback without a SuperUser (default off). Whoever reaches the ports can
	// then read and change everything.
	Insecure bool
	// Advertise is the HOST or HOST:PORT that clients are told (default: Listen, or 127.0.0.1 if that is a
	// wildcard). The nodes themselves need not be able to reach this address. A PORT is the first node's, and
	// each further node has the next one. A node then fails if its port is taken, instead of trying another.
	Advertise string
	// Registry makes each node offer the schema registry; see Cluster.Registry (default off).
	Registry bool
	// RegistryPort is the port of the first node's registry, if it is free (default: the system chooses).
	RegistryPort int
	// Log receives the log of the nodes (default none).
	Log *slog.Logger
	// SuperUser and Password make the nodes authenticate clients and check ACLs (default: no
	// authentication, and every client may do everything). The super user may do everything.
	SuperUser, Password string
	// Node changes a node's settings before it starts (default none).
	Node func(number int, c *broker.Config)
}

const (
	// maxNodes bounds the nodes of one cluster.
	maxNodes = 9
	// startTime is how long a cluster or a node may take until it serves.
	startTime = 30 * time.Second
	// leaveTime is how long a stopping node may take to transfer its leadership.
	leaveTime = 5 * time.Second
	// lookPause is the pause between two checks of a condition.
	lookPause = 2 * time.Millisecond
)

// ErrNodes: the number of nodes is out of range. The error that wraps it names the number.
var ErrNodes = fmt.Errorf("one process has 1 to %d nodes", maxNodes)

// Cluster is a set of nodes in this process. Only one goroutine at a time may use the cluster and
// its nodes; clients may run concurrently.
type Cluster struct {
	config Config
	places places
	data   *dataFolder
	// secret is how the nodes authenticate to each other, if there is a super user.
	secret string
	wires  *wires
	nodes  []*Node
	// running is set from the end of Start to the beginning of Close.
	running atomic.Bool
}

// T is what Run needs of a test. A *testing.T, a *testing.B and a *rapid.T have it.
type T interface {
	Helper()
	Cleanup(func())
	Fatalf(format string, args ...any)
	Errorf(format string, args ...any)
}

// TB is a T with a temporary folder, such as a testing.TB. Run keeps the nodes' data there unless
// Config.Dir is set.
type TB interface {
	T
	TempDir() string
}

// Run starts a cluster for a test and closes it when the test ends. If the cluster does not start,
// the test fails.
func Run(t T, cfg Config) *Cluster {
	t.Helper()
	if tb, ok := t.(TB); ok && cfg.Dir == "" {
		cfg.Dir = tb.TempDir()
	}
	c, err := Start(cfg)
	if err != nil {
		t.Fatalf("embed: %v", err)
		return nil
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Errorf("embed: %v", err)
		}
	})
	return c
}

// Start starts a cluster. It returns when all nodes serve, and all topics exist and have leaders. Call
// Close to end the cluster.
//
// A client that connects earlier, to a known Config.Port, waits until then. Otherwise its topics
// would get fewer replicas.
func Start(cfg Config) (*Cluster, error) { return StartContext(context.Background(), cfg) }

// StartContext is like Start, but stops waiting for topics and leaders when ctx ends. Thousands of partitions
// take seconds. ctx has no effect on a cluster that has started.
func StartContext(ctx context.Context, cfg Config) (*Cluster, error) {
	if cfg.Nodes == 0 {
		cfg.Nodes = 3
	}
	if cfg.Nodes < 1 || cfg.Nodes > maxNodes {
		return nil, fmt.Errorf("%w: %d", ErrNodes, cfg.Nodes)
	}
	for name := range cfg.TopicConfigs {
		if _, listed := cfg.Topics[name]; !listed {
			return nil, fmt.Errorf("topic %q is in TopicConfigs, but not in Topics", name)
		}
	}
	if cfg.Journal != "" && cfg.Data == "" {
		return nil, errors.New("the journals in Journal would outlast their data; set Data too")
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	places, err := placesOf(cfg)
	if err != nil {
		return nil, err
	}
	data, err := openData(cfg)
	if err != nil {
		return nil, err
	}

	c := &Cluster{config: cfg, places: places, data: data, secret: rand.Text(), wires: newWires()}
	if err := c.startNodes(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if err := c.prepare(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	c.running.Store(true)
	c.wires.heal() // admits clients
	return c, nil
}

// startNodes starts the first nodes, and waits until they form one cluster.
func (c *Cluster) startNodes() error {
	// All ports are opened first, so that no node finds a peer's port closed, and pauses.
	for range c.config.Nodes {
		if _, err := c.newNode(); err != nil {
			return err
		}
	}
	for _, n := range c.nodes {
		if err := n.start(); err != nil {
			return err
		}
		// A node with data may need its peers before it serves.
		if c.data.hadNodes {
			continue
		}
		// New nodes join one at a time, so that their ids equal their numbers. A node that finds no leader
		// would pause before it asks again.
		isIn := func() bool { return n.server.Serves() && (n.number > 1 || n.leadsMeta()) }
		if err := n.await("has joined", isIn); err != nil {
			return err
		}
	}
	for _, n := range c.nodes {
		err := n.await("takes part in the meta group", n.takesPart)
		if errors.Is(err, broker.ErrRemoved) { // in an earlier run
			n.Kill()
		} else if err != nil {
			return err
		}
	}
	return nil
}

// Add starts another node and joins it to the cluster. It returns when the node is a member of the
// meta group, with a vote if the group needs another voter.
func (c *Cluster) Add() (*Node, error) {
	if len(c.nodes) >= maxNodes {
		return nil, fmt.Errorf("%w: %d and one more", ErrNodes, len(c.nodes))
	}
	n, err := c.newNode()
	if err != nil {
		return nil, err
	}
	if err := n.Start(); err != nil {
		return nil, err
	}
	return n, n.await("takes part in the meta group", n.takesPart)
}

// newNode opens the ports of another node, but does not start the node.
func (c *Cluster) newNode() (*Node, error) {
	n := &Node{cluster: c, number: len(c.nodes) + 1}
	port, err := c.places.bindNode(n.number, c.hasPort)
	if err != nil {
		return nil, fmt.Errorf("start node %d: %w", n.number, err)
	}
	n.listen = port.Addr().String()
	n.address = c.places.advertised(n.number, port)
	n.earlyPort = port
	c.wires.route(n.address, reachable(port))
	c.nodes = append(c.nodes, n)
	return n, nil
}

// hasPort reports whether a node has an address. A stopped node needs its port when it starts again.
func (c *Cluster) hasPort(port int) bool {
	return slices.ContainsFunc(c.nodes, func(n *Node) bool { return portOf(n.listen) == port })
}

// client makes a client, for the super user if there is one. The caller closes it.
func (c *Cluster) client(dial func(context.Context, string) (net.Conn, error)) (*client.Client, error) {
	return client.New(client.Config{
		Bootstrap: c.Bootstrap(),
		User:      c.config.SuperUser,
		Password:  c.config.Password,
		Dial:      dial,
	})
}

// Nodes returns all nodes, running or not, by number.
func (c *Cluster) Nodes() []*Node { return slices.Clone(c.nodes) }

// Node returns a node by its number, from 1.
func (c *Cluster) Node(number int) *Node { return c.nodes[number-1] }

// Bootstrap returns the nodes' addresses, for client.Config or a Kafka client.
func (c *Cluster) Bootstrap() []string {
	var list []string
	for _, n := range c.nodes {
		list = append(list, n.address)
	}
	return list
}

// Registry returns the URL of the first node's schema registry, or "" without Config.Registry.
func (c *Cluster) Registry() string { return c.nodes[0].Registry() }

// Data returns the folder with the nodes' data.
func (c *Cluster) Data() string { return c.data.path }

// Leader returns the node that leads a partition. It waits for a leader until ctx ends.
func (c *Cluster) Leader(ctx context.Context, topic string, partition int32) (*Node, error) {
	asking, err := c.client(c.wires.dial)
	if err != nil {
		return nil, err
	}
	defer asking.Close(context.WithoutCancel(ctx))
	for {
		m, err := asking.Metadata(ctx, topic)
		if err != nil {
			return nil, err
		}
		p := m.GetTopics()[0].GetPartitions()
		if partition < 0 || int(partition) >= len(p) {
			return nil, fmt.Errorf("topic %s has %d partitions and no partition %d", topic, len(p), partition)
		}
		if n := c.nodeByID(api.NodeID(p[partition].GetLeader())); n != nil {
			return n, nil
		}
		select {
		case <-time.After(lookPause):
		case <-ctx.Done():
			return nil, fmt.Errorf("nobody leads partition %d of topic %s: %w", partition, topic, ctx.Err())
		}
	}
}

// nodeByID returns the running node with the given id, nil if there is none.
func (c *Cluster) nodeByID(id api.NodeID) *Node {
	i := slices.IndexFunc(c.nodes, func(n *Node) bool { return id != 0 && n.server != nil && n.server.Node() == id })
	if i < 0 {
		return nil
	}
	return c.nodes[i]
}

// Cut separates the given nodes from all others until Heal. Clients still reach every node. Earlier
// cuts stay.
func (c *Cluster) Cut(nodes ...*Node) {
	for _, n := range c.nodes {
		if slices.Contains(nodes, n) {
			continue
		}
		for _, other := range nodes {
			c.wires.cut(n.address, other.address)
		}
	}
}

// Heal ends every Cut and every Unplug.
func (c *Cluster) Heal() { c.wires.heal() }

// Wait waits until a node fails, and returns that node's error. If ctx ends first, Wait returns
// nil. It does not watch nodes that start after the call. A node that stops because it was removed
// from the cluster has not failed.
func (c *Cluster) Wait(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stopped := make(chan error, len(c.nodes))
	for _, n := range c.nodes {
		if s := n.server; s != nil {
			go func() {
				select {
				case <-s.Failed():
					if errors.Is(s.Err(), broker.ErrRemoved) {
						s.Kill()
						return
					}
					stopped <- fmt.Errorf("node %d stopped: %w", n.number, s.Err())
				case <-ctx.Done():
				}
			}()
		}
	}
	select {
	case err := <-stopped:
		return err
	case <-ctx.Done():
		return nil
	}
}

// Close ends the nodes, and removes their data unless it is in Config.Data.
func (c *Cluster) Close() error {
	c.running.Store(false)
	c.wires.heal()
	for _, n := range c.nodes {
		n.Kill()
		n.closePorts()
	}
	return c.data.close()
}
