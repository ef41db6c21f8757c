package client

import (
	"context"
	"fmt"
	"slices"
)

// ProduceAll appends many records, and waits until all are synced on a majority or have failed.
// Each record goes to the partition of its key, or to any partition if it has no key. The results
// are in the order of the records. The error says how many failed, and wraps the first failure.
func (c *Client) ProduceAll(ctx context.Context, topic string, records ...Record) ([]Appended, error) {
	if len(records) == 0 {
		return nil, nil
	}
	spread, err := c.partitionerOf(ctx, topic)
	if err != nil {
		c.observer.produced(topic, records, 0, err)
		all := slices.Repeat([]Appended{notAppended(AnyPartition, err)}, len(records))
		return all, firstError(all)
	}
	sent := make([]*production, len(records))
	for i := range records {
		sent[i] = c.newProduced(ctx, Idempotent, topic, AnyPartition).produce(records[i:i+1], spread)
	}
	all := make([]Appended, len(records))
	for i, p := range sent {
		all[i], _ = p.awaitResult(ctx)
	}
	return all, firstError(all)
}

// firstError returns nil if no record has failed. Otherwise it returns an error that counts the
// failed records and wraps the first failure.
func firstError(all []Appended) error {
	failed, first := 0, error(nil)
	for _, a := range slices.Backward(all) {
		if a.Err != nil {
			failed++
			first = a.Err
		}
	}
	if failed == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d records failed; the first: %w", failed, len(all), first)
}

// ProduceFunc starts to append a record, as ProduceAsync does, and calls done with the result. The
// record goes to the partition of its key, or to any partition if it has no key.
//
// done is called exactly once, even if ctx ends or the client is closed. One goroutine calls the
// done functions of all records, in the order of the answers. So done may produce again, but while
// it blocks, the results of other records wait in memory. Close waits for all these calls, so done
// must not call Close.
func (c *Client) ProduceFunc(ctx context.Context, topic string, record Record, done func(Appended)) {
	f := c.callbacks.add(topic, done)
	p := c.newProduced(ctx, Idempotent, topic, AnyPartition)
	p.ended = func(a Appended) { c.callbacks.end(f, a) }
	p.produce([]Record{record}, nil)
}
