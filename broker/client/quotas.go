package client

import (
	"context"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// Quota limits the bytes a second that some clients may produce to each node, and fetch from it.
type Quota = api.Quota

// AlterQuotas makes up to 100 changes, all or none. A rate of 0 removes that limit, and a nil rate stays as
// it is. Quotas need cluster level 9.
func (c *Client) AlterQuotas(ctx context.Context, changes ...*Quota) error {
	_, err := c.do(ctx, request{
		op:    "change quotas",
		start: func(timeout env.Time, done func(core.Result)) { c.core.AlterQuotas(changes, timeout, done) },
	})
	return err
}

// DescribeQuotas lists all quotas, by user and client id.
func (c *Client) DescribeQuotas(ctx context.Context) ([]*Quota, error) {
	r, err := c.do(ctx, request{
		op:    "list the quotas",
		start: func(timeout env.Time, done func(core.Result)) { c.core.DescribeQuotas(timeout, done) },
	})
	return r.Response.GetDescribeQuotas().GetQuotas(), err
}
