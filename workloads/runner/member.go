package runner

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
)

// Consumer is what a Member uses of a core.Consumer.
type Consumer interface {
	Member() uint64
	Poll(max int, wait env.Time, done func([]core.ConsumedRecord, *api.Error))
	Done()
	Commit(done func(*api.Error))
	CommitOffsets(list []core.CommitPosition, done func(*api.Error))
	Close(done func(*api.Error))
}

// MemberConfig is the behaviour of one member of a consumer group.
type MemberConfig struct {
	Log Log
	// Subscribe makes a consumer on the member's present client.
	Subscribe func(core.ConsumerOptions, core.ConsumerEvents) (Consumer, *api.Error)
	// Options of the consumer. With AutoCommit the consumer commits by itself.
	Options core.ConsumerOptions
	// Max is the most records that a poll returns.
	Max int
	// Work is how long the member takes to process the records of a poll.
	Work env.Time
	// StallEvery simulates a stuck consumer: every StallEvery-th poll takes the time Stall instead
	// of Work. 0 means never.
	StallEvery int
	Stall      env.Time
	// Until is the time from which processing takes no time, and the member no longer fails.
	Until histories.Time
	// If AutoCommit is off, the member commits at every CommitEvery-th poll. With CommitAll it
	// calls Commit for that, and otherwise CommitOffsets.
	CommitEvery int
	CommitAll   bool
	// Confirms: after each poll with records, the member calls Done and Commit, and polls on when the commit
	// has ended. It does so with AutoCommit, too.
	Confirms bool
	// Churn, if set, draws times at which the member leaves the group and joins it again. That stops
	// at the time Until.
	Churn *prng.Stream
	// FailEvery simulates application errors: at every FailEvery-th poll (0: never), the member
	// processes half of the records, closes its consumer, and starts a new one. These errors stop
	// at the time Until.
	FailEvery int
	// Name returns the name under which the history records a partition's topic. It tells apart
	// topics that were deleted and created again. If Name is nil, the real name is used.
	Name func(core.TopicPartition) string
	// Begins is called when the member starts to read a partition, with the member's id. It may be
	// nil.
	Begins func(member uint64, p core.AssignedPartition)
	// Overtaken, if set, reports whether a fault has cost the member a partition without its knowledge.
	// When the member gives that partition up or crashes, the history then records it as lost.
	Overtaken func(member uint64, p core.TopicPartition) bool
	// Stale, if set, is asked once at each start whether that has happened before the member begins to read.
	Stale func(member uint64, p core.AssignedPartition) bool
	// Closes, if set, is called before the member closes its consumer.
	Closes func(reason string)
}

func (c *MemberConfig) name(p core.TopicPartition) string {
	if c.Name == nil {
		return p.Topic
	}
	return c.Name(p)
}

// Incarnation returns the name under which the history records a topic that may be deleted and
// created again, such as "t.2". n says how many times a topic of this name has been created.
func Incarnation(topic string, n int) string { return incarnation(topic, n) }

// Member is a member of a consumer group. It polls, works and commits until it is stopped. If its
// client crashes, the same Member continues with a new core.Client.
type Member struct {
	config   MemberConfig
	consumer Consumer
	client   *core.Client
	// life is a generation number, incremented when the client crashes. Callbacks from an earlier
	// generation are ignored.
	life  int
	polls int
	// waiting counts the calls of Commit that polls have made, and that have not ended.
	waiting int
	// record writes the member's events to the history. Start resets it.
	record *histories.Member
	// spells holds the member's progress in each partition that it owns now. Start resets it.
	spells map[core.TopicPartition]*spell
	// open is the set of offset commits in flight, identified by their process ids in the history.
	open map[histories.Process]bool
	// polling: a poll has no answer yet. closing: Close was called on the present consumer.
	polling, closing, stopped bool
	done                      func()
}

