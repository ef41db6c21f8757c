package batch

import "math"

// tally checks that a batch has exactly the records that its header counts. They may come in parts.
type tally struct {
	summary
	info     Info
	portable bool
	deltas   deltas
	// test is nil except in Checker.Find.
	test RecordTest
	// checked counts the valid records.
	checked int32
	err     error
}

func newTally(data []byte, info Info, portable bool) tally {
	return tally{oldest: math.MaxInt64, latest: math.MinInt64, info: info, portable: portable, deltas: deltasOf(data)}
}

// add checks the records in plain, and returns their size. Unless plain is the last part, it may end
// within a record.
func (t *tally) add(plain []byte, last bool) int {
	c := cursor{data: plain, portable: t.portable}
	for ; t.checked < t.info.Count; t.checked++ {
		if !last && isCutShort(plain[c.at:]) {
			return c.at
		}
		if t.checked > 0 {
			t.deltas.advance(&c, t.info.Count-t.checked)
		}
		timestamp := t.info.timestamp(c.open(t.deltas.next))
		if t.latest = max(t.latest, timestamp); timestamp < t.oldest && timestamp != noTimestamp {
			t.oldest = timestamp
		}
		t.largest = max(t.largest, c.length)
		keyless := c.field() == nil
		t.keyless = t.keyless || keyless
		if t.test != nil && len(t.found) < maxFound && t.test(timestamp, keyless) {
			t.found = append(t.found, t.checked)
		}
		c.field() // the value
		for range c.number() {
			c.header()
		}
		if !c.close() {
			t.err = invalidError("malformed record")
			return c.at
		}
	}
	if c.left() > 0 {
		t.err = invalidError("bytes after the last record")
	}
	return c.at
}
