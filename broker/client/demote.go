package client

import (
	"context"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// Demote marks a node, so that it keeps its replicas but leads only what no other node can. It does not
// wait for the leaders to change. The mark outlasts restarts, until UndoDemote. It needs cluster level 10.
func (c *Client) Demote(ctx context.Context, node uint64) error {
	return c.markDemoted(ctx, fmt.Sprintf("demote node %d", node), node, false)
}

// UndoDemote lets a node lead its partitions again.
func (c *Client) UndoDemote(ctx context.Context, node uint64) error {
	return c.markDemoted(ctx, fmt.Sprintf("undo the demotion of node %d", node), node, true)
}

func (c *Client) markDemoted(ctx context.Context, op string, node uint64, undo bool) error {
	_, err := c.do(ctx, request{
		op: op,
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.DemoteNode(api.NodeID(node), undo, timeout, done)
		},
	})
	return err
}
