package restore

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// rangeBytes limits a range with several batches. It becomes one entry, which a fetch reads as a whole.
const rangeBytes = 512 << 10

// offsetRange is what one request restores; see api.RestoreRecordsRequest.
type offsetRange struct {
	from, to api.Offset
	batches  []byte
	// records leaves out those below the log start. compressed counts batches.
	records    int64
	compressed int
}

// cutter divides a partition's log into ranges. From the end of any range it finds the same further
// ranges, so a late request of an interrupted run is only a duplicate.
type cutter struct {
	logStart api.Offset
	// open is the range that takes the next batch.
	open  offsetRange
	yield func(offsetRange) bool
}

var errStopped = errors.New("no more ranges are wanted")

// add copies the next batch. Its only error is errStopped.
func (c *cutter) add(data []byte) error {
	base, _ := batch.Position(data)
	end, r := batch.End(data), &c.open
	tooLong := func() bool { return end-r.from >= segment.LeapOffsets }
	full := len(r.batches)+len(data) > rangeBytes || r.compressed == partition.MaxCompressedBatches
	if (full || tooLong()) && !c.cutAt(r.to) || tooLong() && !c.skipTo(base) {
		return errStopped
	}
	r.to, r.batches = end, append(r.batches, data...)
	r.records += int64(end - max(base, c.logStart))
	if batch.CompressionOf(data) != batch.None {
		r.compressed++
	}
	return nil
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
