package client

import (
	"context"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// LogBounds says where a partition's log begins and ends, and what compaction has removed.
type LogBounds = api.LogBounds

// Batches is the result of FetchBatches.
type Batches struct {
	// Data has whole batches of committed records, in the format of package batch. They are not
	// checked. The first may begin below the offset that was asked for.
	Data []byte
	// Next is the offset for the next fetch. It is past the batches, and may be past a gap after them.
	Next Offset
	// Bounds are from after the batches were read.
	Bounds *LogBounds
}

// Bounds returns the bounds of a partition. The read is linearizable. If p has an ID, a later topic of the
// same name is ErrUnknownTopic. The nodes' release must know cluster level 7.
func (c *Client) Bounds(ctx context.Context, p TopicPartition) (*LogBounds, error) {
	r, err := c.do(ctx, request{
		op:    fmt.Sprintf("list the offsets of %s partition %d", p.Topic, p.Partition),
		start: func(timeout env.Time, done func(core.Result)) { c.core.Bounds(p, timeout, done) },
		call: func() histories.Call {
			return histories.Call{Op: histories.ListOffsets, Topic: p.Topic, Partition: p.Partition}
		},
	})
	return r.Response.GetListOffsets().GetBounds(), err
}

// FetchBatches is Fetch for programs that copy a log. It neither decompresses records nor waits for
// them. maxBytes is that of FetchOptions. What Bounds says of p and of releases applies here too.
func (c *Client) FetchBatches(ctx context.Context, p TopicPartition, from Offset, maxBytes int32) (Batches, error) {
	return c.fetchBatches(ctx, p, from, maxBytes, api.Isolation_COMMITTED_RECORDS)
}

// FetchUncommitted is FetchBatches up to the end of the log. Its Data also has markers, and the batches of
// open and aborted transactions.
func (c *Client) FetchUncommitted(ctx context.Context, p TopicPartition, from Offset, maxBytes int32) (Batches, error) {
	return c.fetchBatches(ctx, p, from, maxBytes, api.Isolation_READ_UNCOMMITTED)
}

func (c *Client) fetchBatches(ctx context.Context, p TopicPartition, from Offset, maxBytes int32, isolation api.Isolation) (Batches, error) {
	fetch := c.core.FetchBatches
	if isolation == api.Isolation_READ_UNCOMMITTED {
		fetch = c.core.FetchUncommitted
	}
	r, err := c.do(ctx, request{
		op: fetchOp(p.Topic, int32(p.Partition), int64(from)),
		start: func(timeout env.Time, done func(core.Result)) {
			fetch(p, from, core.FetchOptions{MaxBytes: maxBytes, Timeout: timeout, Sparse: c.config.SparseBatches}, func(r core.Result) {
				if c.config.History != nil {
					r = c.core.Unpacked(from, r)
				}
				done(r)
			})
		},
		call: func() histories.Call {
			return histories.Call{Op: histories.Fetch, Topic: p.Topic, Partition: p.Partition, Offset: from, Isolation: isolation}
		},
	})
	body := r.Response.GetFetch()
	return Batches{Data: body.GetBatches(), Next: r.Next, Bounds: body.GetBounds()}, err
}
