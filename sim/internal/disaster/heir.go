package disaster

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads"
)

// heir is a client of the recovered cluster that uses what it has inherited: partitions, group offsets
// and a transactional id. Its operations are not in the history, where these partitions end at the disaster.
type heir struct {
	*Disaster
	host   *world.Host
	client *core.Client
	random *prng.Stream
	// transactor is nil in a run without transactions.
	transactor *core.Transactor
	estates    []*estate
	// pending counts the chains of requests that are under way.
	pending int
	// lastFailure describes the latest request that has failed.
	lastFailure testbed.Unmet
	written     histories.Value
}

const (
	// heirPause is the time before the next write, and before a failed request is repeated.
	heirPause   = 200 * env.Millisecond
	heirTimeout = 3 * env.Second
	// heirValues is above the values of all other clients.
	heirValues histories.Value = 1 << 52
)

func newHeir(d *Disaster) *heir {
	h := &heir{Disaster: d, host: d.run.ClientHost("heir"), written: heirValues}
	for _, p := range d.partitions() {
		if p.Topic.Name != api.GroupsTopic {
			h.estates = append(h.estates, d.estateOf(p))
		}
	}
	h.start()
	if d.run.Plan.Pipeline.Used() {
		h.transactor, _ = h.client.Transactor(core.TransactorOptions{ID: plan.TransactionalID(0, 0), Timeout: heirTimeout}) // the options are valid
	}
	return h
}

// start gives the heir a new client, which knows the present nodes.
func (h *heir) start() {
	h.host.Kill()
	h.host.Start(func(p world.Place) env.Process {
		config := core.Config{Bootstrap: h.cluster.Bootstrap(), AttemptTimeout: env.Second, Codecs: testbed.NewCodecs()}
		h.client, h.random = core.New(config, p.Clock, p.Network, p.Random), p.Random.Split("heir")
		return h.client
	})
}

// takeOver reads all that the cluster has inherited, and writes to each partition. It then returns, and
// the heir goes on writing until the heal.
func (h *heir) takeOver() {
	h.await(func() {
		h.readOffsets()
		h.readAll()
	})
	h.await(h.writeToAll)
	if len(h.estates) == 0 {
		return
	}
	if h.transactor != nil {
		h.await(func() { h.insist(h.estates[0].Partition, h.transact, func(core.Result) {}) })
	}
	h.host.Do(func(env.Process) { h.keepWriting(core.Result{}) })
}

// checkEnd writes to each partition once more, and reads them all again.
func (h *heir) checkEnd() {
	h.start()
	h.await(h.writeToAll)
	h.await(h.readAll)
}

// await begins requests, and runs the simulation until they and those that follow from them have succeeded.
func (h *heir) await(begin func()) {
	h.host.Do(func(env.Process) { begin() })
	if !h.run.Until(h.run.Liveness(), func() bool { return h.pending == 0 }) {
		h.run.FailUnmet(testbed.Stuck, h.lastFailure, "the recovered cluster has not served what it inherited for %d ms", h.run.Plan.Liveness)
	}
}

// insist repeats a request for a partition until it succeeds.
func (h *heir) insist(p *meta.Partition, request func(done func(core.Result)), then func(core.Result)) {
	h.pending++
	var done func(core.Result)
	done = func(r core.Result) {
		if r.Err != nil {
			h.lastFailure = testbed.NotYet(oracle.About(oracle.Clients).In(p.Group), "%s: %v", p, r.Err)
			h.client.After(heirPause, func() { request(done) })
			return
		}
		h.pending--
		then(r)
	}
	request(done)
}

func (h *heir) readAll() {
	for _, e := range h.estates {
		h.read(e, 0)
	}
}

func (h *heir) writeToAll() {
	for _, e := range h.estates {
		h.insist(e.Partition, func(done func(core.Result)) { h.write(e, done) }, func(core.Result) {})
	}
}

func (h *heir) keepWriting(core.Result) {
	h.client.After(heirPause, func() {
		switch {
		case h.run.Healed():
		case h.transactor != nil && h.random.Chance(1, 2):
			h.transact(h.keepWriting)
		default:
			h.write(h.anyEstate(), h.keepWriting)
		}
	})
}

func (h *heir) anyEstate() *estate { return h.estates[h.random.Below(int64(len(h.estates)))] }

// newRecord returns a record for a partition. Its key is one of the pipeline's, so that compaction
// replaces inherited records.
func (h *heir) newRecord(e *estate) batch.Record {
	h.written++
	e.extended = true
	return workloads.KeyedRecord(histories.Key(h.random.Between(1, 8)), histories.Payload(h.written, int(h.random.Below(600))), false)
}

func (h *heir) write(e *estate, done func(core.Result)) {
	record := h.newRecord(e)
	h.client.Produce(e.Topic.Name, e.Number, []batch.Record{record}, core.ProduceOptions{Timeout: heirTimeout}, func(r core.Result) {
		if r.Err == nil {
			e.expect(r.Offset, record)
		}
		done(r)
	})
}

// transact writes a record in a transaction.
func (h *heir) transact(done func(core.Result)) {
	e := h.anyEstate()
	record, offset := h.newRecord(e), histories.NoOffset
	h.transactor.Begin(core.TransactionEvents{}, heirTimeout, func(tx *core.Transaction, r core.Result) {
		if r.Err != nil {
			done(r)
			return
		}
		tx.Produce(e.Topic.Name, e.Number, []batch.Record{record}, heirTimeout, func(r core.Result) { offset = r.Offset })
		tx.Commit(heirTimeout, func(r core.Result) {
			if r.Err == nil {
				e.expect(offset, record)
			}
			done(r)
		})
	})
}
