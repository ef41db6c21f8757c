package disk

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/prng"
)

// faults are a disk's faults other than crashes.
type faults struct {
	// damaged are the damaged sectors that have not been rewritten.
	damaged map[sectorID]sectorDamage
	// These fields count the faults that are still to come:
	//   - failWrite: writes that will fail;
	//   - failSync: syncs that will fail;
	//   - misdirected: writes to segments that will go to a wrong place;
	//   - stale: reads of segments that will miss an earlier write.
	failWrite, failSync, misdirected, stale int
	// failReads is the percentage of the loads of segments that fail.
	failReads int64
	// failed: a call has failed since the process started, other than the load of a segment.
	failed bool
	// hadDamage: data on stable storage was damaged, or a write is about to go astray.
	hadDamage bool
	// hits has the files that faults have harmed.
	hits []hit
	// lengths has the old length of each file that a fault has deleted or truncated.
	lengths map[string]int64
}

type sectorID struct {
	file   *file
	sector int64
}

// sectorDamage is the damage of a sector.
type sectorDamage struct {
	// lost: the sector cannot be read until it is written.
	lost bool
	// bad marks the bytes that differ from what was written.
	bad [sector]bool
}

// repair applies a change to the damage of a sector. Rewritten bytes are no longer damaged, and a
// truncation removes all damage after the new end. It returns true if no damage is left.
func (w *sectorDamage) repair(c change, sectorNumber int64) bool {
	from := max(c.position-sectorNumber*sector, 0)
	to := min(c.position-sectorNumber*sector+int64(len(c.data)), sector)
	if c.data == nil {
		to = sector
	}
	for i := from; i < to; i++ {
		w.bad[i] = false
	}
	w.lost = w.lost && from >= to
	return *w == sectorDamage{}
}

// Flip flips a synced bit of a file, both for the process and on stable storage. It skips a byte
// that is already damaged, because a second flip could restore it. It returns false if it changed
// nothing.
func (d *Disk) Flip(name string, position int64, bit uint) bool {
	if w := d.damaged[sectorID{d.files[name], position / sector}]; w.bad[position%sector] {
		return false
	}
	return d.damageAt(name, position, func(f *file, w *sectorDamage) {
		f.own()
		f.durable[position] ^= 1 << bit
		f.seen[position] ^= 1 << bit
		w.bad[position%sector] = true
	})
}

// BreakSector makes a sector of a file unreadable until it is written again. It returns false if
// the file has no synced data at the position.
func (d *Disk) BreakSector(name string, position int64) bool {
	return d.damageAt(name, position, func(_ *file, w *sectorDamage) { w.lost = true })
}

func (d *Disk) damageAt(name string, position int64, do func(*file, *sectorDamage)) bool {
	f := d.files[name]
	if f == nil || position >= int64(len(f.durable)) || position >= int64(len(f.seen)) {
		return false
	}
	at := sectorID{f, position / sector}
	if at.hasPendingWrite() {
		return false // a write under way will replace the damage
	}
	d.addDamage(at, func(w *sectorDamage) { do(f, w) })
	return true
}

// addDamage adds damage to a sector.
func (x *faults) addDamage(at sectorID, how func(*sectorDamage)) {
	x.noteHarm(at.file.name, Damage)
	if x.damaged == nil {
		x.damaged = make(map[sectorID]sectorDamage)
	}
	w := x.damaged[at]
	how(&w)
	x.damaged[at] = w
}

// FailWrite makes the next write to a file fail.
func (x *faults) FailWrite() { x.failWrite++ }

// FailSync makes the next sync fail, and lose the changes that it should make durable.
func (x *faults) FailSync() { x.failSync++ }

// Misdirect makes the next write to a segment go wrong without an error. Its data overwrites an
// earlier place of the file, or is lost. The right place keeps its old data. This happens when the
// write is synced.
func (x *faults) Misdirect() {
	x.misdirected++
	x.hadDamage = true
}

