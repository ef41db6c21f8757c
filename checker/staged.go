package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/histories"
)

// earliest returns the event from which the commit's offset may be the committed one, or Never.
func (c *commit) earliest() histories.Index {
	switch {
	case c.Outcome == histories.Fail || c.txn != nil && c.txn.isAborted():
		return histories.Never
	case c.txn != nil:
		return max(c.Invoked, c.txn.asked.Invoked)
	}
	return c.Invoked
}

// gatherAsked fills p.asked. A read that only one transaction can explain has seen that transaction.
func (p *progress) gatherAsked() {
	commits := slices.Clone(p.commits)
	slices.SortStableFunc(commits, func(a, b commit) int { return cmp.Compare(a.earliest(), b.earliest()) })
	for _, c := range commits {
		if p.stages = p.stages || c.txn != nil; c.Outcome != histories.Fail {
			p.asked[c.offset] = append(p.asked[c.offset], c)
		}
	}
	for _, read := range p.reads {
		if read.Outcome != histories.Ok || !p.askedFor(read.Answer.Offset, read.Completed) {
			continue
		}
		if by := p.asked[read.Answer.Offset]; by[0].txn != nil && (len(by) == 1 || by[1].earliest() > read.Completed) {
			by[0].txn.see(read)
		}
	}
}

// reportUnasked reports a read of an offset that was not committed then.
func (p *progress) reportUnasked(read *histories.Operation) {
	found := read.Answer.Offset
	for _, c := range p.asked[found] {
		if c.txn != nil && c.Invoked < read.Completed {
			name, end, why := c.txn.misread(read)
			e := evidence{operations: []*histories.Operation{c.Operation, end, read}, culprit: blame(read), txn: c.txn.id}
			p.add(name, e, found, fmt.Sprintf("%s was told the offset of transaction %d, %s", describe(read), c.txn.id, why))
			return
		}
	}
	p.add(CommitPhantom, shownBy(read), found, fmt.Sprintf("%s was told %d, which nobody had committed for group %q", describe(read), found, p.group))
}

// checkStaged reports a transaction whose records were read, but whose offset did not count after its
// end. A transaction of unknown outcome has ended by the final read.
func (p *progress) checkStaged(final histories.Index) {
	var staged []mark
	of := make(map[*histories.Operation]*transaction)
	for _, c := range p.commits {
		if t := c.txn; t != nil && c.Outcome == histories.Ok && t.seen != nil && !t.isAborted() {
			staged, of[c.Operation] = append(staged, mark{min(t.endedAt(), max(final, t.seen.Completed)), c.offset, c.Operation}), t
		}
	}
	due := keepRising(staged)
	for _, read := range p.reads {
		if m := due.lastBefore(read.Invoked); m.by != nil && read.Outcome == histories.Ok && read.Answer.Offset < m.offset {
			t := of[m.by]
			e := evidence{operations: []*histories.Operation{m.by, t.asked, t.seen, read}, culprit: blame(read), txn: t.id}
			p.add(TornTransaction, e, m.offset, fmt.Sprintf("%s returned a part of transaction %d, but %s lacks its offset %d", describe(t.seen), t.id, describe(read), m.offset))
		}
	}
}

// finalBegan returns the event at which the final read of the partitions with transactions began, or Never.
func (r *run) finalBegan() histories.Index {
	began := histories.Never
	for _, p := range r.partitions {
		if i := slices.IndexFunc(p.fetches, func(o *histories.Operation) bool { return o.Call.Final }); p.sparse && i >= 0 {
			began = min(began, p.fetches[i].Invoked)
		}
	}
	return began
}
