package plan

import (
	"math/bits"
	"testing"

	"github.com/reprise-mq/reprise/broker/prng"
)

// Standard seeds aim at every event of every moment, so an event that is added later needs no new code.
func TestEveryEventIsAimedAt(t *testing.T) {
	const seeds = 1_000
	aimed := make(map[string]int)
	for seed := range uint64(seeds) {
		for _, f := range Generate(seed).Faults {
			aimed[string(f.Moment)+f.Event]++
		}
	}
	for _, m := range moments {
		for _, event := range m.Events() {
			if n := aimed[string(m)+event]; n < 7 {
				t.Errorf("%d faults of %d seeds wait for %s %q", n, seeds, m, event)
			}
		}
	}
	if aimed[string(Starting)] < 300 {
		t.Errorf("%d faults of %d seeds hit a recovery", aimed[string(Starting)], seeds)
	}
}

func TestLogarithmic(t *testing.T) {
	const limit, draws = 100, 8_000
	s := prng.New(1)
	var powers [8]int
	for range draws {
		n := logarithmic(s, limit)
		if n < 0 || n > limit {
			t.Fatalf("%d is not from 0 to %d", n, limit)
		}
		powers[bits.Len64(uint64(n))]++
	}
	for power, n := range powers {
		if want := draws / len(powers); n < want*8/10 || n > want*12/10 {
			t.Errorf("%d numbers have %d bits, want about %d", n, power, want)
		}
	}
}

func TestBadMoments(t *testing.T) {
	for _, f := range []Fault{
		{Moment: "sleeping"}, {Moment: Tracing}, {Moment: Tracing, Event: "became president"}, {Event: "sync"},
		{Moment: Starting, Event: "sync"}, {Moment: Starting, Nth: -1}, {Moment: Syncing, Nth: 2}, {Moment: Syncing, Delay: 1 << 62},
	} {
		if f.checkMoment() == nil {
			t.Errorf("%+v is accepted", f)
		}
	}
}
