package osenv

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
)

// syncTogether creates more files than there are workers, and begins to sync them and their folder.
func (r *rig) syncTogether() (syncs []files.Sync) {
	for i := range 2 * poolWorkers {
		name := fmt.Sprint("x/", i)
		ticket := r.begin(func(env.Ticket) {
			r.disk.Create(name, 0)
			r.disk.Append(name, []byte("first"))
		})
		syncs = append(syncs, files.Sync{Ticket: ticket, Name: name})
	}
	r.begin(func(t env.Ticket) {
		syncs = append(syncs, files.Sync{Ticket: t, Name: "x/"})
		r.disk.SyncTogether(syncs)
	})
	return syncs
}

func TestNoFileIsSyncedBeforeAllAreWritten(t *testing.T) {
	r := newRig(t)
	release := r.hold("write back x/0")
	syncs := r.syncTogether()
	r.callDisk(func(d *Disk) {
		d.Append("x/1", []byte(", second"))
		d.Create("x/other", 1)
	})

	// This sync is behind all the others in the pool's queue, and does not wait for them.
	r.wantSync("x/other", nil)
	for _, s := range syncs {
		if ok, _ := r.answered(s.Ticket); ok {
			t.Fatalf("%s is synced while the data of x/0 is on its way", s.Name)
		}
	}

	release()
	for _, s := range syncs {
		if err := r.await(s.Ticket); err != nil {
			t.Fatal(err)
		}
		if !env.IsFolder(s.Name) && r.fs.count("sync "+s.Name) != 1 {
			t.Errorf("%s was synced %d times", s.Name, r.fs.count("sync "+s.Name))
		}
	}
	r.wantFile("x/1", "first, second")
}

// The kernel reports a failed write only once, and that is to the first step.
func TestSyncTogetherReportsAFailedWrite(t *testing.T) {
	r := newRig(t)
	r.fail("write back x/3", syscall.EIO)
	for _, s := range r.syncTogether() {
		err := r.await(s.Ticket)
		if errors.Is(err, env.ErrIO) != (s.Name == "x/3") {
			t.Errorf("the sync of %s gives %v", s.Name, err)
		}
	}
}
