package world

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/tracehash"
)

// idle is a process that does nothing.
type idle struct{ env.Process }

func (idle) Flush() {}

func TestJobTakesTimeByItsSize(t *testing.T) {
	w := New(1, netsim.Profile{}, tracehash.New(nil), Unwatched{})
	took := make(map[int]env.Time)
	w.Host("n1", Config{WorkRate: 1000}).Start(func(p Place) env.Process {
		for _, bytes := range []int{3000, 0, 1000} {
			work := func() { p.Workers.(*workers).Worked(bytes) }
			p.Workers.Run(work, func() { took[bytes] = w.Agenda.Now() / env.Second })
		}
		return idle{}
	})
	w.Run(10*env.Second, func() bool { return false })
	if len(took) != 3 || took[0] != 0 || took[1000] != 1 || took[3000] != 3 {
		t.Errorf("seconds by bytes: %v; want 1 for each 1000", took)
	}
}
