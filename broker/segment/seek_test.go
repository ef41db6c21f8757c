package segment

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

// unindexed returns a log with one record in each frame. The log's cache and index are empty.
func unindexed(d *disktest.Disk, frames int, bytes func(n int) int) *Store {
	s := Create(logOn(d), firstState)
	for n := range frames {
		appendData(s, make([]byte, bytes(n)))
	}
	s.tail.empty()
	s.active().dropPoints()
	return s
}

func TestSeekSkipsTheDataOfLargeFrames(t *testing.T) {
	const frames, frameBytes = 40, 256 << 10
	d := disktest.New(1)
	s := unindexed(d, frames, func(int) int { return frameBytes })
	if got := read(t, d, s, frames-1, 0); got[0].Base != frames-1 {
		t.Fatalf("offset %d was read", got[0].Base)
	}
	if d.LoadedBytes > 2*frameBytes {
		t.Errorf("%d bytes were loaded to read one frame of %d", d.LoadedBytes, frameBytes)
	}
}

func TestSeekFindsEveryOffset(t *testing.T) {
	l := limits.DefaultNode()
	sizes := []int{1, l.MinLoadBytes - 2*headerBytes - 20, 7, l.SkippedBytes, 300, 300, 3 * l.MinLoadBytes}
	d := disktest.New(1)
	s := unindexed(d, 5*len(sizes), func(n int) int { return sizes[n%len(sizes)] })
	for offset := range s.Next() {
		s.active().dropPoints()
		for _, from := range []api.Offset{offset, offset / 2} {
			if got := read(t, d, s, from, 0)[0]; got.Base != from || len(got.Data) != sizes[int(from)%len(sizes)] {
				t.Fatalf("at offset %d: %d bytes of offset %d", from, len(got.Data), got.Base)
			}
		}
	}
}
