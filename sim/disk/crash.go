package disk

import (
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/prng"
)

// sector is the unit of atomic writes, in bytes: a sector is written whole or not at all.
const sector = 512

// IsLongWrite reports whether the operation writes more than a sector to a file that is no segment.
func (op Operation) IsLongWrite() bool {
	return len(op.Data) > sector && !strings.HasSuffix(op.Name, segments)
}

// IsSegmentSync reports whether the operation syncs a segment.
func (op Operation) IsSegmentSync() bool {
	return op.Kind == Sync && strings.HasSuffix(op.Name, segments)
}

// Crash says what happens to unsynced changes when the power fails. The outcome is chosen at random
// for each file: all its changes are lost, some are, or none. So a later write to one file can
// survive while an earlier write to another is lost. The creations and removals in each folder are
// decided in the same way.
type Crash struct {
	// Lose is the chance in percent that a file loses all its unsynced changes. Mix is the chance
	// in percent that each change of the file is kept or lost separately.
	Lose, Mix int64
	// Tear is the chance in percent that a write is torn: only some of its sectors survive. It
	// applies to files that lose some of their changes.
	Tear int64
	// Scatter makes each sector of a torn write survive by itself, with a chance of one half.
	// Otherwise the sectors that survive, or those that are lost, are adjacent.
	Scatter bool
}

// Loss counts the changes that a crash destroyed.
type Loss struct {
	// These fields count:
	//   - Bytes: the unsynced bytes that were lost;
	//   - Writes: the writes that were lost entirely;
	//   - Torn: the writes that were lost in part;
	//   - Names: the files and folders whose creation or removal was lost.
	Bytes, Writes, Torn, Names int
}

// Image is the state of a disk at some time.
type Image struct{ tree tree }

// Wipe invalidates the process's Handle, empties the disk, and returns what was on it.
func (d *Disk) Wipe() Image {
	d.endLife()
	was := Image{d.tree}
	d.tree = newTree()
	return was
}

// Restore gives a wiped disk its old state.
func (d *Disk) Restore(was Image) { d.tree = was.tree }

// MarkClean takes the unsynced changes of a file for written, although they are not. The process
// still reads them, but no sync makes them durable. Linux does this with the pages of a failed sync.
// The file must exist.
func (d *Disk) MarkClean(name string) {
	f := d.files[name]
	f.settled, f.pending = f.changeCount(), nil
}

// PowerOff invalidates the process's Handle and decides which unsynced changes survive.
func (d *Disk) PowerOff(c Crash) Loss {
	d.endLife()
	d.crashes++
	if d.lying {
		c = Crash{Lose: 100} // the cache is lost, and no later change can have overtaken it
	}
	var loss Loss
	p := power{disk: d, crash: c, loss: &loss, files: make(map[string]*file), folders: make(map[string]*folder)}
	root := d.folders[""]
	p.applyToFolder(root)
	d.tree = tree{files: p.files, folders: p.folders}
	return loss
}

// power decides what one power failure destroys.
type power struct {
	disk  *Disk
	crash Crash
	loss  *Loss
	// files and folders are the disk's state after the failure.
	files   map[string]*file
	folders map[string]*folder
}

type fate uint8

const (
	keep fate = iota
	lose
	mix
)

func (p *power) draw(parts ...uint64) uint64 {
	return prng.Hash(prng.Hash(p.disk.seed, p.disk.crashes), parts...)
}

func (p *power) fate(of uint64) fate {
	switch x := prng.Scale(p.draw(of, drawMode), 100); {
	case x < p.crash.Lose:
		return lose
	case x < p.crash.Lose+p.crash.Mix:
		return mix
	default:
		return keep
	}
}

// applyToFolder applies the power failure to a folder and to everything in it. It first decides
// which directory entries survive, and then the contents of the surviving files.
func (p *power) applyToFolder(f *folder) {
	p.folders[f.name] = f
	p.applyToNames(f)
	f.queue = queue{}
	for _, name := range slices.Sorted(maps.Keys(f.durable)) {
		p.applyToFile(f.durable[name])
	}
	for _, name := range slices.Sorted(maps.Keys(f.folders)) {
		p.applyToFolder(f.folders[name])
	}
}

