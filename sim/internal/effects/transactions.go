package effects

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// ending is a producer's request to commit or abort.
type ending struct {
	sender transaction.Producer
	commit bool
}

// checkTransaction judges a command for a transactional id, by the rules of docs/design/transactions.md.
func (s *shardStep) checkTransaction(c *transaction.Command, out *consumergroup.Outcome) {
	was, _ := s.before.Transactions().Get(c.Name)
	is, known := s.after.Transactions().Get(c.Name)
	if was.Phase.Prepared() && (!is.Phase.Prepared() || is.Number != was.Number) {
		s.witness.Completed(was)
		was = was.Completed()
	}
	why, ends, end := "", c.Action == transaction.End && !c.Version1, ending{c.Sender, c.Commit}
	// A late repeat is told the outcome of its own transaction, whatever has become of the next one.
	repeats := ends && c.Sender.ID > 0 && s.lastEnds[c.Name] == end
	if ends && out.Code == api.Code_OK {
		s.lastEnds[c.Name] = end
	}
	switch {
	case !known && !was.Phase.Active():
	case out.Code != api.Code_OK || c.Action == transaction.Advance || was.Phase.Prepared() || repeats:
		s.expect(fmt.Sprintf("transactional id %q", c.Name), statediff.Compare(is, was))
	case cmp.Or(cmp.Compare(is.Holder.ID, was.Holder.ID), cmp.Compare(is.Holder.Epoch, was.Holder.Epoch)) < 0:
		why = "an epoch must not be given out twice"
	case c.Action == transaction.Add:
		why = whyNotAdded(c, was, is)
	default:
		why = whyNotEnded(c, was, is)
	}
	if known && out.Code == api.Code_OK {
		s.rehearseIdleID(c, is)
	}
	if why != "" {
		s.fail("a command of producer %+v changes %+v to %+v, but %s", c.Sender, was, is, why)
	}
	if c.Action == transaction.Interrupt && was.Phase == transaction.Ongoing && is.Phase != was.Phase && c.Clock-was.Opened < was.Timeout {
		s.witness.Interrupted(was)
	}
}

// checkAborts judges a command of a recovery. It must abort the undecided transactions that are affected,
// and leave all others as they are.
func (s *shardStep) checkAborts(affected func(transaction.Status) bool) {
	for _, was := range s.before.Transactions().Active() {
		want := was.Phase
		if want == transaction.Ongoing && affected(was) {
			want = transaction.PrepareAbort
		}
		if is, _ := s.after.Transactions().Get(was.Name); is.Phase != want {
			s.fail("a recovery changes %+v to %+v, but the phase must be %v", was, is, want)
		}
	}
}

func whyNotAdded(c *transaction.Command, was, is transaction.Status) string {
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(was.Participants, c.Participants))))
	switch open := was.Phase == transaction.Ongoing; {
	case c.Sender != was.Holder || is.Holder != was.Holder:
		return "only the holder may add participants"
	case !slices.Equal(is.Participants, all):
		return fmt.Sprint("the participants must be ", all)
	case open && (is.Number != was.Number || is.Opened != was.Opened):
		return "an open transaction must keep its number and its start"
	case !open && len(all) > 0 && (is.Number <= was.Number || is.Opened < c.Clock):
		return "a new transaction needs a new number and a new start"
	}
	return ""
}

// whyNotEnded judges an init, an end or an interrupt.
func whyNotEnded(c *transaction.Command, was, is transaction.Status) string {
	commits := is.Phase == transaction.PrepareCommit || is.Phase == transaction.CompleteCommit
	ends := c.Action == transaction.End
	switch {
	case ends && is.Phase != transaction.Ongoing && commits != c.Commit:
		return "its sender is told the opposite outcome"
	case c.Action == transaction.Init && is.Holder != was.Holder && is.Timeout != c.Timeout:
		return fmt.Sprint("the timeout must be ", c.Timeout)
	case was.Phase != transaction.Ongoing:
	case is.Number != was.Number || !slices.Equal(is.Participants, was.Participants):
		return "each participant of the open transaction needs its marker"
	case is.Phase == transaction.Ongoing:
		if is.Holder != was.Holder || c.Sender == was.Holder || c.Action == transaction.Interrupt {
			return "the open transaction must end"
		}
	case commits && !ends, c.Sender != was.Holder && (ends || c.Sender.ID > 0), c.Action == transaction.Interrupt && c.Number != was.Number:
		return "nobody with a right to it has asked for this end"
	case is.Marker.ID != was.Holder.ID, !(ends && c.Version1) && (is.Holder == was.Holder || is.Marker.Epoch <= was.Holder.Epoch):
		return "the end must fence the transaction's epoch"
	}
	return ""
}
