package osenv

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/bufferpool"
)

var _ env.Recycler = (*Disk)(nil)

// minRecycled is the size of the smallest load that uses recycled memory. Smaller ones are cheap to
// allocate.
const minRecycled = 32 << 10

// Recycle keeps the memory of a Load for a later one; see env.Recycler.
func (d *Disk) Recycle(data []byte) {
	if cap(data) >= minRecycled {
		bufferpool.Shared.Put(&data)
	}
}

// memory returns length bytes for a load, possibly with old contents. Their capacity is less than twice
// that, because the process may keep the data for a long time.
func (d *Disk) memory(length int) []byte {
	if length >= minRecycled {
		return *bufferpool.Shared.Get(length)
	}
	return make([]byte, length)
}
