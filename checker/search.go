package checker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"

	"github.com/anishathalye/porcupine"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Limits of porcupine's search. They limit its steps, not its time, so that the result does not
// depend on the machine.
const (
	// A raw search uses the invocation and completion times as recorded. Its cost grows
	// exponentially with the number of concurrent operations, so it is limited to mostRaw
	// operations.
	mostRaw = 120
	// rawSearch skips a partition with more than mostRawWild produces whose offset is unknown.
	mostRawWild = 6
	// A search of n operations may take stepsAtLeast + n*stepsPerOperation steps.
	stepsPerOperation = 20
	stepsAtLeast      = 500_000
	// Porcupine searches a large partition in pieces of pieceSize operations. A piece can be
	// longer, because operations with the same call time stay together. Porcupine's memory grows
	// with the square of a piece's length, so a piece of more than mostPiece operations, which
	// would need over 200 MB, is not searched.
	pieceSize = 100
	mostPiece = 40_000
)

// move is an operation as porcupine's model sees it. The only state of the model is the end of the
// log, because the contents of the log have been judged already.
type move struct {
	*histories.Operation
	// size is the number of records appended; 0 for a read.
	size api.Offset
	// base is the offset of the first record appended. If it is histories.NoOffset, the records can
	// be at any offset that no client saw.
	base api.Offset
	// A read shows that the end of the log was between least and most.
	least, most api.Offset
}

// model returns porcupine's model of a log whose end is initially at the offset begin. The function
// free reports whether a produce with an unknown offset may take a given offset. Each step of the
// search decrements *budget; once that is used up, all steps fail.
func model(begin api.Offset, free func(api.Offset) bool, budget *int) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return begin },
		StepContext: func(_ context.Context, state, input, _ any) (bool, any) {
			if *budget--; *budget < 0 {
				return false, state
			}
			end, ok := input.(*move).apply(state.(api.Offset), free)
			return ok, end
		},
		Equal: func(a, b any) bool { return a.(api.Offset) == b.(api.Offset) },
		Hash:  func(state any) uint64 { return uint64(state.(api.Offset)) * 0x9e3779b97f4a7c15 },
		DescribeOperation: func(input, _ any) string {
			return summarizeOperation(input.(*move).Operation)
		},
		DescribeState: func(state any) string { return fmt.Sprintf("end %d", state.(api.Offset)) },
	}
}

// apply applies the operation to a log with the given end offset. It returns the new end offset,
// and whether the operation is legal at that point.
func (m *move) apply(end api.Offset, free func(api.Offset) bool) (api.Offset, bool) {
	switch {
	case m.size == 0:
		return end, m.least <= end && end <= m.most
	case m.base != histories.NoOffset:
		return end + m.size, m.base == end
	}
	for o := end; o < end+m.size; o++ {
		if !free(o) {
			return end, false
		}
	}
	return end + m.size, true
}

// timedMove is a move with the interval in which it took effect. It takes less than half the memory of a
// move with a porcupine.Operation.
type timedMove struct {
	move
	call, finish int64
	// number keeps the order of moves with equal call times.
	number int
}

// moves returns the operations for porcupine: every read, and every produce with a known offset. If
// wild is set, it also returns the produces that may be in the log at an unknown offset.
func (p *partition) moves(bounds []bound, wild bool) []timedMove {
	list := make([]timedMove, 0, len(p.sends)+len(bounds))
	add := func(m move, deadline histories.Index) {
		list = append(list, timedMove{m, int64(m.Invoked), int64(deadline), len(list)})
	}
	for i := range p.sends {
		if s := &p.sends[i]; s.base != histories.NoOffset || wild && p.isWild(s) {
			add(move{Operation: s.Operation, size: api.Offset(s.size()), base: s.base}, s.deadline())
		}
	}
	for _, b := range bounds {
		add(move{Operation: b.Operation, base: histories.NoOffset, least: b.least, most: b.most}, b.Deadline())
	}
	return list
}

