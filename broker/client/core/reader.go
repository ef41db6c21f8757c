package core

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

// Reader reads all partitions of a topic, without a consumer group. It commits no offsets.
// Partitions that are added later are read from their start.
//
// It shares the reading parts of Consumer (poller, assignment), but takes the list of partitions
// from the topic's metadata.
type Reader struct {
	consumerBase
	request    ReadRequest
	polls      poller
	assignment assignment

	// topic is the topic's id, 0 before the first look-up. It changes when the topic is deleted and
	// created again.
	topic api.TopicID
	// inFlight: a look-up of the topic has no answer yet.
	inFlight bool
	// lookedUpAt is when the last look-up began. lookUpAt is when the next one is due.
	lookedUpAt, lookUpAt env.Time
	// troubles are the errors that polls have yet to report, oldest first.
	troubles []ReadResult

	// onDemand: the reader fetches only for polls; see ReadPartition.
	onDemand bool

	timer     timers.Timer
	isStopped bool
}

// ReadRequest says what a Reader reads.
type ReadRequest struct {
	Topic string
	// Partitions lists the partitions to read, in ascending order. If it is nil, the Reader reads
	// all partitions, including those that are added later.
	Partitions []api.Partition
	// Start is where to begin in each partition.
	Start Start
	// UntilEnd: the Reader stops after the last record that each partition has when the Reader
	// begins. If compaction removes some first, it goes on to the records that have replaced them.
	UntilEnd bool
	// BufferedBytes is as in ConsumerOptions (default 32 MiB).
	BufferedBytes int
	// Fetching may be nil. It returns a partition's PartitionRequest.Fetching, which sees one fetch at a time.
	Fetching func(TopicPartition) func(from api.Offset) (ended func(Result))
	// Listing may be nil. It is called just before each request for an offset, and returns the function that
	// receives the result. The time is that of OffsetSpec_AT_TIME.
	Listing func(p TopicPartition, spec api.OffsetSpec, time api.Milliseconds) (ended func(Result))
}

// Start says where to begin in every partition of a topic. The zero Start means the first record
// that still exists.
type Start struct {
	From StartKind
	// Value is an offset, a time in milliseconds since 1970, or a number of records, depending on
	// From.
	Value int64
}

// StartKind says what the Value of a Start means.
type StartKind uint8

const (
	// StartEarliest begins with the first record that is not deleted.
	StartEarliest StartKind = iota
	// StartLatest begins with the first record that is appended from now on.
	StartLatest
	// StartOffset begins at the offset Value.
	StartOffset
	// StartTime begins with the first record whose timestamp is Value or later.
	StartTime
	// StartLast begins with the last n offsets, where n is Start.Value. Gaps count as well.
	StartLast
)

// ReadResult is the answer to a poll: records, an error, or neither if the wait is over.
type ReadResult struct {
	Records []ConsumedRecord
	// Err does not end the Reader: the next poll continues where this one stopped.
	Err *api.Error
	// Successor is the id of the new topic, if Err says that the topic was deleted and created
	// again. The Reader then continues at the start of the new topic.
	Successor api.TopicID
	// Topic is the id of the topic that the Reader reads now, 0 if that is not known yet.
	Topic api.TopicID
	// End: UntilEnd was set, and the Reader has handed out all records.
	End bool
}

// troubledMaxAge is how soon a Reader looks its topic up after an error, which may mean that the
// topic was deleted.
const troubledMaxAge = env.Second

// Read makes a reader, which starts to fetch at once.
func (c *Client) Read(request ReadRequest) *Reader {
	r := c.newReader(request)
	if request.Fetching != nil {
		r.observeFetches()
	}
	r.pump()
	return r
}

// observeFetches reuses only idle observers, because a partition that was dropped may come back while its
// last fetch is in flight.
func (r *Reader) observeFetches() {
	idle := make(map[TopicPartition]func(api.Offset) func(Result))
	r.fetchBatches = func(key TopicPartition, from api.Offset, options FetchOptions, done func(Result)) {
		fetching := idle[key]
		if delete(idle, key); fetching == nil {
			fetching = r.request.Fetching(key)
		}
		observe := r.client.observeFetch(fetching, from)
		r.client.fetchPartition(key, from, options, func(result Result) {
			observe(result)
			idle[key] = fetching
			done(result)
		})
	}
}

