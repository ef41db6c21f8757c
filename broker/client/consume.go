package client

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// Message is a record with its offset.
type Message = core.Record

// FetchOptions say how much to fetch and how long to wait.
type FetchOptions struct {
	// Topic is the id of the topic that the offset belongs to, from Fetched.Topic. A later topic
	// with the same name has another id. With 0, the client uses the id that the topic had when the
	// client last returned an offset of this partition.
	Topic uint64
	// MaxBytes bounds the answer, as sent and decompressed (default 8 MiB). A record or header counts
	// as at least 32 bytes. The first batch is returned even if it is larger.
	MaxBytes int32
	// MinBytes is how many bytes of records the node waits for (default 1).
	MinBytes int32
	// MaxWait limits the wait for MinBytes (default 0: no wait). The wait also ends early enough
	// for the answer to arrive before the call's deadline.
	MaxWait time.Duration
}

// Fetched is the result of a Fetch.
type Fetched struct {
	Messages []Message
	// Topic is the topic's id. A topic that is deleted and created again has another id.
	Topic uint64
	// HighWatermark is the stable offset: the end of the log, or where its oldest open transaction
	// begins. LogStart is the first offset that is not deleted.
	HighWatermark, LogStart int64
	// Next is the offset to fetch next. Offsets have gaps, so it may lie further than after the last message.
	Next int64
}

// Fetch reads records from an offset on. An empty result without an error means that the partition
// had no record there at some moment during the call. If the topic was deleted and created again,
// an offset of the former topic is refused with ErrTopicReplaced.
func (c *Client) Fetch(ctx context.Context, topic string, partition int32, offset int64, options FetchOptions) (Fetched, error) {
	if options.Topic == 0 {
		options.Topic = uint64(c.incarnation(topic, partition, offset))
	}
	r, err := c.do(ctx, c.fetch(topic, partition, offset, options))
	c.noteIncarnation(topic, partition, r)
	c.observer.consumed(topic, partition, r.Records)
	return fetched(r), err
}

func (c *Client) fetch(topic string, partition int32, offset int64, options FetchOptions) request {
	return request{
		op: fetchOp(topic, partition, offset),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.Fetch(topic, api.Partition(partition), api.Offset(offset), core.FetchOptions{
				Topic:    api.TopicID(options.Topic),
				MaxBytes: options.MaxBytes, MinBytes: options.MinBytes, MaxWait: duration(options.MaxWait), Timeout: timeout,
			}, done)
		},
		call: func() histories.Call {
			return histories.Call{Op: histories.Fetch, Topic: topic, Partition: api.Partition(partition), Offset: api.Offset(offset)}
		},
	}
}

func fetchOp(topic string, partition int32, offset int64) string {
	return fmt.Sprintf("fetch from %s partition %d at offset %d", topic, partition, offset)
}

func fetched(r core.Result) Fetched {
	body := r.Response.GetFetch()
	return Fetched{Messages: r.Records, Topic: uint64(r.Topic), HighWatermark: body.GetHighWatermark(), LogStart: body.GetLogStart(), Next: int64(r.Next)}
}

// Start positions of a Consumer, besides an offset.
const (
	// Latest starts with the first record produced after the first call of Next.
	Latest int64 = -1
	// Earliest starts with the first record that is not deleted.
	Earliest int64 = -2
)

// Consumer reads one partition record by record. It is not safe for concurrent use, and needs no
// closing.
type Consumer struct {
	client    *Client
	topic     string
	partition int32
	// next is the offset of the next message, or Latest or Earliest until that offset is known.
	next int64
	// id identifies the topic that the consumer's position belongs to. 0 means the current topic of
	// that name.
	id api.TopicID
	// ready holds the messages that were fetched, but not yet returned by Next.
	ready []core.ConsumedRecord
	// reader has the messages after those in ready. It is nil until the first Next after a seek or an
	// error. Only the driver's goroutine may call it.
	reader *core.Reader
}

// consumeBytes is the buffer of a Consumer's reader. A fetch takes half of it.
const consumeBytes = 2 << 20

