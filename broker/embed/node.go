package embed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/server"
)

const (
	// tick is shorter than in production, so that a test need not wait long for an election.
	tick = 20 * env.Millisecond
	// A node that starts again tries bindAttempts times to get its port, with bindPause in between.
	bindAttempts = 50
	bindPause    = 20 * time.Millisecond
)

// Node is a node of a cluster, running or stopped.
type Node struct {
	cluster *Cluster
	number  int
	// The node listens at listen, and advertises address. registry is where its schema registry listens;
	// "" if it has none. All three are the same after each restart.
	listen, address, registry string
	// The ports of listen and registry are opened ahead of the node's first start. Each is nil once a server has it.
	earlyPort, earlyRegistryPort net.Listener
	// server is nil while the node does not run.
	server *server.Server
}

// Number returns the node's number in its cluster, from 1.
func (n *Node) Number() int { return n.number }

// Address is the HOST:PORT of the node.
func (n *Node) Address() string { return n.address }

// Registry is the URL of the node's schema registry, or "" without Config.Registry.
func (n *Node) Registry() string {
	if n.registry == "" {
		return ""
	}
	host, _, _ := net.SplitHostPort(n.address)
	return "http://" + joinPort(host, portOf(n.registry))
}

// ID is the node's id in the cluster; 0 while it does not run.
func (n *Node) ID() api.NodeID {
	if n.server == nil {
		return 0
	}
	return n.server.Node()
}

// Running reports whether the node runs.
func (n *Node) Running() bool { return n.server != nil }

// Start starts the node with the data in its folder, and returns when it serves. A running node
// stays as it is.
func (n *Node) Start() error {
	if n.server != nil {
		return nil
	}
	if err := n.start(); err != nil {
		return err
	}
	return n.await("serves", n.server.Serves)
}

// start starts the node without waiting until it serves.
func (n *Node) start() error {
	cfg, err := n.config()
	if err == nil {
		n.server, err = server.Start(cfg)
	}
	if err != nil {
		return fmt.Errorf("start node %d: %w", n.number, err)
	}
	return nil
}

// config returns the configuration for a start of the node.
func (n *Node) config() (server.Config, error) {
	c := n.cluster
	if c.config.Registry && n.registry == "" {
		port, err := c.places.bindRegistry(n.number)
		if err != nil {
			return server.Config{}, fmt.Errorf("schema registry: %w", err)
		}
		n.registry = port.Addr().String()
		n.earlyRegistryPort = port
	}

	cfg := server.Config{
		Node:             server.DevNodeConfig("embedded"),
		Data:             c.data.ofNode(n.number),
		Listen:           n.listen,
		SchemaRegistry:   n.registry,
		AutoCreateTopics: c.config.AutoCreateTopics,
		Log:              slog.New(calmLog{c.config.Log.Handler(), &c.running}).With("node", n.number),
		Bind:             n.bind,
		Wire:             n.wire(),
	}
	if c.config.Journal != "" {
		cfg.Journal = nodeFolder(c.config.Journal, n.number)
	}
	if c.config.NoSync {
		cfg.Disk = server.WithoutSyncs
	}
	cfg.Node.Address = env.Endpoint(n.address)
	cfg.Node.Tick = tick
	cfg.Node.Init = n.number == 1
	for _, other := range c.nodes {
		if other != n && !cfg.Node.Init {
			cfg.Node.Join = append(cfg.Node.Join, env.Endpoint(other.address))
		}
	}
	if user := c.config.SuperUser; user != "" {
		first, err := rpc.NewUser(user, c.config.Password)
		if err != nil {
			return server.Config{}, err
		}
		cfg.Node.FirstUser = first
		cfg.Auth = server.Auth{Required: true, SuperUsers: []string{access.UserPrefix + user}, PeerSecret: c.secret}
		cfg.Auth.PlainWithoutTLS = c.config.Registry // HTTP's Basic authentication sends the password itself
	}
	if change := c.config.Node; change != nil {
		change(n.number, &cfg.Node)
	}
	return cfg, nil
}

