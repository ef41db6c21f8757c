package checker

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// judgeOrder checks linearizability in two ways: with the sweep (sweep.go), which compares
// operations in pairs, and with the porcupine library, which searches for a legal order. If clients
// disagree on which value is at which offset (p.broken), porcupine cannot run, because it needs the
// whole log. The sweep still checks the undisputed operations.
func (p *partition) judgeOrder(bounds []bound) {
	p.measure(bounds)
	p.report.Reads = len(bounds)
	if p.broken {
		p.sweepEnds(bounds)
		p.report.Sweep, p.report.Porcupine = NotJudged, NotJudged
		return
	}
	if p.sparse {
		p.judgeSparseOrder(bounds)
		return
	}
	raw := p.rawSearch(bounds)
	switch p.fillHoles(bounds) {
	case Illegal:
		p.report.Sweep = Illegal
	case OutOfBudget:
		p.report.Sweep = OutOfBudget
	default:
		p.report.Sweep = p.sweepEnds(bounds)
	}
	p.report.Porcupine = p.secondOpinion(raw, bounds)
	p.checkJudges(bounds)
}

// checkJudges reports an anomaly if the two linearizability checks, our pairwise comparison
// (sweep.go) and the porcupine library, disagree on the whole partition or on a sampled range of
// its offsets (see window).
func (p *partition) checkJudges(bounds []bound) {
	sweep, porcupine := p.report.Sweep, p.report.Porcupine
	if sweep == OutOfBudget {
		return
	}
	what := fmt.Sprintf("porcupine found it %s", porcupine)
	if sweep == porcupine || porcupine == OutOfBudget {
		if p.report.Raw || p.searchWindows(bounds) {
			return
		}
		what = "porcupine came to the opposite for a window of it"
	}
	p.add(Anomaly{
		Name: JudgesDisagree, Offset: -1, Value: -1, Witness: []histories.Index{},
		Message: fmt.Sprintf("the rank sweep found the partition %s, %s: the checker is wrong", sweep, what),
	})
}

// measure sets report.End to the highest log end offset that a read or a produce has shown.
func (p *partition) measure(bounds []bound) {
	for i := range bounds {
		p.report.End = max(p.report.End, bounds[i].least)
	}
	for i := range p.sends {
		if s := &p.sends[i]; s.base != histories.NoOffset {
			p.report.End = max(p.report.End, s.end())
		}
	}
}

// sweepEnds checks that the end of the log, as appends and reads show it, never goes back in real
// time. It reports the pairs of operations that contradict this (see sweep).
func (p *partition) sweepEnds(bounds []bound) Judgement {
	items, legal := p.rankItems(bounds)
	violations, pairs := sweep(items)
	p.report.Pairs = pairs
	for _, v := range violations {
		p.addViolation(v)
		p.disputed = append(p.disputed, api.Offset(v.x.upper/2))
	}
	if !legal || len(violations) > 0 {
		return Illegal
	}
	return Linearizable
}

// addViolation reports two operations whose results are impossible in either order.
func (p *partition) addViolation(v violation) {
	x, y := v.x, v.y
	// The anomaly's offset is the highest log end that x may have read, or the offset at which x
	// appended. x.upper is a rank (see sweep.go), and half of a rank is an offset.
	a := Anomaly{Offset: api.Offset(x.upper / 2), Witness: witness(x.Operation, y.Operation)}
	a.Value = p.valueAt(a.Offset)
	switch x.class {
	case byList:
		a.Name = EndOffsetRegress
	case byFetch:
		a.Name = StaleRead
	default:
		if p.readEarly(x.Operation) {
			return
		}
		a.Name, a.Culprit = FutureEnd, blame(y.Operation)
		if y.class == byAppend {
			a.Name, a.Culprit = MisorderedSend, blame(x.Operation)
		}
	}
	a.Message = fmt.Sprintf("%s %s, though %s, which was over before, %s",
		describe(x.Operation), p.upperClaim(x), describe(y.Operation), p.lowerClaim(y))
	if x.Operation == y.Operation {
		a.Message = fmt.Sprintf("%s %s and %s", describe(x.Operation), p.upperClaim(x), p.lowerClaim(y))
	}
	p.add(a)
}

// readEarly looks for a fetch that returned a value of the produce, but completed before the
// produce began. If there is one, it adds a FutureRead anomaly and returns true.
func (p *partition) readEarly(produce *histories.Operation) bool {
	for _, o := range p.fetches {
		if o.Completed >= produce.Invoked || o.Answer == nil {
			continue
		}
		for _, r := range o.Answer.Records {
			if slices.Contains(produce.Call.Values, r.Value) {
				p.add(Anomaly{
					Name: FutureRead, Offset: r.Offset, Value: r.Value, Witness: witness(o, produce), Culprit: blame(o),
					Message: fmt.Sprintf("%s returned value %d before it was sent by %s", describe(o), r.Value, describe(produce)),
				})
				return true
			}
		}
	}
	return false
}

