package client

import (
	"context"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// ListShardGroups is ListGroups for one partition of api.GroupsTopic. It works while others are down.
func (c *Client) ListShardGroups(ctx context.Context, shard int32) ([]*api.GroupSummary, error) {
	r, err := c.do(ctx, request{
		op: fmt.Sprintf("list the groups of shard %d", shard),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.ListShardGroups(api.Partition(shard), timeout, done)
		},
	})
	return r.Response.GetListGroups().GetGroups(), err
}

// ListShardTransactions is ListTransactions for one partition of api.GroupsTopic. It works while others are down.
func (c *Client) ListShardTransactions(ctx context.Context, shard int32) ([]*TransactionInfo, error) {
	r, err := c.do(ctx, request{
		op: fmt.Sprintf("list the transactions of shard %d", shard),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.ListShardTransactions(api.Partition(shard), timeout, done)
		},
	})
	return r.Response.GetListTransactions().GetTransactions(), err
}
