package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// Record is a record to produce. A timestamp of 0 becomes the time of the call.
//
// A compacted topic refuses a nil Key. There a nil Value is a tombstone, which deletes its key. An
// empty Key or Value is not nil, for readers either.
type Record = batch.Record

// Header is a named value of a record.
type Header = batch.Header

// Mode says how records are acknowledged.
type Mode = core.Mode

// The modes in which ProduceMode can append records.
const (
	// Idempotent is the mode of Produce. The records are synced on a majority before the call returns,
	// and appended exactly once despite retries.
	Idempotent = core.Idempotent
	// Plain records are synced in the same way. But after a lost answer the client does not retry,
	// because the records may have been appended.
	Plain = core.Plain
	// Unacknowledged records are sent once. Their outcome and their offset stay unknown.
	Unacknowledged = core.Unacknowledged
)

// NoOffset is returned for an unknown offset.
const NoOffset int64 = -1

// Produce appends a record, waits until it is synced on a majority, and returns its offset.
func (c *Client) Produce(ctx context.Context, topic string, partition int32, record Record) (int64, error) {
	return c.ProduceMode(ctx, Idempotent, topic, partition, record)
}

// ProduceMode appends records as one batch to one partition, and returns the offset of the first
// record. With AnyPartition, the first record's key determines the partition.
func (c *Client) ProduceMode(ctx context.Context, mode Mode, topic string, partition int32, records ...Record) (int64, error) {
	return c.ProduceAsync(ctx, mode, topic, partition, records...).Wait(ctx)
}

// Produced stands for a call of ProduceAsync. Its methods wait for the result.
type Produced struct{ state *production }

// production is the state of one ProduceAsync call. Produced only points to it, because the slice
// and func fields here would make that exported type incomparable with ==.
type production struct {
	// handle is what ProduceAsync returns. As a field, it needs no allocation of its own.
	handle Produced
	operation
	topic string
	// partition is the one that the caller asked for. If that is AnyPartition, choosePartition
	// replaces it with the client's choice.
	partition int32
	mode      Mode
	// chosen is set if the client picked the partition. anywhere is set if core.Client may move the
	// records to another partition while this one is unavailable.
	chosen, anywhere bool
	// records is a copy of the caller's slice, because core.Client sets timestamps in it.
	records []Record
	// one is the backing array of a slice with a single record. It saves an allocation.
	one [1]Record
	// bytes is the buffer space that is reserved for the records in Client.budget.
	bytes int
	event *event
	// tx is the transaction of the records until they reach the core, or nil.
	tx *Tx
	// ended is an optional callback that is called once with the result. It must not block.
	ended func(Appended)

	// When the produce is done, result is set if it succeeded, and failure if not. Each call of
	// Wait or Result builds a new error from failure, because the error may wrap that caller's
	// ctx.Err().
	result  Appended
	failure *core.Result
}

// Appended is the result for one record: its place in the log, or an error.
type Appended struct {
	// Partition of the record. If the record failed, it is the partition that was chosen for it, or
	// AnyPartition if none was chosen.
	Partition int32
	// Offset of the record; NoOffset if that is unknown.
	Offset int64
	// Err is nil once the record is synced on a majority.
	Err error
	// AppendTime is the record's timestamp if the topic has message.timestamp.type=LogAppendTime, or else 0.
	AppendTime api.Milliseconds
}

// ProduceAsync starts to append records and does not wait for the answer. It does wait while the
// client's buffer is full, and for the first look-up of a topic. Records from one goroutine to one
// partition keep their order. ctx limits the whole operation, even after ProduceAsync has returned.
// Do not change keys, values and headers before the answer.
func (c *Client) ProduceAsync(ctx context.Context, mode Mode, topic string, partition int32, records ...Record) *Produced {
	p := c.newProduced(ctx, mode, topic, partition)
	p.handle.state = p
	return &p.produce(records, nil).handle
}

// Wait returns the offset of the first record once the records are synced on a majority.
func (p *Produced) Wait(ctx context.Context) (int64, error) {
	a, err := p.Result(ctx)
	return a.Offset, err
}

// Result waits like Wait, and also returns the partition. The error is also in Appended.
func (p *Produced) Result(ctx context.Context) (Appended, error) { return p.state.awaitResult(ctx) }

func (p *production) awaitResult(ctx context.Context) (Appended, error) {
	ctx = p.await(ctx)
	if !p.isDone() {
		err := unansweredError(p.describe(), ctx)
		return notAppended(p.partition, err), err
	}
	a := p.appended(ctx)
	return a, a.Err
}

// appended returns the result of a produce that is done.
func (p *production) appended(ctx context.Context) Appended {
	if p.failure != nil {
		return notAppended(p.partition, errorOf(p.describe(), ctx, *p.failure))
	}
	return p.result
}

func notAppended(partition int32, err error) Appended {
	return Appended{Partition: partition, Offset: NoOffset, Err: err}
}

// describe names the operation in errors.
func (p *production) describe() string {
	if p.anywhere {
		return "produce to " + p.topic
	}
	return fmt.Sprintf("produce to %s partition %d", p.topic, p.partition)
}