// bind hands one of the node's ports to its server.
func (n *Node) bind(address string) (net.Listener, error) {
	l, err := n.open(address)
	if err == nil && address == n.registry {
		// The server puts only its first port on the wire. The registry, too, must wait for the end of the
		// start, and stall when the node is unplugged.
		l = n.wire().Listen(l)
	}
	return l, err
}

func (n *Node) wire() *wire { return &wire{wires: n.cluster.wires, own: n.address} }

// open returns one of the node's ports. After a restart it opens the port again.
func (n *Node) open(address string) (net.Listener, error) {
	early := &n.earlyPort
	if address == n.registry {
		early = &n.earlyRegistryPort
	}
	if l := *early; l != nil {
		*early = nil
		return l, nil
	}
	// Connections from before the restart may still be closing.
	for attempt := 1; ; attempt++ {
		l, err := server.Bind(address)
		if !errors.Is(err, syscall.EADDRINUSE) || attempt == bindAttempts {
			return l, err
		}
		time.Sleep(bindPause)
	}
}

// closePorts closes the ports that no server has taken.
func (n *Node) closePorts() {
	for _, l := range []net.Listener{n.earlyPort, n.earlyRegistryPort} {
		if l != nil {
			l.Close()
		}
	}
	n.earlyPort = nil
	n.earlyRegistryPort = nil
}

// takesPart reports whether the node is a member of the meta group, and the group has its full
// number of voters: the largest odd number that its size allows, up to MaxMetaVoters.
func (n *Node) takesPart() bool {
	return slices.ContainsFunc(n.Replicas(), func(g broker.GroupView) bool {
		voters := g.Conf.GetVoters()
		members := slices.Concat(voters, g.Conf.GetLearners())
		return g.Group == api.MetaGroup && slices.Contains(members, uint64(g.Replica)) &&
			len(voters) == min(meta.MaxMetaVoters, (len(members)-1)|1)
	})
}

// leadsMeta reports whether the node leads the meta group.
func (n *Node) leadsMeta() bool {
	return slices.ContainsFunc(n.Replicas(), func(g broker.GroupView) bool { return g.Group == api.MetaGroup && g.Leads })
}

// await waits until is() returns true.
func (n *Node) await(what string, is func() bool) error {
	late := time.NewTimer(startTime)
	defer late.Stop()
	look := time.NewTicker(lookPause)
	defer look.Stop()
	for !is() {
		select {
		case <-look.C:
		case <-n.server.Failed():
			return fmt.Errorf("node %d stopped: %w", n.number, n.server.Err())
		case <-late.C:
			return fmt.Errorf("node %d: not after %v: that it %s", n.number, startTime, what)
		}
	}
	return nil
}

// Stop transfers the node's leadership and shuts it down. It does nothing if the node is already
// stopped.
func (n *Node) Stop(ctx context.Context) error {
	if n.server == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTime)
	defer cancel()
	err := n.server.Shutdown(ctx)
	n.server = nil
	return err
}

// Kill ends the node immediately, as kill -9 would. Synced data stays.
func (n *Node) Kill() {
	if n.server != nil {
		n.server.Kill()
		n.server = nil
	}
}

// Unplug disconnects the node from all nodes and clients until Plug. Connections stall instead of
// breaking, as when a cable is pulled.
func (n *Node) Unplug() { n.cluster.wires.unplug(n.address, true) }

// Plug connects the node again after Unplug.
func (n *Node) Plug() { n.cluster.wires.unplug(n.address, false) }

// Syncs counts the disk syncs since the node last started; 0 while it does not run.
func (n *Node) Syncs() uint64 {
	if n.server == nil {
		return 0
	}
	return n.server.Syncs()
}

// Replicas describes the replicas on the node; nil while it does not run.
func (n *Node) Replicas() []broker.GroupView {
	if n.server == nil {
		return nil
	}
	return n.server.Inspect()
}
