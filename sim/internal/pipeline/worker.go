package pipeline

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
)

// FalseFence: a producer was fenced, although nobody else has asked for its transactional id.
const FalseFence oracle.Name = "false-fence"

// worker runs one transaction after another. It keeps the rules, but is slow and fickle until the heal.
type worker struct {
	process
	step int
	job  Job
	// rival: the transactional id belongs to another worker. A rival stops at the heal.
	rival   bool
	session Session
	// openedAt is when the worker began to open the session.
	openedAt env.Time
	txn      histories.Txn
	// written is the place of the transaction's latest batch. endTook is how long the latest successful end took.
	written histories.GroupOffset
	endTook env.Time
	stopped bool
	// lastError is the code of the latest call that has failed.
	lastError api.Code
}

const (
	pollWait = 500 * env.Millisecond
	// longestTimeout bounds the timeouts of transactions and sessions, in milliseconds.
	longestTimeout = 4_000
	batchRecords   = 4
)

func newWorker(p process, step, number int) *worker {
	s := p.run.Plan.Pipeline.Steps[step]
	w := &worker{process: p, step: step, rival: number >= s.Workers}
	w.job = Job{
		Step: s, ID: plan.TransactionalID(step, number%s.Workers), Output: plan.StepName(step),
		Timeout: millis(p.random, 500, longestTimeout), Session: millis(p.random, 1_000, longestTimeout*3/4),
		committing: func(offsets []histories.GroupOffset) func(Outcome) { return w.history.stage(0, w.job.Group, offsets) },
		staging: func(offsets []histories.GroupOffset) func(Outcome) {
			return w.history.stage(w.txn, w.job.Group, offsets)
		},
	}
	if step > 0 {
		w.job.Group, w.job.Input = plan.StepName(step), plan.StepName(step-1)
	}
	return w
}

// Start implements Application.
func (w *worker) Start(l Library) {
	w.library = l
	w.openWithin(100)
}

// isOver reports whether the worker has nothing more to do.
func (w *worker) isOver() bool { return w.step <= w.drained || w.rival && w.run.Healed() }

// happens draws whether the worker acts up, which it does with a chance in percent.
func (w *worker) happens(percent int64) bool { return w.random.Chance(percent, 100) && !w.run.Healed() }

func (w *worker) openWithin(longest int64) {
	if w.rival {
		longest = 2 * longestTimeout
	}
	w.pause(50, longest, w.open)
}

func (w *worker) open() {
	switch {
	case w.isOver():
		w.stopped = true
		w.done()
	case !w.isServed():
		w.openWithin(100)
	default:
		w.opens[w.job.ID]++
		w.openedAt = w.run.World.Agenda.Now()
		w.library.Open(w.job, func(s Session, o Outcome) {
			if w.session = s; w.failed(o) {
				w.openWithin(500)
				return
			}
			w.begin()
		})
	}
}

// failed notes and judges the outcome of a call, and reports whether it is an error.
func (w *worker) failed(o Outcome) bool {
	if !o.OK() {
		w.lastError = o.Code
	}
	// A Kafka client has no token, so a late copy of its own first request may fence it.
	if o.Fatal && w.job.Kafka == 0 && w.opens[w.job.ID] == 1 && !w.run.Excuses().Use(excuse.Recovered, w.run.Oracle.RecoveredSince(w.openedAt)) {
		w.run.FailAbout(FalseFence, oracle.About(oracle.Clients).On(env.Endpoint(w.name)),
			"%s is fenced, but is the only producer that has ever asked for the transactional id %s", w.name, w.job.ID)
	}
	return !o.OK()
}

// quit closes the session, and opens another after a while.
func (w *worker) quit() { w.session.Close(func() { w.openWithin(1_500) }) }

func (w *worker) begin() {
	w.txn, w.written = w.run.Recorder.NewTxn(), histories.GroupOffset{}
	w.poll()
}

func (w *worker) poll() {
	switch {
	case w.isOver():
		w.quit()
	case w.step == 0:
		w.transact(make([]histories.Value, w.random.Between(1, 5)), nil)
	default:
		w.session.Poll(int(w.random.Between(2, 24)), pollWait, w.polled)
	}
}

