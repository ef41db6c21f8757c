package diskspeed

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

func TestTimeInTheNodesQueueIsNoStall(t *testing.T) {
	const stallLimit = 2 * env.Second
	waiting := Speed{ReadWait: 3 * env.Second, Stalled: true}
	if s := waiting.WithoutQueue(4*env.Millisecond, stallLimit); s.Stalled || s.Slow() {
		t.Errorf("behind quick calls, the disk counts as %+v", s)
	}
	if s := waiting.WithoutQueue(3*env.Second, stallLimit); s != waiting {
		t.Errorf("behind a call that hangs, the disk counts as %+v", s)
	}
}
