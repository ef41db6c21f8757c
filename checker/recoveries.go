package checker

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// This file takes out of a history what a recovery has given up. The other checks then judge the rest as usual.

// loss is a histories.Recovered note: the offsets from from up to, but not including, to count for nothing.
type loss struct {
	from, to api.Offset
	// ended is the event at which the recovery ended.
	ended histories.Index
}

// losses are those of one partition.
type losses []loss

func lossesOf(h *histories.History) map[Key]losses {
	all := make(map[Key]losses)
	for _, e := range h.Notes() {
		if n := e.Note; n.Op == histories.Recovered {
			key := Key{n.Topic, n.Partition}
			all[key] = append(all[key], loss{from: n.Offset, to: n.Next, ended: e.Index})
		}
	}
	return all
}

// at returns the latest loss that has an offset, or nil.
func (all losses) at(offset api.Offset) *loss {
	for i, l := range slices.Backward(all) {
		if l.from <= offset && offset < l.to {
			return &all[i]
		}
	}
	return nil
}

func (all losses) hasRecord(r histories.Record) bool { return all.at(r.Offset) != nil }

// lower moves a position among lost offsets to their beginning. A reader misses no record by that.
func (all losses) lower(position api.Offset) api.Offset {
	for _, l := range slices.Backward(all) {
		if l.from < position && position < l.to {
			position = l.from
		}
	}
	return position
}

// forgetLosses gives an operation copies of its call and its answer, without what recoveries have given up.
func (r *run) forgetLosses(o *histories.Operation) {
	if len(r.losses) == 0 {
		return
	}
	key := Key{o.Call.Topic, o.Call.Partition}
	all := r.losses[key]
	o.Call = new(*o.Call)
	o.Call.Offsets = slices.Clone(o.Call.Offsets)
	for i, to := range o.Call.Offsets {
		o.Call.Offsets[i].Offset = r.losses[Key{to.Topic, to.Partition}].lower(to.Offset)
	}
	if all == nil {
		return
	}
	if o.Answer != nil {
		o.Answer = new(*o.Answer)
	}

	switch o.Call.Op {
	case histories.Produce:
		r.forgetProduce(key, o)
	case histories.Fetch:
		all.forgetFetch(o)
	case histories.ListOffsets:
		if o.Answer != nil && o.Answer.Found && all.at(o.Answer.Offset) != nil {
			dropAnswer(o)
		}
	}
	if slices.ContainsFunc(all, func(l loss) bool { return o.Invoked < l.ended && l.from < l.to }) {
		forgetLogStart(o)
	}
	all.lowerPositions(o)
}

// forgetProduce leaves the outcome of a lost batch open.
func (r *run) forgetProduce(key Key, o *histories.Operation) {
	if o.Outcome != histories.Ok {
		return
	}
	base := o.Answer.Offset
	l := r.losses[key].at(base)
	if l == nil {
		return
	}
	if o.Invoked > l.ended {
		r.findings.add(key, Anomaly{
			Name: LostWrite, Offset: base, Value: o.Call.Values[0], Witness: witness(o), Culprit: blame(o),
			Message: fmt.Sprintf("%s began after the recovery at event %d, and was acknowledged at offset %d, which that recovery had given up",
				describe(o), l.ended, base),
		})
	}
	dropAnswer(o)
}

func (all losses) forgetFetch(o *histories.Operation) {
	if all.at(o.Call.Offset-1) != nil {
		o.Call.Continue = false // the record that it follows is forgotten
	}
	if o.Outcome != histories.Ok && all.at(o.Call.Offset) != nil {
		dropAnswer(o) // an error among lost offsets may be about either end of the log
	}
	if o.Answer == nil {
		return
	}
	reached := readTo(o)
	o.Answer.Records = slices.DeleteFunc(slices.Clone(o.Answer.Records), all.hasRecord)
	if reached > o.Call.Offset && all.lower(reached) == all.lower(o.Call.Offset) {
		dropAnswer(o) // or it would seem to have found the end of the log
	}
}

// forgetLogStart is for an operation that the lost replicas may have answered. A recovery may undo their deletions.
func forgetLogStart(o *histories.Operation) {
	tellsOnlyStart := o.Call.Op == histories.DeleteRecords && o.Outcome == histories.Ok ||
		o.Call.Op == histories.ListOffsets && (o.Call.Spec == api.OffsetSpec_EARLIEST || isSearch(o.Call)) ||
		o.Call.Op == histories.Fetch && o.Code == api.Code_OFFSET_OUT_OF_RANGE
	if tellsOnlyStart {
		dropAnswer(o)
	}
	if o.Answer != nil {
		o.Answer.LogStart = histories.NoOffset
	}
}

func (all losses) lowerPositions(o *histories.Operation) {
	a := o.Answer
	// A reader among lost offsets is served from their end, so it has missed nothing if the log starts there.
	if l := all.at(o.Call.Offset); l != nil && o.Call.Op == histories.Fetch && o.Outcome == histories.Ok && a.LogStart == l.to {
		o.Call.Offset = l.to
	}
	o.Call.Offset = all.lower(o.Call.Offset)
	if a == nil {
		return
	}
	for _, position := range []*api.Offset{&a.Offset, &a.Next, &a.HighWatermark, &a.LogStart} {
		*position = all.lower(*position)
	}
	if a.Stable != nil {
		a.Stable = new(all.lower(*a.Stable))
	}
}

// dropAnswer makes an operation one whose answer never came.
func dropAnswer(o *histories.Operation) {
	o.Outcome = histories.Info
	o.Answer = nil
	o.Code = api.Code_TIMED_OUT
}

// withoutLost returns a final log without the records that a survivor had in the offsets which its recovery gave up.
// The lost replicas may have shown other records there.
func (all losses) withoutLost(log *Log) *Log {
	if all == nil {
		return log
	}
	kept := *log
	kept.Records = slices.DeleteFunc(slices.Clone(log.Records), all.hasRecord)
	return &kept
}
