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

func TestNoPieceIsRequestedDuringAPause(t *testing.T) {
	for _, rate := range []int64{0, 1 << 20} {
		limit, asked := copyLimiter{rate: rate}, 0
		limit.pause(true)
		for range 3 {
			limit.queuePiece(1, func() { asked++ })
		}
		if limit.refill(1000); asked != 0 {
			t.Errorf("rate %d: %d requests during the pause", rate, asked)
		}
		if limit.pause(false); asked != 3 {
			t.Errorf("rate %d: %d requests after the pause", rate, asked)
		}
	}
}
