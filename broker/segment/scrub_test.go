package segment

import (
	"testing"

	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

// A frame is read whole, so the calls after it have to pause.
func TestScrubKeepsItsRateWithLargeFrames(t *testing.T) {
	const calls, bytes = 32, 64 << 10
	d := disktest.New(1)
	s := Create(logOn(d), firstState)
	for range 6 {
		s.Append(Frame{Kind: KindRecords, Index: s.Last() + 1, Term: 1, Base: s.Next(), Count: 1, Data: make([]byte, 1<<20)})
	}
	checkpointed(t, d, s)
	var checked int64
	for range calls {
		s.Scrub(bytes)
		d.Run()
		checked = max(checked, s.scrub.at.position)
	}
	if checked < calls*bytes || checked > 2*calls*bytes {
		t.Fatalf("%d calls for %d bytes have checked %d", calls, bytes, checked)
	}
}
