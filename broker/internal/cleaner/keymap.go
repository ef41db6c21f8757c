package cleaner

import (
	"crypto/sha256"
	"encoding/binary"
	"math"

	"github.com/reprise-mq/reprise/broker/api"
)

// maxOffsets is how far from the map's base the 32 bits of a slot reach.
const maxOffsets = math.MaxUint32

// digest stands for a key. With a full map, a record has the digest of another key with a
// probability below 1e-22.
type digest [12]byte

func digestOf(key []byte) digest {
	sum := sha256.Sum256(key)
	return digest(sum[:])
}

// keyMap has the last offset of each key from base on. It consists of hash tables with linear
// probing. Each grows by itself, so that no insert takes long.
//
// A Go map would cost several cache misses in a row for each key, so a large pass would take nearly
// twice as long for each record as a small one. Here it is one miss, and prefetch overlaps them.
type keyMap struct {
	base api.Offset
	// salt keeps producers from choosing keys that crowd into one place.
	salt   uint64
	tables [1 << tableBits]table
	count  int
	// prefetched only keeps the compiler from removing the loads of prefetch.
	prefetched uint32
}

const tableBits = 8

type table struct {
	// slots are at most three quarters used. Their number is 0 or a power of two.
	slots []slot
	used  int
	// far has the offsets of the slots whose end is maxOffsets. It takes long gaps to get there.
	far map[digest]api.Offset
}

type slot struct {
	key digest
	// end is the offset after the key's last record, counted from the base. It is 0 in a free slot.
	end uint32
}

func (m *keyMap) put(key digest, offset api.Offset) {
	t, _ := m.home(key)
	if 4*t.used >= 3*len(t.slots) {
		m.grow(t)
	}
	s := m.find(key)
	if s.end == 0 {
		t.used++
		m.count++
	}
	if *s = (slot{key, uint32(min(offset+1-m.base, maxOffsets))}); s.end == maxOffsets {
		if t.far == nil {
			t.far = make(map[digest]api.Offset)
		}
		t.far[key] = offset
	}
}

// hasLater reports whether the key has a record above the offset.
func (m *keyMap) hasLater(key digest, offset api.Offset) bool {
	s := m.find(key)
	if s != nil && s.end == maxOffsets {
		return m.tables[m.tableOf(key)].far[key] > offset
	}
	return s != nil && s.end != 0 && m.base+api.Offset(s.end) > offset+1
}

// prefetch loads the slots of some records into the CPU's cache, all at the same time.
func (m *keyMap) prefetch(records []record) {
	for i := range records {
		if t, at := m.home(records[i].digest); t.slots != nil {
			m.prefetched += t.slots[at].end
		}
	}
}

// home returns where the search for a key begins.
func (m *keyMap) home(key digest) (*table, int) {
	t := &m.tables[m.tableOf(key)]
	return t, int(m.hash(key)>>32) & (len(t.slots) - 1)
}

func (m *keyMap) tableOf(key digest) int { return int(m.hash(key) >> (64 - tableBits)) }
func (m *keyMap) hash(key digest) uint64 { return binary.LittleEndian.Uint64(key[:]) * (m.salt | 1) }

// find returns the slot of a key, or the free one that it would get. It returns nil if the key's
// table has no slots.
func (m *keyMap) find(key digest) *slot {
	t, at := m.home(key)
	if t.slots == nil {
		return nil
	}
	for t.slots[at].end != 0 && t.slots[at].key != key {
		at = (at + 1) & (len(t.slots) - 1)
	}
	return &t.slots[at]
}

func (m *keyMap) grow(t *table) {
	old := t.slots
	t.slots = make([]slot, max(2*len(old), 4))
	for _, s := range old {
		if s.end != 0 {
			*m.find(s.key) = s
		}
	}
}