// spell is a period in which the member owns a partition.
type spell struct {
	of     core.TopicPartition
	record *histories.Spell
	// next is the offset after the last record that the member has received. done is the offset
	// after the last record that it has processed. committed is the highest offset of a successful
	// commit, or else the offset at which the member began to read.
	next, done, committed api.Offset
	// sent is the highest offset of a commit that has begun. It is above done if the consumer has
	// skipped deleted records.
	sent api.Offset
}

// NewMember makes a member. It is idle until Start.
func NewMember(config MemberConfig) *Member {
	return &Member{config: config, open: map[histories.Process]bool{}}
}

// Start joins the consumer group through a client core. The driver must flush the core afterwards.
func (m *Member) Start(client *core.Client) {
	m.client, m.spells, m.closing = client, map[core.TopicPartition]*spell{}, false
	m.record = histories.NewMember(m.config.Log.Recorder, m.config.Options.Group)
	life := m.life
	alive := func() bool { return m.life == life }
	consumer, err := m.config.Subscribe(m.config.Options, core.ConsumerEvents{
		Assigned: func(list []core.AssignedPartition) {
			if alive() {
				m.assigned(list)
			}
		},
		Revoked: func(list []core.TopicPartition, release func()) {
			if alive() {
				m.revoked(list, release)
			}
		},
		Lost: func(list []core.TopicPartition) {
			if alive() {
				m.end(histories.Lost, m.currentSpells(list))
			}
		},
		Committing: func(list []core.CommitPosition) func(core.Result) {
			if !alive() {
				return func(core.Result) {}
			}
			return m.recordCommit(list)
		},
	})
	if err != nil {
		panic("runner: " + err.Error())
	}
	m.consumer = consumer
	if m.done != nil {
		m.close()
		return
	}
	m.leaveLater()
	m.poll()
}

// Crash ends the commits under way with an unknown outcome, because the member's client has
// crashed.
func (m *Member) Crash() {
	m.life++
	for _, p := range slices.Sorted(maps.Keys(m.open)) {
		m.config.Log.Recorder.Info(m.config.Log.Now(), p, api.Code_DISCONNECTED)
	}
	clear(m.open)
	m.waiting = 0
	m.endOvertaken(m.currentSpells(m.partitions()))
}

// Stop makes the member close its consumer, which leaves the group, and then calls done.
func (m *Member) Stop(done func()) {
	if m.done == nil {
		m.done = done
		m.close()
	}
}

// close closes the consumer after processing all records that were handed out.
func (m *Member) close() {
	if m.closing {
		return // the callback from onClosed, or the next Start, will call m.done
	}
	m.markProcessed()
	m.consumer.Done()
	m.closeConsumer("its work is done")
}

func (m *Member) closeConsumer(reason string) {
	m.closing = true
	if m.config.Closes != nil {
		m.config.Closes(reason)
	}
	m.consumer.Close(m.onClosed())
}

// onClosed returns the function to call when the consumer is closed. If the member was told to
// stop, the function calls done. Otherwise it has the member join again.
func (m *Member) onClosed() func(*api.Error) {
	life := m.life
	return func(*api.Error) {
		switch {
		case m.life != life || m.stopped:
		case m.done != nil:
			m.stopped = true
			m.done()
		default:
			m.rejoin()
		}
	}
}

// partitions returns the partitions that the member reads, sorted.
func (m *Member) partitions() []core.TopicPartition {
	return slices.SortedFunc(maps.Keys(m.spells), core.CompareTopicPartitions)
}

// markProcessed marks all records handed out so far as processed.
func (m *Member) markProcessed() {
	m.record.Processed(m.config.Log.Now())
	for _, p := range m.partitions() {
		m.spells[p].done = m.spells[p].next
	}
}