func (c *Client) newReader(request ReadRequest) *Reader {
	r := &Reader{request: request, client: c, fetchBatches: c.fetchPartition, listing: request.Listing}
	// With ResetLatest, a Reader whose position is beyond the end of the log continues at the end.
	r.options = ConsumerOptions{FetchWait: c.config.Limits.ReadWait, BufferedBytes: request.BufferedBytes, Reset: ResetLatest}.withDefaults()
	r.events.Displaced = r.reportDisplaced
	r.checkLease, r.resume, r.timer.Do = func(env.Time) {}, r.pump, r.pump
	r.partitionFailed = r.noteFailure
	r.polls, r.assignment = poller{consumerBase: &r.consumerBase}, assignment{consumerBase: &r.consumerBase}
	return r
}

// Poll passes the next records to the function done, up to max of them (500 if max is not
// positive). If none arrive in time, it passes none. Only one poll may be in progress.
// Client.Latest returns a handle whose GiveUp is StopPoll.
func (r *Reader) Poll(max int, wait env.Time, done func(ReadResult)) {
	if r.isStopped || r.polls.current != nil {
		err := api.Errorf(api.Code_INVALID_REQUEST, "the reader of topic %q is closed, or polled already", r.request.Topic)
		r.client.callInNextFlush(func() { done(ReadResult{Err: err}) })
		return
	}
	if max <= 0 {
		max = defaultPollRecords
	}
	call := &pollCall{max: max, deadline: r.now() + maxTime(wait), done: func(records []ConsumedRecord, err *api.Error) {
		result := ReadResult{Records: records, Err: err}
		if err != nil {
			result, r.troubles = r.troubles[0], r.troubles[1:]
		}
		result.Topic = r.topic
		result.End = err == nil && len(records) == 0 && r.isFinished()
		done(result)
	}}
	r.polls.current = call
	r.pump()
	r.client.latest = readerPoll{r, call}
}

// readerPoll is the Operation of a poll.
type readerPoll struct {
	reader *Reader
	call   *pollCall
}

// GiveUp implements Operation.
func (p readerPoll) GiveUp() {
	if p.reader.polls.current == p.call {
		p.reader.StopPoll()
	}
}

// StopPoll ends the poll in progress without records. If the poll was just answered, StopPoll
// changes nothing.
func (r *Reader) StopPoll() {
	if r.polls.current != nil {
		r.polls.end(nil, nil)
		r.pump()
	}
}

// Close stops the reader. A poll in progress ends without records.
func (r *Reader) Close() {
	r.StopPoll()
	r.isStopped = true
	r.assignment.dropAll()
	r.client.timers.Stop(&r.timer)
}

// pump sends the metadata, offset and fetch requests that are due, answers a waiting poll if it
// can, and sets the timer for the next pump.
func (r *Reader) pump() {
	if r.isStopped {
		return
	}
	now := r.now()
	r.lookUpTopic(now)
	for _, p := range r.assignment.partitions {
		if p.start == startUnknown && !p.inFlight && now >= p.retryAt {
			r.findStart(p)
		}
	}
	if !r.onDemand || r.polls.current != nil {
		r.assignment.pump(now)
	}
	if r.polls.current != nil {
		r.answer(now)
	}
	r.setTimer(now)
}

// answer completes the poll in progress if there are records or an error to return, if the poll has
// timed out, or if a Reader with UntilEnd has read everything.
func (r *Reader) answer(now env.Time) {
	if len(r.troubles) > 0 {
		r.nextError = r.troubles[0].Err
	}
	if r.polls.answer(now, r.assignment.take) {
		r.assignment.pump(now) // the buffer has room again
	}
	if r.polls.current != nil && r.isFinished() {
		r.polls.end(nil, nil)
	}
}

// isFinished reports whether UntilEnd is set and polls have returned all the requested records.
func (r *Reader) isFinished() bool {
	return r.request.UntilEnd && r.topic != 0 && !slices.ContainsFunc(r.assignment.partitions, func(p *ownedPartition) bool { return !p.isFinished() })
}

// setTimer sets the timer to the earliest time at which the reader has something to do.
func (r *Reader) setTimer(now env.Time) {
	at := timers.Never
	note := func(wanted bool, t env.Time) {
		if wanted && t > now {
			at = min(at, t)
		}
	}
	note(!r.inFlight, r.lookUpAt)
	note(r.polls.current != nil, r.pollDeadline())
	for _, p := range r.assignment.partitions {
		note(!p.inFlight, p.retryAt)
	}
	if at == timers.Never {
		r.client.timers.Stop(&r.timer) // a timer that is set keeps the reader in memory
		return
	}
	r.client.timers.Set(&r.timer, at)
}

func (r *Reader) pollDeadline() env.Time {
	if r.polls.current == nil {
		return 0
	}
	return r.polls.current.deadline
}
