package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// mostTilings limits the steps of the search that assigns batches of unknown outcome to the offsets
// whose records no client saw (see fillHoles).
const mostTilings = 100_000

// fillHoles explains the holes: offsets below the end of the log whose records no client saw. Each
// hole must come from a produce of unknown outcome whose values no client saw either.
//
// If each such produce has a single record, the produces fill the holes in order of invocation. No
// other order can fit better, because lower offsets are written earlier. If a produce has several
// records, the tile method searches for an assignment. Produces that are left over are assumed not
// to be in the log.
func (p *partition) fillHoles(bounds []bound) Judgement {
	holes := p.holes()
	if len(holes) == 0 {
		return Linearizable
	}
	var unseen []int
	single := true
	for i := range p.sends {
		if p.isWild(&p.sends[i]) {
			unseen = append(unseen, i)
			single = single && p.sends[i].size() == 1
		}
	}
	if !single {
		return p.tile(holes, unseen, bounds)
	}
	for i, offset := range holes {
		if i == len(unseen) {
			p.noFiller(offset, p.gap(offset), bounds)
			return Illegal
		}
		p.fill(unseen[i], offset)
	}
	return Linearizable
}

// isWild reports whether a produce may be in the log at an unknown offset.
func (p *partition) isWild(s *send) bool {
	return p.log == nil && s.base == histories.NoOffset && s.Outcome == histories.Info
}

// holes returns the offsets below the end of the log whose records no client saw. The log cannot be
// longer than len(p.slots), the number of values sent. If a client saw a higher end, the list stops
// at offset len(p.slots), which is enough to show that the history is illegal.
func (p *partition) holes() []api.Offset {
	var holes []api.Offset
	for o := api.Offset(0); o < min(p.report.End, api.Offset(len(p.slots))+1); o++ {
		if o >= api.Offset(len(p.slots)) || !p.slots[o].seen {
			holes = append(holes, o)
		}
	}
	return holes
}

// fill assigns the offsets starting at base to p.sends[number], a produce whose records no client
// saw.
func (p *partition) fill(number int, base api.Offset) {
	s := &p.sends[number]
	s.base = base
	for o := base; o < s.end(); o++ {
		p.slots[o].send = int32(number)
	}
	p.report.Filled += s.size()
}

// gap names the anomaly for an offset at which no produce can have put a record. It is OffsetGap if
// a batch is known at a higher offset. Otherwise a read reported too high a log end: FutureEnd.
func (p *partition) gap(hole api.Offset) Name {
	after := func(s send) bool { return s.base > hole }
	if slices.ContainsFunc(p.sends, after) {
		return OffsetGap
	}
	return FutureEnd
}

// noFiller reports a hole: an offset below the log's end at which no produce can have put a record.
// As evidence it cites the earliest operation that showed an end above this offset.
func (p *partition) noFiller(hole api.Offset, name Name, bounds []bound) {
	var by *histories.Operation
	claim := func(o *histories.Operation, end api.Offset) {
		if end > hole && (by == nil || o.Deadline() < by.Deadline()) {
			by = o
		}
	}
	for i := range bounds {
		claim(bounds[i].Operation, bounds[i].least)
	}
	for i := range p.sends {
		if s := &p.sends[i]; s.base != histories.NoOffset {
			claim(s.Operation, s.end())
		}
	}
	p.add(Anomaly{
		Name: name, Offset: hole, Value: -1, Witness: witness(by),
		Message: fmt.Sprintf("%s had shown that the log goes beyond offset %d, and no produce can have put a record there in time", describe(by), hole),
	})
}

// tiler searches for a way to fill the holes, the offsets whose records no client saw, with batches
// of unknown outcome that differ in size. Batches of the same size are used in order of invocation.
type tiler struct {
	p   *partition
	end api.Offset
	// queues groups the candidate batches (indexes into p.sends) by size, each queue in order of
	// invocation. The first used[c] batches of queues[c] have been placed.
	queues [][]int
	used   []int
	// above[o] is the first event by which the log's end is known to have been above offset o. So o
	// was written before this event.
	above []histories.Index
	// below[o] is the last invocation of a read whose upper bound on the log's end is o, or -1. So
	// o was written after this event.
	below []histories.Index
	// most[o] limits where a batch that crosses offset o may end. Some read has shown that the log
	// once ended between o and most[o], and a log never ends inside a batch.
	most []api.Offset
	// dead has the states from which the search found no solution. A state is the content of
	// t.used, as text.
	dead  map[string]struct{}
	steps int
	// farthest is the highest offset that the search tried to fill.
	farthest api.Offset
}

