package overload

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// repeatWait is how long a node may take to acknowledge a batch again, which needs neither a link nor a disk.
const repeatWait = 100 * env.Millisecond

// batches follows what nodes answer to the batches of a flooder. After a timeout, the history lacks such an answer.
type batches struct {
	run    *testbed.Run
	client plan.Client
	open   map[requestID]attempt
	// acknowledged has the term in which each batch was first acknowledged, and advanced is when the last one was.
	acknowledged map[batchID]api.Term
	advanced     histories.Time
}

type requestID struct {
	connection env.Endpoint
	number     uint64
}

type batchID struct {
	partition api.Partition
	key       uint64
}

type attempt struct {
	batchID
	sent histories.Time
	// repeats: the batch was acknowledged before this attempt.
	repeats bool
}

// newBatches returns the batches of each flooder, by its name.
func newBatches(run *testbed.Run) map[string]*batches {
	all := make(map[string]*batches)
	for i := range run.Plan.Overload.Producers {
		who := plan.Client{Kind: plan.Flooder, Index: i}
		all[who.Name()] = &batches{run: run, client: who, open: make(map[requestID]attempt), acknowledged: make(map[batchID]api.Term)}
	}
	return all
}

func (b *batches) asked(connection env.Endpoint, q *api.Request) {
	if p := q.GetProduce(); p != nil {
		id := batchID{api.Partition(p.GetPartition()), batch.RetryKey(p.GetBatch())}
		_, repeats := b.acknowledged[id]
		b.open[requestID{connection, q.GetId()}] = attempt{id, b.run.Now(), repeats}
	}
}

func (b *batches) answered(node, connection env.Endpoint, r *api.Response) {
	a, known := b.open[requestID{connection, r.GetId()}]
	term, stored := b.acknowledged[a.batchID]
	switch waited := env.Time(b.run.Now() - a.sent); {
	case !known || r.GetProduce() == nil:
	case !stored:
		b.acknowledged[a.batchID], b.advanced = b.termOf(a.partition), b.run.Now()
	case !b.client.FloodsWithKafka(): // on the same connection, a retry may be in line behind later batches
	case a.repeats && waited > repeatWait && term == b.termOf(a.partition): // a new leader needs a sync first
		b.run.FailAbout(Starved, b.run.AboutPartition(plan.FloodTopic, a.partition, oracle.Clients).On(env.Endpoint(b.client.Name())),
			"%s has waited %d ms for %s to acknowledge a stored batch of %s/%d again; the bound is %d ms",
			b.client.Name(), waited/env.Millisecond, node, plan.FloodTopic, a.partition, repeatWait/env.Millisecond)
	}
}

func (b *batches) termOf(partition api.Partition) (term api.Term) {
	if p := b.run.Partition(plan.Target{Topic: plan.FloodTopic, Partition: int32(partition)}); p != nil {
		_, term, _ = b.run.Oracle.Leader(p.Group)
	}
	return term
}
