package keeper

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/language"
)

const (
	// stepTimeout limits each request of a round, with its retries.
	stepTimeout = 10 * env.Second
	// failurePause is the pause after a round that has failed.
	failurePause = 100 * env.Millisecond
	// fetchBytes limits a fetch, and so the time for which applying it holds up the keeper's other work.
	fetchBytes = 1 << 20
)

// follower applies the topic's committed records to a state. It works in rounds. A round asks the leader where the log
// ends, and reads up to there. All requests that have come before a round began share that round.
type follower struct {
	client *core.Client
	clock  env.Clock
	stats  *Stats
	parser language.Parser
	// onRecord sees each record that is applied.
	onRecord func(core.Record)

	// state is that of the log at some moment only when a round ends. In between it may lack records that
	// compaction has removed, without having their successors.
	state *registry.State
	at    position
	// topic is the id of the topic that state is from, or 0 if there is none.
	topic api.TopicID
	// term is that of the leader from which the last records came, or 0.
	term api.Term
	// bounds is what the leader said last.
	bounds *api.LogBounds

	waiters []*waiter
	// rounds counts the rounds that have begun. running: the last one, or the pause after it, has not ended.
	rounds  uint64
	running bool
	// askedAt is when the first round after the last successful one began.
	askedAt env.Time
	// trouble is the error of the last round, or nil.
	trouble *api.Error
}

// position identifies a state: equal positions have equal states.
type position struct {
	reloads uint64
	offset  api.Offset
}

// waiter is a request for a current state.
type waiter struct {
	deadline env.Time
	// known says whether an old state will do. It may be nil.
	known func(*registry.State) bool
	done  func(error)
	// round is the first one that begins after the request. An earlier one may have asked for the end too early.
	round uint64
}

// await calls the waiter back at the end of a round, or at its deadline.
func (f *follower) await(w *waiter) {
	if f.servesStale(w) {
		f.stats.StaleReads++
		w.done(nil)
	} else {
		w.round = f.rounds + 1
		f.waiters = append(f.waiters, w)
	}
	f.refresh()
}

// refresh begins a round, unless one is under way.
func (f *follower) refresh() {
	if f.running {
		return
	}
	f.running = true
	f.rounds++
	if f.trouble == nil {
		f.askedAt = f.clock.Now()
	}
	f.findEnd()
}

// findEnd is the first step of a round. A quorum confirms its answer.
func (f *follower) findEnd() {
	if f.topic == 0 {
		f.checkTopic(func(*api.TopicInfo) { f.findEnd() })
		return
	}

	f.client.BoundsWithTerm(f.partition(), stepTimeout, func(r core.Result) {
		if r.Err != nil {
			f.handleError(r.Err)
			return
		}
		answer := r.Response.GetListOffsets()
		term := api.Term(answer.GetLeaderTerm())
		read := func() {
			f.term = term
			f.adopt(answer.GetBounds())
			f.readTo(api.Offset(answer.GetBounds().GetStable()))
		}
		if term == f.term {
			read()
			return
		}

		// The new leader may come from a recovery, which gives the offsets of lost records to new ones.
		f.checkTopic(func(t *api.TopicInfo) {
			if api.Term(t.GetPartitions()[0].GetRecoveryTerm()) > f.term {
				f.reload()
			}
			read()
		})
	})
}

// checkTopic looks the topic up, and calls unchanged if it is still the one that the state is from. Otherwise the
// round starts over with the new topic, or ends without any.
func (f *follower) checkTopic(unchanged func(*api.TopicInfo)) {
	lookUp(f.client, stepTimeout, func(t *api.TopicInfo, e *api.Error) {
		id := api.TopicID(t.GetId())
		switch {
		case e != nil:
			f.fail(e)
			return
		case id == f.topic && id != 0:
			unchanged(t)
			return
		}

		f.reload()
		f.topic = id
		f.term = 0
		if id == 0 {
			f.succeed()
		} else {
			f.findEnd()
		}
	})
}

