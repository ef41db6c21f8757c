package segment

// copyLoads bounds the memory of all copies of a node, in units of MaxLoadBytes. So much may wait for the
// disk, and as much is read at a time to verify copies.
const copyLoads = 8

// copyWriter writes the bytes of a copy or a repair. They go to the page cache at once, and on to the device
// as the budget for background work allows. So the final sync has little to write.
type copyWriter struct {
	log Log
	// unsent has the ranges that have not reached the device, oldest first. The first is on its way.
	unsent []fileRange
	// whenSent, unless it is nil, is called when unsent is empty.
	whenSent func()
}

type fileRange struct {
	name     string
	position int64
	length   int
}

// write writes data at a position of a file.
func (w *copyWriter) write(name string, position int64, data []byte) {
	w.log.Files.WriteCached(name, position, data)
	w.count(len(data))

	if n := len(w.unsent); n > 1 {
		last := &w.unsent[n-1]
		if last.name == name && last.position+int64(last.length) == position {
			last.length += len(data)
			return
		}
	}
	w.unsent = append(w.unsent, fileRange{name, position, len(data)})
	if len(w.unsent) == 1 {
		w.sendNext()
	}
}

// flush calls done when the device has all that was written. That may be before flush returns.
func (w *copyWriter) flush(done func()) {
	if len(w.unsent) == 0 {
		done()
		return
	}
	w.whenSent = done
}

func (w *copyWriter) sendNext() {
	r := w.unsent[0]
	w.log.Files.WriteBack(r.name, r.position, r.length, func() {
		w.unsent = w.unsent[1:]
		if len(w.unsent) > 0 {
			w.sendNext()
		} else if done := w.whenSent; done != nil {
			w.whenSent = nil
			done()
		}
		w.count(-r.length)
	})
}

// count adds to the bytes of all copies that wait for the device, and pauses the copies while these are many.
func (w *copyWriter) count(bytes int) {
	c := w.log.Cache
	if c == nil || c.PauseCopies == nil {
		return
	}
	c.unwritten += bytes
	c.PauseCopies(c.unwritten >= copyLoads*w.log.Limits.OrDefault().MaxLoadBytes)
}
