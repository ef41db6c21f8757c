package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/kafkaenv"
)

// This file makes one cluster of the containers that Kafka's variables describe.

// controllerRack marks the nodes that have only the role controller. Every node of Reprise can hold replicas, so
// these are drained. Clients do not see them, because they have no listener for clients.
const controllerRack = "controller-only"

// settingsFile, in the data folder, names the settings that the variables of the last start have set.
const settingsFile = "settings-from-variables"

const (
	// gatherPause is the time between two looks at the cluster, and retryPause that between two attempts to prepare it.
	gatherPause = 10 * time.Millisecond
	retryPause  = 100 * time.Millisecond
	// gatherTime is how long clients wait for missing voters, once the cluster works.
	gatherTime = 20 * time.Second
	// settleTime is how long they wait for one more broker, where no variable says how many there are.
	settleTime = time.Second
)

// container prepares the cluster for one container of the development image.
type container struct {
	node *kafkaenv.Node
	log  *slog.Logger
	data string
}

// prepare returns when the running node is ready for clients. A topic that a client created earlier would get too
// few replicas, or miss the settings.
func (c container) prepare(ctx context.Context) error {
	for ctx.Err() == nil && !hasIdentity(c.data) {
		pause(ctx, gatherPause) // a client would back off for longer
	}
	cl, err := client.New(client.Config{Bootstrap: []string{c.node.Peers.Advertise}, Dial: c.dial})
	if err != nil {
		return err
	}
	defer cl.Close(ctx)
	for {
		err := c.prepareOnce(ctx, cl)
		var refusal *client.Error
		isOutage := errors.As(err, &refusal) && refusal.Code.Retriable()
		if !isOutage || ctx.Err() != nil {
			return err
		}
		c.log.Warn("clients wait until a majority of the nodes is up", "err", err)
		pause(ctx, retryPause)
	}
}

func (c container) prepareOnce(ctx context.Context, cl *client.Client) error {
	m, err := c.gather(ctx, cl)
	if err != nil {
		return err
	}
	if err := drainControllers(ctx, cl, m.GetNodes()); err != nil {
		return err
	}
	return c.applySettings(ctx, cl)
}

// gather waits until the cluster is complete, but at most for gatherTime, and returns its metadata.
func (c container) gather(ctx context.Context, cl *client.Client) (*api.MetadataResponse, error) {
	var size growth
	for begun := time.Now(); ; pause(ctx, gatherPause) {
		self, err := cl.DescribeNode(ctx, c.node.Peers.Advertise)
		if err != nil {
			return nil, err
		}
		m, err := cl.Metadata(ctx)
		if err != nil {
			return nil, err
		}
		if steady := size.steadyFor(len(m.GetNodes())); !c.node.IsVoter() && steady < settleTime {
			continue
		}
		missing := c.missing(m.GetNodes(), self)
		if missing != "" && time.Since(begun) < gatherTime {
			continue
		}
		if missing != "" {
			c.log.Warn("the node admits clients to an incomplete cluster", "missing", missing)
		}
		c.reportIDs(m.GetNodes(), self.GetNodeId())
		return m, nil
	}
}

// reportIDs logs the ids of this node that differ from KAFKA_NODE_ID.
func (c container) reportIDs(nodes []*api.NodeInfo, self uint64) {
	for _, n := range nodes {
		if n.GetId() == self && n.BrokerId != nil && int(n.GetBrokerId()) != c.node.ID {
			c.log.Warn("the broker's id differs from KAFKA_NODE_ID", "id", n.GetBrokerId(),
				"why", "its data was created with another id, or a newer container has the same KAFKA_NODE_ID")
		}
	}
	if self != uint64(c.node.ID) {
		c.log.Info("the log and the reprise command know this broker by another number", "broker", c.node.ID, "number", self)
	}
}

// missing says what the cluster still lacks, or returns "".
func (c container) missing(nodes []*api.NodeInfo, self *api.DescribeNodeResponse) string {
	if len(nodes) < len(c.node.Voters) {
		return fmt.Sprintf("%d of the voters", len(c.node.Voters)-len(nodes))
	}
	var votes, candidates int
	for _, n := range nodes {
		// Nodes learn each other's addresses for clients from their messages.
		heard := slices.ContainsFunc(self.GetHeard(), func(h *api.NodeAddress) bool { return h.GetNodeId() == n.GetId() })
		if c.node.Broker && !heard && !n.GetDown() && n.GetId() != self.GetNodeId() && n.GetRack() != controllerRack {
			return "a message from " + n.GetAddress()
		}
		if n.GetMetaVoter() {
			votes++
		}
		if n.GetMetaVoter() || !n.GetDraining() { // a drained node never gains a vote
			candidates++
		}
	}
	// A test may stop a container as soon as all are ready.
	if candidates >= 3 && votes < 3 {
		return "a third copy of the metadata"
	}
	return ""
}

// drainControllers keeps replicas off the nodes that are only controllers. The last node that takes replicas
// cannot be drained, so the first broker does it for the controllers that have joined before it.
func drainControllers(ctx context.Context, cl *client.Client, nodes []*api.NodeInfo) error {
	isBroker := func(n *api.NodeInfo) bool { return n.GetRack() != controllerRack }
	if !slices.ContainsFunc(nodes, isBroker) {
		return nil
	}
	for _, n := range nodes {
		if isBroker(n) || n.GetDraining() {
			continue
		}
		if err := cl.Drain(ctx, n.GetId(), client.Drain{}); err != nil {
			return err
		}
	}
	return nil
}

// applySettings sets the settings of the variables. The cluster keeps its settings, so those whose variables have
// been removed since the last start are reset.
func (c container) applySettings(ctx context.Context, cl *client.Client) error {
	file := filepath.Join(c.data, settingsFile)
	before, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	change := client.SettingsChange{Set: c.node.Settings}
	for _, name := range strings.Fields(string(before)) {
		if _, stays := change.Set[name]; !stays {
			change.Unset = append(change.Unset, name)
		}
	}
	if len(change.Set)+len(change.Unset) == 0 {
		return nil
	}
	if err := cl.AlterSettings(ctx, change); err != nil {
		return err
	}
	// A half-written name would be refused at every later start.
	names := strings.Join(slices.Sorted(maps.Keys(change.Set)), "\n")
	if err := os.WriteFile(file+".new", []byte(names), 0o600); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// dial connects to a node. It reaches its own node directly, because a container may be unable to reach the
// address by which others know it.
func (c container) dial(ctx context.Context, address string) (net.Conn, error) {
	if address == c.node.Peers.Advertise {
		address = c.node.Peers.Listen // a wildcard leads to this machine
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// growth follows the number of a cluster's nodes.
type growth struct {
	most  int
	since time.Time
}

// steadyFor notes the present number, and returns how long it has not grown.
func (g *growth) steadyFor(nodes int) time.Duration {
	if nodes > g.most || g.since.IsZero() {
		*g = growth{most: nodes, since: time.Now()}
	}
	return time.Since(g.since)
}

// pause waits for some time, or until ctx ends.
func pause(ctx context.Context, length time.Duration) {
	select {
	case <-time.After(length):
	case <-ctx.Done():
	}
}
