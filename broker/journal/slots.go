package journal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/broker/trace"
)

// slot is one of the journal's files on disk. It is reused instead of being deleted.
type slot struct {
	name string
	size int64
	used bool // it held batches before
	// hasVersion2: the file may still hold a batch of version 2.
	hasVersion2 bool
}

// file is the contents of a slot (a reusable file on the disk), from the first batch written there
// until the slot is freed for reuse.
type file struct {
	slot        *slot
	first, last uint64 // sequence numbers of the file's first and last batch
	end         int64  // position after its last batch
	// images counts the raft groups whose state (Image) depends on this file and on no older one.
	// bytes is the total size of the entries that these states now hold.
	images int
	bytes  int
}

// slots is the part of a Journal that manages its files.
type slots struct {
	// live files, oldest first. Once hasCurrent is set, batches go to the last one.
	live       []*file
	hasCurrent bool
	position   int64 // of the next batch in the last live file
	// free lists the journal files that are ready for use. There is always at least one, because
	// the last free file is only used for a batch that frees another file.
	free []*slot
	// count is the number of journal files, and limit the maximum.
	count, limit int
	// creating is set while a journal file is being created.
	creating bool
	// spareDue is set if few files were free when the current one was opened; see growIfDue.
	spareDue bool
	// noSpace is set while the disk has no space for another file.
	noSpace bool
	// nextName is the number in the name of the next file to create.
	nextName int
	// rolls counts the switches to another file since Open.
	rolls uint64
	// shortUntil is the value of rolls at which KeepShort ends.
	shortUntil uint64
	// previous is the file before the current one. It is set to nil once writeSyncMark has recorded
	// there that the journal continues in a newer file.
	previous *file

	// needCheckpoint lists the groups whose checkpoint may help to release the oldest file. The
	// list is recomputed after each switch to a new file; needCheckpointAt is the value of j.rolls
	// when it was last computed.
	needCheckpoint   []api.GroupID
	needCheckpointAt uint64
	// overdue is the next result of TakeOverdue.
	overdue []api.GroupID
}

// When few files are free, the journal frees an old one by rewriting the states of the raft groups
// that depend on it, but only if these states take at most 1/cheapShare of a file. Otherwise it
// waits for checkpoints to shrink them.
const cheapShare = 4

// Bytes returns the space that the journal's files take, used or not.
func (j *Journal) Bytes() (sum int64) {
	for _, f := range j.live {
		sum += f.slot.size
	}
	for _, s := range j.free {
		sum += s.size
	}
	return sum
}

// KeepShort makes the journal work as if it might have only minFiles, while this file and the next
// are written. That costs some rewriting, and leaves less for a start to read.
func (j *Journal) KeepShort() { j.shortUntil = j.rolls + 2 }

// NeedCheckpoint lists the groups that should make a checkpoint, so that the journal can release
// its oldest file. The list is sorted, and empty while there are enough files. After its
// checkpoint, a group is not listed again until the journal opens another file.
func (j *Journal) NeedCheckpoint() []api.GroupID {
	if !j.awaitsCheckpoints() {
		return nil
	}
	helps := func(g api.GroupID) bool {
		i := j.images[g]
		needsOldestFile := i != nil && i.firstFile == j.live[0]
		return needsOldestFile && i.bytes > 0 && i.checkpointRoll < j.rolls
	}
	if j.needCheckpointAt != j.rolls {
		j.needCheckpoint = j.Groups()
		j.needCheckpointAt = j.rolls
	}
	j.needCheckpoint = slices.DeleteFunc(j.needCheckpoint, func(g api.GroupID) bool { return !helps(g) })
	return slices.Clone(j.needCheckpoint)
}

// TakeOverdue lists the groups whose images were rewritten with many entries since the last call. They
// should make a checkpoint. A trickle of small entries, such as a coordinator's, takes hours to reach
// a limit in bytes. Meanwhile the node's memory would grow, and each rewrite would copy more.
func (j *Journal) TakeOverdue() (groups []api.GroupID) {
	groups = j.overdue
	j.overdue = nil
	return groups
}