// ReadStale makes the next read of a segment miss an earlier write: a part of one sector is zero.
// Later reads are right again.
func (x *faults) ReadStale() { x.stale++ }

// FailReads makes a percentage of the loads of segments fail from now on, as a bad cable or a network
// volume does. Other loads and listings fail a fiftieth as often. The files stay intact.
func (x *faults) FailReads(percent int64) { x.failReads = percent }

// failsRead reports whether the current load or listing must fail.
func (d *Disk) failsRead(name string) bool {
	ofSegment, among := strings.HasSuffix(name, segments), int64(100)
	if !ofSegment {
		among *= 50 // or a node would never get past its journal
	}
	if d.failReads == 0 || prng.Scale(prng.Hash(d.seed, d.operations, drawFailure), among) >= d.failReads {
		return false
	}
	d.noteHarm(name, BadRead)
	d.failed = d.failed || !ofSegment
	return true
}

// Unlink deletes a file, immediately and durably.
func (t *tree) Unlink(name string) {
	f := t.folders[parent(name)]
	t.bind(name, nil)
	delete(f.durable, name)
	f.pending = slices.DeleteFunc(f.pending, func(r rename) bool { return r.name == name })
}

// Empty deletes all files of a folder, as if the file system there were not mounted.
func (t *tree) Empty(folder string) {
	for _, name := range t.Names() {
		if parent(name) == folder {
			t.Unlink(name)
		}
	}
}

// Exchange exchanges a folder's files with those of another disk, as if the two disks were mounted
// in each other's place.
func (d *Disk) Exchange(other *Disk, name string) {
	mine, theirs := d.takeOut(name), other.takeOut(name)
	d.putIn(name, theirs)
	other.putIn(name, mine)
}

func (t *tree) takeOut(name string) map[string]*file {
	out := make(map[string]*file)
	for _, at := range t.Names() {
		if parent(at) == name {
			out[at] = t.files[at]
		}
	}
	t.Empty(name)
	return out
}

func (t *tree) putIn(name string, in map[string]*file) {
	maps.Copy(t.files, in)
	t.names = nil
	maps.Copy(t.makeFolder(name).durable, in)
}

// LoseFile deletes a file, immediately and durably. It returns false if the file had no synced
// data.
func (d *Disk) LoseFile(name string) bool {
	f := d.files[name]
	if f == nil || !d.noteLoss(f) {
		return false
	}
	d.Unlink(name)
	return true
}

// Cut changes the length of a file, immediately and durably. It returns false if the file had no
// synced data, or already had that length.
func (d *Disk) Cut(name string, size int64) bool {
	f := d.files[name]
	if f == nil || int64(len(f.seen)) == size || !d.noteLoss(f) {
		return false
	}
	f.drop(f.changeCount())
	f.durable = slices.Clone(resize(f.durable, size))
	f.reread()
	return true
}

// Swap exchanges the contents of two files, immediately and durably.
func (d *Disk) Swap(a, b string) {
	f, g := d.files[a], d.files[b]
	f.drop(f.changeCount())
	g.drop(g.changeCount())
	f.durable, g.durable = g.durable, f.durable
	f.reread()
	g.reread()
	d.noteHarm(a, Damage)
	d.noteHarm(b, Damage)
}

// noteLoss notes the length of a file that is about to be cut or deleted. It returns false if the
// file has no synced data.
func (d *Disk) noteLoss(f *file) bool {
	if len(f.durable) == 0 {
		return false
	}
	if d.lengths == nil {
		d.lengths = make(map[string]int64)
	}
	d.noteHarm(f.name, Damage)
	d.lengths[f.name] = max(d.lengths[f.name], int64(len(f.durable)))
	return true
}

// Incomplete returns the names of files that a fault has deleted or truncated, sorted. A file is
// left out once it has its old length again.
func (d *Disk) Incomplete() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.lengths)), func(name string) bool {
		return d.files[name] != nil && int64(len(d.files[name].seen)) >= d.lengths[name]
	})
}

