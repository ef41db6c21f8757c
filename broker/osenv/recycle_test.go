package osenv

import (
	"strings"
	"testing"
)

func TestLoadShowsNothingOfRecycledMemory(t *testing.T) {
	r := newRig(t)
	want := strings.Repeat("new", minRecycled)
	r.callDisk(func(d *Disk) {
		d.Create("f", 0)
		d.Append("f", []byte(want))
	})
	for _, size := range []int{len(want) - 1, len(want), 4 * minRecycled} {
		r.disk.Recycle([]byte(strings.Repeat("o", size))[:1:size])
		r.wantFile("f", want)
	}
}

// A sync.Pool may drop or hide what it was given, so the test tries many times.
func TestRecycledMemoryIsUsedIfItFits(t *testing.T) {
	const size = 4 * minRecycled
	for length, want := range map[int]bool{size + 1: false, size: true, size/2 + 1: true, size / 2: false} {
		d, used := &Disk{}, false
		for range 100 {
			old := make([]byte, size)
			d.Recycle(old)
			got := d.memory(length)
			if len(got) != length {
				t.Fatalf("%d bytes for a load of %d", len(got), length)
			}
			used = used || &got[0] == &old[0]
		}
		if used != want {
			t.Errorf("a load of %d bytes uses %d recycled ones: %v, want %v", length, size, used, want)
		}
	}
}
