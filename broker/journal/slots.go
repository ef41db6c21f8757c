package journal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
)

// slot is a file on the disk, which is kept for ever and reused.
type slot struct {
	name string
	size int64
	used bool // it held batches before
}

// file is the contents of a slot (a reusable file on the disk), from the first batch written there
// until the slot is freed for reuse.
type file struct {
	slot        *slot
	first, last uint64 // numbers of its first and last batch
	end         int64  // position after its last batch
	// images counts the images whose oldest needed update is in this file. bytes is the size of all
	// entries that these images hold now.
	images int
	bytes  int
}

// slots is the part of a Journal that manages its files.
type slots struct {
	// live files, oldest first. Once hasCurrent is set, batches go to the last one.
	live       []*file
	hasCurrent bool
	position   int64 // of the next batch in the last live file
	// free slots are ready for use. There is always at least one, because the last free slot is
	// only used for a batch that frees another slot.
	free []*slot
	// count is the number of slots, and limit the maximum. noSpace: the disk has no space for
	// another slot now.
	count, limit int
	creating     bool
	noSpace      bool
	nextName     int
	rolls        uint64
	// previous is the file before the current one, until writeSyncMark has put the sync mark there.
	previous *file

	// needCheckpoint lists the groups whose checkpoint may help to release the oldest file. It is
	// made anew when rolls, the number of files opened so far, has changed.
	needCheckpoint   []api.GroupID
	needCheckpointAt uint64
}

// When files run short, the journal copies the images of an old file into a new one, but only if
// they take at most 1/cheapShare of a file. Otherwise it waits for checkpoints.
const cheapShare = 4

// needsRoll reports whether a batch of this size does not fit into the current file.
func (j *Journal) needsRoll(size int64) bool {
	return !j.hasCurrent || j.position > 0 && j.position+size+sector > j.opts.FileBytes // with room for a sync mark
}

// roll opens the next file.
func (j *Journal) roll() {
	s := j.free[0]
	j.free = slices.Delete(j.free, 0, 1)
	j.rewriteOldImages(len(j.free) == 0)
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
	j.hasCurrent, j.position = true, 0
	j.rolls++
	j.noSpace = !j.opts.HasSpace(j.opts.FileBytes)
	if len(j.free) < 2 && j.count < j.limit && !j.creating && !j.noSpace {
		j.addSlot()
	}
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
}

// writeSyncMark leaves a mark in the previous file. It says that the current file has a synced
// batch. If the current file is lost, recovery can only notice the loss by this mark.
func (j *Journal) writeSyncMark() {
	f := j.previous
	if f == nil {
		return
	}
	j.previous = nil
	j.disk.WriteAt(f.slot.name, f.end, syncMark(j.header))
	j.disk.Sync(f.slot.name, func(err error) {
		if err != nil {
			j.opts.Fail(fmt.Errorf("journal: write %s: %w", f.slot.name, err))
		}
	})
}

// rewriteOldImages copies into the next batch the images that depend on the oldest files, so that
// these files can be reused. It goes on while more than half of the files are in use and the images
// are small. If must is true, the oldest file's images are copied in any case.
func (j *Journal) rewriteOldImages(must bool) {
	for n, f := range j.live {
		if !(must && n == 0) && !(j.runsShort(len(j.live)-n) && j.cheapToRewrite(f)) {
			return
		}
		j.rewriteImages(f)
	}
}

func (j *Journal) runsShort(live int) bool {
	if j.noSpace {
		return live > j.count/2
	}
	return live > j.limit/2
}

func (j *Journal) cheapToRewrite(f *file) bool {
	return int64(f.bytes+f.images*imageOverhead) <= j.opts.FileBytes/cheapShare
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
		for _, u := range i.asUpdates() {
			j.gathering.add(&u)
		}
		i.detach()
		j.newImages = append(j.newImages, i)
	}
}

// oldestNeeded returns the number of the oldest batch that is still needed.
func (j *Journal) oldestNeeded() uint64 {
	last := len(j.live) - 1
	for _, f := range j.live[:last] {
		if f.images > 0 {
			return f.first
		}
	}
	return j.live[last].first
}

// releaseFiles frees the slots of files whose batches are all below oldest.
func (j *Journal) releaseFiles(oldest uint64) {
	for j.live[0].last < oldest {
		j.free = append(j.free, j.live[0].slot)
		j.live = slices.Delete(j.live, 0, 1)
	}
}

// addSlot creates a spare journal file in the background. If that fails, the journal stops growing
// and makes do with the files that it has.
func (j *Journal) addSlot() {
	j.createSlot(func(err error) {
		if err == nil {
			return
		}
		j.limit = j.count
		j.opts.Trace(trace.Event{
			Level: trace.Warn, Name: "journal: no room for another file", Detail: err.Error(),
		})
	})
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
	j.disk.Create(s.name, s.size)
	j.disk.Sync(s.name, func(err error) {
		if err != nil {
			made(err)
			return
		}
		j.disk.Sync(j.opts.Folder, made)
	})
}

// NeedCheckpoint lists the groups that should make a checkpoint, so that the journal can release
// its oldest file. The list is sorted, and empty while there are enough files. After its
// checkpoint, a group is not listed again until the journal opens another file.
func (j *Journal) NeedCheckpoint() []api.GroupID {
	if !j.runsShort(len(j.live)) || j.cheapToRewrite(j.live[0]) {
		return nil
	}
	helps := func(g api.GroupID) bool {
		i := j.images[g]
		return i != nil && i.firstFile == j.live[0] && i.bytes > 0 && i.checkpointRoll < j.rolls
	}
	if j.needCheckpointAt != j.rolls {
		j.needCheckpoint, j.needCheckpointAt = j.Groups(), j.rolls
	}
	j.needCheckpoint = slices.DeleteFunc(j.needCheckpoint, func(g api.GroupID) bool { return !helps(g) })
	return slices.Clone(j.needCheckpoint)
}

// attach records that the image's oldest needed update is in f, which keeps f from being reused.
func (i *Image) attach(f *file) {
	i.firstFile = f
	f.images++
	f.bytes += i.bytes
}

// detach undoes attach, so that the image no longer keeps its first file from being reused.
func (i *Image) detach() {
	if i.firstFile == nil {
		return
	}
	i.firstFile.images--
	i.firstFile.bytes -= i.bytes
	i.firstFile = nil
}

func (j *Journal) traceMark(name string) {
	j.opts.Trace(trace.Event{Level: trace.Mark, Name: name})
}

// slotName numbers the slots of a folder from 00.
func slotName(folder string, n int) string { return fmt.Sprintf("%s%02d", folder, n) }