func operationsOf(list []timedMove) []porcupine.Operation {
	operations := make([]porcupine.Operation, len(list))
	for i, m := range list {
		operations[i] = porcupine.Operation{ClientId: int(m.Process), Input: &list[i].move, Call: m.call, Return: m.finish}
	}
	return operations
}

func operation(m *move, deadline histories.Index) porcupine.Operation {
	return porcupine.Operation{ClientId: int(m.Process), Input: m, Call: int64(m.Invoked), Return: int64(deadline)}
}

// rawSearch runs porcupine on a small partition's operations exactly as they were recorded. The
// other linearizability checks get input that fillHoles and widen have preprocessed, so a bug in
// these two shows as a disagreement with rawSearch. It returns NotJudged for a large partition.
func (p *partition) rawSearch(bounds []bound) Judgement {
	wild := 0
	for i := range p.sends {
		if p.isWild(&p.sends[i]) {
			wild++
		}
	}
	if len(p.sends)+len(bounds) > mostRaw || wild > mostRawWild {
		return NotJudged
	}
	return p.search(operationsOf(p.moves(bounds, true)), func(o api.Offset) bool {
		return o >= api.Offset(len(p.slots)) || !p.slots[o].seen
	})
}

// search runs porcupine on a log that is empty at first.
func (p *partition) search(list []porcupine.Operation, free func(api.Offset) bool) Judgement {
	return p.searchFrom(0, list, free)
}

// searchFrom runs porcupine on a log whose end is initially at the offset begin. The search has its
// own budget of steps.
func (p *partition) searchFrom(begin api.Offset, list []porcupine.Operation, free func(api.Offset) bool) Judgement {
	left := stepsAtLeast + stepsPerOperation*len(list)
	return p.searchWithin(&left, begin, list, free)
}

// searchWithin runs porcupine for at most *left search steps, and subtracts the steps it took from
// *left.
func (p *partition) searchWithin(left *int, begin api.Offset, list []porcupine.Operation, free func(api.Offset) bool) Judgement {
	budget := *left
	legal := porcupine.CheckOperations(model(begin, free, left), list)
	p.report.Steps += budget - max(*left, 0)
	switch {
	case legal:
		return Linearizable
	case *left < 0:
		return OutOfBudget
	}
	return Illegal
}

// searchPieces sorts the operations by call time, splits them into consecutive pieces, and runs
// porcupine on each piece in turn, starting from an empty log. The function tighten must already
// have narrowed the operations' time intervals.
//
// The result is the same as for the whole log. First, the pieces allow no wrong order: each
// operation of the second piece is called after all those of the first, so it can take effect after
// them.
//
// Second, no legal order is lost. Let r be the log end offset after the first piece. After tighten,
// appends are called in order of their offsets, so those of the first piece come before those of
// the second. A read that must have seen an end offset below r is called no later than the last
// append before r, so it is in the first piece. A read that must have seen an end offset above r is
// called no earlier than the first append after r, so it is in the second piece. Every other read
// may have seen r. If a legal order of the whole log has such a read on the wrong side of r, the
// read can be moved to r.
func (p *partition) searchPieces(list []timedMove) Judgement {
	slices.SortFunc(list, func(a, b timedMove) int { return cmp.Or(cmp.Compare(a.call, b.call), a.number-b.number) })
	left := stepsAtLeast + stepsPerOperation*len(list)
	begin, all := api.Offset(0), Linearizable
	for len(list) > 0 {
		piece := list[:pieceLength(list)]
		found := OutOfBudget
		if len(piece) <= mostPiece {
			found = p.searchWithin(&left, begin, withoutTies(piece), noneFree)
		}
		switch {
		case found == Illegal || left < 0:
			return found
		case found == OutOfBudget:
			all = found
		}
		for i := range piece {
			begin += piece[i].size
		}
		list = list[len(piece):]
	}
	return all
}

