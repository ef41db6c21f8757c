package osenv

import (
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
)

// Three small appends are held back and merged into one write. A sync, a load, a listing of the
// folder or the timer triggers that write.
func TestSmallAppendsLinger(t *testing.T) {
	for name, end := range map[string]func(*rig){
		"sync":  func(r *rig) { r.wantSync("x/f", nil) },
		"load":  func(r *rig) { r.wantFile("x/f", "abc") },
		"list":  func(r *rig) { r.begin(func(t env.Ticket) { r.disk.List(t, "x/") }) },
		"timer": func(r *rig) { r.disk.endLinger() },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.disk.lingerTime = time.Hour
			r.callDisk(func(d *Disk) { d.Create("x/f", 0) })
			r.disk.workers.Wait()
			for _, text := range []string{"a", "b", "c"} {
				r.callDisk(func(d *Disk) { d.Append("x/f", []byte(text)) })
				r.disk.workers.Wait()
			}
			end(r)
			r.disk.workers.Wait()
			if writes, size := r.fs.count("write x/f"), r.sizeOf("x/f")[0].Size; writes != 1 || size != 3 {
				t.Errorf("%d writes of %d bytes in all", writes, size)
			}
		})
	}
}

func TestAppendIsWrittenWithoutAnotherCall(t *testing.T) {
	r := newRig(t)
	r.callDisk(func(d *Disk) { d.Create("x/f", 0) })
	r.wantSync("x/f", nil)
	for size := int64(1); size <= 3; size++ {
		r.callDisk(func(d *Disk) { d.Append("x/f", []byte("a")) })
		if !(world{t}).Until(func() bool { return r.sizeOf("x/f")[0].Size == size }) {
			t.Fatalf("append %d is never written", size)
		}
	}
}
