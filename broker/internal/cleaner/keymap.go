package cleaner

import (
	"crypto/sha256"
	"math"

	"github.com/reprise-mq/reprise/broker/api"
)

// maxOffsets limits the uncleaned offsets of a pass, because the map stores each in 32 bits.
const maxOffsets = math.MaxUint32

// digest stands for a key. With a full map, a record has the digest of another key with a
// probability below 1e-22.
type digest [12]byte

func digestOf(key []byte) digest {
	sum := sha256.Sum256(key)
	return digest(sum[:])
}

// keyMap has the last offset of each key from base on. A Go map grows by splitting small tables, so
// it takes memory by need, and no insert takes long.
type keyMap struct {
	base api.Offset
	last map[digest]uint32
}

func (m *keyMap) put(key []byte, offset api.Offset) { m.last[digestOf(key)] = uint32(offset - m.base) }

// hasLater reports whether the key has a record above the offset.
func (m *keyMap) hasLater(key []byte, offset api.Offset) bool {
	last, ok := m.last[digestOf(key)]
	return ok && m.base+api.Offset(last) > offset
}