// withoutTies returns operations that are sorted by call time with distinct call times. The same pairs
// overlap as before, so the same orders are legal.
//
// tighten leaves many equal call times, and porcupine tries those in any order. If it takes an append
// before a read that must precede it, it tries every subset of the later reads before it turns back.
// So among equal calls, the operation that must see the shortest log comes first.
func withoutTies(list []timedMove) []porcupine.Operation {
	longest := func(m *move) api.Offset {
		if m.size > 0 {
			return m.base
		}
		return m.most
	}
	out := operationsOf(list)
	slices.SortStableFunc(out, func(a, b porcupine.Operation) int {
		x, y := a.Input.(*move), b.Input.(*move)
		return cmp.Or(cmp.Compare(a.Call, b.Call), cmp.Compare(longest(x), longest(y)), cmp.Compare(x.size, y.size))
	})
	for i := range out {
		later := sort.Search(len(list), func(j int) bool { return list[j].call > out[i].Return })
		out[i].Call, out[i].Return = int64(2*i), int64(2*later-1)
	}
	return out
}

// pieceLength returns how many operations of a list sorted by call time are searched next:
// pieceSize, extended so that operations with the same call time stay together.
func pieceLength(list []timedMove) int {
	n := min(pieceSize, len(list))
	for n < len(list) && list[n].call == list[n-1].call {
		n++
	}
	return n
}

// secondOpinion returns porcupine's judgement of the partition. The parameter raw is the result of
// rawSearch, and is returned if it is conclusive. Otherwise porcupine searches a simplified
// history, in which every produce has an offset (see fillHoles) and operations overlap less (see
// tighten).
func (p *partition) secondOpinion(raw Judgement, bounds []bound) Judgement {
	if raw == Linearizable || raw == Illegal {
		p.report.Raw = true
		return raw
	}
	list := p.moves(bounds, false)
	if !p.tighten(list) {
		return Illegal
	}
	return p.searchPieces(list)
}

// tighten narrows the interval of every operation to the time in which it can have taken effect.
// Offsets give a partial order of the operations (see rank). An operation takes effect after all
// its predecessors in this order were invoked, and before any successor returned. tighten returns
// false if an interval becomes empty, or if a read's result matches no possible log end offset.
// Then the history is illegal.
func (p *partition) tighten(list []timedMove) bool {
	type entry struct {
		rank rank
		time int64
	}
	// calls has the highest rank of each move, and finishes the lowest.
	calls, finishes := make([]entry, len(list)), make([]entry, len(list))
	for i, m := range list {
		s := p.ranksOf(&m.move)
		if s.low > s.high {
			return false
		}
		calls[i], finishes[i] = entry{s.high, m.call}, entry{s.low, m.finish}
	}
	byRank := func(a, b entry) int { return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.time, b.time)) }
	slices.SortFunc(calls, byRank)
	slices.SortFunc(finishes, byRank)
	for i := 1; i < len(calls); i++ {
		calls[i].time = max(calls[i].time, calls[i-1].time)
	}
	for i := len(finishes) - 2; i >= 0; i-- {
		finishes[i].time = min(finishes[i].time, finishes[i+1].time)
	}
	for i := range list {
		m, s := &list[i], p.ranksOf(&list[i].move)
		if below := sort.Search(len(list), func(j int) bool { return calls[j].rank >= s.low }); below > 0 {
			m.call = max(m.call, calls[below-1].time)
		}
		if above := sort.Search(len(list), func(j int) bool { return finishes[j].rank > s.high }); above < len(list) {
			m.finish = min(m.finish, finishes[above].time)
		}
		if m.call > m.finish {
			return false
		}
	}
	return true
}

func (p *partition) ranksOf(m *move) span {
	if m.size > 0 {
		return span{rank(2*m.base + 1), rank(2*(m.base+m.size) - 1)}
	}
	s, _ := p.widen(m.least, m.most)
	return s
}