// needsRoll reports whether a batch of this size needs another file. An empty file takes a batch of
// any size.
func (j *Journal) needsRoll(size int64) bool {
	// Each run of the journal begins in a new file.
	if !j.hasCurrent {
		return true
	}
	// The extra sector is for writeSyncMark, which appends one after the file's last batch.
	return j.position > 0 && j.position+size+sector > j.opts.FileBytes
}

// roll opens the next file.
func (j *Journal) roll() {
	s := j.free[0]
	j.assertNotLive(s)
	j.free = slices.Delete(j.free, 0, 1)

	// The batch that opens the last free file must free the oldest one, or the journal would run out of files.
	j.rewriteOldImages(len(j.free) == 0)
	if j.rewriteDue {
		for _, f := range j.live {
			j.rewriteImages(f)
		}
		j.rewriteDue = false
		j.withExtents = true
	}

	if s.size != j.opts.FileBytes {
		j.disk.Truncate(s.name, j.opts.FileBytes)
		s.size = j.opts.FileBytes
	}
	if s.used {
		j.traceMark("journal: file recycled")
	}
	s.used = true

	if n := len(j.live); n > 0 {
		j.previous = j.live[n-1]
	}
	j.live = append(j.live, &file{slot: s, first: j.next, last: j.next})
	j.hasCurrent = true
	j.position = 0
	j.rolls++

	j.noSpace = !j.opts.HasSpace(j.opts.FileBytes)
	mayGrow := j.rolls >= j.shortUntil || j.count < minFiles
	j.spareDue = len(j.free) < 2 && mayGrow
}

// writeAndSync writes a batch at the current position and syncs it.
func (j *Journal) writeAndSync(data []byte, done func(error)) {
	f := j.live[len(j.live)-1]
	if size := int64(j.header.Size); size > f.slot.size {
		j.disk.Truncate(f.slot.name, size)
		f.slot.size = size
	}
	j.disk.WriteAt(f.slot.name, j.position, data)
	j.position += int64(len(data))
	f.end = j.position
	j.disk.Sync(f.slot.name, done)
	j.growIfDue()
}

// writeSyncMark appends a sync mark to the previous file, to record that the current file has a
// synced batch. The callback runs when the mark is durable. Without a previous file, writeSyncMark
// does nothing.
func (j *Journal) writeSyncMark(synced func()) {
	f := j.previous
	if f == nil {
		return
	}
	j.previous = nil

	// Without the mark, recovery could not notice the loss of the current file.
	j.disk.WriteAt(f.slot.name, f.end, syncMark(j.header))
	j.disk.Sync(f.slot.name, func(err error) {
		if err != nil {
			j.opts.Fail(fmt.Errorf("journal: write %s: %w", f.slot.name, err))
			return
		}
		synced()
	})
}

// rewriteOldImages makes the oldest files reusable: it copies the full state (Image) of each raft
// group that depends on them into the next batch. It continues while more than half of the files
// are in use and the states are small. If must is true, it always handles the oldest file.
func (j *Journal) rewriteOldImages(must bool) {
	for n, f := range j.live {
		forced := must && n == 0
		worthwhile := j.runsShort(len(j.live)-n) && j.cheapToRewrite(f)
		if !forced && !worthwhile {
			return
		}
		j.rewriteImages(f)
	}
}

// runsShort reports whether this many live files are more than half of those that the journal can have.
func (j *Journal) runsShort(live int) bool {
	if j.rolls < j.shortUntil {
		return live > minFiles/2
	}
	if j.noSpace {
		return live > j.count/2
	}
	return live > j.limit/2
}

func (j *Journal) cheapToRewrite(f *file) bool {
	return j.isCheap(f.bytes + f.images*imageOverhead)
}

func (j *Journal) isCheap(bytes int) bool { return int64(bytes) <= j.opts.FileBytes/cheapShare }

// awaitsCheckpoints reports whether the journal needs its oldest file, whose images are too large for one batch.
func (j *Journal) awaitsCheckpoints() bool {
	return j.runsShort(len(j.live)) && !j.cheapToRewrite(j.live[0])
}

