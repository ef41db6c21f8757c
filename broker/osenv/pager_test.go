package osenv

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
)

func (f *faultyFile) WriteBack(position, length int64) error {
	return cmpErr(f.fs.logAndCheckFault("write back", f.name), func() error { return f.File.WriteBack(position, length) })
}

func (r *rig) loadPiece(p files.Piece) (data []byte) {
	t := r.begin(func(t env.Ticket) { r.disk.LoadPiece(t, p) })
	r.await(t)
	r.driver.Do(func() { data = r.tally.loaded[t] })
	return data
}

func TestPiecesReadNoMoreOfTheDeviceThanTheyMay(t *testing.T) {
	r := newRig(t)
	text := strings.Repeat("abcd", evictStep/4)
	r.callDisk(func(d *Disk) {
		d.Create("x/f", 0)
		d.Append("x/f", []byte(text))
	})
	r.wantSync("x/f", nil)
	p := files.Piece{Name: "x/f", Length: len(text)}
	before := len(r.loadPiece(p))
	r.callDisk(func(d *Disk) { d.Evict("x/f", 0, evictStep) })
	after := len(r.loadPiece(p))
	if kind, _ := FileSystem(t.TempDir()); kind != "ext4" && kind != "xfs" {
		t.Skipf("the page cache of %s is not known", kind)
	}
	if before != len(text) || after != 0 {
		t.Fatalf("%d bytes are cached after a write, and %d after they were evicted", before, after)
	}

	// With the kernel's readahead, a piece would find more in the cache than the last one has read.
	const step = 64 << 10
	p.DeviceBytes = step
	for want := step; want <= len(text); want += step {
		p.Data = r.loadPiece(p)
		if string(p.Data) != text[:want] {
			t.Fatalf("%d bytes are read, want the first %d", len(p.Data), want)
		}
	}
}

func TestSyncReportsAFailedWriteBack(t *testing.T) {
	r := newRig(t)
	r.fail("write back x/f", syscall.EIO)
	r.await(r.begin(func(t env.Ticket) {
		r.disk.Create("x/f", 0)
		r.disk.WriteCached("x/f", 0, []byte("a"))
		r.disk.WriteBack(t, "x/f", 0, 1)
	}))
	r.wantSync("x/f", env.ErrIO)
}

func TestBackgroundWorkLeavesWorkersForSyncs(t *testing.T) {
	r := newRig(t)
	r.callDisk(func(d *Disk) { d.Create("x/active", 0) })
	r.hold("read x/old*")
	for i := range 2 * poolWorkers {
		name := fmt.Sprint("x/old", i)
		r.callDisk(func(d *Disk) { d.Create(name, 1) })
		r.wantSync(name, nil)
		r.begin(func(t env.Ticket) { r.disk.LoadPiece(t, files.Piece{Name: name, Length: 1, DeviceBytes: 1}) })
	}
	r.wantSync("x/active", nil)
}
