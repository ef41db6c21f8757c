package osenv

import (
	"os"
	"slices"
)

// writeBackBytes is how much of a file gathers in the page cache before it is sent to the device.
const writeBackBytes = 1 << 20

// osFile is a file of a Folder. It sends what is written to the device in steps, ahead of the sync.
// Otherwise the sync of a segment would send many megabytes at once, and the journal's next sync
// would wait behind them.
type osFile struct {
	*os.File
	unsent unsentRange
}

// WriteAt implements File.
func (f *osFile) WriteAt(position int64, pieces ...[]byte) error {
	n, err := writePieces(f.File, position, pieces)
	if from, to := f.unsent.add(position, int64(n)); from < to {
		startWriteBack(f.File, from, to)
	}
	return err
}

// Sync makes the file's data and size durable, but not its time stamps.
func (f *osFile) Sync() error {
	f.unsent = unsentRange{}
	return syncData(f.File)
}

// Evict drops a range from the page cache; see File.
func (f *osFile) Evict(position, length int64) { dropPages(f.File, position, length) }

// Cached implements File.
func (f *osFile) Cached(position int64, length int) int { return cachedBytes(f.File, position, length) }

// ReadAhead implements File.
func (f *osFile) ReadAhead(position, length int64) { readAhead(f.File, position, length) }

// cachedWriteBytes limits one write of WriteCached. Linux may cache a write in one folio, and sends a folio to
// the device whole, even if WriteBack asks for less.
const cachedWriteBytes = 64 << 10

// WriteCached implements File.
func (f *osFile) WriteCached(position int64, data []byte) error {
	for chunk := range slices.Chunk(data, cachedWriteBytes) {
		if _, err := f.File.WriteAt(chunk, position); err != nil {
			return err
		}
		position += int64(len(chunk))
	}
	return nil
}

// WriteBack implements File.
func (f *osFile) WriteBack(position, length int64) error {
	return awaitWriteBack(f.File, position, length)
}

// unsentRange is the last run of consecutive writes that was not sent to the device.
type unsentRange struct{ from, to int64 }

// add notes a write, and returns the range to send now, which may be empty. The range ends at a
// multiple of writeBackBytes, so that the next write does not change a page that is on its way.
func (r *unsentRange) add(position, length int64) (from, to int64) {
	if position != r.to {
		r.from = position
	}
	r.to = position + length
	from, to = r.from, max(r.from, r.to-r.to%writeBackBytes)
	r.from = to
	return from, to
}
