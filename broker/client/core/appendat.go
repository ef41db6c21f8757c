package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// This file has the requests of a writer that reads a log to its end, and then appends exactly there.

// BoundsWithTerm is Bounds with the leader's term in the answer.
func (c *Client) BoundsWithTerm(p TopicPartition, timeout env.Time, done func(Result)) {
	request := &api.ListOffsetsRequest{
		Topic: &api.TopicRef{Name: p.Topic}, Partition: int32(p.Partition), WithBounds: true, WithTerm: true,
	}
	c.start(&operation{
		request: api.NewRequest(request),
		effect:  readOnly, target: targetPartition, topicRef: request.Topic, partition: p.Partition, incarnation: p.ID,
		done: requireBounds(done),
	}, timeout)
}

// FetchWithTerm is Fetch with the log's bounds and the leader's term in the answer.
func (c *Client) FetchWithTerm(p TopicPartition, from api.Offset, options FetchOptions, done func(Result)) {
	options.Topic = p.ID
	options.FollowsNext = true
	options.withBounds = true
	options.withTerms = true
	c.Fetch(p.Topic, p.Partition, from, options, requireBounds(done))
}

// AppendAt appends a batch if the log ends at the request's offset. It sets the request's topic and partition. The
// answer is in Response. If that says that nothing was appended, but the result is not definite, then an earlier
// attempt may have appended the batch, or may still.
func (c *Client) AppendAt(p TopicPartition, request *api.AppendAtRequest, timeout env.Time, done func(Result)) {
	request.Topic = &api.TopicRef{Name: p.Topic}
	request.Partition = int32(p.Partition)
	o := &operation{
		request: api.NewRequest(request),
		effect:  repeatable, target: targetPartition, topicRef: request.Topic, partition: p.Partition, incarnation: p.ID,
	}
	o.done = func(r Result) {
		if r.Err == nil && !r.Response.GetAppendAt().GetAppended() {
			r.Definite = o.doubt == nil
		}
		done(r)
	}
	c.start(o, timeout)
}