func (m *Member) assigned(list []core.AssignedPartition) {
	m.record.ID = m.consumer.Member()
	for _, p := range list {
		topic := m.config.name(p.TopicPartition)
		m.record.Begin(m.config.Log.Now(), histories.Note{
			Topic: topic, Partition: p.Partition, Offset: p.Offset, Committed: p.Committed,
			Stale: m.config.Stale != nil && m.config.Stale(m.record.ID, p),
		})
		m.spells[p.TopicPartition] = &spell{
			of: p.TopicPartition, record: m.record.Reads(topic, p.Partition),
			next: p.Offset, done: p.Offset, committed: p.Offset,
		}
		if m.config.Begins != nil {
			m.config.Begins(m.record.ID, p)
		}
	}
}

func (m *Member) revoked(list []core.TopicPartition, release func()) {
	read := m.currentSpells(list)
	m.commit(list, func(err *api.Error) {
		op := histories.Revoked
		if err != nil && !err.Code.Retriable() {
			op = histories.Lost // the commit failed because the member no longer owns the partitions
		} else {
			m.endOvertaken(read)
		}
		m.end(op, read)
		release()
	})
}

// currentSpells returns the member's current periods of ownership of the listed partitions. It
// skips partitions that the member does not read.
func (m *Member) currentSpells(list []core.TopicPartition) (now []*spell) {
	for _, p := range list {
		if s := m.spells[p]; s != nil {
			now = append(now, s)
		}
	}
	return now
}

// end ends the member's ownership of some partitions, and records this in the history as op:
// Revoked or Lost.
func (m *Member) end(op histories.Op, list []*spell) {
	for _, s := range list {
		if m.spells[s.of] == s {
			delete(m.spells, s.of)
		}
		m.record.Ended(m.config.Log.Now(), op, s.record)
	}
}

// endOvertaken ends, as lost, those of the spells that MemberConfig.Overtaken reports.
func (m *Member) endOvertaken(list []*spell) {
	for _, s := range list {
		if m.spells[s.of] == s && m.config.Overtaken != nil && m.config.Overtaken(m.record.ID, s.of) {
			m.end(histories.Lost, []*spell{s})
		}
	}
}

// poll marks all records handed out so far as processed, and asks for more.
func (m *Member) poll() {
	m.markProcessed()
	consumer := m.consumer
	goesOn := func() bool { return m.consumer == consumer && !m.closing }
	m.polling = true
	m.consumer.Poll(m.config.Max, 500*env.Millisecond, func(records []core.ConsumedRecord, err *api.Error) {
		if !goesOn() {
			return
		}
		m.polling = false
		m.recordPoll(records)
		then := m.poll
		if m.isToFail(records) {
			then = func() { m.fail(records) }
		} else if m.config.Confirms && len(records) > 0 {
			then = func() { m.confirm(goesOn) }
		}
		m.client.After(m.pauseLength(err), func() {
			if goesOn() {
				then()
			}
		})
	})
	m.polls++
	switch {
	case m.config.Options.AutoCommit > 0 || m.polls%m.config.CommitEvery != 0:
	case m.config.CommitAll:
		m.waiting++
		m.consumer.Commit(func(*api.Error) { m.waiting-- })
	default:
		m.commit(m.partitions(), func(*api.Error) {})
	}
}

// confirm commits the records of the last poll, and then polls again.
func (m *Member) confirm(goesOn func() bool) {
	m.markProcessed()
	m.consumer.Done()
	m.consumer.Commit(func(*api.Error) {
		if goesOn() {
			m.poll()
		}
	})
}

// isToFail reports whether the member is to fail while it processes these records.
func (m *Member) isToFail(records []core.ConsumedRecord) bool {
	c := &m.config
	return c.FailEvery > 0 && m.polls%c.FailEvery == 0 && len(records) > 0 && c.Log.Now() < c.Until
}

// fail acts like a worker that hits an error in the middle of a poll's records: it processes only
// the first half, and closes its consumer.
func (m *Member) fail(records []core.ConsumedRecord) {
	for _, p := range core.ByPartition(records[:len(records)/2]) {
		s, done := m.spells[p.TopicPartition], p.Records[len(p.Records)-1].Offset+1
		if s != nil {
			s.done = done
			m.record.ProcessedBefore(m.config.Log.Now(), m.config.name(p.TopicPartition), p.Partition, done)
		}
	}
	m.closeConsumer("its worker has failed halfway through a poll; the application neither confirms nor commits that poll")
}

