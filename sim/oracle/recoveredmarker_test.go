package oracle

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// The groups of a RecoveredMarker.
const Participant, OtherPartition, Coordinator, OtherShard api.GroupID = 1, 2, 3, 4

// RecoveredMarker is a marker that Participant applies after the recovery of some group.
type RecoveredMarker struct {
	Recovered api.GroupID
	Commit    bool
	// Decided: a commit was logged. Overruled: a later branch has aborted. Open: the coordinator still waits.
	Decided, Overruled, Open bool
	// Later: the transaction began after the recovery.
	Later bool
}

// Judge returns an oracle that has judged the marker.
func (c RecoveredMarker) Judge() *Oracle {
	o, shard, producer := New(stoppedWorld{}), consumergroup.New(api.HighestLevel, 0), transaction.Producer{ID: 7}
	o.group(Coordinator).machine.reference = shardReference{shard}
	o.group(OtherShard).machine.reference = shardReference{consumergroup.New(api.HighestLevel, 0)}
	decider := o.group(Coordinator)
	if c.Recovered == Coordinator && !c.Later {
		decider = newGroup(Coordinator)
	}
	o.group(Participant).machine.reference = withOpenTransaction(producer)
	o.branches[c.Recovered], o.group(c.Recovered).takenOverIn = []*branch{{log: o.group(c.Recovered)}}, meta.TermJump
	openIn := map[bool]api.Term{false: meta.TermJump, true: meta.TermJump + 1}
	o.noteSpanning(o.group(Participant), openIn[c.Later], effect{})
	if c.Open {
		shard.Transactions().Apply(&transaction.Command{Action: transaction.Init, Name: "a", Timeout: 1000, Epochs: 10, Spare: producer.ID}, 0)
		shard.Transactions().Apply(&transaction.Command{Action: transaction.Add, Name: "a", Epochs: 10, Sender: producer, Participants: []api.GroupID{Participant}}, 0)
	}
	if c.Decided {
		o.noteDecision(decider, transaction.Status{Marker: producer, Number: 1, Phase: transaction.PrepareCommit})
	}
	if c.Overruled {
		o.noteDecision(newGroup(Coordinator), transaction.Status{Marker: producer, Number: 1, Phase: transaction.PrepareAbort})
	}
	o.first = o.checkMarker(participation{transactionID{producer.ID, 1}, Participant}, 2, c.Commit)
	return o
}

// withOpenTransaction returns a partition in which a producer's first transaction is open.
func withOpenTransaction(p transaction.Producer) partitionReference {
	state := partition.New(api.HighestLevel, 0)
	records, err := batch.Encode([]batch.Record{{}}, batch.Producer{ID: p.ID, Transactional: true}, batch.Plain{})
	if err != nil || state.Apply(partition.EncodeTransactional(command.Tag{}, 0, 0, partition.Write{Number: 1, Batch: records})).Count == 0 {
		panic("the batch is refused")
	}
	return partitionReference{state}
}
