//go:build linux

package processtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

// queryTime is how long one query of the cluster's state may take.
const queryTime = 5 * time.Second

// Look asks for metadata once.
func (c *Cluster) Look(topics ...string) (*api.MetadataResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTime)
	defer cancel()
	return c.Client.Metadata(ctx, topics...)
}

// Metadata asks for metadata until there is an answer.
func (c *Cluster) Metadata(topics ...string) (m *api.MetadataResponse) {
	c.T.Helper()
	c.Await("metadata", func() (err error) {
		m, err = c.Look(topics...)
		return err
	})
	return m
}

// Leader waits until partition 0 of a topic has a leader, and returns that node.
func (c *Cluster) Leader(topic string) *Node {
	c.T.Helper()
	at := -1
	c.Await("a leader of "+topic, func() error {
		id := c.Metadata(topic).Topics[0].Partitions[0].Leader
		at = slices.IndexFunc(c.Nodes, func(n *Node) bool { return n.ID == id })
		if at < 0 {
			return fmt.Errorf("the leader is %d", id)
		}
		return nil
	})
	return c.Nodes[at]
}

// Describe asks a node for its state once.
func (c *Cluster) Describe(n *Node) (*api.DescribeNodeResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTime)
	defer cancel()
	return c.Client.DescribeNode(ctx, n.Address)
}

// Await is like the function Await, but ends the test at once if a node has ended unexpectedly.
func (c *Cluster) Await(what string, done func() error) {
	c.T.Helper()
	Await(c.T, what, func() error {
		for _, n := range c.Nodes {
			if p := n.Process; p != nil && !p.awaited && !p.Running() {
				c.T.Fatalf("waiting for %s: %v has ended", what, n)
			}
		}
		return done()
	})
}

// awaitMember waits until a node is a member, and sets its id.
func (c *Cluster) awaitMember(n *Node) {
	c.T.Helper()
	c.Await("a member at "+n.Address, func() error {
		m, err := c.Look()
		if err != nil {
			return err
		}
		i := slices.IndexFunc(m.Nodes, func(info *api.NodeInfo) bool { return info.Address == n.Address })
		if i < 0 {
			return fmt.Errorf("members are %v", m.Nodes)
		}
		n.ID = m.Nodes[i].Id
		return nil
	})
}

// AwaitMetaVoters waits until the meta group has the wanted number of voters.
func (c *Cluster) AwaitMetaVoters(want int) {
	c.T.Helper()
	c.Await(fmt.Sprintf("%d voters of the meta group", want), func() error {
		m, err := c.Look()
		if err != nil {
			return err
		}
		if voters := slices.DeleteFunc(slices.Clone(m.Nodes), func(n *api.NodeInfo) bool { return !n.MetaVoter }); len(voters) != want {
			return fmt.Errorf("there are %d", len(voters))
		}
		return nil
	})
}

// AwaitCaughtUp waits until a node has applied all that the other running nodes have committed by
// now. This covers the raft groups that the node has, and those with a voter on every node.
func (c *Cluster) AwaitCaughtUp(n *Node) {
	c.T.Helper()
	committed, everywhere := map[uint64]uint64{}, map[uint64]bool{}
	for _, other := range c.Nodes {
		if other == n || !other.Process.Running() {
			continue
		}
		c.Await("the state of "+other.String(), func() error {
			d, err := c.Describe(other)
			for _, g := range d.GetGroups() {
				committed[g.Group] = max(committed[g.Group], g.Commit)
				everywhere[g.Group] = len(g.Voters) == len(c.Nodes)
			}
			return err
		})
	}
	c.Await(n.String()+" has caught up", func() error {
		d, err := c.Describe(n)
		if err != nil {
			return err
		}
		applied := map[uint64]uint64{}
		for _, g := range d.Groups {
			applied[g.Group] = g.Applied
		}
		for group, want := range committed {
			if at, has := applied[group]; at < want && (has || everywhere[group]) {
				return fmt.Errorf("group %d is at %d of %d", group, at, want)
			}
		}
		return nil
	})
}

// AwaitCleaned waits until every running replica of a partition has compacted the records below an
// offset.
func (c *Cluster) AwaitCleaned(topic string, partition int, below int64) {
	c.T.Helper()
	group := c.Metadata(topic).Topics[0].Partitions[partition].Group
	for _, n := range c.Nodes {
		if !n.Process.Running() {
			continue
		}
		c.Await(fmt.Sprintf("%s/%d is cleaned below offset %d on %v", topic, partition, below, n), func() error {
			d, err := c.Describe(n)
			for _, g := range d.GetGroups() {
				if g.Group == group && g.Compaction.GetCleanOffset() < below {
					return fmt.Errorf("its state is %v", g)
				}
			}
			return err
		})
	}
}
