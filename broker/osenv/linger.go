package osenv

import "time"

// lingerTime is the longest time that a small append waits for further appends to its file.
const lingerTime = 20 * time.Millisecond

// linger reports whether a call that was just queued may wait. Nobody can see an append before
// another call on its file or on a folder, and that call ends the wait. So many small appends cost
// one wake-up of a worker, and one write.
func (d *Disk) linger(l *fileQueue, c *call) bool {
	bytes, waits := d.lingering[l]
	if c.kind != appendTo || !waits && len(l.calls) > 1 || bytes+len(c.data) >= mergeMax {
		return false
	}
	d.lingering[l] = bytes + len(c.data)
	if !d.lingerEnds {
		d.lingerEnds = true
		time.AfterFunc(d.lingerTime, d.endLinger)
	}
	return true
}

// endLinger hands all appends that linger to the workers.
func (d *Disk) endLinger() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lingerEnds = false
	for l := range d.lingering {
		d.schedule(l)
	}
}
