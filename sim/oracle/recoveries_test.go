package oracle

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
)

func TestRecoveryAwaitsShardsAndTransactions(t *testing.T) {
	both := []api.GroupID{firstShard, secondShard}
	for _, c := range []struct {
		what        string
		settled     []api.GroupID
		open, early bool
	}{
		{"all is done", both, false, false},
		{"a shard is missing", both[:1], false, true},
		{"a transaction is open", both, true, true},
	} {
		o := smallCluster(t)
		plan := &api.RecoveryPlan{Node: 1, Term: uint64(meta.TermJump), Revision: o.Meta().PartitionOf(firstPartition).Revision()}
		o.applyToMeta(t, &api.RecoverPartitionRequest{Topic: &api.TopicRef{Name: "t"}, Plan: plan})
		o.noteRecoveries()
		for _, shard := range c.settled {
			witness{o.logs, o.group(shard)}.Truncated(firstPartition)
		}
		state := partition.New(api.HighestLevel, 0)
		o.group(firstPartition).machine.reference = partitionReference{state}
		if c.open {
			data, _ := batch.Encode([]batch.Record{{}}, batch.Producer{ID: 7, Transactional: true}, batch.Plain{})
			state.Apply(partition.EncodeTransactional(command.Tag{}, 0, 0, partition.Write{Number: 1, Batch: data}))
		}

		o.applyToMeta(t, &api.EndRecoveryRequest{Group: uint64(firstPartition), Term: plan.Term})
		o.checkEndedRecoveries()
		o.Returned()
		if v := o.Violation(); c.early != (v != nil) || c.early && v.Name != EndedEarly {
			t.Errorf("%s: the violation is %+v", c.what, v)
		}
	}
}
