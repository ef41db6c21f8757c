package journal

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/trace"
)

// Options has the settings of a journal.
type Options struct {
	// Folder has the journal's files, and must have no others. Its name ends with a slash.
	Folder string
	// MustExist: the node had a journal before, so a missing or empty one counts as damaged.
	MustExist bool
	// Check, if not nil, may read an existing journal before Open writes to it. Open fails with its error.
	Check func(*Journal) error
	// FileBytes is the size of each file, a multiple of 512. A file is larger only if a single
	// batch needs it.
	FileBytes int64
	// Files is the maximum number of files, at least minFiles. All files together should have room
	// for several times the entries that the raft groups hold.
	Files int
	// ReadBytes is how much Open reads at a time; 0 means a whole file. A larger batch is read whole.
	ReadBytes int64
	// HasSpace reports whether the disk has space for another file of this size. If not, the
	// journal makes do with its present files.
	HasSpace func(bytes int64) bool
	// Compute is env.Workers.Run for work on so many bytes, or nil.
	Compute func(bytes int, work, done func())
	// Now returns the monotonic time. If it is nil, PrefersExtents is always false. After calls a function later,
	// and then Flush. It must be set if Now is.
	Now   func() env.Time
	After func(wait env.Time, do func())
	// ShortOfCPU reports whether the cores are nearly saturated. It may be nil.
	ShortOfCPU func() bool
	// Salt returns a random number. The journal uses it for Header.Salt, which distinguishes the
	// batches written after this Open from older ones.
	Salt func() uint64
	// Fail is called when a write or a sync has failed. The node must then stop: it can no longer
	// make its votes and acknowledgements durable.
	Fail func(error)
	// Trace receives rare events, such as the reuse of a file or the discovery of a torn write.
	Trace trace.Sink
	// Limits may be nil for the defaults.
	Limits *limits.Node
}

// Journal is the write-ahead log of a node.
type Journal struct {
	disk   *files.Files
	opts   Options
	images map[api.GroupID]*Image
	// uncounted is the size of the entries appended since OverLimit last added up the sizes of all
	// raft groups' entries.
	uncounted int

	// gathering has the encoded updates of the next batch.
	gathering draft
	// mustSync is set once an update of the next batch changes more than a commit index.
	mustSync bool
	// waiting has the callbacks to run after the next batch's sync.
	waiting []waiter
	// mustSyncThrough is the number of the last batch that got an update which needs a sync.
	mustSyncThrough uint64
	// newImages lists the images whose first update, or a full copy, is in the next batch.
	newImages []*Image
	// holders own the segments that must be synced before the next batch is written.
	holders []Holder
	// load has the sizes of the next batch's entries.
	load batchLoad
	// idleFlushes counts the calls of Flush that put off a write, because no caller waits for it.
	idleFlushes int
	// syncUnrecorded is set if the last batch had updates. Another batch must then follow, even an
	// empty one, because only a later header proves to recovery that those updates were synced.
	syncUnrecorded bool

	// The batch that is being written, or else the last one.
	inFlight        bool
	sealed          []byte
	inFlightWaiters []waiter
	header          Header
	inFlightLoad    batchLoad
	inFlightSince   env.Time

	choice choice
	// lingering is set while the next batch waits for further entries; see choice.linger.
	lingering bool

	salt, start  uint64 // Header.Salt and Header.Start of this run
	next, synced uint64 // sequence numbers of the next batch and of the last synced batch
	slots

	// withExtents is set once the journal writes batches of version 3. These batches get extents
	// only after the conversion is done.
	withExtents bool
	// rewriteDue is set if the conversion needs the next batch to open a file and copy all images.
	rewriteDue bool
	// removing is set while the conversion waits for the removal of a file.
	removing   bool
	conversion conversion
}

// waiter is a caller of Append that waits for a sync.
type waiter struct {
	done func()
	// batch must be synced before done runs. Only assertSynced reads it.
	batch uint64
}

const (
	// minFiles is the fewest files that a journal needs: one being written, one that holds older
	// batches, and a free one.
	minFiles = 3
	// maxKeptBuffer is the largest buffer for gathering updates that the journal keeps.
	maxKeptBuffer = 8 << 20
)

// Append adds an update to the next batch and applies it to the raft group's in-memory state (its
// Image). It calls done when all updates so far are synced. If done is nil, the write may be put
// off for a while. An update that holds only a commit index needs no sync of its own. The caller
// must not change the entries afterwards.
func (j *Journal) Append(u Update, done func()) {
	if j.add(&u) {
		j.mustSync = true
		j.mustSyncThrough = j.next
	}

	// The order of the cases matters. The batch in flight is sealed, so it cannot answer for updates that
	// are still gathering. And a caller with nothing new must still wait for the batch in flight: otherwise a
	// follower would acknowledge a repeated append before the first one is synced.
	w := waiter{done: done, batch: j.mustSyncThrough}
	switch {
	case done == nil:
	case j.mustSync:
		j.waiting = append(j.waiting, w)
	case j.inFlight:
		j.inFlightWaiters = append(j.inFlightWaiters, w)
	default:
		j.assertSynced(w)
		done()
	}
}