// CancelFaults cancels the faults that have not happened yet. Existing damage stays.
func (x *faults) CancelFaults() {
	x.failWrite, x.failSync, x.misdirected, x.stale, x.failReads = 0, 0, 0, 0, 0
}

// Failed reports whether an injected fault has failed a call since the process started. Loads of
// segments do not count, because a node has to outlive their failure.
func (x *faults) Failed() bool { return x.failed }

// HadDamage reports whether data on stable storage was ever damaged.
func (x *faults) HadDamage() bool { return x.hadDamage }

// DamagedFile returns the name of a damaged file, or "" if there is none. Damage that was
// overwritten does not count, even if the new data is not synced yet.
func (d *Disk) DamagedFile() string {
	var names []string
	//detvet:allow maporder the names are sorted
	for at, w := range d.damaged {
		if d.files[at.file.name] == at.file && !at.willBeRepaired(w) {
			names = append(names, at.file.name)
		}
	}
	slices.Sort(names)
	if len(names) == 0 {
		return ""
	}
	return names[0]
}

// Undamaged reports whether a file on stable storage has no damage.
func (d *Disk) Undamaged(name string) bool {
	f := d.files[name]
	if int64(len(d.Platter(name))) < d.lengths[name] {
		return false
	}
	//detvet:allow maporder one is enough, whichever comes first
	for at := range d.damaged {
		if at.file == f {
			return false
		}
	}
	return true
}

// Damaged reports whether a file has damage before a position. Damage that was overwritten does not
// count, even if the new data is not synced yet.
func (d *Disk) Damaged(name string, below int64) bool {
	f := d.files[name]
	//detvet:allow maporder one is enough, whichever comes first
	for at, w := range d.damaged {
		if at.file != f {
			continue
		}
		for _, c := range f.pending {
			if c.data != nil {
				w.repair(c, at.sector) // changes only the local copy w, not d.damaged
			}
		}
		inside := w.lost && at.sector*sector < below
		for i := int64(0); i < sector && at.sector*sector+i < below; i++ {
			inside = inside || w.bad[i]
		}
		if inside {
			return true
		}
	}
	return false
}

// repairOverwritten removes the damage of the sectors that a change has overwritten on stable
// storage.
func (x *faults) repairOverwritten(f *file, c change) {
	if len(x.damaged) == 0 {
		return
	}
	//detvet:allow maporder what goes does not depend on the order
	for at, w := range x.damaged {
		switch {
		case at.file != f:
		case w.repair(c, at.sector):
			delete(x.damaged, at)
		default:
			x.damaged[at] = w
		}
	}
}

// unreadable reports whether a part of a file cannot be read. A rewritten sector can be read at
// once, even before it is synced.
func (x *faults) unreadable(f *file, position int64, length int) bool {
	if len(x.damaged) == 0 || length == 0 {
		return false
	}
	for s := position / sector; s <= (position+int64(length)-1)/sector; s++ {
		at := sectorID{f, s}
		if w := x.damaged[at]; w.lost && !at.willBeRepaired(w) {
			return true
		}
	}
	return false
}

// willBeRepaired reports whether the unsynced writes will repair all damage of a sector.
func (at sectorID) willBeRepaired(w sectorDamage) bool {
	return slices.ContainsFunc(at.file.pending, func(c change) bool { return c.data != nil && w.repair(c, at.sector) })
}

// hasPendingWrite reports whether an unsynced write covers a part of a sector.
func (at sectorID) hasPendingWrite() bool {
	return slices.ContainsFunc(at.file.pending, func(c change) bool {
		return c.data != nil && c.position/sector <= at.sector && (c.position+int64(len(c.data))-1)/sector >= at.sector
	})
}

// failsWrite reports whether the current write must fail, and failsSync whether the current sync
// must. A sync of a file without unsynced changes does not fail.
func (x *faults) failsWrite(f *file) bool { return x.take(f, &x.failWrite) }
func (x *faults) failsSync(f *file) bool  { return len(f.pending) > 0 && x.take(f, &x.failSync) }