// readTo fetches until the state has all records below an offset.
func (f *follower) readTo(target api.Offset) {
	if f.at.offset >= target {
		f.succeed()
		return
	}

	options := core.FetchOptions{MaxBytes: fetchBytes, Timeout: stepTimeout}
	f.client.FetchWithTerm(f.partition(), f.at.offset, options, func(r core.Result) {
		if r.Err != nil {
			f.handleError(r.Err)
			return
		}
		answer := r.Response.GetFetch()
		if api.Term(answer.GetLeaderTerm()) != f.term {
			f.findEnd()
			return
		}

		if f.adopt(answer.GetBounds()) {
			f.apply(r)
		}
		// Compaction may have removed a record below the target for a successor above it.
		f.readTo(max(target, api.Offset(answer.GetBounds().GetSuccessors())))
	})
}

// adopt takes the log's bounds. It reloads, and returns false, if the rest of the log no longer leads from the state
// to the one that a new keeper would get.
func (f *follower) adopt(bounds *api.LogBounds) bool {
	// Tombstones that were gone before the keeper read anything took their keys' values with them.
	missedTombstones := bounds.GetPurged() > max(int64(f.at.offset), f.bounds.GetPurged())
	trimmed := bounds.GetStart() != f.bounds.GetStart()
	broken := missedTombstones || trimmed || bounds.GetEnd() < int64(f.at.offset)
	if broken {
		f.reload()
	}

	f.bounds = bounds
	f.at.offset = max(f.at.offset, api.Offset(bounds.GetStart()))
	return !broken
}

func (f *follower) apply(fetched core.Result) {
	for _, r := range fetched.Records {
		f.state.Apply(r.Key, r.Value)
		f.onRecord(r)
	}

	f.at.offset = fetched.Next
	if len(fetched.Response.GetFetch().GetBatches()) == 0 {
		// Only markers and aborted records are left.
		f.at.offset = max(f.at.offset, api.Offset(f.bounds.GetStable()))
	}
}

// reload drops all that was read.
func (f *follower) reload() {
	f.bounds = nil
	if f.at.offset > 0 {
		f.stats.Reloads++
		f.state = registry.NewState(f.parser)
		f.at = position{reloads: f.stats.Reloads}
	}
}

func (f *follower) handleError(e *api.Error) {
	switch e.GetCode() {
	case api.Code_UNKNOWN_TOPIC_OR_PARTITION:
		f.checkTopic(func(*api.TopicInfo) { f.fail(e) })
	case api.Code_OFFSET_OUT_OF_RANGE:
		f.findEnd()
	default:
		f.fail(e)
	}
}

// succeed ends a round, and calls its waiters.
func (f *follower) succeed() {
	f.trouble = nil
	f.askedAt = f.clock.Now()

	var served []*waiter
	served, f.waiters = extract(f.waiters, func(w *waiter) bool { return w.round <= f.rounds })
	for _, w := range served {
		w.done(nil)
	}
	f.resume()
}

// fail ends a round. Its waiters stay for the next one.
func (f *follower) fail(e *api.Error) {
	f.trouble = e
	f.client.After(failurePause, f.resume)
}

func (f *follower) resume() {
	f.running = false
	if len(f.waiters) > 0 {
		f.refresh()
	}
}

// sweep ends the waiters whose time is over, and those that an old state can serve.
func (f *follower) sweep() {
	var stale, late []*waiter
	stale, f.waiters = extract(f.waiters, f.servesStale)
	late, f.waiters = extract(f.waiters, func(w *waiter) bool { return w.deadline <= f.clock.Now() })

	for _, w := range stale {
		f.stats.StaleReads++
		w.done(nil)
	}
	for _, w := range late {
		w.done(f.unavailable())
	}
}

func (f *follower) servesStale(w *waiter) bool {
	unanswered := f.running || f.trouble != nil
	return w.known != nil && unanswered && f.clock.Now()-f.askedAt >= StaleAfter && w.known(f.state)
}

func (f *follower) unavailable() error {
	if f.trouble != nil {
		return fmt.Errorf("%w: the topic %s cannot be read: %v", ErrUnavailable, registry.Topic, f.trouble)
	}
	return fmt.Errorf("%w: the topic %s was not read to its end in time; "+
		"check that this node reaches a majority of the nodes, and retry", ErrUnavailable, registry.Topic)
}

func (f *follower) partition() core.TopicPartition {
	return core.TopicPartition{Topic: registry.Topic, ID: f.topic}
}
