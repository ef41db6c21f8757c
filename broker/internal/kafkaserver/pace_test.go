package kafkaserver

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/budget"
)

func TestWritesFollowTheClientsPace(t *testing.T) {
	p, now, size := pace{}, env.Time(0), maxWrite
	for _, row := range []struct{ rate, want int }{{budget.ProvenBytes / 2, maxWrite}, {2 * budget.ProvenBytes, fastWrite}, {maxWrite, maxWrite}} {
		for end := now + 3*env.Second; now < end; {
			if now += env.Second * env.Time(size) / env.Time(row.rate); p.note(now, size) {
				size = p.writeBytes()
			}
		}
		if size != row.want {
			t.Errorf("writes of %d bytes at %d a second, want %d", size, row.rate, row.want)
		}
	}
}