func (w *worker) polled(all []Polled, o Outcome) {
	var inputs []histories.Value
	var offsets []histories.GroupOffset
	for _, p := range all {
		w.history.polled(w.txn, w.job.Input, p)
		for _, r := range p.Records {
			inputs = append(inputs, r.Value)
		}
		offsets = append(offsets, histories.GroupOffset{Topic: w.job.Input, Partition: p.Partition, Offset: p.Records[len(p.Records)-1].Offset + 1})
	}
	switch {
	case w.failed(o):
		w.giveUp(o)
	case len(inputs) > 0:
		w.transact(inputs, offsets)
	case w.happens(5):
		w.end(w.happens(50))
	default:
		w.poll()
	}
}

// action is a part of a transaction.
type action func(done func(Outcome))

// transact writes an output for each input, in one or two rounds, and stages the offsets.
func (w *worker) transact(inputs []histories.Value, offsets []histories.GroupOffset) {
	var actions []action
	insert := func(a action) { actions = slices.Insert(actions, int(w.random.Below(int64(len(actions)+1))), a) }
	for round := range slices.Chunk(inputs, int(w.random.Between(int64(len(inputs)+1)/2, int64(len(inputs))))) {
		actions = append(actions, func(done func(Outcome)) { w.produce(round, done) })
	}
	if w.job.Kafka > 0 && len(offsets) > 0 {
		insert(func(done func(Outcome)) { w.session.Stage(offsets, both(w.job.staging(offsets), done)) })
	}
	if w.happens(50) {
		insert(w.sleep(1, 100))
	}
	if w.happens(w.job.Stalls) {
		insert(w.sleep(100, int64(max(w.job.Timeout, w.job.Session)/env.Millisecond)+500))
	}
	w.carryOut(actions)
}

func (w *worker) sleep(low, high int64) action {
	return func(done func(Outcome)) { w.pause(low, high, func() { done(Outcome{}) }) }
}

func (w *worker) carryOut(actions []action) {
	switch {
	case len(actions) > 0:
		actions[0](func(o Outcome) {
			if w.failed(o) {
				w.giveUp(o)
				return
			}
			w.carryOut(actions[1:])
		})
	case w.happens(w.job.Quits):
		w.quit()
	default:
		w.end(!w.happens(w.job.Aborts))
	}
}

// produce writes several batches at once, and reports the worst outcome.
func (w *worker) produce(inputs []histories.Value, done func(Outcome)) {
	batches := slices.Collect(slices.Chunk(inputs, int(w.random.Between(2, batchRecords))))
	if w.run.Plan.Habits.SeveralTopics && w.random.Chance(1, 3) {
		batches = append(batches, nil) // a record for the side topic, which has no input
	}
	left, worst := len(batches), Outcome{}
	for _, from := range batches {
		topic := w.job.Output
		if from == nil {
			topic = w.run.Plan.SideTopic()
		}
		call, records := w.newBatch(w.random, topic, max(len(from), 1))
		if call.Txn = w.txn; w.step > 0 {
			call.From = from
		}
		ended := w.history.produce(call)
		w.session.Produce(topic, call.Partition, records, func(offset api.Offset, o Outcome) {
			if ended(offset, o); worst.OK() || o.Fatal {
				worst = o
			}
			if o.OK() {
				w.written = histories.GroupOffset{Topic: call.Topic, Partition: call.Partition, Offset: offset}
			}
			if left--; left == 0 {
				done(worst)
			}
		})
	}
}

// giveUp follows a call that has failed.
func (w *worker) giveUp(o Outcome) {
	if o.Fatal {
		w.quit()
		return
	}
	w.pause(10, 50, func() { w.end(false) })
}

func (w *worker) end(commit bool) {
	wrote, began := w.written.Topic != "", w.run.World.Agenda.Now()
	if wrote && w.run.Plan.Pipeline.Readers > 0 && (!commit || w.happens(5)) {
		w.watch(w.written, w.endTook, w.random)
	}
	w.session.End(commit, both(w.history.end(w.txn, commit), func(o Outcome) {
		if wrote && o.OK() {
			w.endTook = w.run.World.Agenda.Now() - began
		}
		switch {
		case w.failed(o) && o.Fatal, o.Unknown && (w.job.Kafka > 0 || w.happens(30)): // our own client can go on
			w.quit()
		case w.happens(40): // late messages of this transaction meet the next one
			w.begin()
		case w.step == 0:
			w.pause(1, 700*int64(w.job.Workers), w.begin)
		default:
			w.pause(1, 300, w.begin)
		}
	}))
}

func both(first, second func(Outcome)) func(Outcome) {
	return func(o Outcome) {
		first(o)
		second(o)
	}
}
