package backups

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

const (
	// pausedTopic has a partition for each of a cut's committers.
	pausedTopic = TopicPrefix + "paused"
	committers  = 3
	// commitTimeout is that of a committer's transactions and requests. It outlasts a pause.
	commitTimeout = 3 * env.Second
)

// committer writes one record in a transaction during each pause, unless its last transaction has not ended.
type committer struct {
	// client is that of the transactor. The administrator may have restarted since.
	client     *core.Client
	transactor *core.Transactor
	partition  api.Partition
	// busy stays set after an error, which leaves the transaction to its timeout.
	busy bool
}

// startCommitters makes several commits of one shard wait for the cut's pauses, each with a partition of its own.
// A pipeline has too few workers for that, and they write to the same partitions.
func (k *cut) startCommitters(c *core.Client) {
	// The judges of a lost majority know only the transactions of the history.
	if slices.ContainsFunc(k.run.Plan.Faults, func(f plan.Fault) bool { return f.Kind == plan.LostMajority }) {
		return
	}
	q := &api.CreateTopicRequest{Name: pausedTopic, Partitions: committers, ReplicationFactor: int32(k.run.Plan.ReplicationFactor())}
	q.Configs = k.run.Plan.KeepAll()
	c.CreateTopic(q, testbed.AdminTimeout, func(r core.Result) {
		if r.Err != nil {
			return // the topic may be that of another cut
		}
		for partition, id := range idsOnFirstShard(k.shards) {
			t, _ := c.Transactor(core.TransactorOptions{ID: id, Timeout: commitTimeout}) // the options are valid
			k.committers = append(k.committers, &committer{client: c, transactor: t, partition: api.Partition(partition)})
		}
	})
}

func idsOnFirstShard(shards int) (ids []string) {
	for n := 0; len(ids) < committers; n++ {
		if id := fmt.Sprint("paused-", n); api.GroupShard(id, shards) == 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

func (w *committer) commit(c *core.Client) {
	if w.busy || c != w.client {
		return
	}
	w.busy = true
	w.transactor.Begin(core.TransactionEvents{}, commitTimeout, func(tx *core.Transaction, _ core.Result) {
		if tx != nil {
			tx.Produce(pausedTopic, w.partition, []batch.Record{{Key: []byte{}, Value: valueAt(0)}}, commitTimeout, func(core.Result) {})
			tx.Commit(commitTimeout, func(r core.Result) { w.busy = r.Err != nil })
		}
	})
}
