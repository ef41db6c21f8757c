package restore

import (
	"errors"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/segment"
)

// Limits of a range with several batches. A fetch reads it as a whole, and its leader decompresses it
// without a pause.
const (
	rangeBytes    = 512 << 10
	unpackedBytes = 2 << 20
)

// offsetRange is what one request restores; see api.RestoreRecordsRequest.
type offsetRange struct {
	from, to api.Offset
	batches  []byte
	// records leaves out those below the log start.
	records int64
	// unpacked is the size of the compressed batches when they are decompressed.
	unpacked int
}

// cutter divides a partition's log into ranges. From the end of any range it finds the same further
// ranges, so a late request of an interrupted run is only a duplicate.
type cutter struct {
	checker  *batch.Checker
	logStart api.Offset
	// open is the range that takes the next batch.
	open  offsetRange
	yield func(offsetRange) bool
}

var errStopped = errors.New("no more ranges are wanted")

// add copies the next batch.
func (c *cutter) add(data []byte) error {
	base, _ := batch.Position(data)
	if err := c.check(data); err != nil {
		return fmt.Errorf("the batch at offset %d: %w", base, err)
	}
	unpacked := c.checker.Unpacked()
	end, r := batch.End(data), &c.open
	tooLong := func() bool { return end-r.from >= segment.LeapOffsets }
	full := len(r.batches)+len(data) > rangeBytes || r.unpacked+unpacked > unpackedBytes
	if (full || tooLong()) && !c.cutAt(r.to) || tooLong() && !c.skipTo(base) {
		return errStopped
	}
	r.to, r.batches = end, append(r.batches, data...)
	r.records += c.countLive(data)
	r.unpacked += unpacked
	return nil
}

func (c *cutter) check(data []byte) error {
	c.checker.StepBytes = unpackedBytes
	c.checker.EndBurst()
	_, err := c.checker.Complete(c.checker.CheckStored, data, batch.LargestBytes)
	return err
}

// countLive returns how many records a checked batch has from the log start on.
func (c *cutter) countLive(data []byte) (count int64) {
	if base, _ := batch.Position(data); base >= c.logStart {
		return int64(batch.Count(data))
	}
	_ = batch.Visit(data, c.checker.Codecs, func(offset api.Offset, _ batch.Record) {
		if offset >= c.logStart {
			count++
		}
	})
	return count
}

// skipTo yields the open range, and then the gap up to an offset in at most two ranges.
func (c *cutter) skipTo(offset api.Offset) bool {
	from := c.open.to
	return c.cutAt(from) && c.cutAt(offset-(offset-from)%segment.LeapOffsets) && c.cutAt(offset)
}

// cutAt ends the open range at an offset, and yields it unless it is empty.
func (c *cutter) cutAt(offset api.Offset) bool {
	r := c.open
	r.to, c.open = offset, offsetRange{from: offset, to: offset}
	return r.from == r.to || c.yield(r)
}
