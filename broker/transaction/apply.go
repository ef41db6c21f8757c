package transaction

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Two refusals are meant for the leader, which removes their cause and proposes the command again.
const (
	// Busy: the markers of the id's transaction are not all applied.
	Busy = api.Code_COORDINATOR_UNAVAILABLE
	// NeedsProducer: the id is new or its epochs have run out, so the command needs a Spare.
	NeedsProducer = api.Code_UNKNOWN_PRODUCER
)

// Apply carries out a command that was proposed at the given time of the wall clock. If the command
// decides a transaction, Apply also returns its status, and the response must wait for the markers.
func (s *State) Apply(c *Command, now api.Milliseconds) (response *api.Response, decided *Status) {
	if e := c.Check(); e != nil {
		return &api.Response{Error: e}, nil
	}
	s.clock = max(s.clock, c.Clock)
	defer s.expire()
	t := s.ids[c.Name]
	if t != nil && t.Phase.Prepared() {
		if c.Delivered != t.Number {
			return refuse(Busy, "the transaction of %q is ending; retry after a pause", c.Name), nil
		}
		s.complete(t)
	}
	switch {
	case c.Action == Advance:
		return &api.Response{}, nil
	case t == nil:
		return s.create(c), nil
	case c.Action == Init:
		response = t.init(c)
	case c.Action == Add:
		response = s.add(t, c, now)
	case c.Action == End:
		response = s.end(t, c)
	default:
		response = t.interrupt(c.Number)
	}
	s.touch(t)
	if t.Phase.Prepared() {
		decided = new(t.Status)
	}
	return response, decided
}

func (s *State) complete(t *transactor) {
	s.enlisted -= len(t.Participants)
	t.Status = t.Completed()
	delete(s.active, t.Name)
}

// create applies a command for an unknown id.
func (s *State) create(c *Command) *api.Response {
	switch {
	case c.Action != Init:
		return &api.Response{Error: Unknown(c.Name)}
	case c.Spare <= 0:
		return needsProducer(c)
	}
	t := &transactor{Name: c.Name, Holder: Producer{ID: c.Spare}, Timeout: c.Timeout, token: c.Token, used: s.clock}
	if c.Sender.ID > 0 {
		t.previous, t.cause = c.Sender, renewed
	}
	s.insert(t)
	return t.initResponse()
}

func (t *transactor) init(c *Command) *api.Response {
	why := renewed
	switch {
	case c.Sender.ID <= 0 && c.Token != 0 && c.Token == t.token, t.follows(c.Sender, renewed, committed, aborted):
		return t.initResponse() // a repeat, or the sender has missed the answer to its end
	case c.Sender.ID <= 0:
		why = takenOver
	case !t.heldBy(c.Sender) && !t.follows(c.Sender, interrupted):
		return &api.Response{Error: t.fenced(c.Sender)}
	}
	if !t.endEpoch(c, why) {
		return needsProducer(c)
	}
	if t.Timeout = c.Timeout; why == takenOver {
		t.token = c.Token
	}
	return t.initResponse()
}

// endEpoch decides the open transaction, if there is one, and gives the sender the next epoch. It
// returns false, and changes nothing, if that takes a new producer id and the command has none.
func (t *transactor) endEpoch(c *Command, why cause) bool {
	next := Producer{ID: c.Spare}
	if t.Holder.Epoch < c.Epochs-1 {
		next = t.Holder.next()
	} else if c.Spare <= t.Holder.ID {
		return false
	}
	switch {
	case t.Phase == Ongoing:
		t.decide(why == committed, t.Holder.next())
	case why == aborted:
		t.Phase, t.Number = CompleteAbort, 0
	default:
		t.Phase, t.Number = Empty, 0
	}
	t.Holder, t.previous, t.cause = next, c.Sender, why
	return true
}

// next cannot overflow for an epoch that a client holds, because that is below Command.Epochs.
func (p Producer) next() Producer { return Producer{p.ID, p.Epoch + 1} }

func (t *transactor) decide(commit bool, marker Producer) {
	t.Phase, t.Marker = PrepareAbort, marker
	if commit {
		t.Phase = PrepareCommit
	}
}