// pauseLength returns how long the member waits after a poll: for as long as it processes the
// records, and at least failurePause if the poll failed.
func (m *Member) pauseLength(err *api.Error) env.Time {
	c, pause := &m.config, env.Time(0)
	if err != nil {
		pause = failurePause
	}
	switch {
	case c.Log.Now() >= c.Until:
		return pause
	case c.StallEvery > 0 && m.polls%c.StallEvery == 0:
		return max(pause, c.Stall)
	}
	return max(pause, c.Work)
}

// recordPoll adds the records of a poll to the history, by partition.
func (m *Member) recordPoll(records []core.ConsumedRecord) {
	m.record.ID = m.consumer.Member()
	for _, p := range core.ByPartition(records) {
		handed := fetchAnswer(core.Result{Records: p.Records}).Records
		m.record.Handed(m.config.Log.Now(), m.config.name(p.TopicPartition), p.Partition, handed)
		if s := m.spells[p.TopicPartition]; s != nil {
			s.next, _ = offsetAfter(handed)
		}
	}
}

// rememberCommit remembers the offsets of a commit that succeeded.
func (m *Member) rememberCommit(list []core.CommitPosition) {
	for _, p := range list {
		if s := m.spells[p.TopicPartition]; s != nil {
			s.committed = max(s.committed, p.Offset)
		}
	}
}

// commit commits the processed offsets of some partitions. If no offset is new, or if the consumer
// commits by itself, it commits nothing and calls back at once with a nil error.
func (m *Member) commit(partitions []core.TopicPartition, then func(*api.Error)) {
	var list []core.CommitPosition
	for _, p := range partitions {
		if s := m.spells[p]; s != nil && s.done > s.committed {
			list = append(list, core.CommitPosition{TopicPartition: p, Offset: max(s.done, s.sent)})
		}
	}
	if len(list) == 0 || m.config.Options.AutoCommit > 0 {
		then(nil)
		return
	}
	if m.config.Confirms || m.waiting > 0 {
		// An earlier Commit may still wait, and go past markers. CommitOffsets would then take the group back.
		m.consumer.Commit(then)
		return
	}
	life := m.life
	m.consumer.CommitOffsets(list, func(err *api.Error) {
		if m.life != life {
			return
		}
		if err == nil {
			m.rememberCommit(list)
		}
		then(err)
	})
}

// recordCommit records that a commit has begun, either the member's own or an automatic one. It
// returns the function that records the result.
func (m *Member) recordCommit(list []core.CommitPosition) func(core.Result) {
	for _, p := range list {
		if s := m.spells[p.TopicPartition]; s != nil {
			s.sent = max(s.sent, p.Offset)
		}
	}
	call := histories.Call{Op: histories.Commit, Group: m.config.Options.Group, Member: m.consumer.Member()}
	for _, p := range list {
		call.Offsets = append(call.Offsets, histories.GroupOffset{Topic: m.config.name(p.TopicPartition), Partition: p.Partition, Offset: p.Offset})
	}
	log, life := m.config.Log, m.life
	process := log.Recorder.NewProcess()
	log.Recorder.Invoke(log.Now(), process, call)
	m.open[process] = true
	ended := log.watch(Operation{Call: call})
	return func(r core.Result) {
		if m.life != life {
			return
		}
		delete(m.open, process)
		defer ended(r)
		switch {
		case r.Err == nil:
			log.Recorder.Ok(log.Now(), process, histories.Answer{})
		case r.Definite:
			log.Recorder.Fail(log.Now(), process, r.Err.Code)
		default:
			log.Recorder.Info(log.Now(), process, r.Err.Code)
		}
	}
}
