package cleaner

import (
	"encoding/binary"

	"github.com/reprise-mq/reprise/broker/api"
)

// rounds says which records of a pass are replaced, even if their keys do not fit into one map.
//
// A full map gives up tables, and later rounds take their keys. Before the map is reused, one more read
// of the log notes its verdicts. Several shorter passes would each leave a copy of the survivors on
// disk, behind the records that are still uncleaned.
type rounds struct {
	keyMap
	// The map has the tables from first on, except for so many postponed ones at the end.
	first, postponed int
	// settled has the verdicts for the tables below first. The tables of a round share them.
	settled [1 << tableBits]*verdicts
	noted   verdicts
}

func (r *rounds) end() int { return len(r.tables) - r.postponed }

func (r *rounds) covers(key digest) bool {
	table := r.tableOf(key)
	return r.first <= table && table < r.end()
}

// shrink postpones tables until the map has at most so many keys, or only one table.
func (r *rounds) shrink(keys int) {
	for r.count > keys && r.end() > r.first+1 {
		r.postponed++
		r.count -= r.tables[r.end()].used
		r.tables[r.end()] = table{}
	}
}

// nextRound empties the map, once its verdicts are noted.
func (r *rounds) nextRound() {
	for v := (&verdicts{changes: r.noted.changes}); r.first < r.end(); r.first++ {
		r.settled[r.first], r.tables[r.first] = v, table{}
	}
	r.postponed, r.count, r.noted = 0, 0, verdicts{}
}

// replaced reports whether the key has a record above the offset. It needs the last round's map.
func (r *rounds) replaced(key digest, offset api.Offset) bool {
	if v := r.settled[r.tableOf(key)]; v != nil {
		return v.replacedAt(offset)
	}
	return r.hasLater(key, offset)
}

// verdicts has the offsets at which a round's records change from kept to replaced, or back. A key has
// one kept record, so it causes at most two changes.
type verdicts struct {
	// changes has the differences between those offsets, as varints.
	changes []byte
	// at is the last change that was written or read, and replaced is the verdict from there on.
	at       api.Offset
	replaced bool
	read     int
}

// note takes ascending offsets.
func (v *verdicts) note(offset api.Offset, replaced bool) {
	if replaced != v.replaced {
		v.changes, v.at, v.replaced = binary.AppendUvarint(v.changes, uint64(offset-v.at)), offset, replaced
	}
}

// replacedAt is fastest with ascending offsets.
func (v *verdicts) replacedAt(offset api.Offset) bool {
	if offset < v.at {
		*v = verdicts{changes: v.changes}
	}
	for {
		step, n := binary.Uvarint(v.changes[v.read:])
		if n == 0 || v.at+api.Offset(step) > offset {
			return v.replaced
		}
		v.at, v.replaced, v.read = v.at+api.Offset(step), !v.replaced, v.read+n
	}
}
