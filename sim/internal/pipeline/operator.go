package pipeline

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
)

// errandTimeout is the timeout of the administrator's requests and transactions.
const errandTimeout = 3 * env.Second

// Interfere carries out plan.AbortTransactions or plan.DeleteGroup, and reports whether it could.
func (p *Pipeline) Interfere(f *plan.Fault) bool {
	if !p.run.Plan.Pipeline.Used() || !p.isServed() {
		return false
	}
	name := fmt.Sprint("staged", f.Number)
	if f.Kind == plan.DeleteGroup {
		p.run.LogFault(f, name, histories.Point)
		p.admin((&deletion{Pipeline: p, name: name, txn: p.run.Recorder.NewTxn()}).begin)
		return true
	}
	p.run.LogFault(f, "admin", histories.Point)
	p.abortUntil(p.run.World.Agenda.Now()+env.Time(f.Length)*env.Millisecond, p.stream(name))
	return true
}

// later runs a call on the administrator's client after a delay, unless the faults are over by then.
func (p *Pipeline) later(delay env.Time, call func(*core.Client)) {
	p.run.BeforeHeal(delay, func() { p.admin(call) })
}

// abortUntil aborts the transactions that it finds open. It hesitates, so some have ended by then.
func (p *Pipeline) abortUntil(end env.Time, s *prng.Stream) {
	listed := func(r core.Result) {
		for _, t := range r.Response.GetListTransactions().GetTransactions() {
			if isOpen(t) {
				p.later(millis(s, 0, s.Below(2)*50), func(c *core.Client) {
					c.AbortTransaction(t.GetTransactionalId(), api.TransactionNumber(t.GetNumber()), errandTimeout, ignore)
				})
			}
		}
		if p.run.World.Agenda.Now() < end {
			p.abortUntil(end, s)
		}
	}
	p.later(millis(s, 1, 150), func(c *core.Client) { c.ListTransactions(errandTimeout, listed) })
}

// deletion is a transaction that writes a record and stages an offset. Before it commits, the
// administrator tries to delete the group. It is no group of a step, because those would process
// their input twice after a deletion that rightly succeeds.
type deletion struct {
	*Pipeline
	// name is that of the group, and the transactional id.
	name   string
	txn    histories.Txn
	client *core.Client
	tx     *core.Transaction
}

// then returns a callback that goes on after a success. Otherwise it leaves the transaction to its timeout.
func (d *deletion) then(next func()) func(Outcome) {
	d.errands++
	return func(o Outcome) {
		if d.errands--; o.OK() {
			next()
		}
	}
}

func (d *deletion) begin(c *core.Client) {
	done := d.then(d.produce)
	t := valid(c.Transactor(core.TransactorOptions{ID: d.name, Timeout: errandTimeout}))
	t.Begin(core.TransactionEvents{}, errandTimeout, func(tx *core.Transaction, r core.Result) {
		d.client, d.tx = c, tx
		done(outcomeOf(r))
	})
}

func (d *deletion) produce() {
	call, records := d.newBatch(d.stream(d.name), plan.StepName(0), 1)
	call.Txn = d.txn
	ended, done := d.history.produce(call), d.then(d.stage)
	d.tx.Produce(call.Topic, call.Partition, records, errandTimeout, func(r core.Result) {
		ended(r.Offset, outcomeOf(r))
		done(outcomeOf(r))
	})
}

func (d *deletion) offset() histories.GroupOffset {
	return histories.GroupOffset{Topic: plan.StepName(0)}
}

func (d *deletion) stage() {
	id, epoch := d.tx.Producer()
	done := both(d.history.stage(d.txn, d.name, []histories.GroupOffset{d.offset()}), d.then(d.deleteGroup))
	d.client.CommitOffsets(&api.CommitOffsetsRequest{
		Group: d.name, Offsets: []*api.GroupOffset{{Partition: d.partitionOf(d.offset())}},
		Transactor: &api.Transactor{TransactionalId: d.name, ProducerId: int64(id), Epoch: int32(epoch)},
	}, errandTimeout, func(r core.Result) { done(outcomeOf(r)) })
}

// deleteGroup goes on whatever the answer is, unless an attempt could still arrive after the commit.
func (d *deletion) deleteGroup() {
	done := d.then(d.commit)
	d.client.DeleteGroup(d.name, errandTimeout, func(r core.Result) { done(Outcome{Unknown: r.Attempts > 1 || outcomeOf(r).Unknown}) })
}

func (d *deletion) commit() {
	done := both(d.history.end(d.txn, true), d.then(func() { d.fetchOffset(d.client, d.name, d.offset(), ignore) }))
	d.tx.Commit(errandTimeout, func(r core.Result) { done(outcomeOf(r)) })
}
