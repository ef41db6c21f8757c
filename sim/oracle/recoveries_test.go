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

// Replicas that are only cut off serve the replaced log. Judges accept an answer from that log only
// if the answer fits its start and its end.
func TestReplacedLogExplainsOnlyItsOwnBounds(t *testing.T) {
	o := smallCluster(t)
	fill := func(g *group, records int, start api.Offset) {
		state := partition.New(api.HighestLevel, 0)
		g.machine.reference = partitionReference{state}
		data, _ := batch.Encode(make([]batch.Record, records), batch.NoProducer, batch.Plain{})
		state.Apply(partition.EncodeProduce(command.Tag{}, 0, 0, data))
		state.Apply(partition.EncodeTrim(command.Tag{}, 0, start))
	}
	fill(o.group(firstPartition), 5, 3)
	plan := &api.RecoveryPlan{Node: 1, Term: uint64(meta.TermJump), Revision: o.Meta().PartitionOf(firstPartition).Revision()}
	o.applyToMeta(t, &api.RecoverPartitionRequest{Topic: &api.TopicRef{Name: "t"}, Plan: plan})
	o.noteRecoveries()
	survivor := newGroup(firstPartition)
	fill(survivor, 8, 1)
	o.branches[firstPartition][1].log, o.groups[firstPartition] = survivor, survivor

	if start := o.HighestStart(firstPartition); start != 3 {
		t.Errorf("readers may skip to offset %d, want 3", start)
	}
	if start, end := o.LeastBounds(firstPartition); start != 1 || end != 5 {
		t.Errorf("during the recovery, a replica may serve the offsets %d to %d, want 1 to 5", start, end)
	}
	if o.IsBeyondAReplacedLog(firstPartition, 5, 0) || !o.IsBeyondAReplacedLog(firstPartition, 6, 0) {
		t.Error("the replaced log does not end at offset 5")
	}
	o.applyToMeta(t, &api.EndRecoveryRequest{Group: uint64(firstPartition), Term: plan.Term})
	o.checkEndedRecoveries()
	if _, end := o.LeastBounds(firstPartition); end != 8 || o.IsBeyondAReplacedLog(firstPartition, 6, o.world.Now()+1) {
		t.Error("the replaced log may be served after the recovery")
	}
}
