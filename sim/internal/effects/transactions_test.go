package effects

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// A commit of version 1 keeps its epoch, so the abort of the epoch before can still be repeated.
func TestRepeatedEndKeepsItsOwnOutcome(t *testing.T) {
	send := func(epoch api.Epoch, c transaction.Command) []byte {
		c.Name, c.Epochs, c.Sender = "x", 4, transaction.Producer{ID: 9, Epoch: epoch}
		return consumergroup.EncodeTransaction(tag, 0, &c)
	}
	abort := send(0, transaction.Command{Action: transaction.End, Delivered: 1})
	newJudgedShard().accept(t,
		send(0, transaction.Command{Action: transaction.Init, Spare: 9, Timeout: 5}),
		abort,
		send(1, transaction.Command{Action: transaction.Add, Participants: []api.GroupID{1}}),
		send(1, transaction.Command{Action: transaction.End, Version1: true, Commit: true}),
		abort,
	)
}
