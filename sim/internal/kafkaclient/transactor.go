package kafkaclient

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/pipeline"
)

// transactor is a transactional producer. It implements pipeline.Session.
//
// In version 1 of the protocol it adds each participant itself, and keeps its epoch unless a batch
// has failed (KIP-360). In version 2 writes add their participants, and each end gives a new epoch (KIP-890).
type transactor struct {
	*router
	job pipeline.Job
	// coordinator is that of the transactional id, and group that of the job's group. The two have one
	// request at a time between them.
	coordinator, group coordinator
	// input is nil in the pipeline's first step.
	input    *subscriber
	producer *producer
	id       int64
	epoch    int16
	// lastEnd is how long the last EndTxn took.
	lastEnd env.Time
	transaction
}

// transaction is what a transactor knows of its current transaction.
type transaction struct {
	// begun: the coordinator may know of it.
	begun bool
	// added are the partitions that version 1 has added. unsent are the batches that wait for that.
	added  []place
	unsent []unsent
	// failure is the first error. The transaction can then only be aborted.
	failure code
	// gap: a batch has failed, so the epoch's sequences cannot go on.
	gap bool
}

type unsent struct {
	*pending
	partition place
}

func newTransactor(r *router, job pipeline.Job) *transactor {
	maps.Copy(r.floors, map[kmsg.Key]int16{kmsg.FindCoordinator: 1, kmsg.InitProducerID: 3, kmsg.TxnOffsetCommit: 3})
	if job.Kafka == 1 {
		r.ceilings = map[kmsg.Key]int16{kmsg.Produce: 11, kmsg.AddPartitionsToTxn: 3, kmsg.TxnOffsetCommit: 4, kmsg.EndTxn: 4}
	} else {
		maps.Copy(r.floors, map[kmsg.Key]int16{kmsg.Produce: 12, kmsg.TxnOffsetCommit: 5, kmsg.EndTxn: 5})
	}
	return &transactor{
		router: r, job: job, id: -1, epoch: -1,
		coordinator: coordinator{router: r, name: job.ID, kind: ofTransactions, purpose: kmsg.EndTxn},
		group:       coordinator{router: r, name: job.Group, purpose: kmsg.EndTxn},
	}
}

// initialize takes the transactional id over, or gets the next epoch if the transactor has had one.
func (t *transactor) initialize(done func(pipeline.Outcome)) {
	q := &kmsg.InitProducerIDRequest{
		TransactionalID: &t.job.ID, TransactionTimeoutMillis: int32(t.job.Timeout / env.Millisecond), ProducerID: t.id, ProducerEpoch: t.epoch,
	}
	askCoordinator(&t.coordinator, q, func(a *kmsg.InitProducerIDResponse) int16 { return a.ErrorCode }, func(a *kmsg.InitProducerIDResponse, e code) {
		if e != none {
			t.expect(kmsg.InitProducerID, e, transactionErrors)
			done(pipeline.Outcome{Code: e.recorded(), Fatal: true})
			return
		}
		t.beginEpoch(a.ProducerID, a.ProducerEpoch)
		done(pipeline.Outcome{})
	})
}

func (t *transactor) beginEpoch(id int64, epoch int16) {
	t.id, t.epoch, t.producer = id, epoch, newProducer(t.router)
	t.producer.transactor, t.producer.id = t, api.ProducerID(id)
}

func (t *transactor) Poll(limit int, wait env.Time, done func([]pipeline.Polled, pipeline.Outcome)) {
	t.input.poll(limit, wait, func(polled []pipeline.Polled) { done(polled, pipeline.Outcome{}) })
}

func (t *transactor) Produce(topic string, p api.Partition, records []batch.Record, done func(api.Offset, pipeline.Outcome)) {
	b := &pending{offset: histories.NoOffset}
	for _, r := range records {
		if r.Timestamp = api.Milliseconds(t.clock.Wall()); r.Key == nil {
			r.Key = []byte{}
		}
		b.records = append(b.records, r)
	}
	b.done = func() {
		t.gap = t.gap || b.failure != none
		o := t.written(afterWrite, result{code: b.failure, doubtful: b.attempts > 1})
		t.after(0, func() { done(b.offset, o) })
	}
	if t.unsent = append(t.unsent, unsent{b, placeOf(topic, int32(p))}); len(t.unsent) == 1 {
		t.after(0, t.dispatch)
	}
}

