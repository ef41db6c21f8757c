package checker

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// bound is what a read tells about the end of the log: at some moment while the read was under way,
// the end offset was in the interval [least, most].
type bound struct {
	*histories.Operation
	least, most api.Offset
}

// noMost stands for "no upper bound".
const noMost api.Offset = math.MaxInt64

func (b *bound) exact() bool { return b.least == b.most }

// readBounds returns what each read of the partition tells about the end of the log.
func (p *partition) readBounds() []bound {
	bounds := make([]bound, 0, len(p.fetches)+len(p.lists)+len(p.deletes))
	for _, list := range [][]*histories.Operation{p.fetches, p.lists, p.deletes} {
		for _, o := range list {
			b := bound{Operation: o, most: noMost}
			if start, ok := startSeen(o); ok {
				b.least = start
			}
			switch o.Call.Op {
			case histories.Fetch:
				p.fetchBound(&b)
			case histories.ListOffsets:
				p.listBound(&b)
			case histories.DeleteRecords:
				if o.Outcome == histories.Ok {
					b.least = max(b.least, o.Call.Offset)
				}
			}
			b.least = min(b.least, mostOffset)
			if b.most != noMost {
				b.most = min(max(b.most, -1), mostOffset)
			}
			if b.least > 0 || b.most != noMost {
				bounds = append(bounds, b)
			}
		}
	}
	return bounds
}

// listBound narrows the bounds of the log's end by the answer to a ListOffsets:
//   - An answer to EARLIEST adds no bound.
//   - If a search by time stamp found a record, the end lies above that record.
//   - A committed read may stop below the end, at an open transaction.
//   - Any other answer is the end itself.
func (p *partition) listBound(b *bound) {
	o := b.Operation
	switch {
	case o.Outcome != histories.Ok || o.Call.Spec == api.OffsetSpec_EARLIEST:
	case o.Answer.Found:
		b.least = max(b.least, o.Answer.Offset+1)
	case p.stopsAtStable(o):
		b.least = max(b.least, o.Answer.Offset)
	default:
		b.least, b.most = o.Answer.Offset, o.Answer.Offset
	}
}

// fetchBound narrows b, the range of possible log end offsets, using the answer to a fetch:
//   - The high watermark and the records in the answer give a lower bound.
//   - After a success without records, the end was at most the requested offset.
//   - After OFFSET_OUT_OF_RANGE, the requested offset was either above the end, or below the log
//     start and so below the end. outOfRange tells which, if that can be known.
func (p *partition) fetchBound(b *bound) {
	o := b.Operation
	if o.Answer != nil {
		b.least = max(b.least, o.Answer.HighWatermark)
		if next := o.Answer.Next; next > o.Call.Offset {
			b.least = max(b.least, next)
		}
		for _, r := range o.Answer.Records {
			if !p.broken || r.Offset <= mostOffset && !p.isDisputed(r.Offset) {
				b.least = max(b.least, r.Offset+1)
			}
		}
	}
	switch {
	case foundNothing(o) && !p.stopsAtStable(o):
		b.most = o.Call.Offset
	case o.Outcome == histories.Fail && o.Code == api.Code_OFFSET_OUT_OF_RANGE:
		switch p.outOfRange(o) {
		case aboveEnd:
			b.most = o.Call.Offset - 1
		case belowStart:
			b.least = max(b.least, o.Call.Offset+1)
		case eitherEnd:
			p.report.Ambiguous++
		}
	}
}

// side tells where the requested offset lay if a fetch was answered with OFFSET_OUT_OF_RANGE: above
// the end of the log, or below its start.
type side uint8

const (
	// neither: the requested offset is negative. That is out of range in every log, so the answer
	// tells nothing about this one.
	neither side = iota
	aboveEnd
	belowStart
	eitherEnd
)

// outOfRange returns the side of the log on which the requested offset of a fetch lay. Normally the
// log start and the high watermark in the answer show the side. Without them, the result is
// eitherEnd if the log start may have risen above the offset, and otherwise aboveEnd.
func (p *partition) outOfRange(o *histories.Operation) side {
	asked := o.Call.Offset
	switch {
	case asked < 0:
		return neither
	case asked == 0:
		return belowStart // the end is never below 0
	case o.Answer != nil && o.Answer.LogStart > asked:
		return belowStart
	case o.Answer != nil && o.Answer.LogStart >= 0 && o.Answer.HighWatermark >= 0:
		return aboveEnd
	case !p.startMayExceed(asked, o.Completed):
		return aboveEnd
	}
	return eitherEnd
}

