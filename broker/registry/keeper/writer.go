package keeper

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/registry"
)

// tokenHeader is the header by which a keeper knows its own records. Key and value do not tell, because two keepers
// may have decided the same deletion. Other registries ignore headers.
const tokenHeader = "reprise.write"

// Bounds of the pause after a conflict.
const (
	shortestPause = env.Millisecond
	longestPause  = 100 * env.Millisecond
)

// writer appends changes, one at a time.
type writer struct {
	client   *core.Client
	clock    env.Clock
	random   *prng.Stream
	stats    *Stats
	follower *follower
	// queue has the changes that had records to write, in their order. The first one is under way.
	queue []*change
}

// change is a request that may write.
type change struct {
	deadline env.Time
	decide   func(*registry.State) ([]registry.Record, error)
	done     func(error)
	token    []byte
	// batch was decided at the position at, and can be appended nowhere else.
	batch []byte
	at    position
	// checked is the topic that was found to suit, or 0.
	checked api.TopicID
	// sent: an attempt was made, the first of them at sentAt.
	sent   bool
	sentAt env.Time
	// inDoubt: an attempt may have appended batch, or may still.
	inDoubt bool
	// found: the log has a record of this change. lost: the log has another record in the place of batch.
	found, lost bool
}

// add decides a change, and queues it if it has records. So a request without records never waits for a write.
func (w *writer) add(c *change) {
	c.token = binary.BigEndian.AppendUint64(nil, w.random.Uint64())
	w.follower.await(&waiter{deadline: c.deadline, done: func(err error) {
		if err == nil {
			err = w.decide(c)
		}
		if err != nil || c.batch == nil {
			c.done(err)
			return
		}

		w.queue = append(w.queue, c)
		if len(w.queue) == 1 {
			w.write(c)
		}
	}})
}

// decide gives a change its batch for the current state, or none. It may run only at the end of a round.
func (w *writer) decide(c *change) error {
	c.at = w.follower.at
	c.batch = nil
	c.inDoubt = false
	c.lost = false
	decided, err := c.decide(w.follower.state)
	if err != nil || len(decided) == 0 {
		return err
	}

	headers := []batch.Header{{Key: tokenHeader, Value: c.token}}
	now := api.Milliseconds(w.clock.Wall())
	records := make([]batch.Record, len(decided))
	for i, r := range decided {
		records[i] = batch.Record{Key: r.Key, Value: r.Value, Headers: headers, Timestamp: now}
	}
	c.batch, err = batch.Encode(records, batch.NoProducer, batch.Plain{})
	if err != nil {
		return fmt.Errorf("%w: %v", ErrTopic, err)
	}
	return nil
}

// write takes the next step of the first change. It may run only at the end of a round, at the change's position.
func (w *writer) write(c *change) {
	p := w.follower.partition()
	term := w.follower.term
	switch p.ID {
	case 0:
		create(w.client, w.timeLeft(c), func(e *api.Error) { w.retryAfter(c, e) })
	case c.checked:
		w.send(c, p, term)
	default:
		// Each change checks the topic, because an operator may have altered it since the last one.
		lookUp(w.client, w.timeLeft(c), func(t *api.TopicInfo, e *api.Error) {
			if api.TopicID(t.GetId()) != p.ID {
				w.retryAfter(c, e)
				return
			}
			if err := checkSuits(t); err != nil {
				w.finish(c, err)
				return
			}
			c.checked = p.ID
			w.send(c, p, term)
		})
	}
}

func (w *writer) send(c *change, p core.TopicPartition, term api.Term) {
	if !c.sent {
		c.sent = true
		c.sentAt = w.clock.Now()
	}
	request := &api.AppendAtRequest{
		Batch:      c.batch,
		Offset:     int64(c.at.offset),
		LeaderTerm: uint64(term),
		WaitedMs:   uint32((w.clock.Now() - c.sentAt) / env.Millisecond),
	}

	w.client.AppendAt(p, request, w.timeLeft(c), func(r core.Result) {
		if r.Response.GetAppendAt().GetAppended() {
			w.stats.Appends++
			c.inDoubt = false
			w.finish(c, nil)
			// The keeper should know its own schemas if an outage begins now.
			w.follower.refresh()
			return
		}

		c.inDoubt = c.inDoubt || !r.Definite
		if r.Err == nil {
			w.stats.Conflicts++
		}
		w.retryAfter(c, r.Err)
	})
}