// Consume makes a consumer of a partition. The consumer starts at the given offset, or at Earliest
// or Latest.
func (c *Client) Consume(topic string, partition int32, from int64) *Consumer {
	return &Consumer{client: c, topic: topic, partition: partition, next: from, id: c.incarnation(topic, partition, from)}
}

// Next waits for the next message. After an error the consumer keeps its position, and Next can be
// called again. Two errors are special:
//   - ErrTopicReplaced: the topic was deleted and created again. The consumer is now at the start
//     of the new topic.
//   - ErrOutOfRange: records were deleted before the consumer read them. Call SeekTo to continue.
func (k *Consumer) Next(ctx context.Context) (Message, error) {
	for len(k.ready) == 0 {
		if err := k.fill(ctx); err != nil {
			return Message{}, err
		}
	}
	m := k.ready[0].Record
	k.ready = k.ready[1:]
	k.next = int64(m.Offset) + 1
	return m, nil
}

// Offset returns the offset of the next message. After a start at Earliest or Latest, or a seek
// there, it returns that constant until Next has found the offset.
func (k *Consumer) Offset() int64 { return k.next }

// Position returns the position of the next message, for SeekToPosition after a restart.
func (k *Consumer) Position() Position { return Position{uint64(k.id), k.next} }

// SeekTo moves the consumer to an offset, or to Earliest or Latest. An offset belongs to the topic
// that the consumer has read so far. If that topic was deleted and created again, Next returns
// ErrTopicReplaced.
func (k *Consumer) SeekTo(offset int64) {
	k.SeekToPosition(Position{uint64(k.id), offset})
}

// SeekToPosition moves the consumer to a Position. If the topic was deleted and created again since
// then, Next returns ErrTopicReplaced.
func (k *Consumer) SeekToPosition(p Position) {
	k.next, k.id, k.ready, k.reader = p.Offset, api.TopicID(p.Topic), nil, nil
	if p.Offset < 0 {
		k.id = 0
	}
}

// fill waits for the reader's next messages.
func (k *Consumer) fill(ctx context.Context) error {
	if err := k.locate(ctx); err != nil {
		return err
	}
	op := fetchOp(k.topic, k.partition, k.next)
	if k.reader == nil {
		k.client.driver.Do(func() { k.reader = k.client.core.ReadPartition(k.readerRequest()) })
	}
	var polled core.ReadResult
	reader := k.reader
	r, err := k.client.do(ctx, request{op: op, start: func(_ env.Time, done func(core.Result)) {
		// The poll ends with messages, with the error of a fetch, or when ctx ends.
		reader.Poll(math.MaxInt, math.MaxInt64, func(result core.ReadResult) {
			polled = result
			done(core.Result{Err: result.Err, Definite: true, Topic: result.Topic, Successor: result.Successor})
		})
	}})
	k.client.noteIncarnation(k.topic, k.partition, r)
	if r.Successor != 0 {
		k.SeekTo(Earliest)
	}
	if err != nil {
		k.reader = nil // a poll that was not waited for may take messages
		return err
	}
	if k.id, k.ready = r.Topic, polled.Records; len(k.ready) == 0 {
		return unansweredError(op, ctx)
	}
	k.client.observer.polled(k.ready)
	return nil
}

func (k *Consumer) readerRequest() core.PartitionRequest {
	p := core.TopicPartition{Topic: k.topic, ID: k.id, Partition: api.Partition(k.partition)}
	return core.PartitionRequest{
		TopicPartition: p, Offset: api.Offset(k.next), BufferedBytes: consumeBytes, Fetching: k.client.config.History.fetching(p),
	}
}

// locate turns Earliest or Latest into an offset.
func (k *Consumer) locate(ctx context.Context) error {
	spec := api.OffsetSpec_LATEST
	switch k.next {
	case Earliest:
		spec = api.OffsetSpec_EARLIEST
	case Latest:
	default:
		return nil
	}
	r, err := k.client.listOffsets(ctx, k.topic, k.partition, spec)
	if err == nil {
		k.next, k.id = r.Response.GetListOffsets().GetOffset(), r.Topic
	}
	return err
}
