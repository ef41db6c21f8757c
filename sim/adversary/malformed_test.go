package adversary

import (
	"bytes"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/sim/plan"
)

func TestAlternatives(t *testing.T) {
	if got, want := alternatives("(a|b) {(|c)}"), []string{"a {}", "a {c}", "b {}", "b {c}"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A second defect would hide that a node misses the first.
func TestBatchesAreOtherwiseValid(t *testing.T) {
	good := smallBatch(batch.NoProducer)
	if _, err := batch.Parse(patch(good, len(good)-2, 'x')); err != nil {
		t.Errorf("a batch with a patched value: %v", err)
	}
	for _, q := range malformed(plan.Target{Topic: "t"}) {
		if p := q.GetProduce(); p != nil && !bytes.Equal(p.Batch, good) {
			t.Errorf("%s has the batch %x, want %x", q.what, p.Batch, good)
		}
	}
}
