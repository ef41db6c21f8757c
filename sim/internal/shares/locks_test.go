package shares

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Only two events excuse the end of a lock, and only at their node and partition. A revocation is no excuse for itself.
func TestEventsThatEndLocks(t *testing.T) {
	j := &Judge{wire: newWire()}
	for _, name := range trace.Names() {
		j.Traced("n1", trace.Event{Name: name, Group: 1})
	}
	j.Traced("n2", trace.Event{Name: testbed.BecameLeader, Group: 1})
	j.Traced("n1", trace.Event{Name: testbed.BecameLeader, Group: 2})
	if got := j.terms[seat{"n1", 1}]; got != 2 {
		t.Errorf("%d events end the locks of n1 in group 1", got)
	}
}
