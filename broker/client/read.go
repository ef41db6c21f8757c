package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// ReadOptions say what Read reads. The zero value reads every partition from its first record, and
// never ends.
type ReadOptions struct {
	// From is where to begin: an offset, Latest or Earliest (the first record that is not deleted).
	// Set at most one of From, Since and Last.
	From int64
	// Since makes Read begin at the first record whose timestamp is at or after this time.
	Since time.Time
	// Last makes Read begin with this many of the newest offsets in each partition. Offsets may have
	// gaps, so these can be fewer records.
	Last int64
	// Partitions to read. Without any, Read reads all, including those that are added later.
	Partitions []int32
	// UntilEnd ends the loop after the records that exist when the loop begins. If compaction removes
	// some of them meanwhile, the loop goes on to the newer ones, so that it misses no key.
	UntilEnd bool
}

// Read returns the records of a topic, for a range loop. It waits for new records until ctx ends.
// With UntilEnd it stops at the end. Within a partition the records come in order. Read commits
// nothing. Programs that share a topic, or continue where they stopped, use Subscribe.
//
// After an error the loop can continue: the client tries again, and skips no record that still
// exists. One outage causes one error. ErrOutOfRange means that records were deleted before they
// were read. ErrTopicReplaced means that the topic was deleted and created again; its new records
// follow. When ctx ends, the loop gets the error of ctx and ends.
func (c *Client) Read(ctx context.Context, topic string, options ReadOptions) iter.Seq2[GroupRecord, error] {
	op := fmt.Sprintf("read topic %q", topic)
	return func(yield func(GroupRecord, error) bool) {
		request, err := options.request(topic)
		if err != nil {
			yield(GroupRecord{}, &Error{Op: op, Code: api.Code_INVALID_REQUEST, Definite: true, Message: err.Error()})
			return
		}
		if h := c.config.History; h != nil {
			request.Fetching, request.Listing = h.fetching, h.listing
		}
		var reader *core.Reader
		c.driver.Do(func() { reader = c.core.Read(request) })
		if reader == nil {
			yield(GroupRecord{}, neverBegunError(op, ErrClosed))
			return
		}
		defer c.driver.Do(reader.Close)
		for {
			result, err := c.pollReader(ctx, reader)
			if err != nil {
				yield(GroupRecord{}, err)
				return
			}
			for _, r := range result.Records {
				if !yield(r, nil) {
					return
				}
			}
			failed := core.Result{Err: result.Err, Definite: true, Successor: result.Successor}
			if result.End || result.Err != nil && !yield(GroupRecord{}, errorOf(op, ctx, failed)) {
				return
			}
		}
	}
}

// pollReader waits for the next records of a reader. It fails only if ctx ends or the client is
// closed.
func (c *Client) pollReader(ctx context.Context, reader *core.Reader) (core.ReadResult, error) {
	if err := ctx.Err(); err != nil {
		return core.ReadResult{}, err
	}
	answered := make(chan core.ReadResult, 1)
	c.driver.Post(func() { reader.Poll(0, duration(pollWait), func(r core.ReadResult) { answered <- r }) })
	select {
	case r := <-answered:
		c.observer.polled(r.Records)
		return r, nil
	case <-ctx.Done():
		return core.ReadResult{}, ctx.Err()
	case <-c.stopped:
		return core.ReadResult{}, ErrClosed
	}
}

// request checks the options and returns them in the form that the core takes.
func (o *ReadOptions) request(topic string) (core.ReadRequest, error) {
	r := core.ReadRequest{Topic: topic, UntilEnd: o.UntilEnd, Start: core.Start{From: core.StartOffset, Value: o.From}}
	switch {
	case o.From != 0 && !o.Since.IsZero(), o.From != 0 && o.Last != 0, o.Last != 0 && !o.Since.IsZero():
		return r, errors.New("give only one of From, Since and Last, which all say where to begin")
	case o.From < Earliest:
		return r, fmt.Errorf("%d is no offset to begin at, and neither Earliest nor Latest", o.From)
	case o.Last < 0:
		return r, fmt.Errorf("the last %d records are none; give a number above 0", o.Last)
	case o.Last > 0:
		r.Start = core.Start{From: core.StartLast, Value: o.Last}
	case !o.Since.IsZero():
		r.Start = core.Start{From: core.StartTime, Value: o.Since.UnixMilli()}
	case o.From == 0, o.From == Earliest:
		r.Start = core.Start{}
	case o.From == Latest:
		r.Start = core.Start{From: core.StartLatest}
	}
	for _, p := range o.Partitions {
		r.Partitions = append(r.Partitions, api.Partition(p))
	}
	slices.Sort(r.Partitions)
	r.Partitions = slices.Compact(r.Partitions)
	return r, nil
}
