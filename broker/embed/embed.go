// Package embed runs a whole Reprise cluster inside a Go test. The cluster starts in less than a
// second. Its nodes are the real broker: they talk over loopback, and their files are in a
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
// The nodes run the same code as in production. Only the sizes of files are smaller, and elections
// are quicker; Config.Node can change that.
package embed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/env"
)

// Config configures a cluster. A zero field takes the default given in parentheses.
type Config struct {
	// Nodes is the number of nodes at the start (default 3).
	Nodes int
	// Topics to create at the start, with their numbers of partitions (default none).
	Topics map[string]int32
	// AutoCreateTopics creates a topic when a Kafka client asks for one that does not exist, and
	// allows its creation (default off).
	AutoCreateTopics bool
	// Dir is the parent of the folder with the nodes' data (default: the system's folder for
	// temporary files). The data folder is removed when the cluster ends.
	Dir string
	// Port is the lowest port for the nodes. Each node takes the first free port from there on
	// (default: the system chooses the ports).
	Port int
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

// Node settings that suit tests: a short tick for fast elections, and small files for a fast start.
const (
	tick             = 20 * env.Millisecond
	journalFileBytes = 4 << 20
	reserveBytes     = 16 << 20
)

// Cluster is a set of nodes in this process. Only one goroutine at a time may use the cluster and
// its nodes; clients may run concurrently.
type Cluster struct {
	config Config
	data   string
	wires  *wires
	nodes  []*Node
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

// Start starts a cluster and returns when all its nodes serve. Call Close to end it.
//
// A client that connects earlier, to a known Config.Port, waits until all nodes have joined.
// Otherwise its topics would get fewer replicas.
func Start(cfg Config) (*Cluster, error) {
	if cfg.Nodes == 0 {
		cfg.Nodes = 3
	}
	if cfg.Nodes < 1 || cfg.Nodes > maxNodes {
		return nil, fmt.Errorf("%w: %d", ErrNodes, cfg.Nodes)
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	data, err := os.MkdirTemp(cfg.Dir, "reprise-")
	if err != nil {
		return nil, fmt.Errorf("make a folder for the nodes' data: %w", err)
	}
	c := &Cluster{config: cfg, data: data, wires: newWires()}
	for range cfg.Nodes {
		if _, err := c.Add(); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	c.wires.heal() // admits clients
	if cfg.SuperUser != "" {
		if err := c.awaitSuperUser(); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	if err := c.createTopics(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) createTopics() error {
	if len(c.config.Topics) == 0 {
		return nil
	}
	making, err := client.New(c.clientConfig())
	if err != nil {
		return err
	}
	defer making.Close(context.Background())
	for name, partitions := range c.config.Topics {
		if err := making.CreateTopic(context.Background(), name, client.TopicOptions{Partitions: partitions}); err != nil {
			return err
		}
	}
	return nil
}

// awaitSuperUser waits until the super user can authenticate.
func (c *Cluster) awaitSuperUser() error {
	asking, err := client.New(c.clientConfig())
	if err != nil {
		return err
	}
	defer asking.Close(context.Background())
	return c.nodes[0].await("knows "+c.config.SuperUser, func() bool {
		_, err := asking.Metadata(context.Background())
		return err == nil
	})
}

// clientConfig returns a client configuration, for the super user if there is one.
func (c *Cluster) clientConfig() client.Config {
	return client.Config{Bootstrap: c.Bootstrap(), User: c.config.SuperUser, Password: c.config.Password}
}

// Add starts another node and joins it to the cluster. It returns when the node is a member of the
// meta group, with a vote if the group needs another voter.
func (c *Cluster) Add() (*Node, error) {
	if len(c.nodes) >= maxNodes {
		return nil, fmt.Errorf("%w: %d and one more", ErrNodes, len(c.nodes))
	}
	n := &Node{cluster: c, number: len(c.nodes) + 1}
	c.nodes = append(c.nodes, n)
	if err := n.Start(); err != nil {
		return nil, err
	}
	return n, n.await("takes part in the meta group", n.takesPart)
}

// newAddress returns the address for a new node: the first free port from Config.Port on, or port
// 0, which lets the system choose. It skips the ports of stopped nodes, which need them when they
// start again.
func (c *Cluster) newAddress() string {
	for port := c.config.Port; port > 0 && port <= math.MaxUint16; port++ {
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		if slices.Contains(c.Bootstrap(), address) {
			continue
		}
		if l, err := net.Listen("tcp", address); err == nil {
			l.Close()
			return address
		}
	}
	return "127.0.0.1:0"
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

// Data returns the folder with the nodes' data.
func (c *Cluster) Data() string { return c.data }

// Leader returns the node that leads a partition. It waits for a leader until ctx ends.
func (c *Cluster) Leader(ctx context.Context, topic string, partition int32) (*Node, error) {
	asking, err := client.New(c.clientConfig())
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

// Close ends the nodes and removes their data.
func (c *Cluster) Close() error {
	c.wires.heal()
	for _, n := range c.nodes {
		n.Kill()
	}
	return os.RemoveAll(c.data)
}

// folder returns the folder of a node's data.
func (c *Cluster) folder(number int) string {
	return filepath.Join(c.data, "node-"+strconv.Itoa(number))
}