// retryAfter goes on after a step that has not stored the change. e is nil if the step has not failed.
func (w *writer) retryAfter(c *change, e *api.Error) {
	// The pause is shorter than the turn that the leader may have reserved for this change.
	pause := shortestPause
	if c.sent {
		pause = min(max(pause, (w.clock.Now()-c.sentAt)/4), longestPause)
	}
	pause = env.Time(w.random.Between(int64(pause/2), int64(pause)))

	if e != nil && !passes(e.GetCode()) || w.clock.Now()+pause >= c.deadline {
		w.finish(c, refusal(e))
		return
	}
	w.client.After(pause, func() { w.retry(c) })
}

// retry catches up, and goes on with the first change.
func (w *writer) retry(c *change) {
	w.follower.await(&waiter{deadline: c.deadline, done: func(err error) {
		switch {
		case err != nil || c.found:
			w.finish(c, err)
			return
		case c.at == w.follower.at:
			// The decision stands. If an earlier attempt is still on its way, only one of the two can succeed.
			w.write(c)
			return
		case c.inDoubt && !c.lost:
			// To decide again could carry the change out twice.
			w.finish(c, fmt.Errorf("the topic %s no longer shows who wrote offset %d", registry.Topic, c.at.offset))
			return
		}

		err = w.decide(c)
		if err != nil || c.batch == nil {
			w.finish(c, err)
			return
		}
		w.write(c)
	}})
}

// observe learns from a record what became of the first change.
func (w *writer) observe(r core.Record) {
	if len(w.queue) == 0 {
		return
	}
	c := w.queue[0]
	if bytes.Equal(r.Header(tokenHeader), c.token) {
		c.found = true
	} else if r.Offset == c.at.offset {
		c.lost = true
	}
}

// finish ends the first change, and begins the next.
func (w *writer) finish(c *change, err error) {
	switch {
	case c.found && c.inDoubt:
		w.stats.Appends++
		w.stats.Rescued++
		err = nil
	case err != nil && c.inDoubt && !c.lost:
		// The cause is not wrapped, because it may claim that nothing has changed.
		err = fmt.Errorf("%w; check before you repeat it: %v", ErrUnknownOutcome, err)
	}

	w.queue[0] = nil
	w.queue = w.queue[1:]
	if len(w.queue) > 0 {
		w.retry(w.queue[0])
	}
	c.done(err)
}

// sweep ends the changes whose time is over before their turn. The steps of the first one have timeouts of their own.
func (w *writer) sweep() {
	var late []*change
	late, w.queue = extract(w.queue, func(c *change) bool { return c != w.queue[0] && c.deadline <= w.clock.Now() })
	for _, c := range late {
		c.done(fmt.Errorf("%w: earlier changes have not ended in time; retry", ErrUnavailable))
	}
}

// timeLeft is never 0, which would mean the client's default timeout.
func (w *writer) timeLeft(c *change) env.Time { return max(c.deadline-w.clock.Now(), 1) }

// passes reports whether an error may go away by itself. The topic may be created again, and the address at which
// another cluster answers may be out of date.
func passes(code api.Code) bool {
	return code.Retriable() || code == api.Code_UNKNOWN_TOPIC_OR_PARTITION || code == api.Code_WRONG_CLUSTER
}

// refusal explains the last step of a change that is given up. e is nil after a conflict.
func refusal(e *api.Error) error {
	code := e.GetCode()
	switch {
	case e == nil:
		return fmt.Errorf("%w: other writers, or an open transaction, have kept the topic %s busy; retry",
			ErrUnavailable, registry.Topic)
	case code == api.Code_INVALID_REQUEST:
		return fmt.Errorf("%w: the node that leads the topic %s runs a release without a schema registry; "+
			"retry when it is upgraded", ErrUnavailable, registry.Topic)
	case passes(code):
		return fmt.Errorf("%w: the topic %s cannot be written: %v", ErrUnavailable, registry.Topic, e)
	}
	return fmt.Errorf("%w: %v", ErrTopic, e)
}
