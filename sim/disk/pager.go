package disk

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
)

var _ files.Pager = (*Handle)(nil)

// paging is what a disk keeps for the calls of files.Pager.
type paging struct {
	cached      func(name string) bool
	pieceBegins func(bytes int) (ended func())
	plainLoads  int
}

// WatchPieces calls begins whenever the running process sends a piece of background work to the device. The
// result is called just before the process gets the answer.
func (d *Disk) WatchPieces(begins func(bytes int) (ended func())) { d.pieceBegins = begins }

// PlainLoads counts the calls of Load, which are no pieces of background work.
func (d *Disk) PlainLoads() int { return d.plainLoads }

func (d *Disk) beginPiece(bytes int) (ended func()) {
	if d.pieceBegins == nil || bytes == 0 {
		return func() {}
	}
	return d.pieceBegins(bytes)
}

// Cache says that the page cache has the files whose names are accepted, for LoadPiece. Otherwise it has
// nothing, which is the worst case for a node.
func (d *Disk) Cache(has func(name string) bool) { d.cached = has }

// LoadPiece takes the next step of a load; see files.Pager.
func (h *Handle) LoadPiece(ticket env.Ticket, p files.Piece) {
	if h.dead() {
		return
	}
	d := h.disk
	cached := d.cached != nil && d.cached(p.Name)
	if !cached && p.DeviceBytes == 0 {
		d.agenda.After(0, func() {
			h.answer(func(to env.Process) { to.Loaded(ticket, p.Data, files.ErrPartial) })
		})
		return
	}

	left := p.Length - len(p.Data)
	length := min(left, p.DeviceBytes)
	delay := d.loadDelay
	if cached {
		length = left
		delay = func(int) env.Time { return 0 }
	}
	ended := d.beginPiece(p.DeviceBytes)
	h.load(p.Name, p.Position+int64(len(p.Data)), length, delay, func(to env.Process, data []byte, err error) {
		if err == nil && len(data) == length && length < left {
			err = files.ErrPartial
		}
		if len(p.Data) > 0 && (err == nil || err == files.ErrPartial) {
			data = append(slices.Grow(p.Data, left), data...)
		}
		ended()
		to.Loaded(ticket, data, err)
	})
}

// WriteCached writes at a position of a file; see files.Pager.
func (h *Handle) WriteCached(name string, position int64, data []byte) {
	h.WriteAt(name, position, data)
}

// WriteBack moves bytes of a file that its next sync would have to move; see files.Pager. It takes as
// long as a load of them.
func (h *Handle) WriteBack(ticket env.Ticket, name string, _ int64, length int) {
	if h.dead() {
		return
	}
	d := h.disk
	calls := &queue{}
	moved := 0
	if f := d.files[name]; f != nil {
		calls = &f.queue
		moved = min(length, f.unsynced)
		f.unsynced -= moved
	}
	delay := d.loadDelay(moved)
	d.loaded -= int64(moved)
	answer := h.answerAfter(d.latest[name])
	ended := d.beginPiece(length)
	h.scheduleEnd(calls, delay, func() {
		answer(func(p env.Process) {
			ended()
			p.Loaded(ticket, nil, nil)
		})
	})
}