// tile does the work of fillHoles when the batches that no client saw differ in size. It searches
// by backtracking for a placement of these batches that covers all holes, the offsets whose records
// no client saw.
func (p *partition) tile(holes []api.Offset, unseen []int, bounds []bound) Judgement {
	if p.report.End > api.Offset(len(p.slots)) {
		last := holes[len(holes)-1]
		p.noFiller(last, p.gap(last), bounds)
		return Illegal
	}
	t := &tiler{p: p, end: p.report.End, dead: make(map[string]struct{})}
	t.queue(unseen)
	t.learn(bounds)
	switch {
	case t.fillFrom(0):
		return Linearizable
	case t.steps > mostTilings:
		return OutOfBudget
	}
	p.noFiller(t.farthest, Nonlinearizable, bounds)
	return Illegal
}

// queue groups the batches that no client saw by their number of records, into t.queues. Each queue
// is in order of invocation.
func (t *tiler) queue(unseen []int) {
	unseen = slices.Clone(unseen)
	sends := t.p.sends
	slices.SortFunc(unseen, func(a, b int) int {
		return cmp.Or(cmp.Compare(sends[a].size(), sends[b].size()), cmp.Compare(sends[a].Invoked, sends[b].Invoked))
	})
	for len(unseen) > 0 {
		n := 1
		for n < len(unseen) && sends[unseen[n]].size() == sends[unseen[0]].size() {
			n++
		}
		t.queues = append(t.queues, unseen[:n])
		unseen = unseen[n:]
	}
	t.used = make([]int, len(t.queues))
}

// learn fills the tables t.above, t.below and t.most, which bound the log end offset over time and
// so limit where a batch can be placed. It uses the reads, and the produces with known offsets.
func (t *tiler) learn(bounds []bound) {
	n := len(t.p.slots) + 1
	t.above, t.below, t.most = make([]histories.Index, n), make([]histories.Index, n), make([]api.Offset, n)
	for i := range n {
		t.above[i], t.below[i], t.most[i] = histories.Never, -1, noMost
	}
	for i := range bounds {
		b := &bounds[i]
		t.noteEnd(b.least, b.Deadline())
		if b.most >= 0 && b.most < api.Offset(n) {
			t.below[b.most] = max(t.below[b.most], b.Invoked)
		}
		t.most[max(b.least, 0)] = min(t.most[max(b.least, 0)], b.most)
	}
	for i := range t.p.sends {
		if s := &t.p.sends[i]; s.base != histories.NoOffset {
			t.noteEnd(s.end(), s.deadline())
		}
	}
	for i := n - 2; i >= 0; i-- {
		t.above[i] = min(t.above[i], t.above[i+1])
	}
}

func (t *tiler) noteEnd(end api.Offset, deadline histories.Index) {
	if end > 0 {
		t.above[end-1] = min(t.above[end-1], deadline)
	}
}

// fillFrom tries to account for every hole (an offset whose record no client saw) from the given
// offset to the log's end. By backtracking, it fills them with batches that were sent but have no
// known offset. It returns false if nothing fits, or after mostTilings steps.
func (t *tiler) fillFrom(offset api.Offset) bool {
	for offset < t.end && t.p.slots[offset].send != noSend {
		offset++
	}
	if offset >= t.end {
		return true
	}
	t.farthest = max(t.farthest, offset)
	key := fmt.Sprint(t.used)
	if _, ok := t.dead[key]; ok {
		return false
	}
	for _, c := range t.choices() {
		if t.steps++; t.steps > mostTilings {
			return false
		}
		number := t.queues[c][t.used[c]]
		if !t.fits(offset, number) {
			continue
		}
		t.used[c]++
		t.p.fill(number, offset)
		if t.fillFrom(offset + api.Offset(t.p.sends[number].size())) {
			return true
		}
		t.unfill(number)
		t.used[c]--
	}
	t.dead[key] = struct{}{}
	return false
}

// choices returns the indexes of the t.queues (one queue per batch size) that still have unplaced
// batches. The queue whose next batch was sent earliest comes first, because that batch usually
// fits.
func (t *tiler) choices() []int {
	var list []int
	for c := range t.queues {
		if t.used[c] < len(t.queues[c]) {
			list = append(list, c)
		}
	}
	head := func(c int) histories.Index { return t.p.sends[t.queues[c][t.used[c]]].Invoked }
	slices.SortFunc(list, func(a, b int) int { return cmp.Compare(head(a), head(b)) })
	return list
}

// fits reports whether the batch p.sends[number] can have been appended at offset base. Its offsets
// must be free, it must have been sent before the log was seen to extend past base, and no read may
// have returned a log end offset inside the batch.
func (t *tiler) fits(base api.Offset, number int) bool {
	s := &t.p.sends[number]
	end := base + api.Offset(s.size())
	if end > api.Offset(len(t.p.slots)) || t.above[base] < s.Invoked {
		return false
	}
	for o := base; o < end; o++ {
		if t.p.slots[o].send != noSend || t.above[base] < t.below[o] || o > base && t.most[o] < end {
			return false
		}
	}
	return true
}

func (t *tiler) unfill(number int) {
	s := &t.p.sends[number]
	for o := s.base; o < s.end(); o++ {
		t.p.slots[o].send = noSend
	}
	t.p.report.Filled -= s.size()
	s.base = histories.NoOffset
}
