package embed

import (
	"context"
	"errors"
	"fmt"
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

// Node is a node of a cluster, running or stopped.
type Node struct {
	cluster *Cluster
	number  int
	// address is the same after each restart; "" before the first start.
	address string
	server  *server.Server // nil while the node does not run
}

// Number returns the node's number in its cluster, from 1.
func (n *Node) Number() int { return n.number }

// Address is the HOST:PORT of the node.
func (n *Node) Address() string { return n.address }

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
	cfg := server.Config{
		Node: server.NodeConfig("embedded"), Data: n.cluster.folder(n.number), Listen: n.address,
		Log: n.cluster.config.Log.With("node", n.number), Wire: &wire{wires: n.cluster.wires},
		AutoCreateTopics: n.cluster.config.AutoCreateTopics,
	}
	if n.address == "" {
		cfg.Listen = n.cluster.newAddress()
	}
	cfg.Node.Tick, cfg.Node.JournalFileBytes, cfg.Node.ReserveBytes = tick, journalFileBytes, reserveBytes
	cfg.Node.Init = n.number == 1
	for _, other := range n.cluster.nodes {
		if other != n && other.address != "" && !cfg.Node.Init {
			cfg.Node.Join = append(cfg.Node.Join, env.Endpoint(other.address))
		}
	}
	if user := n.cluster.config.SuperUser; user != "" {
		first, err := rpc.NewUser(user, n.cluster.config.Password)
		if err != nil {
			return fmt.Errorf("start node %d: %w", n.number, err)
		}
		cfg.Node.FirstUser = first
		cfg.Auth = server.Auth{Required: true, SuperUsers: []string{access.UserPrefix + user}, PeerSecret: "of " + n.cluster.data}
	}
	if change := n.cluster.config.Node; change != nil {
		change(n.number, &cfg.Node)
	}
	s, err := retryStart(func() (*server.Server, error) { return server.Start(cfg) })
	if err != nil {
		return fmt.Errorf("start node %d: %w", n.number, err)
	}
	n.server, n.address = s, s.Address()
	return nil
}

// retryStart retries a start while the port is in use, because connections from before a restart
// may still be closing.
func retryStart(start func() (*server.Server, error)) (s *server.Server, err error) {
	for range 50 {
		if s, err = start(); !errors.Is(err, syscall.EADDRINUSE) {
			break
		}
		time.Sleep(20 * time.Millisecond)
	}
	return s, err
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
