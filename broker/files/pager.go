package files

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/env"
)

// Pager is a disk whose process decides how much moves between the page cache and the device at a time.
// Its calls keep their order among the other calls on the file.
type Pager interface {
	// LoadPiece takes the next step of a Load. Process.Loaded receives the data so far, with ErrPartial if
	// the Load needs further steps.
	LoadPiece(ticket env.Ticket, p Piece)
	// WriteCached is WriteAt, but leaves the data in the cache until WriteBack or Sync.
	WriteCached(name string, position int64, data []byte)
	// WriteBack sends a range of a file to the device, which does not make it durable. Then Process.Loaded is
	// called without data. If the write fails, the file's next Sync reports that.
	WriteBack(ticket env.Ticket, name string, position int64, length int)
}

// Piece is a step of a Load. It reads on as far as the cache has the data, and then DeviceBytes more.
type Piece struct {
	// Name, Position and Length are those of the whole Load.
	Name     string
	Position int64
	Length   int
	// Data is the result of the last step, which the process gives back.
	Data []byte
	// DeviceBytes is 0 for a step that must not wait for the device.
	DeviceBytes int
}

// ErrPartial is the result of a Piece that has not reached the end of its Load.
var ErrPartial = errors.New("a part of the range is still to be read")

// loadPiece takes the next step of a load. Without a Pager, nothing counts as cached, and one step reads all.
func (f *Files) loadPiece(p Piece, done func([]byte, error)) {
	pager, pages := f.disk.(Pager)
	switch {
	case pages:
		t := f.ticket()
		f.loads[t] = done
		if f.OnLoad != nil && p.DeviceBytes > 0 {
			f.OnLoad(t)
		}
		pager.LoadPiece(t, p)
	case p.DeviceBytes == 0:
		done(nil, ErrPartial)
	default:
		f.Load(p.Name, p.Position, p.Length, done)
	}
}

// WriteCached writes at a position of a file. The caller must pass the range to WriteBack, or sync it.
func (f *Files) WriteCached(name string, position int64, data []byte) {
	if pager, ok := f.disk.(Pager); ok {
		pager.WriteCached(name, position, data)
		return
	}
	f.disk.WriteAt(name, position, data)
}

// writeBack sends a range to the device now. Without a Pager, it only waits for the file's earlier calls.
func (f *Files) writeBack(name string, position int64, length int, done func()) {
	t := f.ticket()
	f.loads[t] = func([]byte, error) { done() }
	if pager, ok := f.disk.(Pager); ok {
		pager.WriteBack(t, name, position, length)
		return
	}
	f.disk.Load(t, name, position, 0)
}
