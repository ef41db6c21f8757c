package partition

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/logclock"
)

// MaxOpenTransactions limits the transactions that are open in one partition.
const MaxOpenTransactions = 2048

// fence is what markers have said of a producer, which may have no batch here. It stops a batch that
// the coordinator had allowed before the marker. Nothing would ever end that batch's transaction.
type fence struct {
	// number is the highest that has ended, and epoch is the lowest that may still write.
	number uint64
	epoch  api.Epoch
}

type fences = logclock.Table[api.ProducerID, fence]

func newFences() fences { return logclock.NewTable[api.ProducerID, fence](MaxProducers) }

// Stable is the last stable offset: the first offset of the oldest open transaction, or else End.
// It is never below LogStart.
func (s *State) Stable() api.Offset {
	_, stable := s.ledger.frontier(s.end)
	return max(s.start, stable)
}

// CommittedEnd is the offset after the last plain or committed record below Stable. It is never
// below LogStart.
func (s *State) CommittedEnd() api.Offset {
	end, _ := s.ledger.frontier(s.end)
	return max(s.start, end)
}

// Skip moves an offset past a gap that the state knows; see Gaps. It never crosses Stable.
func (s *State) Skip(offset api.Offset) api.Offset {
	if committedEnd, stable := s.ledger.frontier(s.end); offset >= committedEnd {
		return max(offset, stable)
	}
	return s.ledger.gaps.Skip(offset)
}

// Ledger returns the state's ledger, which the next command changes.
func (s *State) Ledger() *Ledger { return &s.ledger }

// OpenTransaction returns the number of the transaction that a producer has open at exactly this
// epoch, or 0.
func (s *State) OpenTransaction(id api.ProducerID, epoch api.Epoch) uint64 {
	if t := s.ledger.openOf(id); t != nil && t.epoch == epoch {
		return t.number
	}
	return 0
}

func (s *State) fenceOf(id api.ProducerID) fence {
	if f := s.fences.Get(id); f != nil {
		return *f
	}
	return fence{}
}

// fitsTransaction reports whether a producer's batch agrees with its fence and its open
// transaction. If not, out gets the reason. number is 0 for a plain batch.
func (s *State) fitsTransaction(info batch.Info, number uint64, out *Outcome) bool {
	switch f, t := s.fenceOf(info.Producer), s.ledger.openOf(info.Producer); {
	case number != 0 && number <= f.number:
		f.refuseLate(info, out)
	case info.Epoch < f.epoch:
		out.refuse(api.Code_PRODUCER_FENCED, "producer %d is at epoch %d, and this is epoch %d; another took its place", info.Producer, f.epoch, info.Epoch)
	case t != nil && (t.number != number || t.epoch != info.Epoch):
		out.refuse(api.Code_INVALID_TRANSACTION_STATE, "producer %d has an open transaction to which this batch does not belong; end that first", info.Producer)
	case t != nil && s.producers.Get(info.Producer) == nil:
		// The transaction's first batch could otherwise be appended twice.
		out.refuse(api.Code_UNKNOWN_PRODUCER, "the sequence of producer %d was forgotten during its transaction; abort, and begin another", info.Producer)
	case t == nil && number != 0 && len(s.ledger.open) >= MaxOpenTransactions:
		out.refuse(api.Code_TRANSACTIONS_FULL, "the partition has %d open transactions; abort, and retry when some have ended", len(s.ledger.open))
	default:
		return true
	}
	return false
}

// refuseLate refuses a batch that its marker has overtaken. If the epoch has ended too, the retry asks
// the coordinator, because only that can tell a timeout from another holder of the id.
func (f fence) refuseLate(info batch.Info, out *Outcome) {
	if info.Epoch < f.epoch {
		out.refuse(api.Code_COORDINATOR_UNAVAILABLE, "epoch %d of producer %d ended before this batch arrived; retry to learn why", info.Epoch, info.Producer)
		return
	}
	out.refuse(api.Code_INVALID_TRANSACTION_STATE, "the transaction of producer %d ended before this batch arrived; abort, and begin another", info.Producer)
}

// enter notes in the ledger the batch that was just appended. number is 0 for a plain batch.
func (s *State) enter(info batch.Info, number uint64, base api.Offset) {
	l := &s.ledger
	if number == 0 {
		l.committedEnd = s.end
		return
	}
	t := l.openOf(info.Producer)
	if t == nil {
		t = &transaction{producer: info.Producer, epoch: info.Epoch, number: number, first: base, committedEnd: l.committedEnd}
		l.open = append(l.open, t)
	}
	l.extend(t, s.end)
}

// mark applies a marker. It takes an offset only if its own transaction is open here.
func (s *State) mark(c *decoded, info batch.Info, out *Outcome) {
	m, ok := batch.ParseMarker(c.batch)
	if !ok || s.end == math.MaxInt64 {
		out.refuse(api.Code_CORRUPT_BATCH, "the control batch is no marker that this log can take")
		return
	}
	f := s.fences.Use(m.Producer, s.clock.Elapsed())
	*f = fence{number: max(f.number, c.number), epoch: max(f.epoch, m.Epoch)}
	if t := s.ledger.openOf(m.Producer); t != nil && t.number == c.number {
		s.assignOffsets(info, out)
		s.ledger.finish(t, out.Base, m.Commit)
	}
}