// gatherAsked fills p.asked with the running maximum of the log starts that the DeleteRecords
// operations asked for. Failed deletes do not count, because they never move the log start.
func (p *partition) gatherAsked() {
	highest := api.Offset(0)
	for _, o := range p.deletes {
		switch {
		case o.Outcome == histories.Fail:
		case o.Call.Offset >= 0:
			highest = max(highest, o.Call.Offset)
		case o.Outcome == histories.Ok && o.Answer.LogStart >= 0:
			highest = max(highest, o.Answer.LogStart) // offset -1 deletes up to the log's end
		default:
			highest = noMost
		}
		p.asked = append(p.asked, highest)
	}
}

// startMayExceed reports whether retention, or a DeleteRecords invoked before the given history
// index, may have moved the log start above an offset.
func (p *partition) startMayExceed(offset api.Offset, before histories.Index) bool {
	return p.retention || p.startAtMost(before) > offset
}

// startAtMost returns the highest log start that is possible before an event, or NoOffset if nothing
// can have been deleted.
func (p *partition) startAtMost(before histories.Index) api.Offset {
	if p.retention {
		return noMost
	}
	n, _ := slices.BinarySearchFunc(p.deletes, before, func(o *histories.Operation, i histories.Index) int {
		return cmp.Compare(o.Invoked, i)
	})
	if n == 0 {
		return histories.NoOffset
	}
	return p.asked[n-1]
}

// startSeen returns the log start, if the answer to an operation tells it.
func startSeen(o *histories.Operation) (api.Offset, bool) {
	if o.Answer == nil {
		return 0, false
	}
	switch o.Call.Op {
	case histories.Produce, histories.Fetch, histories.DeleteRecords:
		return min(o.Answer.LogStart, mostOffset), o.Answer.LogStart >= 0
	case histories.ListOffsets:
		if isSearch(o.Call) {
			return min(o.Answer.LogStart, mostOffset), o.Answer.LogStart >= 0
		}
		return min(o.Answer.Offset, mostOffset), o.Call.Spec == api.OffsetSpec_EARLIEST
	}
	return 0, false
}

// showsCurrentStart reports whether an answer has the current log start. That of a fetch or a
// produce may be older.
func showsCurrentStart(o *histories.Operation) bool {
	_, told := startSeen(o)
	return told && o.Outcome == histories.Ok && (o.Call.Op == histories.ListOffsets || o.Call.Op == histories.DeleteRecords)
}

// startKnownUntil returns the event up to which mayBeTrimmed holds. After the last read of the log
// start, retention may have deleted any record without a trace in the history.
func (p *partition) startKnownUntil() histories.Index {
	if !p.retention {
		return histories.Never
	}
	until := histories.Index(0)
	for _, o := range slices.Concat(p.lists, p.deletes) {
		if showsCurrentStart(o) {
			until = max(until, o.Invoked)
		}
	}
	return until
}

// mayBeTrimmed returns an upper bound on the log start offset at startKnownUntil, by assuming that
// every DeleteRecords of unknown outcome took effect. If one of them asked to delete all records,
// there is no bound, and the result is the maximum offset.
func (p *partition) mayBeTrimmed() api.Offset {
	start := p.highestLogStart()
	for _, o := range p.deletes {
		switch {
		case o.Outcome != histories.Info:
		case o.Call.Offset < 0:
			return noMost
		default:
			start = max(start, o.Call.Offset)
		}
	}
	return start
}

// highestLogStart returns the highest log start that any answer shows.
func (p *partition) highestLogStart() api.Offset {
	start := api.Offset(0)
	see := func(o *histories.Operation) {
		if s, ok := startSeen(o); ok {
			start = max(start, s)
		}
	}
	for i := range p.sends {
		see(p.sends[i].Operation)
	}
	for _, list := range [][]*histories.Operation{p.fetches, p.lists, p.deletes} {
		for _, o := range list {
			see(o)
		}
	}
	return start
}
