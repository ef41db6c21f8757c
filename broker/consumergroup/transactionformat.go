package consumergroup

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/logclock"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// The commands and the saved fields of this file need api.TransactionLevel.

// EncodeTransaction makes the command that changes a transactional id.
func EncodeTransaction(tag command.Tag, now api.Milliseconds, c *transaction.Command) []byte {
	return c.Append(head(kindTransaction, tag, now, ""))
}

// EncodeStage makes the command that stages offsets.
func EncodeStage(tag command.Tag, now api.Milliseconds, group string, c *Stage) []byte {
	b := codec.AppendUvarint(c.Producer.Append(head(kindStage, tag, now, group)), uint64(c.Number))
	b = appendLeaderEpochs(appendOffsets(b, c.Offsets), c.Offsets)
	if b = codec.AppendBool(b, c.Kafka != nil); c.Kafka != nil {
		return appendSender(b, c.Kafka)
	}
	b = codec.AppendUvarint(codec.AppendUvarint(b, uint64(c.Member)), uint64(c.Epoch))
	return codec.AppendUvarint(b, c.Sequence)
}

func readStage(r *codec.Reader) *Stage {
	c := &Stage{Producer: transaction.ReadProducer(r), Number: api.TransactionNumber(r.Uvarint())}
	c.Offsets = readLeaderEpochs(r, readOffsets(r))
	if r.Bool() {
		c.Kafka = readSender(r)
	} else {
		c.Member, c.Epoch, c.Sequence = MemberID(r.Uvarint()), Epoch(r.Uvarint()), r.Uvarint()
	}
	return c
}

// EncodeMarker makes the command that commits or drops the staged offsets of a transaction.
func EncodeMarker(tag command.Tag, now api.Milliseconds, q *api.WriteMarkerRequest) []byte {
	b := codec.AppendUvarint(head(kindMarker, tag, now, ""), uint64(q.GetProducerId()))
	return codec.AppendBool(codec.AppendUvarint(b, q.GetNumber()), q.GetCommit())
}

// decodeTransactional reads the fields of a command of this file, and returns the function that
// applies it.
func decodeTransactional(r *codec.Reader, h command.Head, group string) func(*State, *Outcome) {
	switch h.Kind {
	case kindStage:
		c := readStage(r)
		return func(s *State, out *Outcome) { s.stage(group, c, out) }
	case kindMarker:
		m := &api.WriteMarkerRequest{ProducerId: int64(r.Uvarint()), Number: r.Uvarint(), Commit: r.Bool()}
		return func(s *State, out *Outcome) { s.applyMarker(m, out) }
	}
	c := transaction.ReadCommand(r)
	return func(s *State, out *Outcome) {
		if e := transaction.CheckTimeoutAt(s.level, c.Timeout); e != nil && c.Action == transaction.Init {
			out.Response = &api.Response{Error: e}
		} else {
			out.Response, out.Decided = s.transactions.Apply(c, h.Now)
		}
		out.refused(out.Response.GetError())
	}
}

func (s *State) appendTransactions(b []byte) []byte {
	b = codec.AppendUvarint(s.transactions.Append(b), uint64(s.fences.Len()))
	for e := range s.fences.All() {
		b = codec.AppendUvarint(codec.AppendUvarint(b, uint64(e.Key)), uint64(e.Used))
		b = codec.AppendUvarint(b, uint64(e.Value))
	}
	return appendList(b, slices.Sorted(maps.Keys(s.staging)), s.appendStaging)
}

func (s *State) appendStaging(b []byte, id api.ProducerID) []byte {
	open := s.staging[id]
	b = codec.AppendUvarint(transaction.Producer{ID: id, Epoch: open.epoch}.Append(b), uint64(open.number))
	return appendList(b, slices.Sorted(maps.Keys(open.groups)), func(b []byte, name string) []byte {
		offsets := sortedOffsets(open.groups[name].staged[id])
		return appendLeaderEpochs(appendOffsets(codec.AppendBytes(b, name), offsets), offsets)
	})
}

// readTransactions reads what appendTransactions wrote, and reports whether it is valid.
func (s *State) readTransactions(r *codec.Reader) (ok bool) {
	if s.transactions, ok = transaction.Read(r); !ok {
		return false
	}
	for range r.Count(3) {
		ok = ok && s.fences.Restore(logclock.Entry[api.ProducerID, api.TransactionNumber]{
			Key: api.ProducerID(r.Uvarint()), Used: api.Milliseconds(r.Uvarint()), Value: api.TransactionNumber(r.Uvarint()),
		}, s.transactions.Clock())
	}
	for range r.Count(4) {
		ok = ok && s.readStaging(r)
	}
	return ok
}

func (s *State) readStaging(r *codec.Reader) bool {
	c := &Stage{Producer: transaction.ReadProducer(r), Number: api.TransactionNumber(r.Uvarint())}
	for range r.Count(2) {
		name := r.String()
		c.Offsets = readLeaderEpochs(r, readOffsets(r))
		g := s.groups[name]
		if g == nil || len(g.offsets)+g.stagedOffsets+len(c.Offsets) > MaxOffsets ||
			slices.ContainsFunc(c.Offsets, func(o Offset) bool { return len(o.Metadata) > MaxMetadata }) {
			return false
		}
		s.addStaged(name, c)
	}
	return true
}
