package broker

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// The limiter also keeps a rate that is no whole number of bytes a tick, or less than one.
func TestCopyLimiterKeepsLowRates(t *testing.T) {
	const tick, seconds, piece = 50, 100, 10
	for _, rate := range []int64{1, 19, 39, 1001} {
		limiter := copyLimiter{rate: rate}
		var requested int64
		var next func()
		next = func() {
			requested += piece
			limiter.queuePiece(piece, next)
		}
		limiter.queuePiece(piece, next)
		for now := api.Milliseconds(tick); now <= seconds*1000; now += tick {
			limiter.refill(now)
		}
		if want := rate * seconds; requested < want-piece || requested > want+piece {
			t.Errorf("rate %d: %d bytes were requested in %d s, want %d", rate, requested, seconds, want)
		}
	}
}
