package osenv

import "github.com/reprise-mq/reprise/broker/env"

var _ env.Recycler = (*Disk)(nil)

// minRecycled is the size of the smallest load that uses recycled memory. Smaller ones are cheap to
// allocate.
const minRecycled = 32 << 10

// Recycle keeps the memory of a Load for a later one; see env.Recycler.
func (d *Disk) Recycle(data []byte) {
	if cap(data) >= minRecycled {
		d.recycled.Put(&data)
	}
}

// memory returns length bytes for a load, possibly with old contents. It discards recycled memory
// of more than twice that size, because the process may keep the data for a long time.
func (d *Disk) memory(length int) []byte {
	if length >= minRecycled {
		if b, ok := d.recycled.Get().(*[]byte); ok && length <= cap(*b) && cap(*b) <= 2*length {
			return (*b)[:length]
		}
	}
	return make([]byte, length)
}