func (j *Journal) rewriteImages(f *file) {
	if f.images == 0 {
		return
	}
	j.traceMark("journal: images written again")
	for _, g := range j.Groups() {
		i := j.images[g]
		if i.firstFile != f {
			continue
		}
		j.rewriteImage(i)
		if len(i.entries) >= j.opts.Limits.OverdueEntries {
			j.overdue = append(j.overdue, g)
		}
	}
}

// rewriteImage copies an image into the next batch, so that it needs no earlier file.
func (j *Journal) rewriteImage(i *Image) {
	updates := i.asUpdates()
	i.assertCopiedBy(updates)
	for _, u := range updates {
		j.gathering.add(&u)
	}
	i.detach()
	j.newImages = append(j.newImages, i)
}

// oldestNeeded returns the sequence number of the oldest batch that is still needed.
func (j *Journal) oldestNeeded() uint64 {
	last := len(j.live) - 1
	for _, f := range j.live[:last] {
		if f.images > 0 {
			return f.first
		}
	}
	return j.live[last].first
}

// releaseFiles frees for reuse the files whose batches all have sequence numbers less than the
// given one.
func (j *Journal) releaseFiles(oldest uint64) {
	for j.live[0].last < oldest {
		j.live[0].assertUnneeded()
		j.free = append(j.free, j.live[0].slot)
		j.live = slices.Delete(j.live, 0, 1)
	}
}

// assertUnneeded checks that no image depends on a file that is about to be freed.
func (f *file) assertUnneeded() {
	if f.images != 0 {
		invariant.Broken("journal: freeing %s with batches %d to %d, but %d images need it",
			f.slot.name, f.first, f.last, f.images)
	}
}

// assertNotLive checks that a slot that is about to be overwritten or removed has no batch that recovery needs.
func (j *Journal) assertNotLive(s *slot) {
	for _, f := range j.live {
		if f.slot == s {
			invariant.Broken("journal: %s counts as free, but its batches %d to %d are needed", s.name, f.first, f.last)
		}
	}
}

// A spare file is made only when 1/spareShare of the current file is written. Every start opens
// another file, and a node that writes little should not fill a new one with zeros each time.
const spareShare = 8

// growIfDue creates a spare journal file in the background, if one is due. If that fails, the
// journal stops growing and makes do with the files that it has.
func (j *Journal) growIfDue() {
	due := j.spareDue && j.position >= j.opts.FileBytes/spareShare
	possible := j.count < j.limit && !j.creating
	if !due || !possible {
		return
	}

	j.spareDue = false
	j.noSpace = !j.opts.HasSpace(j.opts.FileBytes)
	if j.noSpace {
		return
	}
	j.createSlot(func(err error) {
		if err == nil {
			return
		}
		j.limit = j.count
		j.traceNoRoom(err)
	})
}

func (j *Journal) traceNoRoom(err error) {
	j.opts.Trace(trace.Event{Level: trace.Warn, Name: "journal: no room for another file", Detail: err.Error()})
}

// createSlot creates and syncs a zero-filled journal file, adds it to j.free on success, and then
// calls done.
func (j *Journal) createSlot(done func(error)) {
	j.creating = true
	s := &slot{name: slotName(j.opts.Folder, j.nextName), size: j.opts.FileBytes}
	j.nextName++

	made := func(err error) {
		j.creating = false
		if err != nil {
			if !errors.Is(err, env.ErrExist) {
				j.disk.Remove(s.name)
			}
			done(fmt.Errorf("create %s: %w", s.name, err))
			return
		}
		j.count++
		j.free = append(j.free, s)
		done(nil)
	}

	// The file is filled with zeros now, because syncing a file that grows would also write the file
	// system's metadata.
	j.disk.Create(s.name, s.size)
	j.disk.Sync(s.name, func(err error) {
		if err != nil {
			made(err)
			return
		}
		j.disk.Sync(j.opts.Folder, made)
	})
}

func (j *Journal) traceMark(name string) {
	j.opts.Trace(trace.Event{Level: trace.Mark, Name: name})
}

// slotName returns the path of journal file n. The files are named 00, 01 and so on.
func slotName(folder string, n int) string { return fmt.Sprintf("%s%02d", folder, n) }
