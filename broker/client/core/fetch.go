package core

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// Record is a record of a partition, with its offset.
type Record struct {
	Offset api.Offset
	batch.Record
}

// FetchOptions say how much to fetch and how long to wait.
type FetchOptions struct {
	// Topic is the id of the topic that the offset belongs to; 0 means whichever topic now has the
	// name passed to Fetch. If the topic with this id was deleted and created again,
	// Result.Successor is the new id.
	Topic api.TopicID
	// MaxBytes limits the answer; 0 means the node's own limit.
	MaxBytes int32
	// MinBytes is how many bytes of records the node waits for; 0 means 1. MaxWait limits this
	// wait. The wait also ends early enough for the answer to arrive before Timeout.
	MinBytes int32
	MaxWait  env.Time
	// Timeout bounds the whole operation; 0 means the client's default.
	Timeout env.Time
}

// Fetch reads records from an offset on. An empty result without an error means that the partition
// had no record there at some moment during the operation.
func (c *Client) Fetch(topic string, p api.Partition, from api.Offset, options FetchOptions, done func(Result)) {
	request := &api.FetchRequest{
		Topic: &api.TopicRef{Name: topic}, Partition: int32(p), Offset: int64(from),
		MaxBytes: options.MaxBytes, MinBytes: options.MinBytes,
	}
	o := &operation{
		request: api.NewRequest(request),
		effect:  readOnly, target: targetPartition, topicRef: request.Topic, partition: p,
		maxWait: maxTime(options.MaxWait), incarnation: options.Topic,
	}
	o.done = func(r Result) { done(c.decodeFetch(r, from)) }
	c.start(o, options.Timeout)
}

// decodeFetch decodes the records of a fetch answer. Their keys and values alias the answer.
func (c *Client) decodeFetch(r Result, from api.Offset) Result {
	rest := r.Response.GetFetch().GetBatches()
	r.Records = slices.Grow(r.Records, batch.EstimateCount(rest))
	keep := func(offset api.Offset, record batch.Record) {
		if offset >= from {
			r.Records = append(r.Records, Record{offset, record})
		}
	}
	for len(rest) > 0 {
		first, after, err := batch.Next(rest)
		if err == nil {
			err = batch.Visit(first, c.config.Codecs, keep)
		}
		if err != nil {
			r.Err = api.Errorf(api.Code_CORRUPT_BATCH, "fetching from offset %d brought a batch that cannot be read; fetch again, and check the node's disk", from)
			r.Response, r.Records = nil, nil
			break
		}
		rest = after
	}
	return r
}
