package checker_test

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// txnModel is a simple broker with transactions, and its clients. Writers and readers use the topics
// "in" and "out", and a worker copies from one to the other. All steps interleave at random.
type txnModel struct {
	// bug is what the broker or the worker sometimes does wrong, or "".
	bug string
	// trims: records are deleted, by clients in "in" and by retention in "out".
	trims bool
	// expiresInput: with trims, retention deletes the records of "in", too.
	expiresInput bool
	// compacts: both topics are compacted.
	compacts bool
	// onlyCommitted: nobody reads uncommitted records.
	onlyCommitted bool

	below    func(n int) int
	history  histories.History
	recorder *histories.Recorder
	pending  []func()
	logs     [2]*txnLog
	value    histories.Value
	offset   api.Offset // the worker's committed offset
}

type txnLog struct {
	topic   string
	entries []txnEntry
	start   api.Offset
	open    []histories.Txn
	first   map[histories.Txn]api.Offset
	aborted map[histories.Txn]bool
}

// txnEntry is a record, or a marker if it is zero.
type txnEntry struct {
	value histories.Value
	txn   histories.Txn
	// passed is the event of the first pass over the record. gone: a pass has removed it.
	passed histories.Index
	gone   bool
}

func (l *txnLog) end() api.Offset { return api.Offset(len(l.entries)) }

func (l *txnLog) stable() api.Offset {
	if len(l.open) == 0 {
		return l.end()
	}
	return max(l.start, l.first[l.open[0]])
}

func (l *txnLog) shows(o api.Offset, isolation api.Isolation) bool {
	return l.entries[o].value != 0 && !l.entries[o].gone && (isolation == api.Isolation_READ_UNCOMMITTED || !l.aborted[l.entries[o].txn])
}

// run lets each client act some times, and ends with a final read.
func (m *txnModel) run(seed uint64, rounds int) (*histories.History, *checker.Facts) {
	random := prng.New(seed)
	m.below = func(n int) int { return int(random.Uint64() % uint64(n)) }
	m.recorder, m.offset = histories.NewRecorder(m.history.Append), histories.NoOffset
	for i, topic := range []string{"in", "out"} {
		m.logs[i] = &txnLog{topic: topic, first: map[histories.Txn]api.Offset{}, aborted: map[histories.Txn]bool{}}
	}
	if m.trims {
		m.recorder.Note(0, histories.Note{Op: histories.Retention, Topic: "out"})
	}
	if m.expiresInput {
		m.recorder.Note(0, histories.Note{Op: histories.Retention, Topic: "in"})
	}
	if m.compacts {
		m.recorder.Note(0, histories.Note{Op: histories.Compaction, DeleteRetention: tombstoneEvents})
	}
	for _, client := range []func(func()){m.transact, m.transact, m.work} {
		repeatClient(rounds, client)
	}
	repeatClient(4*rounds, m.browse)
	repeatClient(4*rounds, m.browse)
	m.settle()
	facts := &checker.Facts{}
	for _, l := range m.logs {
		m.readAll(l, l.start, api.Isolation(m.below(2)))
		log := checker.Log{Topic: l.topic}
		for o, e := range l.entries {
			if e.value != 0 {
				log.Records = append(log.Records, histories.Record{Offset: api.Offset(o), Value: e.value})
			}
		}
		facts.Logs = append(facts.Logs, log)
	}
	m.fetchOffset(func(*histories.Answer) {})
	m.settle()
	for i := range m.history.Events {
		m.history.Events[i].Time = histories.Time(i)
	}
	return &m.history, facts
}

func repeatClient(n int, client func(done func())) {
	if n > 0 {
		client(func() { repeatClient(n-1, client) })
	}
}

func (m *txnModel) later(step func()) { m.pending = append(m.pending, step) }

func (m *txnModel) settle() {
	for len(m.pending) > 0 {
		i := m.below(len(m.pending))
		step := m.pending[i]
		m.pending = slices.Delete(m.pending, i, i+1)
		step()
	}
}

func (m *txnModel) errs(bug string) bool { return m.bug == bug && m.below(3) == 0 }