// Flush writes and syncs the next batch, unless the disk is still writing the one before. The node
// calls Flush after every burst of events. If no caller waits for the batch, Flush puts it off for
// up to Limits.IdleFlushes calls, to save syncs.
func (j *Journal) Flush() {
	if j.inFlight || j.lingering || !j.due() {
		return
	}
	if j.rewriteDue || j.needsRoll(sectors(j.gathering.size())) {
		j.roll()
	}
	j.write()
}

// Probe makes the next Flush write and sync a batch, even an empty one, so that the caller can time the disk.
func (j *Journal) Probe() {
	j.syncUnrecorded = true
	j.idleFlushes = j.opts.Limits.IdleFlushes
}

// Groups lists the raft groups that have state in the journal, sorted. It ends with the keys of the logs that
// are set aside, which look like groups without a replica; see IsAside.
func (j *Journal) Groups() []api.GroupID { return slices.Sorted(maps.Keys(j.images)) }

// Image returns a raft group's state in the journal, or nil if there is none. The result is not a
// copy: every Append for the group modifies it.
func (j *Journal) Image(g api.GroupID) *Image { return j.images[g] }

// Idle reports whether no batch is in flight and no caller waits for one.
func (j *Journal) Idle() bool { return !j.inFlight && len(j.waiting) == 0 }

// Synced returns the number of the last synced batch. It never falls, not even from one Open to the next.
func (j *Journal) Synced() uint64 { return j.synced }

// Oldest returns the number of the first batch that is not synced yet, and whether a caller waits
// for it. If a caller waits and the number stays the same for long, the disk has stalled.
func (j *Journal) Oldest() (batch uint64, awaited bool) {
	return j.synced + 1, j.inFlight || len(j.waiting) > 0
}

// countsPerLimit makes OverLimit cheap to call often: OverLimit recomputes the memory use of all
// raft groups only after another limit/countsPerLimit bytes of entries were appended.
const countsPerLimit = 8

// OverLimit lists the raft groups that should make a checkpoint, so that the entries of all other
// groups fit into limit bytes of memory. Each checkpoint costs a sync, so it picks as few groups as
// possible: those that use the most memory.
func (j *Journal) OverLimit(limit int) (groups []api.GroupID) {
	if j.uncounted <= limit/countsPerLimit {
		return nil
	}
	j.uncounted = 0

	groups = j.Groups()
	groups = slices.DeleteFunc(groups, func(g api.GroupID) bool { return j.images[g].bytes == 0 })
	slices.SortFunc(groups, func(a, b api.GroupID) int {
		return cmp.Or(cmp.Compare(j.images[a].bytes, j.images[b].bytes), cmp.Compare(a, b))
	})
	for k, g := range groups {
		limit -= j.images[g].bytes
		if limit < 0 {
			j.traceMark("journal: images over the memory limit")
			return groups[k:]
		}
	}
	return nil
}

// Backlog reports the callers that wait for a sync, and by how much the journal's accounts of its
// images are wrong.
func (j *Journal) Backlog(note func(what string, amount int)) {
	note("callers that wait for the journal", len(j.waiting)+len(j.inFlightWaiters)+len(j.holders))

	var images, bytes int
	for _, f := range j.live {
		images += f.images
		bytes += f.bytes
	}
	for _, group := range j.Groups() {
		i := j.images[group]
		note("miscounted bytes of entries", i.bytes-totalBytes(i.entries))
		if i.firstFile != nil {
			images--
			bytes -= i.bytes
		}
	}
	note("miscounted images in journal files", images)
	note("miscounted bytes in journal files", bytes)
}

// add encodes an update into the next batch and applies it to the raft group's Image. It returns
// false if the update needs no sync, because it holds only a commit index.
func (j *Journal) add(u *Update) (needsSync bool) {
	i := j.images[u.Group]
	alreadyForgotten := i == nil && u.Forget
	if u.fields() == 0 || alreadyForgotten {
		return false
	}
	if i == nil {
		i = &Image{Group: u.Group}
		// Recovery skips a group's updates until it finds one that begins the group's whole state.
		u.reset = true
		j.images[u.Group] = i
		j.newImages = append(j.newImages, i)
	}

	if err := i.check(u); err != nil {
		panic(fmt.Sprintf("journal: group %d: %v: %s", u.Group, err, i.describeMisfit(u)))
	}
	i.assertVoteStays(u)
	i.assertCheckpointWithinLog(u)

	needsSync = i.mustSync(u)
	j.gathering.add(u)
	if u.Holder != nil && !slices.Contains(j.holders, u.Holder) {
		j.holders = append(j.holders, u.Holder)
	}
	j.uncounted += totalBytes(u.Entries)
	for _, e := range u.Entries {
		j.load.all += len(e.GetData())
	}

	before := i.bytes
	awaited := u.Checkpoint != nil && j.awaitsCheckpoints() && i.firstFile == j.live[0]
	i.apply(u)
	if i.firstFile != nil {
		i.firstFile.bytes += i.bytes - before
	}
	if u.Checkpoint != nil {
		i.checkpointRoll = j.rolls
	}

	if u.Forget {
		i.detach()
		delete(j.images, u.Group)
	} else if awaited && j.isCheap(i.bytes) {
		// The image is copied now, before it grows again. Many busy groups are never small at the same
		// time, and one batch with all their entries would hold up every write of the node.
		j.rewriteImage(i)
	}
	return needsSync
}

