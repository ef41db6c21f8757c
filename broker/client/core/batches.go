package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Bounds asks for the api.LogBounds of a partition. The answer is in Response.
func (c *Client) Bounds(p TopicPartition, timeout env.Time, done func(Result)) {
	request := &api.ListOffsetsRequest{Topic: &api.TopicRef{Name: p.Topic}, Partition: int32(p.Partition), WithBounds: true}
	c.start(&operation{
		request: api.NewRequest(request),
		effect:  readOnly, target: targetPartition, topicRef: request.Topic, partition: p.Partition, incarnation: p.ID,
		done: requireBounds(done),
	}, timeout)
}

// FetchBatches is Fetch without Result.Records. Response has the batches and the log's bounds.
func (c *Client) FetchBatches(p TopicPartition, from api.Offset, options FetchOptions, done func(Result)) {
	options.Topic, options.FollowsNext, options.withBounds = p.ID, true, true
	c.fetchBatches(p.Topic, p.Partition, from, options, requireBounds(func(r Result) {
		end, err := endOf(r.Response.GetFetch().GetBatches())
		if err != nil {
			r.Err, r.Response = unreadableBatch(from), nil
		}
		r.Next = max(from, end, api.Offset(r.Response.GetFetch().GetNextOffset()))
		done(r)
	}))
}

// FetchUncommitted is FetchBatches for all batches as they are stored.
func (c *Client) FetchUncommitted(p TopicPartition, from api.Offset, options FetchOptions, done func(Result)) {
	options.isolation = api.Isolation_READ_UNCOMMITTED
	c.FetchBatches(p, from, options, done)
}

// requireBounds fails the answer of a release that ignores the request for bounds.
func requireBounds(done func(Result)) func(Result) {
	return func(r Result) {
		if r.Err == nil && r.Response.GetFetch().GetBounds() == nil && r.Response.GetListOffsets().GetBounds() == nil {
			r.Err = api.Errorf(api.Code_INVALID_REQUEST, "the leader's release does not report the bounds of a log; upgrade all nodes")
			r.Response, r.Definite = nil, true
		}
		done(r)
	}
}
