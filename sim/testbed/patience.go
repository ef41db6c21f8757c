package testbed

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

// SlowestDisk is the longest delay with which a disk still works. A slower disk hangs, and no bound waits for it.
const SlowestDisk = 2 * env.Second

const (
	// afterSyncs is for how many of its own syncs a lag still counts when it has ended. Queues have to drain,
	// and nodes have to notice that their disks are quick again.
	afterSyncs = 20
	// recoverySyncs is what slow disks add to Liveness. The longest step that shows no progress is the start of a
	// node, which reads and syncs its files one after the other.
	recoverySyncs = 300
)

// DelayDisk gives a disk a lag, and lets the bounds of the run grow with it.
func (r *Run) DelayDisk(d *disk.Disk, l disk.Lag) {
	d.Delay(l)
	r.lags = append(r.lags, l)
}

// Allow returns how long something may take with the present disks, if it takes usual on quick disks and
// waits for so many syncs, one after the other. Every bound on time that depends on disks comes from here.
func (r *Run) Allow(usual env.Time, syncs int) env.Time {
	sync := r.slowest(func(l disk.Lag) env.Time { return l.Syncs })
	if r.Plan.Config.DirectBytes > 0 {
		sync *= 2 // a batch of the journal first syncs the segments that were written directly
	}
	// What a replica syncs, its leader may first have to read.
	read := r.slowest(func(l disk.Lag) env.Time { return l.Reads })
	return usual + env.Time(syncs)*(sync+read)
}

// ReadsAreSlow reports whether Allow counts a lag of reads.
func (r *Run) ReadsAreSlow() bool {
	return r.slowest(func(l disk.Lag) env.Time { return l.Reads }) > 0
}

func (r *Run) slowest(part func(disk.Lag) env.Time) (slowest env.Time) {
	for _, l := range r.lags {
		delay := min(part(l), SlowestDisk)
		if r.World.Agenda.Now()-afterSyncs*delay < l.Until {
			slowest = max(slowest, delay)
		}
	}
	return slowest
}

// Liveness is the time within which the cluster must recover or make progress, once all faults have ended.
func (r *Run) Liveness() env.Time {
	read := r.slowest(func(l disk.Lag) env.Time { return l.Reads })
	return r.Allow(env.Time(r.Plan.Liveness)*env.Millisecond, recoverySyncs) + env.Time(r.journalPieces())*read
}

// journalPieces returns how many more reads a start may need because the plan has lowered their size. A real node
// reads a journal of this size in a few pieces, which recoverySyncs covers.
func (r *Run) journalPieces() int64 {
	piece := r.Plan.Thresholds["node.RecoveryBytes"]
	if piece == 0 {
		return 0
	}
	// Nodes with mixed settings have up to two more files, of up to twice the size.
	return int64(r.Plan.Config.JournalFiles+2) * 2 * r.Plan.Config.JournalFileBytes / piece
}

// LivenessMillis is Liveness for messages.
func (r *Run) LivenessMillis() int64 { return int64(r.Liveness() / env.Millisecond) }
