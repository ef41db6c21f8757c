package osenv

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func (f *faultyFile) Evict(position, length int64) {
	_ = f.fs.logAndCheckFault(fmt.Sprintf("evict %d+%d", position, length), f.name)
	f.File.Evict(position, length)
}

func TestEvictGoesInWholeStepsAndKeepsTheData(t *testing.T) {
	r := newRig(t)
	text := strings.Repeat("ab", evictStep+5)
	r.callDisk(func(d *Disk) {
		d.Evict("x/f", 0, evictStep) // a missing file is no error
		d.Create("x/f", 0)
		d.Append("x/f", []byte(text))
	})
	r.wantSync("x/f", nil)
	r.callDisk(func(d *Disk) {
		d.Evict("x/f", 0, 7)
		d.Evict("x/f", 7, evictStep+7)
		d.Evict("x/f", evictStep+7, int64(len(text)))
		d.Append("x/f", []byte("c"))
	})
	r.wantFile("x/f", text+"c")
	got := slices.DeleteFunc(r.fs.did(), func(did string) bool { return !strings.HasPrefix(did, "evict") })
	if want := []string{"evict 0+2097152 x/f", "evict 2097152+2097152 x/f"}; !slices.Equal(got, want) {
		t.Errorf("did %q, want %q", got, want)
	}
}
