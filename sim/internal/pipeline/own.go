package pipeline

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/workloads"
)

// Own returns our own client as a Library. random draws its timeouts.
func Own(c *core.Client, random *prng.Stream) Library { return own{c, random} }

type own struct {
	*core.Client
	random *prng.Stream
}

func (l own) Fetch(from histories.GroupOffset, wait env.Time, done func(Fetched, Outcome)) {
	options := core.FetchOptions{MaxWait: wait, MaxBytes: 256 << l.random.Below(8), FollowsNext: l.random.Chance(1, 2)}
	l.Client.Fetch(from.Topic, from.Partition, from.Offset, options, func(r core.Result) {
		body := r.Response.GetFetch()
		done(Fetched{Records: parse(r.Records), Next: r.Next, Stable: api.Offset(body.GetHighWatermark()), LogStart: api.Offset(body.GetLogStart())}, outcomeOf(r))
	})
}

func (l own) Open(job Job, done func(Session, Outcome)) {
	s := &ownSession{own: l, job: job, timeout: millis(l.random, 300, longestTimeout)}
	s.transactor = valid(l.Transactor(core.TransactorOptions{ID: job.ID, Timeout: job.Timeout}))
	s.transactor.Init(s.timeout, func(r core.Result) {
		if r.Err == nil && job.Group != "" {
			s.consumer = valid(l.Subscribe(core.ConsumerOptions{
				Group: job.Group, Topics: []string{job.Input}, FetchWait: readWait,
				Session: job.Session, Rebalance: job.Session, PollInterval: job.Session,
			}, core.ConsumerEvents{Committing: observer(job.committing)}))
		}
		done(s, outcomeOf(r))
	})
}

// valid returns the result of a call that fails only for invalid options.
func valid[T any](result T, err *api.Error) T {
	if err != nil {
		panic("pipeline: " + err.Error())
	}
	return result
}

// ownSession implements Session.
type ownSession struct {
	own own
	job Job
	// timeout is that of each call.
	timeout    env.Time
	transactor *core.Transactor
	consumer   *core.Consumer
	// tx is nil between transactions. waiting are the calls that wait for its beginning.
	tx      *core.Transaction
	waiting []func(core.Result)
	// end is the latest call of Commit or Abort.
	end core.Operation
}

// within runs a call in the transaction, which it begins if need be. If that fails, it calls failed.
func (s *ownSession) within(call func(), failed func(Outcome)) {
	if s.tx != nil {
		call()
		return
	}
	s.waiting = append(s.waiting, func(r core.Result) {
		if r.Err == nil {
			call()
			return
		}
		o := Outcome{Code: r.Err.Code, Fatal: s.transactor.Fenced()}
		if !o.Code.Definite() {
			o.Code = api.Code_COORDINATOR_UNAVAILABLE // the call itself was never sent
		}
		failed(o)
	})
	if len(s.waiting) == 1 {
		s.transactor.Begin(core.TransactionEvents{Staging: s.staging, Ending: s.ending}, s.timeout, s.begun)
	}
}

func (s *ownSession) begun(tx *core.Transaction, r core.Result) {
	waiting := s.waiting
	s.tx, s.waiting = tx, nil
	for _, resume := range waiting {
		resume(r)
	}
}

func (s *ownSession) Poll(limit int, wait env.Time, done func([]Polled, Outcome)) {
	s.within(func() {
		s.tx.Poll(s.consumer, limit, wait, func(records []core.ConsumedRecord, err *api.Error) {
			var all []Polled
			for _, p := range core.ByPartition(records) {
				all = append(all, Polled{p.Partition, parse(p.Records)})
			}
			done(all, Outcome{Code: err.GetCode()})
		})
	}, func(o Outcome) { done(nil, o) })
}

func (s *ownSession) Produce(topic string, p api.Partition, records []batch.Record, done func(api.Offset, Outcome)) {
	s.within(func() {
		s.tx.Produce(topic, p, records, s.timeout, func(r core.Result) { done(r.Offset, outcomeOf(r)) })
	}, func(o Outcome) { done(histories.NoOffset, o) })
}

// Stage has nothing to do, because our client stages the offsets when it commits.
func (s *ownSession) Stage(_ []histories.GroupOffset, done func(Outcome)) { done(Outcome{}) }

func (s *ownSession) staging(_ *core.Consumer, list []core.CommitPosition) func(core.Result) {
	return observer(s.job.staging)(list)
}

// observer returns an observer of commits, which passes them to a function that records them.
func observer(record func([]histories.GroupOffset) func(Outcome)) func([]core.CommitPosition) func(core.Result) {
	return func(list []core.CommitPosition) func(core.Result) {
		var offsets []histories.GroupOffset
		for _, p := range list {
			offsets = append(offsets, histories.GroupOffset{Topic: p.Topic, Partition: p.Partition, Offset: p.Offset})
		}
		ended := record(offsets)
		return func(r core.Result) { ended(outcomeOf(r)) }
	}
}

func (s *ownSession) End(commit bool, done func(Outcome)) {
	s.within(func() {
		end := s.tx.Abort
		if commit {
			end = s.tx.Commit
		}
		s.tx = nil
		end(s.timeout, func(r core.Result) { done(outcomeOf(r)) })
		s.end = s.own.Latest()
	}, done)
}

// ending cancels some calls while their request is on its way to the coordinator. The consumer then
// rewinds, or leaves its group, while its offsets are still staged.
func (s *ownSession) ending(bool) func(core.Result) {
	if s.own.random.Chance(1, 10) {
		s.own.After(env.Time(s.own.random.Below(int64(env.Millisecond))), func() { s.end.GiveUp() })
	}
	return ignore
}

func (s *ownSession) Close(done func()) {
	if s.consumer == nil {
		done()
		return
	}
	s.consumer.Close(func(*api.Error) { done() })
}

func outcomeOf(r core.Result) Outcome {
	return Outcome{Code: r.Err.GetCode(), Unknown: r.Err != nil && !r.Definite}
}

func parse(records []core.Record) (parsed []histories.Record) {
	for _, r := range records {
		parsed = append(parsed, workloads.ParseRecord(r.Offset, r.Record))
	}
	return parsed
}