// due reports whether Flush should write the next batch. It counts the calls that put a write off.
func (j *Journal) due() bool {
	records := j.gathering.size() - headerBytes
	if len(j.waiting) > 0 || records >= j.opts.Limits.IdleBytes {
		return true
	}
	if records == 0 && !j.syncUnrecorded {
		return false
	}
	j.idleFlushes++
	return j.idleFlushes >= j.opts.Limits.IdleFlushes
}

// write seals the updates gathered so far into a batch, and starts its write and sync.
func (j *Journal) write() {
	f := j.live[len(j.live)-1]
	for _, i := range j.newImages {
		// The group may have been forgotten since its image was listed.
		if j.images[i.Group] == i {
			i.attach(f)
		}
	}
	j.newImages = j.newImages[:0]

	j.header = Header{
		Number: j.next,
		Salt:   j.salt,
		Start:  j.start,
		Synced: j.synced,
		Oldest: j.oldestNeeded(),
		// The extra sector is for the marker that writeSyncMark appends to this file once the
		// journal has moved on to the next one.
		Size:        uint64(max(f.slot.size, j.position+sectors(j.gathering.size())+sector)),
		WithExtents: j.withExtents,
	}
	f.slot.hasVersion2 = f.slot.hasVersion2 || !j.withExtents
	j.syncUnrecorded = j.gathering.size() > headerBytes
	write := j.seal(func() { j.writeAndSync(j.sealed, j.batchSynced) })

	j.waiting, j.inFlightWaiters = j.inFlightWaiters[:0], j.waiting
	j.mustSync = false
	j.idleFlushes = 0
	f.last = j.next
	j.next++
	j.inFlight = true
	j.load.holders = len(j.holders)
	j.inFlightLoad, j.load = j.load, batchLoad{}
	if j.opts.Now != nil {
		j.inFlightSince = j.opts.Now()
	}
	j.syncHolders(write)
}

// seal turns the gathered updates into j.sealed, and returns write. If that needs fresh memory, which may be
// slow, the result first lets a worker do it.
func (j *Journal) seal(write func()) func() {
	defer j.gathering.reset()
	if j.opts.Compute == nil || j.gathering.size() <= max(j.opts.Limits.KeptBufferBytes, cap(j.sealed)) {
		j.sealed = j.gathering.seal(j.sealed, j.header)
		return write
	}

	// The worker gets the draft for itself, because updates go on gathering while the worker runs.
	var sealed []byte
	taken := j.gathering
	header := j.header
	j.gathering = draft{}
	return func() {
		work := func() { sealed = taken.seal(nil, header) }
		j.opts.Compute(taken.size(), work, func() {
			j.sealed = sealed
			write()
		})
	}
}

// batchSynced gets the result of a batch's sync.
func (j *Journal) batchSynced(err error) {
	// After an error the batch stays in flight for ever. So nothing else is written, and no callback
	// is called.
	if err != nil {
		j.opts.Fail(fmt.Errorf("journal: write %s: %w", j.live[len(j.live)-1].slot.name, err))
		return
	}
	j.synced = j.next - 1
	j.timeBatch()

	followsVersion2 := j.previous != nil && j.previous.slot.hasVersion2
	if followsVersion2 && j.withExtents {
		// An earlier release cannot read this batch of version 3, and learns of it only from the
		// sync mark in the previous file. So the batch is acknowledged after the mark's sync.
		j.writeSyncMark(j.endBatch)
		return
	}
	j.writeSyncMark(func() {})
	j.endBatch()
}

// endBatch runs after a batch is synced. It frees the files that are no longer needed, and runs
// the callbacks that wait for the batch.
func (j *Journal) endBatch() {
	j.releaseFiles(j.header.Oldest)
	if cap(j.sealed) > j.opts.Limits.KeptBufferBytes && len(j.sealed) == sector {
		j.sealed = nil // batches are small again, so free the large buffer
	}

	// The callbacks may call Append and Flush, so the journal must be ready for the next batch
	// first.
	waiters := j.inFlightWaiters
	j.inFlightWaiters = nil
	j.inFlight = false
	j.convert()
	for _, w := range waiters {
		j.assertSynced(w)
		w.done()
	}

	// The slice is reused, unless a callback has started a batch that has its own.
	if j.inFlightWaiters == nil {
		clear(waiters)
		j.inFlightWaiters = waiters[:0]
	}
}

// assertSynced checks that a caller is told of a sync only when all updates up to its own are durable.
func (j *Journal) assertSynced(w waiter) {
	if w.batch > j.synced {
		invariant.Broken("journal: acknowledging updates of batch %d, but the last synced batch is %d",
			w.batch, j.synced)
	}
}
