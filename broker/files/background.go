package files

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/env"
)

// Class is a kind of work for the disk. The classes of background work get equal bytes of the budget.
type Class uint8

// Classes of work.
const (
	// Urgent is no background work, and never waits for the budget: a start, or the catch-up of a follower.
	Urgent Class = iota
	// Reads are those of records for clients.
	Reads
	// Lookups are the short reads that find a place in a log. A search takes many, one after the other.
	Lookups
	// Copies are the reads and writes that copy or repair a log.
	Copies
	// Compaction reads the logs that it cleans.
	Compaction
	// Scrub looks for damage.
	Scrub

	classes
)

// Work says on whose behalf a file is read. The zero value is urgent.
type Work struct {
	Class Class
	// Left, unless it is nil, reports whether the requester no longer waits for the result.
	Left func() bool
}

func (w Work) hasLeft() bool { return w.Left != nil && w.Left() }

// ErrDropped is the result of a load whose requester has left. It says nothing about the file.
var ErrDropped = errors.New("nobody waits for the read any more")

// SetBudget makes background work share a budget from now on. Without one, all work is urgent.
func (f *Files) SetBudget(clock env.Clock, limits BudgetLimits) { f.budget = newBudget(clock, limits) }

// Tick drops the background work that nobody waits for, and lets other work pass a call that hangs. A
// process with a budget must call it several times a second.
func (f *Files) Tick() { f.budget.tick() }

// Waiting returns how many loads and write-backs wait for the budget.
func (f *Files) Waiting() int {
	if f.budget == nil {
		return 0
	}
	return f.budget.waiting()
}

// LoadFor is Load for any class of work. What the cache has is read at once, and the rest in pieces, as the
// budget allows. So later calls on the file may take effect before the load.
func (f *Files) LoadFor(w Work, name string, position int64, length int, done func([]byte, error)) {
	if w.Class == Urgent || f.budget == nil {
		f.Load(name, position, length, done)
		return
	}
	l := &backgroundLoad{files: f, work: w, piece: Piece{Name: name, Position: position, Length: length}, done: done}
	f.loadPiece(l.piece, l.loaded)
}

// backgroundLoad is an unfinished call of LoadFor.
type backgroundLoad struct {
	files *Files
	work  Work
	piece Piece
	done  func([]byte, error)
}

// loaded takes the result of a piece.
func (l *backgroundLoad) loaded(data []byte, err error) {
	if !errors.Is(err, ErrPartial) {
		l.done(data, err)
		return
	}
	l.piece.Data = data
	if l.work.hasLeft() {
		l.drop()
		return
	}
	l.files.budget.await(&turn{
		work:  l.work,
		name:  l.piece.Name,
		bytes: max(l.piece.Length-len(data), 1),
		take:  l.loadNext,
		drop:  l.drop,
	})
}

func (l *backgroundLoad) loadNext(bytes int, ended func()) {
	l.piece.DeviceBytes = bytes
	l.files.loadPiece(l.piece, func(data []byte, err error) {
		ended()
		l.loaded(data, err)
	})
}

func (l *backgroundLoad) drop() {
	l.files.Recycle(l.piece.Data)
	l.done(nil, ErrDropped)
}

// WriteBack sends what a copy has written with WriteCached to the device, in pieces, as the budget allows.
// Then it calls done. The file's next Sync reports an error.
func (f *Files) WriteBack(name string, position int64, length int, done func()) {
	if f.budget == nil {
		f.writeBack(name, position, length, done)
		return
	}
	take := func(bytes int, ended func()) {
		f.writeBack(name, position, bytes, func() {
			ended()
			if bytes == length {
				done()
				return
			}
			f.WriteBack(name, position+int64(bytes), length-bytes, done)
		})
	}
	f.budget.await(&turn{work: Work{Class: Copies}, name: name, bytes: length, take: take})
}
