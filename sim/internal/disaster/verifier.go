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

// verifier is a client of the recovered cluster that uses what was recovered: partitions, group offsets
// and a transactional id. Its operations are not in the history, where these partitions end at the disaster.
type verifier struct {
	*Disaster
	host   *world.Host
	client *core.Client
	random *prng.Stream
	// transactor is nil in a run without transactions.
	transactor   *core.Transactor
	expectations []*expectation
	// pending counts the chains of requests that are under way.
	pending int
	// lastFailure describes the latest request that has failed.
	lastFailure testbed.Unmet
	written     histories.Value
	// demanding: the first topic has a minimum of replicas.
	demanding bool
}

const (
	minInSync = "min.insync.replicas"
	// verifierPause is the time before the next write, and before a failed request is repeated.
	verifierPause   = 200 * env.Millisecond
	verifierTimeout = 3 * env.Second
	// verifierValues is above the values of all other clients.
	verifierValues histories.Value = 1 << 52
)

func newVerifier(d *Disaster) *verifier {
	v := &verifier{Disaster: d, host: d.run.ClientHost("verifier"), written: verifierValues}
	for _, p := range d.partitions() {
		if p.Topic.Name != api.GroupsTopic {
			v.expectations = append(v.expectations, d.expectationOf(p))
		}
	}
	v.start()
	if d.run.Plan.Pipeline.Used() {
		v.transactor, _ = v.client.Transactor(core.TransactorOptions{ID: plan.TransactionalID(0, 0), Timeout: verifierTimeout}) // the options are valid
	}
	return v
}

// start gives the verifier a new client, which knows the present nodes.
func (v *verifier) start() {
	v.host.Kill()
	v.host.Start(func(p world.Place) env.Process {
		config := core.Config{Bootstrap: v.cluster.Bootstrap(), AttemptTimeout: env.Second, Codecs: testbed.NewCodecs()}
		v.client, v.random = core.New(config, p.Clock, p.Network, p.Random), p.Random.Split("verifier")
		return v.client
	})
}

// takeOver reads all that the cluster has inherited, and writes to each partition. It then returns, and
// the verifier goes on writing until the heal.
func (v *verifier) takeOver() {
	v.await(func() {
		v.readOffsets()
		v.readAll()
	})
	v.await(v.writeToAll)
	if len(v.expectations) == 0 {
		return
	}
	if v.transactor != nil {
		v.await(func() { v.insist(v.expectations[0].Partition, v.transact, func(core.Result) {}) })
	}
	// With more survivors, a leader could rightly go by the former config for a moment.
	if len(v.survivors) == 1 {
		v.demandTwoCopies()
	}
	v.host.Do(func(env.Process) { v.keepWriting(core.Result{}) })
}

// demandTwoCopies sets the min.insync.replicas of a topic that has one replica left, and offers it a record. The oracle
// judges each acknowledgement, also while the topic regains its replicas.
func (v *verifier) demandTwoCopies() {
	v.demanding = true
	v.alterFirstTopic(&api.AlterTopicRequest{Set: []*api.TopicConfig{{Name: minInSync, Value: "2"}}})
	v.await(func() {
		v.pending++
		v.write(v.expectations[0], func(core.Result) { v.pending-- })
	})
}

func (v *verifier) alterFirstTopic(q *api.AlterTopicRequest) {
	p := v.expectations[0].Partition
	v.await(func() {
		v.insist(p, func(done func(core.Result)) { v.client.AlterTopic(p.Topic.Name, q, verifierTimeout, done) }, func(core.Result) {})
	})
}

// checkEnd writes to each partition once more, and reads them all again.
func (v *verifier) checkEnd() {
	v.start()
	if v.demanding { // the cluster may have shrunk since
		v.alterFirstTopic(&api.AlterTopicRequest{Unset: []string{minInSync}})
	}
	v.await(v.writeToAll)
	v.await(v.readAll)
}

// await begins requests, and runs the simulation until they and those that follow from them have succeeded.
func (v *verifier) await(begin func()) {
	v.host.Do(func(env.Process) { begin() })
	if !v.run.Until(v.run.Liveness(), func() bool { return v.pending == 0 }) {
		v.run.FailUnmet(testbed.Stuck, v.lastFailure, "the recovered cluster has not served what it inherited for %d ms", v.run.Plan.Liveness)
	}
}

// insist repeats a request for a partition until it succeeds.
func (v *verifier) insist(p *meta.Partition, request func(done func(core.Result)), then func(core.Result)) {
	v.pending++
	var done func(core.Result)
	done = func(r core.Result) {
		if r.Err != nil {
			v.lastFailure = testbed.NotYet(oracle.About(oracle.Clients).In(p.Group), "%s: %v", p, r.Err)
			v.client.After(verifierPause, func() { request(done) })
			return
		}
		v.pending--
		then(r)
	}
	request(done)
}

func (v *verifier) readAll() {
	for _, e := range v.expectations {
		v.read(e, 0)
	}
}

func (v *verifier) writeToAll() {
	for _, e := range v.expectations {
		v.insist(e.Partition, func(done func(core.Result)) { v.write(e, done) }, func(core.Result) {})
	}
}

func (v *verifier) keepWriting(core.Result) {
	v.client.After(verifierPause, func() {
		switch {
		case v.run.Healed():
		case v.transactor != nil && v.random.Chance(1, 2):
			v.transact(v.keepWriting)
		default:
			v.write(v.anyPartition(), v.keepWriting)
		}
	})
}

func (v *verifier) anyPartition() *expectation {
	return v.expectations[v.random.Below(int64(len(v.expectations)))]
}

// newRecord returns a record for a partition. Its key is one of the pipeline's, so that compaction
// replaces inherited records.
func (v *verifier) newRecord(e *expectation) batch.Record {
	v.written++
	e.extended = true
	r := workloads.KeyedRecord(histories.Key(v.random.Between(1, 8)), histories.Payload(v.written, int(v.random.Below(600))), false)
	r.Timestamp = -1 // none, because the topic may have bounds and the clocks differ
	return r
}

func (v *verifier) write(e *expectation, done func(core.Result)) {
	record := v.newRecord(e)
	v.client.Produce(e.Topic.Name, e.Number, []batch.Record{record}, core.ProduceOptions{Timeout: verifierTimeout}, func(r core.Result) {
		if r.Err == nil {
			e.expect(r.Offset, record)
		}
		done(r)
	})
}

// transact writes a record in a transaction.
func (v *verifier) transact(done func(core.Result)) {
	e := v.anyPartition()
	record, offset := v.newRecord(e), histories.NoOffset
	v.transactor.Begin(core.TransactionEvents{}, verifierTimeout, func(tx *core.Transaction, r core.Result) {
		if r.Err != nil {
			done(r)
			return
		}
		tx.Produce(e.Topic.Name, e.Number, []batch.Record{record}, verifierTimeout, func(r core.Result) { offset = r.Offset })
		tx.Commit(verifierTimeout, func(r core.Result) {
			if r.Err == nil {
				e.expect(offset, record)
			}
			done(r)
		})
	})
}