// dispatch hands the unsent batches to their writers. Version 1 adds their partitions first.
func (t *transactor) dispatch() {
	var lacking []place
	for _, b := range t.unsent {
		if !slices.Contains(t.added, b.partition) && !slices.Contains(lacking, b.partition) {
			lacking = append(lacking, b.partition)
		}
	}
	if t.job.Kafka == 1 && t.failure == none && len(lacking) > 0 {
		t.addPartitions(lacking, t.dispatch)
		return
	}
	for _, b := range t.unsent {
		if b.failure = t.failure; b.failure != none {
			b.done()
			continue
		}
		w := t.producer.writer(b.partition)
		t.begun, w.epoch = true, api.Epoch(t.epoch)
		w.add(b.pending)
	}
	t.unsent = nil
}

func (t *transactor) addPartitions(partitions []place, done func()) {
	q := &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: t.job.ID, ProducerID: t.id, ProducerEpoch: t.epoch,
		Topics: nest(partitions, func(name string, list []int32) kmsg.AddPartitionsToTxnRequestTopic {
			return kmsg.AddPartitionsToTxnRequestTopic{Topic: name, Partitions: list}
		}, justNumber),
	}
	transact(&t.coordinator, q, func(c *conn, a *kmsg.AddPartitionsToTxnResponse) (e int16) {
		entries := match(c, partitions, a.Topics,
			func(t kmsg.AddPartitionsToTxnResponseTopic) (string, []kmsg.AddPartitionsToTxnResponseTopicPartition) {
				return t.Topic, t.Partitions
			},
			func(p kmsg.AddPartitionsToTxnResponseTopicPartition) int32 { return p.Partition })
		for _, p := range entries {
			if e == 0 || code(e) == operationNotAttempted {
				e = cmp.Or(p.ErrorCode, e)
			}
		}
		return e
	}, func(r result) {
		t.begun, t.failure, t.added = true, cmp.Or(t.failure, r.code), append(t.added, partitions...)
		done()
	})
}

// givesUp reports whether an error ends a batch. After a lost answer, its delivery timeout may have run out.
func (t *transactor) givesUp(c code) bool {
	return t.refusesBatch(c) || slices.Contains(transactionErrors, c) || c == networkException && !t.Run.Healed() && t.random.Chance(1, 2)
}

// written notes how a write of records or offsets has ended.
func (t *transactor) written(now moment, r result) pipeline.Outcome {
	if t.failure = cmp.Or(t.failure, r.code); r.code == none {
		t.reached(now, 0)
	}
	return r.outcome()
}

func (t *transactor) Stage(offsets []histories.GroupOffset, done func(pipeline.Outcome)) {
	t.begun = true
	t.input.mayDropOut(t.job.Timeout, func() {
		t.stage(offsets, func(r result) {
			o := t.written(afterStage, r)
			t.input.mayDropOut(t.job.Timeout, func() { done(o) })
		})
	})
}

func (t *transactor) stage(offsets []histories.GroupOffset, staged func(result)) {
	if t.job.Kafka == 2 {
		t.commitOffsets(offsets, staged)
		return
	}
	q := &kmsg.AddOffsetsToTxnRequest{TransactionalID: t.job.ID, ProducerID: t.id, ProducerEpoch: t.epoch, Group: t.job.Group}
	transact(&t.coordinator, q, func(_ *conn, a *kmsg.AddOffsetsToTxnResponse) int16 { return a.ErrorCode }, func(r result) {
		if r.code != none {
			staged(r)
			return
		}
		t.commitOffsets(offsets, staged)
	})
}

