package oracle

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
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

// logOf returns a partition's log that has one batch, which was written in a term.
func logOf(records int, start api.Offset, term api.Term) *group {
	g := newGroup(firstPartition)
	state := partition.New(api.HighestLevel, 0)
	g.machine.reference = partitionReference{state}
	data, _ := batch.Encode(make([]batch.Record, records), batch.NoProducer, batch.Plain{})
	state.Apply(partition.EncodeProduce(command.Tag{}, 0, 0, data))
	state.Apply(partition.EncodeTrim(command.Tag{}, 0, start))
	g.entries = []entry{{frame: segment.Frame{Term: term}}}
	g.records = []located{{batch: data, count: int32(records), index: g.last()}}
	return g
}

// replaceLog begins a recovery that replaces a log by a survivor's. end ends that recovery.
func replaceLog(t *testing.T, replaced, survivor *group) (o *Oracle, end func()) {
	cluster := smallCluster(t)
	cluster.groups[firstPartition] = replaced
	plan := &api.RecoveryPlan{Node: 1, Term: uint64(meta.TermJump), Revision: cluster.Meta().PartitionOf(firstPartition).Revision()}
	cluster.applyToMeta(t, &api.RecoverPartitionRequest{Topic: &api.TopicRef{Name: "t"}, Plan: plan})
	cluster.noteRecoveries()
	cluster.branches[firstPartition][1].log = survivor
	cluster.groups[firstPartition] = survivor
	return cluster, func() {
		cluster.applyToMeta(t, &api.EndRecoveryRequest{Group: uint64(firstPartition), Term: plan.Term})
		cluster.checkEndedRecoveries()
	}
}

// Replicas that are only cut off serve the replaced log. Judges accept an answer from that log only
// if the answer fits its start and its end.
func TestReplacedLogExplainsOnlyItsOwnBounds(t *testing.T) {
	o, endRecovery := replaceLog(t, logOf(5, 3, 2), logOf(8, 1, 2))
	if start := o.HighestStart(firstPartition); start != 3 {
		t.Errorf("readers may skip to offset %d, want 3", start)
	}
	if start, end := o.LeastBounds(firstPartition); start != 1 || end != 5 {
		t.Errorf("during the recovery, a replica may serve the offsets %d to %d, want 1 to 5", start, end)
	}
	if o.IsBeyondAReplacedLog(firstPartition, 5, 0) || !o.IsBeyondAReplacedLog(firstPartition, 6, 0) {
		t.Error("the replaced log does not end at offset 5")
	}
	endRecovery()
	if _, end := o.LeastBounds(firstPartition); end != 8 || o.IsBeyondAReplacedLog(firstPartition, 6, o.world.Now()+1) {
		t.Error("the replaced log may be served after the recovery")
	}
}

// The replaced log has the offsets 0 to 4 from term 3, and the survivor has 0 to 7 from term 2.
func TestReplacedLogExplainsOnlyItsOwnEpochs(t *testing.T) {
	o, endRecovery := replaceLog(t, logOf(5, 0, 3), logOf(8, 0, 2))
	expect := func(when string, offset api.Offset, want ...api.Term) {
		t.Helper()
		got := slices.DeleteFunc([]api.Term{1, 2, 3, 4}, func(term api.Term) bool { return !o.MayBeWrittenIn(firstPartition, offset, term) })
		if !slices.Equal(got, want) {
			t.Errorf("%s the recovery, offset %d may have the epochs %v, want %v", when, offset, got, want)
		}
	}
	expect("during", 4, 2, 3)
	expect("during", 5, 2)
	endRecovery()
	expect("after", 4, 2)
}

// The survivor ends at offset 5. Later it leaps from there to 10, and has records up to 12.
func TestRecoveryExplainsOnlyLostOffsets(t *testing.T) {
	expect := func(when string, o *Oracle, want ...api.Offset) {
		t.Helper()
		got := slices.DeleteFunc([]api.Offset{4, 5, 6, 10, 11, 12}, func(offset api.Offset) bool {
			return !o.IsBeyondARecoveredLog(firstPartition, offset, o.world.Now()+1)
		})
		if !slices.Equal(got, want) {
			t.Errorf("%s, these offsets may be out of range: %v, want %v", when, got, want)
		}
	}
	o := smallCluster(t)
	o.groups[firstPartition] = logOf(5, 0, 2)
	expect("without a recovery", o)

	o, endRecovery := replaceLog(t, logOf(8, 0, 2), logOf(5, 0, 2))
	endRecovery()
	expect("before the leap", o, 6, 10, 11, 12)

	o.groups[firstPartition] = logOf(12, 0, 2)
	o.groups[firstPartition].leaps = partition.Gaps{{From: 5, To: 10}}
	expect("after the leap", o, 6, 10)
}
