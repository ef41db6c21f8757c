package client

import (
	"context"
	"sync"
)

// callbacks has the functions that were given to ProduceFunc. It calls each exactly once.
type callbacks struct {
	calls serial

	mu sync.Mutex
	// waiting has the callbacks whose records have no result yet.
	waiting table[*callback]
}

// callback is one call of ProduceFunc. The function done receives the record's result.
type callback struct {
	topic string
	done  func(Appended)
	// slot is the callback's index in callbacks.waiting. It is valid until ended is set.
	slot  int
	ended bool
}

func (b *callbacks) add(topic string, done func(Appended)) *callback {
	f := &callback{topic: topic, done: done}
	b.mu.Lock()
	defer b.mu.Unlock()
	f.slot = b.waiting.add(f)
	return f
}

// end queues the call of f.done with the record's result. If f has ended already, end does nothing.
func (b *callbacks) end(f *callback, a Appended) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !f.ended {
		f.ended = true
		b.waiting.remove(f.slot)
		b.calls.run(func() { f.done(a) })
	}
}

// close passes an error to each callback whose record has no result yet. It waits until all
// callbacks have returned, or until ctx ends.
func (b *callbacks) close(ctx context.Context) {
	b.mu.Lock()
	left := b.waiting.members()
	b.mu.Unlock()
	for _, f := range left {
		b.end(f, notAppended(AnyPartition, unansweredError("produce to "+f.topic, context.Background())))
	}
	b.calls.wait(ctx)
}
