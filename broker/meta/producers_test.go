package meta

import (
	"math"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"pgregory.net/rapid"
)

// When a producer id has no higher epoch left, the producer gets a new id.
func TestEpochsRunOut(t *testing.T) {
	s := founded(t)
	do(t, s, initProducer(0, 0))
	for epoch := range int32(math.MaxInt16) {
		if r := do(t, s, initProducer(1, epoch)).GetInitProducer(); r.ProducerId != 1 || r.Epoch != epoch+1 {
			t.Fatalf("after epoch %d: %v", epoch, r)
		}
	}
	if r := do(t, s, initProducer(1, math.MaxInt16)).GetInitProducer(); r.ProducerId != 2 || r.Epoch != 0 {
		t.Fatalf("after the last epoch: %v", r)
	}
}

// TestProducersAreUnique checks that no pair of producer id and epoch is given out twice. Random
// producers ask for their next epoch, sometimes a day later.
func TestProducersAreUnique(t *testing.T) {
	type pair struct {
		id    int64
		epoch int32
	}
	rapid.Check(t, func(t *rapid.T) {
		s, now, current := founded(t), api.Milliseconds(0), map[int64]int32{}
		given := []pair{{}}
		for range rapid.IntRange(1, 40).Draw(t, "requests") {
			for range rapid.SampledFrom([]int{0, 0, 0, 0, 1500}).Draw(t, "minutes") {
				now += 60_000
				s.Apply(encode(t, now, removeNode(99)))
			}
			ask := given[rapid.IntRange(0, len(given)-1).Draw(t, "who")]
			r := s.Apply(encode(t, now, initProducer(ask.id, ask.epoch))).Response
			if rapid.Bool().Draw(t, "restart") {
				s = restarted(t, s)
			}
			if r.Error != nil {
				if r.Error.Code != api.Code_PRODUCER_FENCED || current[ask.id] == ask.epoch {
					t.Fatalf("%v of %v: %v", ask, current, r.Error)
				}
				continue
			}
			got := pair{r.GetInitProducer().GetProducerId(), r.GetInitProducer().GetEpoch()}
			if slices.Contains(given, got) || ask.id != 0 && (got.id != ask.id || got.epoch <= current[ask.id]) {
				t.Fatalf("%v asked and got %v; given before: %v", ask, got, given)
			}
			given = append(given, got)
			current[got.id] = got.epoch
		}
	})
}
