package core

import (
	"cmp"
	"math"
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
	// MaxBytes limits the answer, both as sent and unpacked (see unpackedBytes); 0 means 8 MiB. The
	// first batch is returned even if it is larger.
	MaxBytes int32
	// MinBytes is how many bytes of records the node waits for; 0 means 1. MaxWait limits this
	// wait. The wait also ends early enough for the answer to arrive before Timeout.
	MinBytes int32
	MaxWait  env.Time
	// Timeout bounds the whole operation; 0 means the client's default.
	Timeout env.Time
	// FollowsNext: the caller goes on at Result.Next, so the node does not wait after a gap.
	FollowsNext bool
	// Sparse: the caller of FetchBatches reads sparse batches, and those with an append time; see package batch.
	Sparse bool
	// withBounds asks for the api.LogBounds of the partition, in Result.Response.
	withBounds bool
	// withTerms asks for the leader's term, in Result.Response.
	withTerms bool
	isolation api.Isolation
}

const (
	// defaultFetchBytes is also the most that a node sends in one answer.
	defaultFetchBytes = 8 << 20
	// minUnpackedBytes is the least that a record or a header counts for. A Record takes 88 bytes
	// besides its contents, so the result of a Fetch takes less than four times its MaxBytes. A
	// higher number would cut the answers with ordinary records short.
	minUnpackedBytes = 32
)

// Fetch reads records from an offset on. An empty result without an error means that the partition
// had no record there at some moment during the operation.
func (c *Client) Fetch(topic string, p api.Partition, from api.Offset, options FetchOptions, done func(Result)) {
	options.Sparse = true
	limit := int64(cmp.Or(options.MaxBytes, defaultFetchBytes))
	if known := c.cluster.topics[topic].partition(p); known != nil && known.expansion > 100 && limit > 0 {
		// Batches beyond the limit would cross the network only to be dropped.
		options.MaxBytes = int32(min(limit, max(1, limit*100/known.expansion, int64(options.MinBytes))))
	}
	c.fetchBatches(topic, p, from, options, func(r Result) {
		records, expansion, err := unpack(r.Response.GetFetch().GetBatches(), c.config.Codecs, from, limit)
		if r.Records = records; err != nil {
			r.Err, r.Response = unreadableBatch(from), nil
		}
		if known := c.cluster.topics[topic].partition(p); known != nil && len(records) > 0 {
			known.expansion = expansion
		}
		r.Next = nextOffset(from, r)
		done(r)
	})
}

// Unpacked adds Records and Next to the result of a fetch of batches, for observers.
func (c *Client) Unpacked(from api.Offset, r Result) Result {
	var err error
	if r.Records, _, err = unpack(r.Response.GetFetch().GetBatches(), c.config.Codecs, from, math.MaxInt64); err != nil {
		r.Err, r.Response = unreadableBatch(from), nil
	}
	r.Next = max(r.Next, nextOffset(from, r))
	return r
}

// nextOffset returns where to go on after the records that were unpacked from a fetch.
func nextOffset(from api.Offset, r Result) api.Offset {
	if n := len(r.Records); n > 0 {
		from = r.Records[n-1].Offset + 1
	}
	answer := r.Response.GetFetch()
	if end, _ := endOf(answer.GetBatches()); end > from && len(r.Records) > 0 {
		return from // the limit may have left records out
	}
	return max(from, api.Offset(answer.GetNextOffset()))
}

// fetchBatches is Fetch without Result.Records: the batches stay in the response.
func (c *Client) fetchBatches(topic string, p api.Partition, from api.Offset, options FetchOptions, done func(Result)) {
	request := &api.FetchRequest{
		Topic: &api.TopicRef{Name: topic}, Partition: int32(p), Offset: int64(from),
		MaxBytes: options.MaxBytes, MinBytes: options.MinBytes, Codecs: c.config.Codecs.Bits(), Isolation: options.isolation,
		ReadsSparse: options.Sparse, ReadsAppendTime: options.Sparse, WithTerms: options.withTerms,
		FollowsNext: options.FollowsNext && c.cluster.level >= api.TransactionLevel, WithBounds: options.withBounds, ReadsLarge: true,
	}
	c.start(&operation{
		request: api.NewRequest(request),
		effect:  readOnly, target: targetPartition, topicRef: request.Topic, partition: p,
		maxWait: maxTime(options.MaxWait), incarnation: options.Topic, done: done,
	}, options.Timeout)
}

// unpack decodes the records from an offset on: those of the first batch, and of as many further
// batches as fit into limit unpacked. expansion is the unpacked size in percent of the size as sent.
func unpack(batches []byte, codecs batch.Codecs, from api.Offset, limit int64) (records []Record, expansion int64, err error) {
	if len(batches) == 0 {
		return nil, 0, nil
	}
	records = make([]Record, 0, min(int64(batch.EstimateCount(batches)), max(0, limit)/minUnpackedBytes))
	var sent, unpacked int64
	for len(batches) > 0 && (unpacked < limit || len(records) == 0) {
		var first []byte
		if first, batches, err = batch.Next(batches); err != nil {
			return nil, 0, err
		}
		kept, marker := len(records), batch.IsControl(first) // only FetchUncommitted gets markers
		if err = batch.Visit(first, codecs, func(offset api.Offset, r batch.Record) {
			unpacked += unpackedBytes(&r)
			if offset >= from && !marker {
				records = append(records, Record{offset, r})
			}
		}); err != nil {
			return nil, 0, err
		}
		sent += int64(len(first))
		if unpacked > limit && kept > 0 {
			records = slices.Delete(records, kept, len(records))
		}
	}
	return records, 100 * unpacked / max(1, sent), nil
}

// unpackedBytes is what a record counts for in the limit of a Fetch.
func unpackedBytes(r *batch.Record) int64 {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return int64(max(n, minUnpackedBytes*(1+len(r.Headers))))
}

func unreadableBatch(from api.Offset) *api.Error {
	return api.Errorf(api.Code_CORRUPT_BATCH, "fetching from offset %d brought a batch that cannot be read; fetch again, and check the node's disk", from)
}