// call records an operation. If its effect returns nil, the outcome is unknown.
func (m *txnModel) call(c histories.Call, effect func() *histories.Answer, then func(*histories.Answer)) {
	process := m.recorder.NewProcess()
	m.recorder.Invoke(0, process, c)
	m.later(func() {
		a := effect()
		m.later(func() {
			if a == nil {
				m.recorder.Info(0, process, api.Code_TIMED_OUT)
			} else {
				m.recorder.Ok(0, process, *a)
			}
			then(a)
		})
	})
}

func (m *txnModel) produce(l *txnLog, txn histories.Txn, from []histories.Value, then func(*histories.Answer)) {
	c, n := histories.Call{Op: histories.Produce, Topic: l.topic, Txn: txn, From: from}, len(from)
	if n == 0 {
		n = 1 + m.below(3)
	}
	for range n {
		m.value++
		c.Values = append(c.Values, m.value)
		if c.Keys = append(c.Keys, keyOf(m.value)); isTombstone(m.value) {
			c.Tombstones = append(c.Tombstones, m.value)
		}
	}
	m.call(c, func() *histories.Answer {
		luck, base := m.below(16), l.end()
		if luck == 0 {
			return nil
		}
		if txn != 0 && !slices.Contains(l.open, txn) {
			l.open, l.first[txn] = append(l.open, txn), base
		}
		for _, v := range c.Values {
			l.entries = append(l.entries, txnEntry{value: v, txn: txn})
		}
		if luck == 1 {
			return nil
		}
		return &histories.Answer{Offset: base, LogStart: l.start}
	}, then)
}

// end ends a transaction, and applies its markers one by one. The client may crash before it asks, or
// get no answer. The staged offset is 0 if there is none.
func (m *txnModel) end(txn histories.Txn, whole bool, staged api.Offset, done func()) {
	asks, luck, process := whole && m.below(4) > 0, m.below(12), m.recorder.NewProcess()
	commit, answer := asks && luck > 2, func() {}
	if luck > 0 {
		m.recorder.Invoke(0, process, histories.Call{Op: histories.EndTxn, Txn: txn, Commit: asks})
	}
	switch {
	case luck == 0:
	case luck == 1:
		m.recorder.Fail(0, process, api.Code_TRANSACTION_ABORTED)
	case luck < 5:
		m.recorder.Info(0, process, api.Code_TIMED_OUT)
	case m.errs("answers before the markers"):
		m.recorder.Ok(0, process, histories.Answer{})
	default:
		answer = func() { m.recorder.Ok(0, process, histories.Answer{}) }
	}
	m.mark(m.logs[0], txn, commit, func() {
		m.mark(m.logs[1], txn, commit && !m.errs("aborts one partition"), func() {
			if staged > 0 && (commit && !m.errs("drops offsets") || m.errs("keeps aborted offsets")) {
				m.offset = staged
			}
			answer()
			done()
		})
	})
}

func (m *txnModel) mark(l *txnLog, txn histories.Txn, commit bool, then func()) {
	m.later(func() {
		if i := slices.Index(l.open, txn); i >= 0 && !m.errs("loses a marker") {
			l.open, l.entries = slices.Delete(l.open, i, i+1), append(l.entries, txnEntry{})
			l.aborted[txn] = !commit && !m.errs("forgets an abort")
		}
		m.later(then)
	})
}

func (m *txnModel) transact(done func()) {
	txn := m.recorder.NewTxn()
	m.produce(m.logs[0], txn, nil, func(a *histories.Answer) {
		m.produce(m.logs[m.below(2)], txn, nil, func(b *histories.Answer) { m.end(txn, a != nil && b != nil, 0, done) })
	})
}

func (m *txnModel) fetchOffset(then func(*histories.Answer)) {
	m.call(histories.Call{Op: histories.FetchOffset, Group: "g", Topic: "in"}, func() *histories.Answer { return &histories.Answer{Offset: m.offset} }, then)
}

func (m *txnModel) work(done func()) {
	m.fetchOffset(func(a *histories.Answer) {
		from := max(a.Offset, m.logs[0].start)
		if m.errs("does not rewind") {
			from = min(from+2, m.logs[0].end())
		}
		m.fetch(m.logs[0], histories.Call{Offset: from}, func(a *histories.Answer) {
			if a == nil || len(a.Records) == 0 {
				done()
				return
			}
			m.process(a.Records, done)
		})
	})
}

