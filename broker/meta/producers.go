package meta

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/logclock"
)

// MaxProducers is how many producers are remembered. When there are more, the longest idle one is
// forgotten. Producers still at epoch 0 are not stored, so they do not count.
const MaxProducers = 100_000

// producers holds the epoch of each producer whose epoch is above 0. Idle entries expire; the idle
// time counts from when the producer last got a new epoch.
type producers struct {
	logclock.Table[api.ProducerID, api.Epoch]
	// forgotten is the highest epoch of any producer evicted from the table. It is an upper bound
	// on the epoch of every producer that is not in the table.
	forgotten api.Epoch
}

func newProducers() producers {
	return producers{Table: logclock.NewTable[api.ProducerID, api.Epoch](MaxProducers)}
}

func (t *producers) expire(now api.Milliseconds) {
	for _, e := range t.Expire(now) {
		t.forgotten = max(t.forgotten, e.Value)
	}
}

// epochs returns the range in which a producer's current epoch lies. For a producer in the table
// the epoch is exact. Any other producer is still at epoch 0, or has expired from the table.
func (t *producers) epochs(id api.ProducerID) (low, high api.Epoch) {
	if known := t.Get(id); known != nil {
		return *known, *known
	}
	return 0, t.forgotten
}

// initProducer gives out a new producer id, or the next epoch of a known id, which fences the
// previous epoch.
//
// No pair of id and epoch is ever given out twice. Otherwise a producer's new batch could be taken
// for a duplicate of an older producer's batch. So an id that is not in the table of producers gets
// a higher epoch than any producer evicted from that table had. When the epochs of an id run out, a
// new id is given out.
func (s *State) initProducer(r *api.InitProducerRequest) *api.Response {
	id, epoch := api.ProducerID(r.ProducerId), api.Epoch(r.Epoch)
	if id > s.lastProducer {
		return refuse(api.Code_UNKNOWN_PRODUCER, "producer %d was never given out; ask for a new id", id)
	}
	if id <= s.RetiredProducers() {
		id = 0 // nobody knows which epochs it has had
	}
	low, high := s.producers.epochs(id)
	if id != 0 && (epoch < low || epoch > high) {
		return refuse(api.Code_PRODUCER_FENCED,
			"producer %d is at epoch %d, and this is epoch %d; another took its place", id, high, epoch)
	}
	if id == 0 || high == math.MaxInt16 {
		s.lastProducer++
		id, epoch = s.lastProducer, 0
	} else {
		epoch = high + 1
		*s.producers.Use(id, s.clock.Elapsed()) = epoch
	}
	return api.NewResponse(&api.InitProducerResponse{
		ProducerId: int64(id), Epoch: int32(epoch)})
}

func (t *producers) append(b []byte) []byte {
	b = appendNumbers(b, uint64(t.forgotten), uint64(t.Len()))
	for e := range t.All() {
		b = appendNumbers(b, uint64(e.Key), uint64(e.Used), uint64(e.Value))
	}
	return b
}

// readProducers decodes the producer table of a saved state, and reports whether it is valid. No
// producer's id may exceed last, and no producer's time of last use may be later than now.
func readProducers(r *codec.Reader, last api.ProducerID, now api.Milliseconds) (producers, bool) {
	const leastBytes = 3
	t := newProducers()
	forgotten := r.Uvarint()
	if forgotten > math.MaxInt16 {
		return t, false
	}
	t.forgotten = api.Epoch(forgotten)
	for range r.Count(leastBytes) {
		e := logclock.Entry[api.ProducerID, api.Epoch]{Key: api.ProducerID(r.Uvarint()), Used: api.Milliseconds(r.Uvarint())}
		epoch := r.Uvarint()
		e.Value = api.Epoch(epoch)
		if e.Key < 1 || e.Key > last || epoch < 1 || epoch > math.MaxInt16 || !t.Restore(e, now) {
			return t, false
		}
	}
	return t, r.Err() == nil
}
