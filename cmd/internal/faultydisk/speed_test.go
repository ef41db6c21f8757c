package faultydisk

import (
	"testing"
	"time"
)

func TestPacerKeepsToBothLimits(t *testing.T) {
	for _, c := range []struct {
		name       string
		bytes, gap int
		want       time.Duration
	}{
		{"large writes use up the bytes", 1 << 20, 4096, 100 * time.Second},
		{"small ones use up the requests", 4096, 4096, 10 * time.Second},
		{"adjacent ones are merged", 4096, 0, 100 * time.Second / 256},
	} {
		p := pacer{BytesPerSecond: 10 << 20, RequestsPerSecond: 100}
		begun := time.Unix(1, 0)
		now := begun
		for i := range 1000 {
			end := p.transfer(now, int64(i*(c.bytes+c.gap)), c.bytes)
			if end.After(now) {
				now = end
			}
		}
		if got := now.Sub(begun); got != c.want-credit {
			t.Errorf("%s: 1,000 writes take %v, want %v", c.name, got, c.want-credit)
		}
	}
}
