package transaction

import (
	"container/list"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Limits of one shard.
const (
	// MaxName limits the bytes of a transactional id.
	MaxName = 249
	// MaxIDs limits the transactional ids. One more replaces the longest idle one.
	MaxIDs = 50_000
	// MaxOpen limits the transactions that are not complete. It is below MaxIDs, so some id is idle.
	MaxOpen = 10_000
	// MaxParticipants limits the participants of one transaction, and MaxEnlisted those of all.
	MaxParticipants, MaxEnlisted = 10_000, 1_000_000
	// MaxTimeout is the longest timeout that the cluster's settings can allow. oldMaxTimeout is the limit below api.SettingsLevel.
	MaxTimeout, oldMaxTimeout api.Milliseconds = 1<<31 - 1, 15 * 60_000
	// Retention is how long an idle id is kept.
	Retention api.Milliseconds = 7 * 24 * 60 * 60_000
)

// Phase says how far the latest transaction of an id is.
type Phase byte

// The phases, by Kafka's names. The numbers are stored, so they never change.
const (
	Empty Phase = iota
	Ongoing
	PrepareCommit
	PrepareAbort
	CompleteCommit
	CompleteAbort
)

// String returns Kafka's name of the phase.
func (p Phase) String() string {
	return [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"}[p]
}

// Prepared reports whether the decision is logged, and markers may still be missing.
func (p Phase) Prepared() bool { return p == PrepareCommit || p == PrepareAbort }

// Active reports whether a transaction has begun and is not complete.
func (p Phase) Active() bool { return p == Ongoing || p.Prepared() }

// Producer is a producer id at one epoch.
type Producer struct {
	ID    api.ProducerID
	Epoch api.Epoch
}

// Status describes a transactional id and its latest transaction.
type Status struct {
	Name   string
	Holder Producer
	// Marker is what the markers of a decided transaction carry. It differs from Holder if the epochs
	// ran out with the decision.
	Marker Producer
	// Number is 0 if the latest end or init found no transaction.
	Number  api.TransactionNumber
	Phase   Phase
	Timeout api.Milliseconds
	// Began is the transaction's start by the wall clock, and Opened by State.Clock.
	Began, Opened api.Milliseconds
	// Participants are ascending, and empty unless the phase is active. Callers must not change them.
	Participants []api.GroupID
}

// Completed returns what the status of a prepared transaction is once all its markers are applied.
func (t Status) Completed() Status {
	t.Phase, t.Participants = completion(t.Phase == PrepareCommit), nil
	return t
}

func completion(commit bool) Phase {
	if commit {
		return CompleteCommit
	}
	return CompleteAbort
}

// cause says why an epoch ended. The numbers are stored, so they never change.
type cause byte

const (
	// takenOver: another producer has taken the id.
	takenOver cause = iota
	// renewed: the holder has asked for its next epoch.
	renewed
	// committed and aborted: the holder has ended a transaction in version 2.
	committed
	aborted
	// interrupted: a timeout or an operator has aborted the transaction. Nobody is given the new epoch.
	interrupted
)

// transactor is the state of one transactional id.
type transactor struct {
	Status
	// previous is the holder's epoch before this one, and cause why it ended. They answer repeats.
	previous Producer
	cause    cause
	// token is that of the init by which the holder took the id.
	token uint64
	used  api.Milliseconds
	place *list.Element // in State.byUse
}

// State has the transactional ids of one shard.
type State struct {
	clock      api.Milliseconds
	lastNumber api.TransactionNumber
	// ids has all ids, and active those with an active phase.
	ids, active map[string]*transactor
	// byUse has all ids, the longest idle first.
	byUse *list.List
	// enlisted counts the participants of all transactions.
	enlisted int
}

// New returns a state without ids.
func New() *State {
	return &State{ids: map[string]*transactor{}, active: map[string]*transactor{}, byUse: list.New()}
}

// Clock is the highest Command.Clock so far. Timeouts and Retention are measured by it.
func (s *State) Clock() api.Milliseconds { return s.clock }

// Get returns the status of an id, and false if the id is unknown.
func (s *State) Get(name string) (Status, bool) {
	if t := s.ids[name]; t != nil {
		return t.Status, true
	}
	return Status{}, false
}

// All lists the ids by name.
func (s *State) All() []Status { return statuses(s.ids) }

// Active lists the ids with a transaction that is not complete, by name.
func (s *State) Active() []Status { return statuses(s.active) }

func statuses(ids map[string]*transactor) (all []Status) {
	for _, name := range slices.Sorted(maps.Keys(ids)) {
		all = append(all, ids[name].Status)
	}
	return all
}

// CheckHolder returns an error unless the sender holds the id at its present epoch.
func (s *State) CheckHolder(name string, sender Producer) *api.Error {
	switch t := s.ids[name]; {
	case t == nil:
		return Unknown(name)
	case sender.ID <= 0 || sender.ID > t.Holder.ID:
		return api.Errorf(api.Code_UNKNOWN_TRANSACTIONAL_ID, "transactional id %q does not belong to producer %d; take the id again", name, sender.ID)
	case t.follows(sender, interrupted):
		return api.Errorf(api.Code_TRANSACTION_ABORTED,
			"the transaction of %q was aborted by its timeout of %d ms or by an operator; get the next epoch, and begin another", name, t.Timeout)
	case !t.heldBy(sender):
		return t.fenced(sender)
	}
	return nil
}

// Verify answers a participant that asks whether the sender has added it to an open transaction.
func (s *State) Verify(name string, sender Producer, participant api.GroupID) *api.Response {
	if e := s.CheckHolder(name, sender); e != nil {
		return &api.Response{Error: e}
	}
	t := s.ids[name]
	if t.Phase != Ongoing || !t.has(participant) {
		return refuse(api.Code_INVALID_TRANSACTION_STATE, "%q has no open transaction with this partition or group; add it first", name)
	}
	return api.NewResponse(&api.EnlistResponse{Number: uint64(t.Number)})
}

// Unknown is the error for an id that the shard does not have.
func Unknown(name string) *api.Error {
	return api.Errorf(api.Code_UNKNOWN_TRANSACTIONAL_ID, "there is no transactional id %q: nobody has taken it, or it was idle for too long", name)
}

func (t *transactor) heldBy(sender Producer) bool {
	return sender == t.Holder && t.cause != interrupted
}

// follows reports whether the sender has the previous epoch, and that ended by one of the causes.
func (t *transactor) follows(sender Producer, causes ...cause) bool {
	return sender == t.previous && slices.Contains(causes, t.cause)
}

func (t *transactor) has(participant api.GroupID) bool {
	_, found := slices.BinarySearch(t.Participants, participant)
	return found
}

func (t *transactor) fenced(sender Producer) *api.Error {
	return api.Errorf(api.Code_PRODUCER_FENCED, "transactional id %q belongs to producer %d at epoch %d, and this is producer %d at epoch %d; stop this one",
		t.Name, t.Holder.ID, t.Holder.Epoch, sender.ID, sender.Epoch)
}

func (s *State) insert(t *transactor) {
	s.ids[t.Name], t.place = t, s.byUse.PushBack(t)
}

func (s *State) touch(t *transactor) {
	t.used = s.clock
	s.byUse.MoveToBack(t.place)
}

// expire forgets the ids that were idle for Retention, and those beyond MaxIDs. An id with a
// transaction is not idle.
func (s *State) expire() {
	for s.byUse.Len() > 0 {
		switch t := s.byUse.Front().Value.(*transactor); {
		case len(s.ids) <= MaxIDs && s.clock-t.used < Retention:
			return
		case t.Phase.Active():
			s.touch(t)
		default:
			s.byUse.Remove(t.place)
			delete(s.ids, t.Name)
		}
	}
}