// valueAt returns the value that a client saw at an offset. If no client saw one, it returns the
// value of the produce that the checker has assigned to the offset, or else -1.
func (p *partition) valueAt(offset api.Offset) histories.Value {
	slot := p.at(offset)
	switch {
	case slot.seen:
		return slot.value
	case slot.send != noSend:
		s := &p.sends[slot.send]
		return s.Call.Values[offset-s.base]
	}
	return -1
}

// upperClaim describes, for an anomaly's message, the upper bound that operation x puts on the end
// of the log. x.upper encodes an offset o as 2o or 2o+1 (see the rank type), so it is halved.
func (p *partition) upperClaim(x *item) string {
	if x.class == byAppend {
		return fmt.Sprintf("appended at offset %d", x.upper/2)
	}
	return fmt.Sprintf("was told an end of at most %d", x.upper/2)
}

// lowerClaim describes, for an anomaly's message, the lower bound that operation y puts on the end
// of the log. The rank y.lower is 2e for a read of the end e, and 2e-1 for the append before e.
func (p *partition) lowerClaim(y *item) string {
	return fmt.Sprintf("had shown an end of at least %d", (y.lower+1)/2)
}

// batchAt reports whether the offset o is inside a batch, which means that offset o-1 belongs to
// the same batch. The log never ended at such an offset. low and high are the edges of the batch,
// or both o if there is no such batch.
func (p *partition) batchAt(o api.Offset) (low, high api.Offset, inside bool) {
	i, ok := p.slotIndex(o)
	if !ok || i == 0 {
		return o, o, false
	}
	number := p.slots[i].send
	if number == noSend || p.slots[i-1].send != number {
		return o, o, false
	}
	s := &p.sends[number]
	if s.disputed {
		return o, o, false
	}
	return s.base, s.end(), true
}

// judgeLogStart checks the log start. It may only grow, and only as far as deletes or retention
// allow. Answers to fetches and produces may show an older log start, which is only a lower bound.
// ListOffsets and DeleteRecords return the current one.
func (p *partition) judgeLogStart() {
	var items []item
	take := func(o *histories.Operation) {
		x := item{Operation: o, class: byFetch, upper: noUpper, invoke: o.Invoked, deadline: o.Deadline()}
		start, told := startSeen(o)
		if told {
			x.lower = rank(2 * start)
			p.checkExplained(o, start)
		}
		switch {
		case showsCurrentStart(o):
			x.upper = x.lower
		case o.Call.Op == histories.Fetch && o.Outcome == histories.Fail && o.Code == api.Code_OFFSET_OUT_OF_RANGE && p.outOfRange(o) == belowStart:
			above := min(o.Call.Offset, mostOffset) + 1
			x.lower = max(x.lower, rank(2*above))
			if start < above {
				p.checkExplained(o, above)
			}
		case o.Call.Op == histories.Fetch && foundNothing(o):
			x.upper = rank(2 * min(max(o.Call.Offset, -1), mostOffset))
		}
		if o.Call.Op == histories.DeleteRecords && o.Outcome == histories.Ok {
			p.checkDeleted(o)
			x.lower = max(x.lower, rank(2*min(o.Call.Offset, mostOffset)))
		}
		if x.lower > 0 || x.upper != noUpper {
			items = append(items, x)
		}
	}
	for i := range p.sends {
		take(p.sends[i].Operation)
	}
	for _, list := range [][]*histories.Operation{p.fetches, p.lists, p.deletes} {
		for _, o := range list {
			take(o)
		}
	}
	p.report.StartReads = len(items)
	violations, _ := sweep(items)
	for _, v := range violations {
		p.add(Anomaly{
			Name: LogStartRegress, Offset: api.Offset(v.x.upper / 2), Value: -1, Witness: witness(v.x.Operation, v.y.Operation),
			Message: fmt.Sprintf("%s was told a log start of at most %d, though %s, which was over before, had shown at least %d",
				describe(v.x.Operation), v.x.upper/2, describe(v.y.Operation), v.y.lower/2),
		})
	}
}

// checkDeleted reports an acknowledged DeleteRecords whose answer has a log start below the
// requested offset.
func (p *partition) checkDeleted(o *histories.Operation) {
	if start, told := startSeen(o); told && start < o.Call.Offset {
		p.add(Anomaly{
			Name: LostDelete, Offset: start, Value: -1, Witness: witness(o),
			Message: fmt.Sprintf("%s asked for the deletion of all below offset %d and was told the log start %d", describe(o), o.Call.Offset, start),
		})
	}
}

// checkExplained reports a log start that neither a DeleteRecords nor retention can have caused.
func (p *partition) checkExplained(o *histories.Operation, start api.Offset) {
	if start <= 0 || p.startMayExceed(start-1, o.Deadline()) {
		return
	}
	p.add(Anomaly{
		Name: UnexplainedLogStart, Offset: start, Value: -1, Witness: witness(o),
		Message: fmt.Sprintf("%s was told a log start of at least %d, and no delete records had asked for that", describe(o), start),
	})
}
