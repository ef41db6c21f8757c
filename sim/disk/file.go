package disk

import (
	"fmt"
	"hash/crc32"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// file is one file from its creation to its removal.
type file struct {
	queue
	sharing
	name   string
	number uint64
	// seen is the content that the process reads: the synced content plus the pending changes.
	seen []byte
	// durable is the synced content.
	durable []byte
	pending []change
	settled uint64 // how many changes have left pending
	// unsynced counts the bytes that were written since the last call of Sync.
	unsynced int
}

// change is a write of data at a position. Without data, it is a truncation to that position.
type change struct {
	position int64
	data     []byte
	// pieces are the process's buffers, and sum is their checksum at the call, to detect a reuse.
	pieces [][]byte
	sum    uint32
	call   *call
}

func checksum(pieces [][]byte) (sum uint32) {
	for _, b := range pieces {
		sum = crc32.Update(sum, castagnoli, b)
	}
	return sum
}

// changeCount counts the changes so far. This is also the number of the latest change.
func (f *file) changeCount() uint64 { return f.settled + uint64(len(f.pending)) }

// addChange makes a change visible to the process.
func (f *file) addChange(c change) {
	f.own()
	c.sum = checksum(c.pieces)
	f.pending = append(f.pending, c)
	f.seen = c.apply(f.seen)
}

// settle makes all changes up to the given number durable, and returns them.
func (f *file) settle(through uint64) []change {
	if through <= f.settled {
		return nil
	}
	n := through - f.settled
	done := f.pending[:n:n]
	for _, c := range done {
		if checksum(c.pieces) != c.sum {
			panic(fmt.Sprintf("disk: data of a write to %s at %d was changed after the call", f.name, c.position))
		}
		f.durable = c.apply(f.durable)
	}
	if f.pending = f.pending[n:]; len(f.pending) == 0 {
		f.pending = nil // the array would keep the written data alive
	}
	f.settled = through
	return done
}

// apply returns the content after the change. It may reuse the memory of the old content.
func (c change) apply(image []byte) []byte {
	if c.data == nil {
		return resize(image, c.position)
	}
	if end := c.position + int64(len(c.data)); end > int64(len(image)) {
		image = resize(image, end)
	}
	copy(image[c.position:], c.data)
	return image
}

// resize truncates a content, or extends it with zeros.
func resize(image []byte, size int64) []byte {
	old := int64(len(image))
	if size <= old {
		return image[:size]
	}
	if size > int64(cap(image)) {
		// Doubling copies less than append, which grows a large slice by a quarter.
		return append(make([]byte, 0, max(size, 2*old)), image...)[:size]
	}
	image = image[:size]
	clear(image[old:])
	return image
}

// folder is a directory on the simulated disk: its durable entries, and the unsynced changes to
// them.
type folder struct {
	queue
	name string
	// durable holds the files whose directory entries survive any crash. The entries that the
	// running process sees are stored separately, in the disk's tree struct.
	durable map[string]*file
	// folders holds the subfolders whose directory entries survive any crash.
	folders map[string]*folder
	pending []rename
	settled uint64
}

// rename is a change of a directory entry. It binds name to a file or a folder, or removes the
// entry if both are nil.
type rename struct {
	name   string
	file   *file
	folder *folder
	call   *call // nil for the creation of a folder, which is durable at once
}

func newFolder(name string) *folder {
	return &folder{name: name, durable: make(map[string]*file), folders: make(map[string]*folder)}
}

func (f *folder) changeCount() uint64 { return f.settled + uint64(len(f.pending)) }

// settle makes all renames up to the given number durable.
func (f *folder) settle(through uint64) {
	for f.settled < through {
		f.apply(f.pending[0])
		f.pending[0].call.finish()
		f.pending = f.pending[1:]
		f.settled++
	}
}

func (f *folder) apply(r rename) {
	delete(f.durable, r.name)
	delete(f.folders, r.name)
	if r.file != nil {
		f.durable[r.name] = r.file
	}
	if r.folder != nil {
		f.folders[r.name] = r.folder
	}
}
