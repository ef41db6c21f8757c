package partition

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/logclock"
)

// Bounds of the table of producers.
const (
	// MaxProducers is how many producers a partition remembers. When there are more, the longest
	// idle one is forgotten. Kafka has no such limit. A full table takes about 5 MB in a saved
	// state.
	MaxProducers = 100_000
	// knownBatches is how many batches of a producer can be recognised as duplicates. As in Kafka,
	// a producer has at most five unanswered batches at a time.
	knownBatches = 5

	bytesPerProducer = 48
	// withAppendTimes is a flag in the saved number of a producer's batches.
	withAppendTimes = 128
)

// producers is the state of idempotent producers, as in KIP-98 and KIP-360. A producer counts as
// used when one of its batches is appended, or is found to be a duplicate.
type producers struct {
	logclock.Table[api.ProducerID, producer]
}

type producer struct {
	epoch api.Epoch
	// batches lists the latest batches of this epoch, oldest first. There are 1 to knownBatches.
	// Their sequence numbers have no gaps.
	batches []appended
}

// appended is one batch as it stands in the log.
type appended struct {
	sequence api.Sequence
	count    int32 // from 1 to maxRecords
	base     api.Offset
	// appendTime is 0 if the records have their producer's timestamps.
	appendTime api.Milliseconds
}

func appendTimeOf(info batch.Info) api.Milliseconds {
	if info.AppendTime {
		return info.MaxTimestamp
	}
	return 0
}

func newProducers() producers {
	return producers{logclock.NewTable[api.ProducerID, producer](MaxProducers)}
}

// Producer is the state of a producer, for queries.
type Producer struct {
	ID    api.ProducerID
	Epoch api.Epoch
	// LastSequence and LastOffset are the sequence number and the offset of the producer's last
	// record. LastSequence is -1 if Epoch has no record yet.
	LastSequence api.Sequence
	LastOffset   api.Offset
	// Idle is the time since the producer was last used.
	Idle api.Milliseconds
	// TransactionStart is the first offset of its open transaction, or nil.
	TransactionStart *int64
}

// Producers lists up to limit producers. Those with an open transaction come first, from the oldest
// transaction on. The others follow, the latest used first. now is the leader's wall clock.
func (s *State) Producers(limit int, now api.Milliseconds) []Producer {
	clock := s.clock
	clock.Advance(now)
	var list []Producer
	listed := make(map[api.ProducerID]int)
	for i, t := range s.ledger.open[:min(limit, len(s.ledger.open))] {
		listed[t.producer] = i
		// This much is known even if the table has forgotten the producer.
		list = append(list, Producer{ID: t.producer, Epoch: t.epoch, LastSequence: -1, LastOffset: t.end() - 1, TransactionStart: new(int64(t.first))})
	}
	for e := range s.producers.Latest() {
		last := e.Value.batches[len(e.Value.batches)-1]
		p := Producer{
			ID: e.Key, Epoch: max(e.Value.epoch, s.fenceOf(e.Key).epoch),
			LastSequence: (last.next() - 1) & math.MaxInt32, LastOffset: last.base + api.Offset(last.count) - 1,
			Idle: clock.Elapsed() - e.Used,
		}
		if p.Epoch > e.Value.epoch {
			p.LastSequence = -1
		}
		switch i, open := listed[e.Key]; {
		case open:
			p.TransactionStart = list[i].TransactionStart
			list[i] = p
			delete(listed, e.Key)
		case len(list) < limit:
			list = append(list, p)
		case len(listed) == 0:
			return list
		}
	}
	return list
}

// KnownProducers is how many producers are known, up to MaxProducers.
func (s *State) KnownProducers() int { return s.producers.Len() }

// Knows reports whether the partition remembers a producer.
func (s *State) Knows(id api.ProducerID) bool { return s.producers.Get(id) != nil }

// expireProducers forgets idle producers, and makes space for one more. A producer with an open
// transaction is not idle. The loop ends because MaxOpenTransactions is below MaxProducers.
func (s *State) expireProducers() {
	for full := true; full; full = s.producers.Len() == MaxProducers {
		for _, e := range s.producers.Expire(s.clock.Elapsed()) {
			if s.level >= api.IntegrityLevel && s.ledger.openOf(e.Key) != nil {
				*s.producers.Use(e.Key, s.clock.Elapsed()) = e.Value
			} else {
				s.departed.add(e.Key, &e.Value, s.producers.Len())
			}
		}
	}
}

// admit reports whether a batch is new and is the producer's next one. If not, out gets the reason.
// For a duplicate, out gets the offset of the batch in the log. A resumed batch may leave a gap.
func (t *producers) admit(info batch.Info, resumed bool, now api.Milliseconds, out *Outcome) bool {
	p := t.Get(info.Producer)
	if resumed {
		return p == nil || !p.hasPassed(info, out)
	}
	if p == nil {
		if info.Sequence != 0 {
			out.refuse(api.Code_UNKNOWN_PRODUCER,
				"nothing is known of producer %d, so its first sequence must be 0, not %d; get a new producer id",
				info.Producer, info.Sequence)
		}
		return info.Sequence == 0
	}
	switch {
	case p.hasPassed(info, out):
		if out.Duplicate {
			t.Use(info.Producer, now)
		}
		return false
	case info.Epoch == p.epoch && info.Sequence == p.next(), info.Epoch > p.epoch && info.Sequence == 0:
		return true
	case info.Epoch > p.epoch:
		out.refuse(api.Code_OUT_OF_ORDER_SEQUENCE,
			"the first sequence of epoch %d of producer %d must be 0, not %d",
			info.Epoch, info.Producer, info.Sequence)
	default:
		out.refuse(api.Code_OUT_OF_ORDER_SEQUENCE,
			"the next sequence of producer %d is %d, not %d; an earlier batch is missing",
			info.Producer, p.next(), info.Sequence)
	}
	return false
}

