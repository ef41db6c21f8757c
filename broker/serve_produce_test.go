package broker

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
)

// boundedMachine is a log with the offsets from 4 to 9.
type boundedMachine struct{ machine }

func (boundedMachine) LogStart() api.Offset { return 4 }
func (boundedMachine) logEnd() api.Offset   { return 10 }

func TestWrongAnswersToWritesStopTheNode(t *testing.T) {
	g := &group{machine: boundedMachine{}}
	plain := batch.Info{Count: 3}
	idempotent := batch.Info{Count: 3, Producer: 1}
	for _, c := range []struct {
		name   string
		answer func()
		broken bool
	}{
		{"new batch", func() { g.assertAppended(plain, 7) }, false},
		{"duplicate of deleted records", func() { g.assertAppended(idempotent, 0) }, false},
		{"negative offset", func() { g.assertAppended(idempotent, -2) }, true},
		{"records that are not applied", func() { g.assertAppended(idempotent, 8) }, true},
		{"old offset for a new batch", func() { g.assertAppended(plain, 6) }, true},
		{"deletion", func() { g.assertDeleted(4, 0, 4) }, false},
		{"deletion of deleted records", func() { g.assertDeleted(2, 4, 4) }, false},
		{"log start that is not applied", func() { g.assertDeleted(4, 0, 5) }, true},
		{"lowered log start", func() { g.assertDeleted(4, 5, 4) }, true},
		{"deletion that falls short", func() { g.assertDeleted(5, 0, 4) }, true},
		{"deletion of all that leaves some", func() { g.assertDeleted(-1, 0, 4) }, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			defer func() {
				stopped := recover()
				message, _ := stopped.(string)
				if (stopped != nil) != c.broken || c.broken && !strings.HasPrefix(message, invariant.Prefix) {
					t.Errorf("the node stopped with %v; want a broken invariant: %t", stopped, c.broken)
				}
			}()
			c.answer()
		})
	}
}