func (t *transactor) commitOffsets(offsets []histories.GroupOffset, done func(result)) {
	list := mapped(offsets, func(o histories.GroupOffset) position {
		return position{partition: placeOf(o.Topic, int32(o.Partition)), offset: o.Offset, epoch: -1}
	})
	q := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: t.job.ID, ProducerID: t.id, ProducerEpoch: t.epoch, Topics: stageTopics(list),
		Group: t.job.Group, MemberID: t.input.reader.id, Generation: t.input.reader.generation,
	}
	transact(&t.group, q, func(c *conn, a *kmsg.TxnOffsetCommitResponse) int16 {
		return int16(cmp.Or(stageCodes(c, list, a)...))
	}, done)
}

func (t *transactor) End(commit bool, done func(pipeline.Outcome)) {
	failure, gap := t.failure, t.gap
	t.decide(commit && failure == none, func(r result) {
		o := r.outcome()
		if commit && failure != none {
			o = pipeline.Outcome{Code: api.Code_TRANSACTION_ABORTED, Fatal: o.Fatal}
		}
		if t.transaction = (transaction{}); t.input != nil {
			t.input.ended(commit && o.OK())
		}
		t.reached(afterEnd, 0)
		if needsEpoch := r.code != none || gap && t.job.Kafka == 1; !needsEpoch || o.Fatal || o.Unknown {
			done(o)
			return
		}
		t.initialize(func(next pipeline.Outcome) {
			done(pipeline.Outcome{Code: cmp.Or(o.Code, next.Code), Fatal: next.Fatal})
		})
	})
}

// decide ends the transaction at the coordinator. If it is empty, only version 2 can, and only by an abort.
func (t *transactor) decide(commit bool, done func(result)) {
	if !t.begun && (commit || t.job.Kafka == 1) {
		t.after(0, func() { done(result{}) })
		return
	}
	t.reached(atEnd, t.lastEnd)
	q := &kmsg.EndTxnRequest{TransactionalID: t.job.ID, ProducerID: t.id, ProducerEpoch: t.epoch, Commit: commit}
	transact(&t.coordinator, q, func(_ *conn, a *kmsg.EndTxnResponse) int16 {
		if a.ErrorCode == 0 && t.job.Kafka == 2 {
			t.beginEpoch(a.ProducerID, a.ProducerEpoch)
		}
		return a.ErrorCode
	}, func(r result) {
		t.lastEnd = r.took
		done(r)
	})
}

func (t *transactor) Close(done func()) {
	if t.input == nil {
		t.after(0, done)
		return
	}
	t.input.closed = done
}

// result is how a request of a transaction has ended.
type result struct {
	code code
	// doubtful: an earlier attempt may have been carried out.
	doubtful bool
	// took is the duration of the last attempt.
	took env.Time
}

func (r result) outcome() pipeline.Outcome {
	switch fatal := r.code == producerFenced; {
	case r.code == none:
		return pipeline.Outcome{}
	case r.doubtful || !r.code.recorded().Definite():
		return pipeline.Outcome{Code: api.Code_TIMED_OUT, Unknown: true, Fatal: fatal}
	default:
		return pipeline.Outcome{Code: r.code.recorded(), Fatal: fatal}
	}
}

// transact repeats a request of a transaction until the coordinator decides on it. Any attempt may
// be held up, and arrive late. read returns an answer's error.
func transact[R answer](o *coordinator, q kmsg.Request, read func(*conn, R) int16, done func(result)) {
	key, doubtful, harmful := kmsg.Key(q.Key()), false, afterWrite
	if key == kmsg.TxnOffsetCommit {
		harmful = afterStage
	}
	o.insist(key, func(c *conn, settle func(code) bool) {
		sent := o.clock.Now()
		c.mayStraggle(harmful)
		ask(c, q, func(a R) {
			var lost R
			e := networkException
			if a != lost {
				e = code(read(c, a))
			}
			if !settle(e) {
				doubtful = doubtful || e != coordinatorLoadInProgress
				return
			}
			if e != none {
				o.expect(key, e, slices.Concat(transactionErrors, furtherErrors[key]))
			}
			done(result{e, doubtful, o.clock.Now() - sent})
		})
	})
}
