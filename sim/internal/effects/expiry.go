package effects

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/logclock"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// How long the manual says that idle producers and transactional ids are kept.
const (
	producerRetention api.Milliseconds = 24 * 60 * 60_000
	idRetention                        = 7 * producerRetention
)

// RehearseIdleProducer lets a day pass in a copy of a partition that has just appended an entry's batch. The
// batch's producer must last exactly that long.
func RehearseIdleProducer(state *partition.State, entry []byte) error {
	data, _ := partition.Batch(entry)
	info, err := batch.Parse(data)
	later := partition.New(0, 0)
	if err != nil || info.Transactional || !state.Knows(info.Producer) || later.Restore(state.Save()) != nil {
		return nil
	}
	head, _ := command.Read(codec.NewReader(entry))
	end := head.Now + producerRetention
	for now := head.Now + logclock.MaxStep - 1; now < end; now += logclock.MaxStep {
		later.Apply(partition.EncodeTrim(command.Tag{}, now, 0))
	}
	kept := later.Knows(info.Producer)
	for range later.KnownProducers() { // a command forgets only a few
		later.Apply(partition.EncodeTrim(command.Tag{}, end, 0))
	}
	if !kept || later.Knows(info.Producer) {
		return fmt.Errorf("producer %d would not be remembered for exactly one idle day; a millisecond earlier it is known: %t", info.Producer, kept)
	}
	return nil
}

// rehearseIdleID does the same with a transactional id that a command has used, once for each action.
func (s *shardStep) rehearseIdleID(c *transaction.Command, is transaction.Status) {
	if c.Action == transaction.Advance || s.rehearsedIDs[c.Action] {
		return
	}
	s.rehearsedIDs[c.Action] = true
	later := consumergroup.New(0, 0)
	if later.Restore(s.after.Save()) != nil {
		return // the oracle reports that
	}
	ids, used := later.Transactions(), later.Transactions().Clock()
	for _, idle := range []api.Milliseconds{idRetention - 1, idRetention} {
		ids.Apply(&transaction.Command{Action: transaction.Advance, Name: c.Name, Epochs: 1, Delivered: is.Number, Clock: used + idle}, 0)
		if _, known := ids.Get(c.Name); known != (idle < idRetention || is.Phase == transaction.Ongoing) {
			s.fail("transactional id %q, in phase %v, would be known after %d idle ms: %t", c.Name, is.Phase, idle, known)
		}
	}
}
