package embed

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
)

const (
	// topicsAtOnce is how many topics are created at the same time. They then share their fsyncs.
	topicsAtOnce = 32
	// partitionTime is how much longer than startTime the elections may take for each partition.
	partitionTime = 20 * time.Millisecond
)

// prepare applies the configured settings and topics, and waits until every node can serve clients at once.
func (c *Cluster) prepare(ctx context.Context) error {
	if c.config.SuperUser != "" {
		if err := c.awaitSuperUser(); err != nil {
			return err
		}
	}
	admin, err := c.client(c.wires.dial)
	if err != nil {
		return err
	}
	defer admin.Close(context.WithoutCancel(ctx))

	m, err := admin.Metadata(ctx)
	if err != nil {
		return err
	}
	// A node that was removed in an earlier run may not have noticed yet.
	for _, n := range c.runningNodes() {
		id := uint64(n.ID())
		if !slices.ContainsFunc(m.GetNodes(), func(info *api.NodeInfo) bool { return info.GetId() == id }) {
			n.Kill()
		}
	}

	// The settings come first, because they have the defaults of topics.
	if len(c.config.Settings) > 0 {
		if err := admin.AlterSettings(ctx, client.SettingsChange{Set: c.config.Settings}); err != nil {
			return err
		}
	}
	if err := c.ensureTopics(ctx, admin, m); err != nil {
		return err
	}
	for _, n := range c.runningNodes() {
		if err := n.awaitLeaders(ctx); err != nil {
			return err
		}
	}
	return nil
}

// awaitSuperUser waits until every node knows the super user. A login before that would fail, and cost a pause.
func (c *Cluster) awaitSuperUser() error {
	for _, n := range c.runningNodes() {
		if err := n.await("knows "+c.config.SuperUser, n.server.HasUsers); err != nil {
			return err
		}
	}
	return nil
}

// ensureTopics creates the configured topics, or adapts those that the metadata has.
func (c *Cluster) ensureTopics(ctx context.Context, admin *client.Client, m *api.MetadataResponse) error {
	existing := map[string]int32{}
	for _, t := range m.GetTopics() {
		existing[t.GetName()] = int32(len(t.GetPartitions()))
	}

	ensure := func(name string) error {
		options := client.TopicOptions{Partitions: c.config.Topics[name], Configs: c.config.TopicConfigs[name]}
		if partitions, found := existing[name]; found {
			return adaptTopic(ctx, admin, name, partitions, options)
		}
		return createTopic(ctx, admin, name, options)
	}
	for names := range slices.Chunk(slices.Sorted(maps.Keys(c.config.Topics)), topicsAtOnce) {
		errs := make([]error, len(names))
		var calls sync.WaitGroup
		for i, name := range names {
			calls.Go(func() { errs[i] = ensure(name) })
		}
		calls.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}

func createTopic(ctx context.Context, admin *client.Client, name string, options client.TopicOptions) (err error) {
	if options.Partitions == 0 {
		options.Partitions, err = admin.DefaultPartitions(ctx)
		if err != nil {
			return err
		}
	}
	return admin.CreateTopic(ctx, name, options)
}

// adaptTopic gives a topic with so many partitions the configs of the options, and at least their partitions.
func adaptTopic(ctx context.Context, admin *client.Client, name string, partitions int32, options client.TopicOptions) error {
	if len(options.Configs) > 0 {
		if err := admin.AlterTopic(ctx, name, client.TopicChange{Set: options.Configs}); err != nil {
			return err
		}
	}
	if partitions >= options.Partitions {
		return nil
	}
	return admin.AddPartitions(ctx, name, options.Partitions)
}

// awaitLeaders waits until the node's own metadata has a leader for each partition, and the present address of
// each node. A client may ask any node, and pauses if it gets less.
func (n *Node) awaitLeaders(ctx context.Context) error {
	asking, err := n.cluster.client(n.dial)
	if err != nil {
		return err
	}
	defer asking.Close(context.WithoutCancel(ctx))

	begun := time.Now()
	for {
		m, err := asking.Metadata(ctx)
		if err != nil {
			return fmt.Errorf("node %d: %w", n.number, err)
		}
		lack, partitions := n.cluster.lack(m)
		if lack == "" {
			return nil
		}
		waited := time.Since(begun)
		if waited > startTime+time.Duration(partitions)*partitionTime {
			return fmt.Errorf("node %d: after %v, %s", n.number, waited.Round(time.Second), lack)
		}
		// Metadata with thousands of partitions is costly, so the pauses grow.
		select {
		case <-time.After(lookPause + waited/16):
		case <-n.server.Failed():
			return fmt.Errorf("node %d stopped: %w", n.number, n.server.Err())
		}
	}
}

// lack describes something in a node's metadata that would hold up a client, or is "". It also counts the partitions.
func (c *Cluster) lack(m *api.MetadataResponse) (lack string, partitions int) {
	for _, t := range m.GetTopics() {
		for _, p := range t.GetPartitions() {
			partitions++
			if p.GetLeader() == 0 && lack == "" {
				lack = fmt.Sprintf("partition %d of topic %s has no leader", p.GetPartition(), t.GetName())
			}
		}
	}
	for _, n := range c.runningNodes() {
		id := uint64(n.ID())
		isUp := func(info *api.NodeInfo) bool {
			return info.GetId() == id && info.GetAddress() == n.address && !info.GetDown()
		}
		if !slices.ContainsFunc(m.GetNodes(), isUp) {
			lack = fmt.Sprintf("node %d is not known to be up at %s", n.number, n.address)
		}
	}
	return lack, partitions
}

func (c *Cluster) runningNodes() []*Node {
	return slices.DeleteFunc(c.Nodes(), func(n *Node) bool { return !n.Running() })
}

// dial connects to this node, whichever address a client asks for.
func (n *Node) dial(ctx context.Context, _ string) (net.Conn, error) {
	return n.cluster.wires.dial(ctx, n.address)
}