// applyToNames decides which unsynced creations and removals in a folder survive. If a name was
// changed several times, a change survives only if all earlier ones do.
func (p *power) applyToNames(f *folder) {
	changes := make(map[string][]rename)
	for _, r := range f.pending {
		changes[r.name] = append(changes[r.name], r)
	}
	fate := p.fate(prng.HashString(f.name))
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		all := changes[name]
		n := len(all)
		switch fate {
		case lose:
			n = 0
		case mix:
			n = int(prng.Scale(p.draw(prng.HashString(name), drawNames), int64(len(all))+1))
		case keep:
		}
		for _, r := range all[:n] {
			f.apply(r)
		}
		p.loss.Names += len(all) - n
	}
	f.settled += uint64(len(f.pending))
	f.pending = nil
}

// applyToFile decides which unsynced changes of a file survive.
func (p *power) applyToFile(f *file) {
	p.files[f.name] = f
	fate := p.fate(f.number)
	for i, c := range f.pending {
		number := f.settled + uint64(i)
		switch {
		case fate == keep:
			p.keepChange(f, c)
		case fate == lose:
			p.countLostChange(c)
		default:
			p.decideChange(f, c, number)
		}
	}
	f.settled += uint64(len(f.pending))
	f.pending = nil
	if !f.shared {
		f.seen = append(f.seen[:0], f.durable...)
	}
	f.queue = queue{}
}

// decideChange decides whether one change survives, in a file that loses only some of its changes.
func (p *power) decideChange(f *file, c change, number uint64) {
	switch {
	case c.data != nil && prng.Scale(p.draw(f.number, number, drawShape), 100) < p.crash.Tear:
		p.tearChange(f, c, number)
	case p.draw(f.number, number, drawKeep)&1 == 0:
		p.keepChange(f, c)
	default:
		p.countLostChange(c)
	}
}

// keepChange applies a change that reached stable storage before the power failure.
func (p *power) keepChange(f *file, c change) {
	f.durable = c.apply(f.durable)
	p.disk.repairOverwritten(f, c)
}

func (p *power) countLostChange(c change) {
	if c.data != nil {
		p.loss.Writes++
		p.loss.Bytes += len(c.data)
	}
}

// tearChange writes only some sectors of a change: the first ones, the last ones, the middle, or
// all but the middle.
func (p *power) tearChange(f *file, c change, number uint64) {
	first := c.position / sector
	count := (c.position+int64(len(c.data))-1)/sector - first + 1
	from := prng.Scale(p.draw(f.number, number, drawFrom), count+1)
	to := prng.Scale(p.draw(f.number, number, drawTo), count+1)
	if p.draw(f.number, number, drawSize)&1 == 0 {
		// The new size may reach stable storage without the data.
		f.durable = resize(f.durable, max(int64(len(f.durable)), c.position+int64(len(c.data))))
	}
	from, to = min(from, to), max(from, to)
	keeps := [4]func(int64) bool{
		func(s int64) bool { return s < from },
		func(s int64) bool { return s >= from },
		func(s int64) bool { return s >= from && s < to },
		func(s int64) bool { return s < from || s >= to },
	}[prng.Scale(p.draw(f.number, number, drawShape, drawFrom), 4)]
	if p.crash.Scatter {
		keeps = func(s int64) bool { return p.draw(f.number, number, drawKeep, uint64(s))&1 == 0 }
	}
	p.loss.Torn++
	for s := range count {
		start := max((first+s)*sector, c.position) - c.position
		end := min((first+s+1)*sector-c.position, int64(len(c.data)))
		if keeps(s) {
			p.keepChange(f, change{position: c.position + start, data: c.data[start:end]})
		} else {
			p.loss.Bytes += int(end - start)
		}
	}
}
