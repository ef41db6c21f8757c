// Package keeper keeps a schema registry's state in the topic _schemas. Each node has a keeper, and none of them
// leads. A keeper reads the topic to its end before it answers. It writes a change only at the offset up to which it
// has read, and decides the change again if another writer was faster. So reads and changes are linearizable.
//
// A keeper works through a core.Client, and runs in that client's events. It has no goroutine, socket or file, and
// never looks into a record. docs/design/registry.md has the reasons.
//
// This package is not a stable API.
package keeper

import (
	"errors"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/language"
)

// A keeper's errors wrap one of these.
var (
	// ErrUnavailable means that the cluster has not served the request in time. Nothing has changed; retry.
	ErrUnavailable = errors.New("the schema registry is unavailable")
	// ErrBusy means that MaxPending requests wait already. Nothing has changed; retry after a pause.
	ErrBusy = errors.New("the schema registry has too many requests waiting")
	// ErrUnknownOutcome means that a change may have been stored, or may still be. Read before you repeat it.
	ErrUnknownOutcome = errors.New("the change may or may not have been stored")
	// ErrTopic means that the topic does not suit a registry, and an operator has to change it. Nothing has changed.
	ErrTopic = errors.New("the schema registry cannot write to the topic " + registry.Topic)
)

const (
	// MaxPending is how many requests a keeper has under way at most.
	MaxPending = 10_000
	// StaleAfter is how long ReadKnown waits for the cluster.
	StaleAfter = env.Second
	// refreshPeriod is how often a started keeper reads the topic by itself, so that it knows the schemas when an
	// outage begins.
	refreshPeriod = 5 * env.Second
	// sweepPeriod is how often waiting requests are compared with their deadlines.
	sweepPeriod = 100 * env.Millisecond
)

// Keeper is one node's access to the registry. Its methods must be called in the events of its client. The callback of
// a request runs exactly once, about when its timeout ends at the latest. Only ErrBusy comes inside the method.
type Keeper struct {
	client   *core.Client
	clock    env.Clock
	follower follower
	writer   writer
	stats    Stats
	// pending counts the requests whose callbacks have yet to run.
	pending int
	// sweeping: a call of sweep is scheduled. It is while any request is pending.
	sweeping bool
	stopped  bool
}

// Stats says what a keeper has done.
type Stats struct {
	// Offset is the next one to read.
	Offset api.Offset
	// State describes what has been read so far.
	State registry.Stats
	// Appends counts the stored changes, and Conflicts the attempts that had to give way to another writer.
	Appends, Conflicts uint64
	// Rescued counts the stored changes that were found in the topic after their acknowledgement was lost.
	Rescued uint64
	// Reloads counts how often the state was dropped and read again.
	Reloads uint64
	// StaleReads counts the answers that ReadKnown gave without the cluster.
	StaleReads uint64
}

// New returns a keeper that has read nothing. The client needs the authority of a node, and all codecs. The random
// stream names the keeper's writes, so its seed must differ from that of every other keeper, past or present.
func New(client *core.Client, clock env.Clock, random *prng.Stream, parser language.Parser) *Keeper {
	k := &Keeper{client: client, clock: clock}
	k.follower = follower{client: client, clock: clock, stats: &k.stats, parser: parser, state: registry.NewState(parser)}
	k.writer = writer{client: client, clock: clock, stats: &k.stats, random: random, follower: &k.follower}
	k.follower.onRecord = k.writer.observe
	return k
}

// Start reads the topic now, and regularly until Stop. It never creates the topic. Requests work without Start.
func (k *Keeper) Start() {
	if !k.stopped {
		k.follower.refresh()
		k.client.After(refreshPeriod, k.Start)
	}
}

// Stop ends what Start has begun.
func (k *Keeper) Stop() { k.stopped = true }

// Stats returns the keeper's counters.
func (k *Keeper) Stats() Stats {
	stats := k.stats
	stats.Offset = k.follower.at.offset
	stats.State = k.follower.state.Stats()
	return stats
}

// Read calls done with a state that has every change which was acknowledged before the call, by any keeper. The state
// may be used only inside done, and is nil with an error.
func (k *Keeper) Read(timeout env.Time, done func(*registry.State, error)) {
	k.ReadKnown(timeout, nil, done)
}

// ReadKnown is Read for facts that do not change, such as the schema of an id. If the cluster has not answered for
// StaleAfter, and known holds for what the keeper has read so far, done gets that state.
func (k *Keeper) ReadKnown(timeout env.Time, known func(*registry.State) bool, done func(*registry.State, error)) {
	finish, ok := k.admit(func(err error) {
		if err != nil {
			done(nil, err)
			return
		}
		done(k.follower.state, nil)
	})
	if ok {
		k.follower.await(&waiter{deadline: k.clock.Now() + timeout, known: known, done: finish})
	}
}

// Change appends the records that decide returns for the current state, as one batch. It creates the topic if
// necessary. decide must not change the state. It runs again if another change comes first, and its last run counts.
// done gets decide's error, or nil if the records are committed or there are none.
func (k *Keeper) Change(timeout env.Time, decide func(*registry.State) ([]registry.Record, error), done func(error)) {
	if finish, ok := k.admit(done); ok {
		k.writer.add(&change{deadline: k.clock.Now() + timeout, decide: decide, done: finish})
	}
}

// admit counts a request, and returns the function that ends it. It refuses a request beyond MaxPending.
func (k *Keeper) admit(done func(error)) (finish func(error), ok bool) {
	if k.pending >= MaxPending {
		done(fmt.Errorf("%w: the limit is %d; retry after a pause", ErrBusy, MaxPending))
		return nil, false
	}

	k.pending++
	if !k.sweeping {
		k.sweeping = true
		k.client.After(sweepPeriod, k.sweep)
	}
	return func(err error) {
		k.pending--
		done(err)
	}, true
}

// sweep ends the requests that can wait no longer. A timer for each would outlive its request, because the client's
// timers cannot be stopped.
func (k *Keeper) sweep() {
	k.writer.sweep()
	k.follower.sweep()

	k.sweeping = k.pending > 0
	if k.sweeping {
		k.client.After(sweepPeriod, k.sweep)
	}
}

// extract splits a list into the elements for which leaves holds, and the others. Both keep their order.
func extract[T any](list []T, leaves func(T) bool) (left, stay []T) {
	for _, element := range list {
		if leaves(element) {
			left = append(left, element)
		} else {
			stay = append(stay, element)
		}
	}
	return left, stay
}
