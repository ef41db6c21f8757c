package adversary

import (
	"math"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

// makeBad draws all 55 kinds of malformed requests, and describes what is wrong with each.
func TestMalformedRequests(t *testing.T) {
	seen := make(map[string]bool)
	for i := range uint64(2000) {
		draw := func(purpose uint64, below int64) int64 { return prng.Scale(prng.Hash(i, purpose), below) }
		q, what := makeBad(draw, &api.TopicRef{Name: "t"}, 0)
		if q == nil || what == "" {
			t.Fatalf("request %d: %v %q", i, q, what)
		}
		seen[what] = true
	}
	if len(seen) != 55 {
		t.Errorf("%d kinds of requests: %v", len(seen), seen)
	}
	if n := setRecordCount([]byte{60: 1, 61: 1}, math.MaxInt32); len(n) != 62 {
		t.Errorf("%d bytes", len(n))
	}
}