// drop loses the oldest unsynced changes of a file, up to the change with the given number. An
// operating system does the same after a failed sync: it drops the dirty pages.
func (f *file) drop(through uint64) {
	f.own()
	if through > f.settled {
		f.pending = f.pending[through-f.settled:]
		f.settled = through
	}
	f.reread()
}

// reread rebuilds the content that the process sees: the data on stable storage, plus the changes
// that are still pending.
func (f *file) reread() {
	f.seen = slices.Clone(f.durable)
	for _, c := range f.pending {
		f.seen = c.apply(f.seen)
	}
}

func (x *faults) take(f *file, left *int) bool {
	if *left == 0 {
		return false
	}
	*left--
	x.failed = true
	x.noteHarm(f.name, FailedWrite)
	return true
}

// segments is the suffix of segment files. Misdirect and ReadStale hit only these files, because a
// node can repair them from other replicas.
const segments = ".seg"

// divert begins a pending Misdirect fault. It takes the first write out of the changes that a sync
// is about to make durable, and returns it to be passed to misplace. It leaves a resize in the
// write's place, so the file still grows. ok is false if no write was taken out.
func (d *Disk) divert(f *file, through uint64) (astray change, ok bool) {
	if d.misdirected == 0 || !strings.HasSuffix(f.name, segments) || through <= f.settled {
		return change{}, false
	}
	i := slices.IndexFunc(f.pending[:through-f.settled], func(c change) bool { return len(c.data) > 0 })
	if i < 0 {
		return change{}, false
	}
	d.misdirected--
	c := f.pending[i]
	f.pending[i] = change{position: max(c.position+int64(len(c.data)), int64(len(f.durable)))}
	return c, true
}

// misplace puts the data of a misdirected write at an earlier place of the file. If there is no
// earlier place, the data is lost. The process then reads what is on stable storage, as if the
// written data had left the page cache.
func (d *Disk) misplace(f *file, c change) {
	// A write heals an unreadable sector, but this write misses its place. So count it as damage
	// even if that place already holds the same bytes.
	d.noteHarm(f.name, Damage)
	// A later change of the same sync may have truncated the file.
	c.data = c.data[:max(0, min(int64(len(c.data)), int64(len(f.durable))-c.position))]
	d.markDifferences(f, c.position, c.data)
	if before := c.position / sector; before > 0 && len(c.data) > 0 {
		d.operations++
		at := c.position - sector*(1+prng.Scale(prng.Hash(d.seed, d.operations, drawElsewhere), before))
		was := slices.Clone(f.durable[at : at+int64(len(c.data))])
		copy(f.durable[at:], c.data)
		d.markDifferences(f, at, was)
	}
	f.reread()
}

// markDifferences compares a part of a file with the data that should be there, and marks wrong
// bytes as damaged.
func (d *Disk) markDifferences(f *file, position int64, should []byte) {
	for i, c := range should {
		if f.durable[position+int64(i)] != c {
			p := position + int64(i)
			d.addDamage(sectorID{f, p / sector}, func(w *sectorDamage) { w.bad[p%sector] = true })
		}
	}
}

// readStale zeroes a part of the data that a read returns, if a ReadStale fault is due. It zeroes
// from a random byte to the end of that sector, which looks as if the latest appends to the sector
// had not happened.
func (d *Disk) readStale(f *file, data []byte) {
	if d.stale == 0 || !strings.HasSuffix(f.name, segments) || len(data) == 0 {
		return
	}
	d.stale--
	d.noteHarm(f.name, BadRead)
	d.operations++
	at := prng.Scale(prng.Hash(d.seed, d.operations, drawElsewhere), int64(len(data))) / sector * sector
	end := min(at+sector, int64(len(data)))
	written := int64(len(bytes.TrimRight(data[at:end], "\x00"))) // zeroing zeros would be no fault
	from := min(prng.Scale(prng.Hash(d.seed, d.operations, drawMissed), end-at), max(written-1, 0))
	clear(data[at+from : end])
}