func (c *Client) newProduced(ctx context.Context, mode Mode, topic string, partition int32) *production {
	return &production{client: c, ctx: ctx, mode: mode, topic: topic, partition: partition}
}

// produce starts to append records, and returns p. For AnyPartition, the given partitioner chooses
// the partition; if it is nil, produce looks up the topic's partitioner.
func (p *production) produce(records []Record, spread *partitioner) *production {
	p.client.scheduler.Called()
	p.records, p.bytes = append(p.one[:0], records...), size(records)
	p.ended = p.client.observer.timeProduce(p.topic, p.records, p.ended)
	err := p.choosePartition(spread)
	if err == nil {
		err = p.admit()
	}
	if err == nil {
		err = p.handOver()
	}
	if err != nil {
		p.result = notAppended(p.partition, err)
		p.report()
	}
	return p
}

// choosePartition chooses the partition if the call names none.
func (p *production) choosePartition(spread *partitioner) (err error) {
	if len(p.records) == 0 {
		return &Error{Op: "produce to " + p.topic, Code: api.Code_INVALID_REQUEST, Definite: true, Message: "no record was given"}
	}
	if p.partition != AnyPartition {
		return nil
	}
	c, key := p.client, p.records[0].Key
	if spread == nil {
		if spread, err = c.partitionerOf(p.ctx, p.topic); err != nil {
			return err
		}
	}
	p.partition, p.chosen = c.choose(spread, key, p.bytes), true
	// A History records the partition before the records are sent. So with a History, the client
	// must not move them to another partition.
	p.anywhere = key == nil && p.tx == nil && c.config.History == nil
	return nil
}

// admit waits until the records fit into the client's buffer (Config.Buffer), and reserves room for
// them.
func (p *production) admit() error {
	if err := p.ctx.Err(); err != nil {
		return neverBegunError(p.describe(), err)
	}
	switch err := p.client.budget.acquire(p.ctx, p.bytes); {
	case err == nil:
		return nil
	case errors.Is(err, ErrClosed):
		return neverBegunError(p.describe(), err)
	default:
		return noRoomError(p.describe(), err)
	}
}

// handOver passes the produce to the goroutine that runs core.Client. Buffer space for its records
// must already be reserved.
func (p *production) handOver() error {
	c := p.client
	p.event = c.config.History.invoke(func() histories.Call {
		call := produceCall(p.mode, p.topic, p.partition, p.records)
		if p.tx != nil {
			call.Txn = p.tx.record.txn
		}
		return call
	}, nil)
	if c.intake.add(p) {
		return nil
	}
	p.event.end(closedResult())
	c.budget.release(p.bytes)
	return neverBegunError(p.describe(), ErrClosed)
}

// start submits the records to core.Client, the client's state machine.
func (p *production) start(timeout env.Time, done func(core.Result)) {
	if tx := p.tx; tx != nil {
		p.tx = nil
		tx.core.Produce(p.topic, api.Partition(p.partition), p.records, timeout, done)
		tx.arrive(nil)
		return
	}
	_, hasDeadline := p.ctx.Deadline()
	options := core.ProduceOptions{Mode: p.mode, Anywhere: p.anywhere, Timeout: timeout, Patient: !hasDeadline}
	p.client.core.Produce(p.topic, api.Partition(p.partition), p.records, options, done)
}

// finish is the completion callback of the produce. It reports the result to the caller and
// releases the records' buffer space.
func (p *production) finish(r core.Result) {
	if p.chosen {
		p.client.checkPartitionCount(p.topic, r)
	}
	p.event.end(r)
	p.client.intake.answered++
	switch {
	case r.Err != nil:
		p.failure = new(r)
	case p.mode == Unacknowledged:
		p.result = Appended{Partition: int32(r.Partition), Offset: NoOffset}
	default:
		p.result = Appended{Partition: int32(r.Partition), Offset: int64(r.Offset), AppendTime: api.Milliseconds(r.Response.GetProduce().GetAppendTime())}
	}
	p.report()
	// Free the records' buffer space only after reporting the result, because a waiting Close stops
	// the client as soon as the buffer is empty.
	p.client.budget.release(p.bytes)
	p.client.scheduler.Yield()
}

// report passes the result to p.ended and wakes the waiting goroutines. It drops the references to
// the records, because the caller may keep p for a long time.
func (p *production) report() {
	if p.tx != nil {
		p.tx.arrive(p.appended(p.ctx).Err)
	}
	if p.ended != nil {
		p.ended(p.appended(p.ctx))
	}
	p.records, p.one, p.ended = nil, [1]Record{}, nil
	p.end()
}

// size returns an upper bound on the bytes of memory that the client needs to buffer the records.
func size(records []Record) int {
	const perRecord, perHeader = 64, 32
	n := 0
	for i := range records {
		n += perRecord + len(records[i].Key) + len(records[i].Value)
		for _, h := range records[i].Headers {
			n += perHeader + len(h.Key) + len(h.Value)
		}
	}
	return n
}