func (m *txnModel) process(records []histories.Record, done func()) {
	var from []histories.Value
	for _, r := range records {
		from = append(from, r.Value)
	}
	txn, next := m.recorder.NewTxn(), records[len(records)-1].Offset+1
	stage := histories.Call{Op: histories.Commit, Group: "g", Txn: txn, Offsets: []histories.GroupOffset{{Topic: "in", Offset: next}}}
	m.produce(m.logs[1], txn, from, func(a *histories.Answer) {
		m.call(stage, func() *histories.Answer { return &histories.Answer{} }, func(*histories.Answer) { m.end(txn, a != nil, next, done) })
	})
}

func (m *txnModel) fetch(l *txnLog, c histories.Call, then func(*histories.Answer)) {
	c.Op, c.Topic = histories.Fetch, l.topic
	m.call(c, func() *histories.Answer {
		if c.Offset < l.start {
			return nil
		}
		stable, limit := l.stable(), l.stable()
		a := &histories.Answer{HighWatermark: l.end(), Stable: &stable, LogStart: l.start}
		if c.Isolation == api.Isolation_COMMITTED_RECORDS {
			a.HighWatermark, a.Stable = stable, nil
		}
		if c.Isolation == api.Isolation_READ_UNCOMMITTED || m.errs("reads open transactions") {
			limit = l.end()
		}
		for o := c.Offset; o < limit && len(a.Records) < 4; o++ {
			if a.Next = o + 1; l.shows(o, c.Isolation) {
				a.Records, a.Next = append(a.Records, histories.Record{Offset: o, Value: l.entries[o].value}), 0
			}
		}
		if c.Isolation == api.Isolation_COMMITTED_RECORDS && m.below(2) == 0 {
			a.Next = 0 // older clients do not know it
		}
		return a
	}, then)
}

// browse does one operation outside transactions.
func (m *txnModel) browse(done func()) {
	l, isolation, then := m.logs[m.below(2)], api.Isolation(m.below(3)), func(*histories.Answer) { done() }
	if m.onlyCommitted {
		isolation = api.Isolation_READ_COMMITTED
	}
	near := max(l.start, l.end()-api.Offset(m.below(8)))
	switch luck := m.below(20); {
	case luck == 0 && m.trims && (l.topic == "out" || m.expiresInput):
		l.start = near
		m.later(done)
	case luck == 0 && m.trims:
		m.call(histories.Call{Op: histories.DeleteRecords, Topic: l.topic, Offset: near}, func() *histories.Answer {
			l.start = max(l.start, near)
			return &histories.Answer{LogStart: l.start}
		}, then)
	case luck == 19 && m.compacts:
		m.compact(l)
		m.later(done)
	case luck > 15 && m.compacts:
		m.fetch(l, histories.Call{Offset: max(l.start, near-api.Offset(m.below(40))), Isolation: isolation}, then)
	case luck < 4:
		m.produce(l, 0, nil, then)
	case luck < 10:
		m.call(histories.Call{Op: histories.ListOffsets, Topic: l.topic, Isolation: isolation}, func() *histories.Answer {
			return &histories.Answer{Offset: l.latest(isolation)}
		}, then)
	default:
		m.fetch(l, histories.Call{Offset: near, Isolation: isolation}, then)
	}
}

func (l *txnLog) latest(isolation api.Isolation) api.Offset {
	if isolation == api.Isolation_READ_UNCOMMITTED {
		return l.end()
	}
	o := l.stable()
	for isolation == api.Isolation_COMMITTED_RECORDS && o > l.start && !l.shows(o-1, isolation) {
		o--
	}
	return o
}

func (m *txnModel) readAll(l *txnLog, from api.Offset, isolation api.Isolation) {
	m.fetch(l, histories.Call{Offset: from, Isolation: isolation, Final: true}, func(a *histories.Answer) {
		next := a.Next
		if n := len(a.Records); n > 0 {
			next = max(next, a.Records[n-1].Offset+1)
		}
		if next > from {
			m.readAll(l, next, isolation)
		}
	})
}
