package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Targets of a note that allows EndOffsetRegress. They limit the note to the old ends that Apache Kafka can show.
const (
	// Transient allows an old end near a change of the partition's leader, and from a former leader. It also allows
	// a stable offset that lacks a committed transaction until a reader has passed that, because markers come later.
	Transient = "transient"
	// Unreplicated is Transient for acks=1: the end may also lack acknowledged records until a reader has seen them.
	Unreplicated = "unreplicated"
)

// nearElection is how far a read may be from a Leader note, which a client writes only when it learns of the election.
const nearElection histories.Time = 15_000_000_000

// oldEndCheck finds the old ends that a limited allowance does not cover. The rank sweep cannot do that, because it
// reports only the first old end of a partition.
type oldEndCheck struct {
	*partition
	limit string
	// produces are those to the partition. Its own list of them may be gone, to save memory.
	produces []*histories.Operation
	// elections are the Leader notes of the partition that follow its first.
	elections []histories.Event
}

// findUnexcused returns the old ends that are not allowed, in the order of a report.
func (r *run) findUnexcused(h *histories.History) []Anomaly {
	if !slices.ContainsFunc(r.partitions, r.hasLimit) {
		return nil
	}
	elections := electionsOf(h)
	produces := make(map[Key][]*histories.Operation)
	for i := range r.operations {
		if o := &r.operations[i]; o.Call.Op == histories.Produce {
			key := Key{o.Call.Topic, o.Call.Partition}
			produces[key] = append(produces[key], o)
		}
	}
	found := newFindings()
	for _, p := range r.partitions {
		if r.hasLimit(p) {
			limit := r.allowed.limitOf(EndOffsetRegress, p.key.Topic)
			oldEndCheck{p, limit, produces[p.key], elections[p.key]}.check(found)
		}
	}
	return found.sorted()
}

func (r *run) hasLimit(p *partition) bool {
	return r.allowed.limitOf(EndOffsetRegress, p.key.Topic) != ""
}

func electionsOf(h *histories.History) map[Key][]histories.Event {
	elections := make(map[Key][]histories.Event)
	for _, e := range h.Notes() {
		if e.Op != histories.Leader {
			continue
		}
		key := Key{e.Note.Topic, e.Note.Partition}
		if earlier, led := elections[key]; led {
			elections[key] = append(earlier, e)
		} else {
			elections[key] = nil
		}
	}
	return elections
}

// check goes through the reads of the end in the order of their invocations, and keeps the highest end and the
// highest stable offset that any completed operation has shown.
func (p oldEndCheck) check(found *findings) {
	reads := slices.Concat(p.fetches, p.lists)
	shown := slices.Concat(reads, p.produces)
	slices.SortFunc(reads, func(a, b *histories.Operation) int { return cmp.Compare(a.Invoked, b.Invoked) })
	slices.SortFunc(shown, func(a, b *histories.Operation) int {
		return cmp.Or(cmp.Compare(a.Completed, b.Completed), cmp.Compare(a.Invoked, b.Invoked))
	})
	var end, stable mark
	for _, o := range reads {
		for ; len(shown) > 0 && shown[0].Completed < o.Invoked; shown = shown[1:] {
			by := shown[0]
			leastEnd, leastStable := p.shownBy(by)
			if leastEnd > end.offset {
				end = mark{by.Completed, leastEnd, by}
			}
			if leastStable > stable.offset {
				stable = mark{by.Completed, leastStable, by}
			}
		}
		known := end
		if p.mayWaitForMarkers(o) && isLatest(o) {
			known = stable
		}
		told, tells := p.toldBy(o)
		if !tells || known.by == nil || told >= known.offset || p.isExcused(o) {
			continue
		}
		found.add(p.key, Anomaly{
			Name: EndOffsetRegress, Offset: told, Value: -1, Witness: witness(known.by, o), Culprit: blame(o),
			Message: fmt.Sprintf("%s was told an end of at most %d, though %s, which was over before, had shown "+
				"an end of at least %d, and no election explains that", describe(o), told, describe(known.by), known.offset),
		})
	}
}

func (p oldEndCheck) mayWaitForMarkers(read *histories.Operation) bool {
	return p.transactional && p.stopsAtStable(read)
}

// shownBy returns the lower bounds that a completed operation puts on the end and on the stable offset.
func (p oldEndCheck) shownBy(o *histories.Operation) (end, stable api.Offset) {
	if o.Outcome != histories.Ok {
		return 0, 0
	}
	var reached api.Offset
	switch {
	case o.Call.Op == histories.Produce && p.limit != Unreplicated:
		return o.Answer.Offset + api.Offset(len(o.Call.Values)), 0
	case isLatest(o):
		reached = o.Answer.Offset
	case o.Call.Op == histories.Fetch:
		end = o.Answer.HighWatermark
		if o.Answer.Stable != nil {
			stable = *o.Answer.Stable
		}
		for _, r := range o.Answer.Records {
			if !r.Corrupt {
				reached = max(reached, r.Offset+1)
			}
		}
	}
	if p.mayWaitForMarkers(o) {
		stable = max(stable, reached)
	}
	return max(end, reached), stable
}

// toldBy returns the upper bound on the end by which a client would move its position.
func (p oldEndCheck) toldBy(o *histories.Operation) (end api.Offset, tells bool) {
	if isLatest(o) {
		return o.Answer.Offset, true
	}
	refused := o.Call.Op == histories.Fetch && o.Outcome == histories.Fail && o.Code == api.Code_OFFSET_OUT_OF_RANGE
	return o.Call.Offset - 1, refused && p.outOfRange(o) == aboveEnd
}

// isExcused reports whether an election is near a read, or the read may have gone to a former leader. A leader
// that is cut off answers for as long as that lasts, so only the term of an answer rules a former leader out.
func (p oldEndCheck) isExcused(o *histories.Operation) bool {
	n, _ := slices.BinarySearchFunc(p.elections, o.CompletedAt+nearElection, func(e histories.Event, t histories.Time) int {
		return cmp.Compare(e.Time, t)
	})
	if n == 0 {
		return false
	}
	last := p.elections[n-1]
	fromLeader := o.Answer != nil && last.Note.Term > 0 && api.Term(max(o.Answer.Term, 0)) >= last.Note.Term
	return last.Time >= o.InvokedAt-nearElection || !fromLeader
}
