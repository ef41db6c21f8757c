package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// SubscribeOptions configure a member of a consumer group. A zero field takes the default given in
// parentheses.
type SubscribeOptions struct {
	// Group is the group's name.
	Group string
	// Topics names the topics to read. The member waits for topics that do not exist yet.
	Topics []string
	// Pattern is a regular expression: the member also reads all topics with a matching name. The
	// member looks for new ones every 30 s.
	Pattern string
	// Instance makes the member a static one (Kafka's group.instance.id): it may restart within its
	// session without a rebalance. If two clients use the same name, the older one's polls fail with
	// FENCED_INSTANCE.
	Instance string
	// Session is the session timeout (default 10 s): a member without heartbeats for so long loses its
	// partitions. Rebalance is the rebalance timeout (default 60 s): a member that has to give up
	// partitions must call Poll within this time.
	Session, Rebalance time.Duration
	// PollInterval is the longest time between two Polls (default 5 min). A member that takes longer
	// loses its partitions. Its next Poll fails with POLL_OVERDUE, and it joins again.
	PollInterval time.Duration
	// Assignor distributes the partitions over the members (default sticky).
	Assignor api.Assignor
	// AutoCommit is the interval between commits of processed records. If it is 0, the program has to
	// call Commit.
	AutoCommit time.Duration
	// Reset is the start position in partitions without a committed offset (default earliest).
	Reset core.ResetPolicy
	// MaxPoll bounds the records that one Poll returns (default 500).
	MaxPoll int
	// Assigned, Revoked and Lost are called inside Poll and Close, one at a time. Revoked may call
	// Commit, because the member owns the partitions until Revoked returns. Partitions given to Lost
	// may already belong to another member.
	Assigned func([]core.AssignedPartition)
	Revoked  func([]core.TopicPartition)
	Lost     func([]core.TopicPartition)
	// Displaced is called inside Poll or Close when records were deleted before the group had read
	// them. The group then has to continue at another position.
	Displaced func(core.DisplacedPartition)
}

// GroupRecord is a record with its partition.
type GroupRecord = core.ConsumedRecord

// Subscription is a member of a consumer group. One goroutine at a time may call Poll and Close;
// any may call Commit and CommitOffsets.
//
// Each Poll marks the records of the previous Poll as processed, and so does Done. Only processed
// records are committed, and partitions change their owner only during a Poll or Close. So each
// record is processed at least once, and by one member at a time. A worker that fails just calls
// Close; the next member gets the records that it had not finished.
type Subscription struct {
	client *Client
	// ownsClient: Close also closes the client.
	ownsClient bool
	options    SubscribeOptions
	consumer   *core.Consumer
	record     *memberHistory
	// abandoned: Close has stopped waiting, so the user's callbacks are no longer called. Only the
	// driver's goroutine may use it.
	abandoned bool
	// granted is the member's current lease: how long it may keep its partitions without an answer
	// to a heartbeat. Only the driver's goroutine may use it.
	granted *lease

	mu sync.Mutex
	// events queues the user's callbacks for the next Poll to run.
	events []func()
	// news is signalled when a callback is queued.
	news chan struct{}
	// polled holds the result of the client core's last poll until Poll returns it. If the member
	// loses a partition meanwhile, that partition's records are removed.
	polled polled
	// lease is the lease under which the last Poll's records were received. Subscription.Context
	// returns it. When the membership ends, s.granted is replaced, but s.lease stays.
	lease *lease
}

// polled is the core's answer to a poll.
type polled struct {
	member  uint64
	records []GroupRecord
	err     *api.Error
	lease   *lease
}

// Subscribe makes a client, and with it a member of a consumer group. The member's Close also
// closes the client. If you have a client already, call its Subscribe method instead.
func Subscribe(ctx context.Context, config Config, options SubscribeOptions) (*Subscription, error) {
	c, err := New(config)
	if err != nil {
		return nil, err
	}
	s, err := c.Subscribe(ctx, options)
	if err != nil {
		return nil, errors.Join(err, c.Close(ctx))
	}
	s.ownsClient = true
	return s, nil
}

