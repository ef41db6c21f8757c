package transaction

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// Action is what a command does. The numbers are stored, so they never change.
type Action byte

const (
	// Init gives the id to a new holder, or its holder the next epoch. It aborts what is open.
	Init Action = iota + 1
	// Add adds participants, and opens a transaction if none is open.
	Add
	// End is the holder's commit or abort.
	End
	// Interrupt is an abort by a timeout or an operator.
	Interrupt
	// Advance only logs Command.Clock and Command.Delivered.
	Advance
)

// Command is a change of one transactional id.
type Command struct {
	Action Action
	Name   string
	// Clock is the shard's clock as the leader reads it.
	Clock api.Milliseconds
	// Delivered is the id's transaction whose markers are all applied, or 0. Any command completes it,
	// so a busy producer needs no entry for that.
	Delivered api.TransactionNumber
	// Sender has no id in an Init that takes the id over.
	Sender Producer
	// Version1 is api.Transactor.Version1. Commit is the decision of an End.
	Version1, Commit bool
	// Timeout and Token belong to Init.
	Timeout api.Milliseconds
	Token   uint64
	// Number is the transaction to interrupt.
	Number api.TransactionNumber
	// Epochs is how many epochs of one producer id are given out. Spare is the unused producer id that
	// follows them, or 0.
	Epochs api.Epoch
	Spare  api.ProducerID
	// Participants are the raft groups to add.
	Participants []api.GroupID
}

// CheckName returns an error for an invalid transactional id.
func CheckName(name string) *api.Error {
	if name == "" || len(name) > MaxName {
		return api.Errorf(api.Code_INVALID_REQUEST, "a transactional id has 1 to %d bytes, not %d", MaxName, len(name))
	}
	return nil
}

// Check returns an error for a command that no state accepts.
func (c *Command) Check() *api.Error {
	switch {
	case c.Action < Init || c.Action > Advance || c.Epochs < 1:
		return api.Errorf(api.Code_INVALID_REQUEST, "the entry is no command of this version")
	case c.Action == Init && !validTimeout(c.Timeout):
		return api.Errorf(api.Code_INVALID_TRANSACTION_TIMEOUT, "the timeout of a transaction is from 1 to %d ms, not %d", MaxTimeout, c.Timeout)
	}
	return CheckName(c.Name)
}

// CheckTimeoutAt refuses a timeout that needs a higher cluster level.
func CheckTimeoutAt(level api.Level, timeout api.Milliseconds) *api.Error {
	if timeout > oldMaxTimeout && level < api.SettingsLevel {
		return api.Errorf(api.Code_INVALID_TRANSACTION_TIMEOUT,
			"the timeout of a transaction is from 1 to %d ms, not %d; more needs cluster level %d, so upgrade all nodes", oldMaxTimeout, timeout, api.SettingsLevel)
	}
	return nil
}

func validTimeout(t api.Milliseconds) bool { return t >= 1 && t <= MaxTimeout }

// Append appends the encoded command to b.
func (c *Command) Append(b []byte) []byte {
	b = codec.AppendBytes(append(b, byte(c.Action)), c.Name)
	b = c.Sender.Append(appendNumbers(b, uint64(c.Clock), uint64(c.Delivered)))
	b = codec.AppendBool(codec.AppendBool(b, c.Version1), c.Commit)
	b = appendNumbers(b, uint64(c.Timeout), c.Token, uint64(c.Number), uint64(c.Epochs), uint64(c.Spare))
	return appendParticipants(b, c.Participants)
}

// ReadCommand reads what Command.Append wrote. The reader keeps any error.
func ReadCommand(r *codec.Reader) *Command {
	return &Command{
		Action: Action(r.Byte()), Name: r.String(), Clock: readTime(r), Delivered: api.TransactionNumber(r.Uvarint()),
		Sender: ReadProducer(r), Version1: r.Bool(), Commit: r.Bool(),
		Timeout: readTime(r), Token: r.Uvarint(), Number: api.TransactionNumber(r.Uvarint()),
		Epochs: api.Epoch(r.Uvarint()), Spare: api.ProducerID(r.Uvarint()), Participants: readParticipants(r),
	}
}

// Append appends the encoded producer to b.
func (p Producer) Append(b []byte) []byte { return appendNumbers(b, uint64(p.ID), uint64(p.Epoch)) }

// ReadProducer reads what Producer.Append wrote.
func ReadProducer(r *codec.Reader) Producer {
	return Producer{api.ProducerID(r.Uvarint()), api.Epoch(r.Uvarint())}
}

func readTime(r *codec.Reader) api.Milliseconds { return api.Milliseconds(r.Uvarint()) }

func appendNumbers[T ~uint64](b []byte, numbers ...T) []byte {
	for _, n := range numbers {
		b = codec.AppendUvarint(b, uint64(n))
	}
	return b
}

func appendParticipants(b []byte, groups []api.GroupID) []byte {
	return appendNumbers(codec.AppendUvarint(b, uint64(len(groups))), groups...)
}

func readParticipants(r *codec.Reader) (groups []api.GroupID) {
	for range r.Count(1) {
		groups = append(groups, api.GroupID(r.Uvarint()))
	}
	return groups
}
