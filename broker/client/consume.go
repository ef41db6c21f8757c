package client

import (
	"context"
	"fmt"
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
	// HighWatermark is one past the last committed offset; LogStart is the first offset that is not
	// deleted.
	HighWatermark, LogStart int64
}

// Fetch reads records from an offset on. An empty result without an error means that the partition
// had no record there at some moment during the call. If the topic was deleted and created again,
// an offset of the former topic is refused with ErrTopicReplaced.
func (c *Client) Fetch(ctx context.Context, topic string, partition int32, offset int64, options FetchOptions) (Fetched, error) {
	if options.Topic == 0 {
		options.Topic = uint64(c.incarnation(topic, partition, offset))
	}
	r, err := c.do(ctx, c.fetch(topic, partition, offset, options, false))
	c.noteIncarnation(topic, partition, r)
	c.observer.consumed(topic, partition, r.Records)
	return fetched(r), err
}

func (c *Client) fetch(topic string, partition int32, offset int64, options FetchOptions, goesOn bool) request {
	return request{
		op: fmt.Sprintf("fetch from %s partition %d at offset %d", topic, partition, offset),
		start: func(timeout env.Time, done func(core.Result)) {
			c.core.Fetch(topic, api.Partition(partition), api.Offset(offset), core.FetchOptions{
				Topic:    api.TopicID(options.Topic),
				MaxBytes: options.MaxBytes, MinBytes: options.MinBytes, MaxWait: duration(options.MaxWait), Timeout: timeout,
			}, done)
		},
		call: func() histories.Call {
			return histories.Call{
				Op: histories.Fetch, Topic: topic, Partition: api.Partition(partition), Offset: api.Offset(offset), Continue: goesOn,
			}
		},
	}
}

func fetched(r core.Result) Fetched {
	body := r.Response.GetFetch()
	return Fetched{Messages: r.Records, Topic: uint64(r.Topic), HighWatermark: body.GetHighWatermark(), LogStart: body.GetLogStart()}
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
	ready []Message
	// ahead is the prefetch of the messages that follow those in the field ready.
	ahead   *pending
	process *process
	// goesOn is true if the next fetch continues right after the last message received, with no
	// seek in between. It is recorded in Config.History for the checker.
	goesOn bool
}

const (
	// consumeBytes and consumeWait bound one fetch.
	consumeBytes = 1 << 20
	consumeWait  = 5 * time.Second
)

// Consume makes a consumer of a partition. The consumer starts at the given offset, or at Earliest
// or Latest.
func (c *Client) Consume(topic string, partition int32, from int64) *Consumer {
	return &Consumer{client: c, topic: topic, partition: partition, next: from, id: c.incarnation(topic, partition, from), process: &process{}}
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
	m := k.ready[0]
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
	if k.ahead != nil {
		// The abandoned prefetch is still in flight. A History allows one operation at a time per
		// process (in Jepsen's sense), so later fetches are recorded under a new process.
		k.process = &process{}
	}
	k.next, k.id, k.ready, k.ahead, k.goesOn = p.Offset, api.TopicID(p.Topic), nil, nil, false
	if p.Offset < 0 {
		k.id = 0
	}
}

// fill waits for the fetch in flight and starts the next one, which runs while Next returns
// messages.
func (k *Consumer) fill(ctx context.Context) error {
	if err := k.locate(ctx); err != nil {
		return err
	}
	if k.ahead != nil && k.ahead.isDone() && k.ahead.result.Err != nil && k.ahead.result.Successor == 0 {
		k.ahead = nil // fetch again: the error of a prefetch may be out of date
	}
	if k.ahead == nil {
		if err := k.fetch(k.next); err != nil {
			return err
		}
	}
	if _, err := k.ahead.wait(ctx); !k.ahead.isDone() {
		// The fetch continues, and the next call waits for it again.
		return err
	}
	r, err := k.ahead.result, errorOf(k.ahead.op, ctx, k.ahead.result)
	k.ahead = nil
	k.client.noteIncarnation(k.topic, k.partition, r)
	if r.Successor != 0 {
		k.SeekTo(Earliest)
	}
	if err != nil {
		return err
	}
	k.id = r.Topic
	if k.ready = r.Records; len(k.ready) == 0 {
		return nil
	}
	k.goesOn = true
	k.client.observer.consumed(k.topic, k.partition, k.ready)
	// Ignore an error here: the next fill starts the fetch again.
	_ = k.fetch(int64(k.ready[len(k.ready)-1].Offset) + 1)
	return nil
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

// fetch begins a fetch in the background, and stores it in k.ahead.
func (k *Consumer) fetch(from int64) error {
	q := k.client.fetch(k.topic, k.partition, from, FetchOptions{Topic: uint64(k.id), MaxBytes: consumeBytes, MaxWait: consumeWait}, k.goesOn)
	q.process = k.process
	ahead, err := k.client.begin(context.Background(), q)
	if err == nil {
		k.ahead = ahead
	}
	return err
}
