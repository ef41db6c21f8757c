package client

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// TransactionInfo describes a transactional id and its latest transaction.
type TransactionInfo = api.TransactionInfo

// ListTransactions returns the transactional ids in order, without their partitions. It asks the
// coordinators one after the other, so the list is not an atomic snapshot.
func (c *Client) ListTransactions(ctx context.Context) ([]*TransactionInfo, error) {
	r, err := c.do(ctx, request{op: "list the transactions", start: c.core.ListTransactions})
	return r.Response.GetListTransactions().GetTransactions(), err
}

// DescribeTransaction returns the latest transaction of an id, with its partitions.
func (c *Client) DescribeTransaction(ctx context.Context, id string) (*TransactionInfo, error) {
	r, err := c.do(ctx, request{
		op:    fmt.Sprintf("describe the transactional id %q", id),
		start: func(timeout env.Time, done func(core.Result)) { c.core.DescribeTransaction(id, timeout, done) },
	})
	return r.Response.GetDescribeTransaction().GetTransaction(), err
}

// AbortTransaction aborts an open transaction as its timeout would, so its producer is not fenced. The
// number comes from TransactionInfo, and keeps the call from aborting a later transaction.
func (c *Client) AbortTransaction(ctx context.Context, id string, number uint64) error {
	_, err := c.do(ctx, request{
		op: fmt.Sprintf("abort transaction %d of %q", number, id),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.AbortTransaction(id, api.TransactionNumber(number), timeout, done)
		},
	})
	return err
}

// PauseCommits keeps further commits of one coordinator from becoming visible, for a limit of 1 ms to 8 s.
// The coordinator shortens a limit above 3 s, so that no waiting commit fails.
//
// A shard is a partition of api.GroupsTopic. The call returns when the earlier commits are visible
// everywhere. resume ends the pause, and fails unless it has lasted until then. It needs a super user.
func (c *Client) PauseCommits(ctx context.Context, shard int32, limit time.Duration) (resume func(context.Context) error, err error) {
	ask := func(ctx context.Context, pause *api.CommitPause) (core.Result, error) {
		return c.do(ctx, request{
			op: fmt.Sprintf("pause the commits of shard %d", shard),
			start: func(timeout env.Time, done func(core.Result)) {
				c.core.PauseCommits(api.Partition(shard), api.Milliseconds(min(limit, time.Hour).Milliseconds()), pause, timeout, done)
			},
		})
	}
	r, err := ask(ctx, nil)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		_, err := ask(ctx, r.Response.GetPauseCommits().GetPause())
		return err
	}, nil
}