// hasPassed reports whether a batch can never be appended any more. Either its producer has a newer
// epoch, or some of its records are in the log already. out gets the reason.
//
// The records are in the log if the batch begins before the producer's next sequence number. The
// batch itself may be missing in p.batches: it may be too old, or its records were first sent in
// other batches. A batch that begins after the next sequence number leaves a gap. The gap may still
// be filled.
//
// Sequence numbers wrap. So a batch counts as "after" the next number if it is less than half the
// range ahead, and otherwise as "before" it.
func (p *producer) hasPassed(info batch.Info, out *Outcome) bool {
	const half = math.MaxInt32/2 + 1
	ahead := (info.Sequence - p.next()) & math.MaxInt32
	switch first, known := p.find(info.Sequence, info.Count); {
	case info.Epoch < p.epoch:
		out.refuse(api.Code_PRODUCER_FENCED,
			"producer %d is at epoch %d, and this is epoch %d; another took its place",
			info.Producer, p.epoch, info.Epoch)
	case info.Epoch > p.epoch || ahead < half:
		return false
	case known:
		out.Base, out.AppendTime, out.Duplicate = first.base, first.appendTime, true
	default:
		out.refuse(api.Code_DUPLICATE_SEQUENCE,
			"producer %d is past sequence %d, at %d, and this is none of its last %d batches; all of it, or a part, was appended before",
			info.Producer, info.Sequence, p.next(), len(p.batches))
	}
	return true
}

// find returns the recent batch with the given first sequence number and record
// count, and whether p.batches has such a batch.
func (p *producer) find(first api.Sequence, count int32) (appended, bool) {
	for _, b := range p.batches {
		if b.sequence == first && b.count == count {
			return b, true
		}
	}
	return appended{}, false
}

// next is the sequence that follows the last batch.
func (p *producer) next() api.Sequence { return p.batches[len(p.batches)-1].next() }

func (b appended) next() api.Sequence {
	return (b.sequence + api.Sequence(b.count)) & math.MaxInt32
}

// record adds an accepted batch to its producer's recent batches, for duplicate detection.
func (t *producers) record(info batch.Info, base api.Offset, now api.Milliseconds) {
	p := t.Use(info.Producer, now)
	if p.epoch != info.Epoch || len(p.batches) > 0 && p.next() != info.Sequence {
		*p = producer{epoch: info.Epoch}
	}
	if len(p.batches) == knownBatches {
		copy(p.batches, p.batches[1:])
		p.batches = p.batches[:knownBatches-1]
	}
	p.batches = append(p.batches, appended{sequence: info.Sequence, count: info.Count, base: base, appendTime: appendTimeOf(info)})
}

func (t *producers) append(b []byte) []byte {
	b = codec.AppendUvarint(b, uint64(t.Len()))
	for e := range t.All() {
		b = codec.AppendUvarint(b, uint64(e.Key))
		b = codec.AppendUvarint(b, uint64(e.Used))
		b = e.Value.append(b)
	}
	return b
}

func (p *producer) append(b []byte) []byte {
	b = codec.AppendUvarint(b, uint64(p.epoch))
	b = codec.AppendUvarint(b, uint64(p.batches[0].sequence))
	flag := p.flag()
	b = append(b, byte(len(p.batches))|flag)
	for _, k := range p.batches {
		b = codec.AppendUvarint(b, uint64(k.count))
		b = codec.AppendUvarint(b, uint64(k.base))
		if flag != 0 {
			b = codec.AppendUvarint(b, uint64(k.appendTime))
		}
	}
	return b
}

func (p *producer) flag() byte {
	if slices.ContainsFunc(p.batches, func(k appended) bool { return k.appendTime != 0 }) {
		return withAppendTimes
	}
	return 0
}

// readProducers decodes the producer table of a saved state, and reports whether it is valid. It
// checks the entries against the log end offset (end) and the time of the log's clock (now).
func readProducers(r *codec.Reader, end api.Offset, now api.Milliseconds) (producers, bool) {
	const leastBytes = 7
	t := newProducers()
	for range r.Count(leastBytes) {
		e := logclock.Entry[api.ProducerID, producer]{Key: api.ProducerID(r.Uvarint()), Used: api.Milliseconds(r.Uvarint())}
		var ok bool
		if e.Value, ok = readProducer(r, end); !ok || e.Key < 1 || !t.Restore(e, now) {
			return t, false
		}
	}
	return t, r.Err() == nil
}

func readProducer(r *codec.Reader, end api.Offset) (producer, bool) {
	epoch, sequence, both := r.Uvarint(), r.Uvarint(), r.Byte()
	n, flag := both&^withAppendTimes, both&withAppendTimes
	if epoch > math.MaxInt16 || sequence > math.MaxInt32 || n < 1 || n > knownBatches {
		return producer{}, false
	}
	p := producer{epoch: api.Epoch(epoch)}
	next, low := api.Sequence(sequence), api.Offset(0)
	for range n {
		count, base := r.Uvarint(), api.Offset(r.Uvarint())
		if count < 1 || count > maxRecords || base < low || base > end-api.Offset(count) {
			return producer{}, false
		}
		k := appended{sequence: next, count: int32(count), base: base}
		if flag != 0 {
			k.appendTime = api.Milliseconds(r.Uvarint())
		}
		p.batches = append(p.batches, k)
		next, low = k.next(), base+api.Offset(count)
	}
	return p, flag == p.flag()
}
