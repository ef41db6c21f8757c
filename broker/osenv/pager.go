package osenv

import (
	"errors"
	"io"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
)

var _ files.Pager = (*Disk)(nil)

// backgroundWorkers limits the concurrent calls of background work that wait for the device. They have
// workers of their own, so that they never keep a sync or a cached read from getting one.
const backgroundWorkers = 32

// LoadPiece takes the next step of a load; see files.Pager.
func (d *Disk) LoadPiece(ticket env.Ticket, p files.Piece) {
	d.enqueue(&call{kind: loadPiece, name: p.Name, ticket: ticket, position: p.Position, length: p.Length, piece: &p})
}

// WriteCached writes to the page cache only; see files.Pager.
func (d *Disk) WriteCached(name string, position int64, data []byte) {
	d.enqueue(&call{kind: writeCached, name: name, position: position, pieces: [][]byte{data}, length: len(data)})
}

// WriteBack sends a range of a file to the device; see files.Pager.
func (d *Disk) WriteBack(ticket env.Ticket, name string, position int64, length int) {
	d.enqueue(&call{kind: writeBack, name: name, ticket: ticket, position: position, length: length})
}

// isBackground reports whether a call is background work that waits for the device.
func (c *call) isBackground() bool {
	return c.kind == writeBack || c.kind == loadPiece && c.piece.DeviceBytes > 0
}

func (d *Disk) loadPiece(l *fileQueue, c *call, err error) {
	var data []byte
	if err == nil {
		err = d.open(l)
	}
	if err == nil {
		data, err = d.readPiece(l, c.piece)
	}
	d.driver.inbox.addNow(func(p env.Process) { p.Loaded(c.ticket, data, err) })
}

// readPiece extends the data of a piece from the open file.
func (d *Disk) readPiece(l *fileQueue, p *files.Piece) ([]byte, error) {
	data := p.Data
	have := len(data)
	length := int(max(min(int64(p.Length), l.size-p.Position), 0))
	if data != nil {
		length = min(length, cap(data)) // the file may have grown since the first step
	}
	if length <= have {
		return data, nil
	}

	position := p.Position + int64(have)
	end := min(have+l.file.Cached(position, length-have)+p.DeviceBytes, length)
	if end == have {
		return data, files.ErrPartial
	}
	if data == nil {
		data = d.memory(length)
	}
	n, err := l.file.ReadAt(data[have:end], position)
	switch {
	case errors.Is(err, io.EOF):
		return data[:have+n], nil
	case err != nil:
		return nil, explain(err, "read", l.name)
	case end < length:
		return data[:end], files.ErrPartial
	}
	return data[:end], nil
}

// writeBack sends the call's range to the device, and waits for it. A length of 0 reaches to the end of the file.
func (l *fileQueue) writeBack(c *call, err error) {
	// A file is synced before it is closed, so only an open one has anything to write.
	if err == nil && l.file != nil && l.broken == nil {
		// The kernel reports a failed write only once. So the queue remembers it for the next sync.
		_ = l.rememberSyncError(l.file.WriteBack(c.position, int64(c.length)))
	}
}