func (s *State) add(t *transactor, c *Command, now api.Milliseconds) *api.Response {
	if e := s.CheckHolder(c.Name, c.Sender); e != nil {
		return &api.Response{Error: e}
	}
	added := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(c.Participants))), t.has)
	switch {
	case len(t.Participants)+len(added) > MaxParticipants:
		return refuse(api.Code_TRANSACTIONS_FULL, "a transaction has at most %d partitions and groups; end it, and begin another", MaxParticipants)
	case s.enlisted+len(added) > MaxEnlisted, t.Phase != Ongoing && len(s.active) >= MaxOpen:
		return refuse(api.Code_TRANSACTIONS_FULL, "a coordinator has at most %d open transactions, with %d partitions in all; end some", MaxOpen, MaxEnlisted)
	case t.Phase != Ongoing && len(added) > 0:
		s.lastNumber++
		t.Phase, t.Number, t.Began, t.Opened = Ongoing, s.lastNumber, now, s.clock
		s.active[t.Name] = t
	}
	for _, participant := range added {
		at, _ := slices.BinarySearch(t.Participants, participant)
		t.Participants = slices.Insert(t.Participants, at, participant)
	}
	s.enlisted += len(added)
	return api.NewResponse(&api.EnlistResponse{Number: uint64(t.Number)})
}

func (s *State) end(t *transactor, c *Command) *api.Response {
	e, why := s.CheckHolder(c.Name, c.Sender), aborted
	if c.Commit {
		why = committed
	}
	switch {
	case c.Version1 && e == nil:
		return t.endVersion1(c.Commit)
	case c.Version1:
		return &api.Response{Error: e}
	case t.follows(c.Sender, why):
		return t.endResponse() // a repeat
	case t.follows(c.Sender, committed, aborted), e == nil && c.Commit && t.Phase != Ongoing:
		return t.notOpen()
	case e != nil && (c.Commit || !t.follows(c.Sender, interrupted)):
		return &api.Response{Error: e}
	case !t.endEpoch(c, why):
		return needsProducer(c)
	}
	return t.endResponse()
}

// endVersion1 keeps the epoch. So it can tell a repeat only by the last decision.
func (t *transactor) endVersion1(commit bool) *api.Response {
	if t.Phase == Ongoing {
		t.decide(commit, t.Holder)
	} else if t.Phase != completion(commit) {
		return t.notOpen()
	}
	return t.endResponse()
}

// interrupt aborts a transaction without its producer. It raises the epoch, because the producer's
// further writes would otherwise open another transaction, which its commit would then end.
func (t *transactor) interrupt(number api.TransactionNumber) *api.Response {
	if number == 0 || t.Number != number || t.Phase == CompleteCommit {
		return refuse(api.Code_INVALID_TRANSACTION_STATE, "transaction %d of %q is not open; the state of the id is %v", number, t.Name, t.Phase)
	}
	if t.Phase == Ongoing {
		t.Holder, t.previous, t.cause = t.Holder.next(), t.Holder, interrupted
		t.decide(false, t.Holder)
	}
	return api.NewResponse(&api.AbortTransactionResponse{})
}

func (t *transactor) initResponse() *api.Response {
	return api.NewResponse(&api.InitTransactorResponse{ProducerId: int64(t.Holder.ID), Epoch: int32(t.Holder.Epoch)})
}

func (t *transactor) endResponse() *api.Response {
	return api.NewResponse(&api.EndTransactionResponse{ProducerId: int64(t.Holder.ID), Epoch: int32(t.Holder.Epoch)})
}

func (t *transactor) notOpen() *api.Response {
	return refuse(api.Code_INVALID_TRANSACTION_STATE, "%q has no open transaction at this epoch: nothing was written, or it has ended the other way", t.Name)
}

func needsProducer(c *Command) *api.Response {
	return refuse(NeedsProducer, "transactional id %q needs a new producer id", c.Name)
}

func refuse(code api.Code, format string, args ...any) *api.Response {
	return &api.Response{Error: api.Errorf(code, format, args...)}
}
