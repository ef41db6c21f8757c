package client

import (
	"context"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// ShareOffsets returns the start offsets and the lags of a share group in the given partitions, or else in
// all that it has used. The offset is -1 where the group has not begun, or where Unavailable is set.
func (c *Client) ShareOffsets(ctx context.Context, group string, partitions ...*api.GroupPartition) ([]*api.GroupOffset, error) {
	r, err := c.doWithShares(ctx, request{
		op:    fmt.Sprintf("fetch offsets of share group %q", group),
		start: func(timeout env.Time, done func(core.Result)) { c.core.ShareOffsets(group, partitions, timeout, done) },
	})
	return r.Response.GetFetchOffsets().GetOffsets(), err
}

// ResetShares sets the start offsets of a share group that has no members, and creates the group if need be.
// All records from there on are delivered anew. The offset -1 makes the group forget a partition.
func (c *Client) ResetShares(ctx context.Context, group string, offsets []*api.GroupOffset) error {
	_, err := c.doWithShares(ctx, request{
		op:    fmt.Sprintf("reset offsets of share group %q", group),
		start: func(timeout env.Time, done func(core.Result)) { c.core.ResetShares(group, offsets, timeout, done) },
	})
	return err
}

// doWithShares first checks the cluster's level, because an older node would act on a consumer group.
func (c *Client) doWithShares(ctx context.Context, q request) (core.Result, error) {
	m, err := c.Metadata(ctx, api.GroupsTopic)
	if err != nil {
		return core.Result{}, err
	}
	if api.Level(m.GetLevel()) < api.ShareLevel {
		return core.Result{}, fmt.Errorf("%s: share groups need cluster level %d, and the cluster has %d; upgrade all nodes", q.op, api.ShareLevel, m.GetLevel())
	}
	return c.do(ctx, q)
}