// Subscribe makes a member of a group. The member joins at once, in the background.
func (c *Client) Subscribe(ctx context.Context, options SubscribeOptions) (*Subscription, error) {
	op := fmt.Sprintf("subscribe in group %q", options.Group)
	var pattern *regexp.Regexp
	if options.Pattern != "" {
		var err error
		if pattern, err = regexp.Compile(options.Pattern); err != nil {
			return nil, &Error{Op: op, Code: api.Code_INVALID_REQUEST, Definite: true, Message: err.Error(), cause: err}
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, neverBegunError(op, err)
	}
	s := &Subscription{client: c, options: options, record: c.config.History.member(options.Group), news: make(chan struct{}, 1)}
	s.granted = newLease(c.driver.Clock())
	s.lease = s.granted
	// Wait for the core even if ctx ends; the core answers at once. Returning early could leave a
	// member that the caller cannot close. That member would hold its partitions until its poll
	// interval had passed.
	err := s.call(context.WithoutCancel(ctx), op, func(done func(*api.Error)) {
		consumer, err := c.core.Subscribe(core.ConsumerOptions{
			Group: options.Group, Topics: options.Topics, Pattern: pattern, Instance: options.Instance,
			Session: duration(options.Session), Rebalance: duration(options.Rebalance),
			PollInterval: duration(options.PollInterval), Assignor: options.Assignor,
			AutoCommit: duration(options.AutoCommit), Reset: options.Reset,
		}, s.consumerEvents())
		s.consumer = consumer
		done(err)
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// consumerEvents returns the callbacks that the core calls. They queue the user's callbacks for the
// next Poll.
func (s *Subscription) consumerEvents() core.ConsumerEvents {
	return core.ConsumerEvents{
		Assigned: func(list []core.AssignedPartition) {
			s.record.assigned(s.consumer.Member(), list)
			s.client.observer.log.assigned(s.options.Group, list)
			s.queueEvent(func() {
				if s.options.Assigned != nil {
					s.options.Assigned(list)
				}
			})
		},
		Revoked: func(list []core.TopicPartition, release func()) {
			given := s.record.prepareEnd(histories.Revoked, list)
			s.client.observer.log.logPartitions(slog.LevelInfo, "a member gives partitions up", s.options.Group, list)
			end := func() {
				given()
				release()
			}
			if s.abandoned {
				end()
				return
			}
			s.queueEvent(func() {
				if s.options.Revoked != nil {
					s.options.Revoked(list)
				}
				s.client.driver.Do(end)
			})
		},
		Lost: func(list []core.TopicPartition) {
			s.removeLost(list)
			s.client.observer.log.logPartitions(slog.LevelWarn, "a member lost partitions", s.options.Group, list)
			s.queueEvent(func() {
				if s.options.Lost != nil {
					s.options.Lost(list)
				}
			})
		},
		Owns: s.updateLease,
		Displaced: func(p core.DisplacedPartition) {
			s.queueEvent(func() {
				if s.options.Displaced != nil {
					s.options.Displaced(p)
				}
			})
		},
		Committing: func(list []core.CommitPosition) func(core.Result) {
			return s.record.recordCommit(s.consumer.Member(), 0, list)
		},
	}
}

func (s *Subscription) queueEvent(event func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = append(s.events, event)
	select {
	case s.news <- struct{}{}:
	default:
	}
}

// runEvents calls the user's callbacks for the queued events.
func (s *Subscription) runEvents() {
	for {
		s.mu.Lock()
		events := s.events
		s.events = nil
		s.mu.Unlock()
		if len(events) == 0 {
			return
		}
		for _, event := range events {
			event()
		}
	}
}

// pollWait bounds one poll of the core; Poll then starts another.
const pollWait = 5 * time.Second

// Poll returns the next records as soon as there are any, and marks those of the previous Poll as
// processed. If ctx ends first, Poll returns the error of ctx. The next Poll continues without a
// gap.
func (s *Subscription) Poll(ctx context.Context) ([]GroupRecord, error) {
	return s.poll(ctx, func(max int, wait env.Time, done func([]GroupRecord, *api.Error)) {
		s.record.processed(s.consumer.Member())
		s.consumer.Poll(max, wait, done)
	})
}

// corePoll starts a poll in the core, inside or outside a transaction.
type corePoll func(max int, wait env.Time, done func([]GroupRecord, *api.Error))

func (s *Subscription) poll(ctx context.Context, start corePoll) ([]GroupRecord, error) {
	op := fmt.Sprintf("poll in group %q", s.options.Group)
	for {
		s.client.scheduler.Called()
		s.runEvents()
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		ok := s.pollOnce(ctx, start)
		s.runEvents()
		records, err := s.take()
		switch {
		case !ok:
			return nil, neverBegunError(op, ErrClosed)
		case err != nil:
			return nil, errorOf(op, ctx, resultOf(err))
		case len(records) > 0:
			s.client.observer.polled(records)
			return records, nil
		}
	}
}

// pollOnce runs one poll of the core and stops it when ctx ends. If the poll continued in the
// background, its records could belong to another member by the time of the next Poll. pollOnce
// returns false if the client is closed.
func (s *Subscription) pollOnce(ctx context.Context, start corePoll) bool {
	answered := make(chan struct{})
	begun := s.client.driver.Do(func() {
		start(s.options.MaxPoll, duration(pollWait), func(records []core.ConsumedRecord, err *api.Error) {
			s.put(polled{s.consumer.Member(), records, err, s.granted})
			close(answered)
		})
	})
	if !begun || isClosed(answered) {
		return begun
	}
	ended := ctx.Done()
	for {
		select {
		case <-answered:
			return true
		case <-s.news:
			s.runEvents()
		case <-ended:
			ended = nil
			s.client.driver.Do(s.consumer.StopPoll)
		case <-s.client.stopped:
			return false
		}
	}
}

func (s *Subscription) put(p polled) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.polled = p
}

// removeLost removes the records of lost partitions from the result that Poll is about to return.
// The partitions were lost while the user's callbacks ran, and another member may own them now.
func (s *Subscription) removeLost(lost []core.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.record.prepareEnd(histories.Lost, lost)()
	s.polled.records = slices.DeleteFunc(s.polled.records, func(r GroupRecord) bool { return slices.Contains(lost, r.TopicPartition) })
}

// take removes and returns the records and the error of the core's last poll. Records of partitions
// that were lost since then are gone already. The others now count as delivered to the application.
func (s *Subscription) take() ([]GroupRecord, *api.Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.polled
	s.polled = polled{}
	if len(p.records) > 0 {
		s.lease = p.lease
	}
	s.record.handed(p.member, p.records)
	return p.records, p.err
}

// Done marks all records that Poll returned as processed. Call it before Close if the work is
// finished. Otherwise the records of the last Poll are delivered again.
func (s *Subscription) Done() {
	s.client.driver.Do(func() {
		s.record.processed(s.consumer.Member())
		s.consumer.Done()
	})
}

// Commit commits the processed records. Records count as processed when the program calls Poll
// again, or Done.
func (s *Subscription) Commit(ctx context.Context) error {
	return s.call(ctx, fmt.Sprintf("commit in group %q", s.options.Group), func(done func(*api.Error)) { s.consumer.Commit(done) })
}

// CommitOffsets commits, for each partition, the offset of the next record to read. It commits all
// positions or none. It refuses an offset beyond the records that Poll returned.
func (s *Subscription) CommitOffsets(ctx context.Context, positions []core.CommitPosition) error {
	return s.call(ctx, fmt.Sprintf("commit offsets in group %q", s.options.Group), func(done func(*api.Error)) {
		s.consumer.CommitOffsets(positions, done)
	})
}

// Close commits the processed records if AutoCommit is set, gives up the partitions and leaves the
// group. A static member does not leave. Without Done the records of the last Poll count as
// unfinished, so `defer s.Close(ctx)` is right for a worker that may fail. Close returns the error
// of the last commit. If ctx ends first, all this continues in the background, without calls of
// Revoked.
func (s *Subscription) Close(ctx context.Context) error {
	op := fmt.Sprintf("close the consumer of group %q", s.options.Group)
	if s.ownsClient {
		defer s.client.Close(ctx)
	}
	defer s.endLease()
	p, err := s.begin(op, s.consumer.Close)
	if err != nil {
		return err
	}
	for {
		s.runEvents()
		select {
		case <-s.news:
			continue
		case <-p.answered.channel():
		case <-ctx.Done():
			s.client.driver.Do(func() { s.abandoned = true })
		case <-s.client.stopped:
		}
		_, err := p.wait(ctx)
		s.runEvents()
		return err
	}
}

// call starts an asynchronous operation in the client core, and waits for its result.
func (s *Subscription) call(ctx context.Context, op string, start func(done func(*api.Error))) error {
	p, err := s.begin(op, start)
	if err != nil {
		return err
	}
	_, err = p.wait(ctx)
	return err
}

// begin starts an operation of the core, unless the client is closed.
func (s *Subscription) begin(op string, start func(done func(*api.Error))) (*pending, error) {
	p := &pending{client: s.client, op: op}
	begun := false
	// The result of Do does not say whether the function ran, because the driver may run it and then
	// stop.
	s.client.driver.Do(func() {
		begun = true
		start(func(err *api.Error) {
			p.result = resultOf(err)
			p.end()
		})
	})
	if !begun {
		return nil, neverBegunError(op, ErrClosed)
	}
	return p, nil
}

// resultOf turns the error of a consumer's operation into a Result.
func resultOf(err *api.Error) core.Result {
	return core.Result{Err: err, Definite: err == nil || err.Code.Definite()}
}

// IsFenced reports whether a commit failed because other members own the partitions by now. They
// will process these records again.
func IsFenced(err error) bool {
	return errors.Is(err, &Error{Code: api.Code_MEMBER_FENCED}) || errors.Is(err, &Error{Code: api.Code_UNKNOWN_MEMBER}) ||
		errors.Is(err, &Error{Code: api.Code_FENCED_INSTANCE})
}
