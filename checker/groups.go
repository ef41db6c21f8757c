package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// progress is the state of one consumer group in one partition.
type progress struct {
	group string
	of    *partition
	// commits are the group's offset commits on this partition, in order of invocation.
	commits []commit
	// reads are the reads of the committed offset, in order of invocation.
	reads []*histories.Operation
	// handed has the members' fetches, in order of invocation.
	handed []*histories.Operation
	// spells are the periods in which members owned the partition, in order of their start.
	spells []spell
	// spellsOf maps a member id to that member's periods of ownership, as indexes into spells.
	spellsOf map[uint64][]int
	// The field processed lists the offsets up to which members reported having processed records.
	processed []mark
	// The field tells is true if the history has Processed events for this group. Without them, a
	// record counts as processed when a member receives it.
	tells bool
	// known has the offsets that were certainly committed.
	known marks
	// asked[o] has the commits of offset o that did not fail, by the event from which they may count.
	asked map[api.Offset][]commit
	// stages: the group commits offsets in transactions, so its members rewind after an abort.
	stages bool
	// The field unjudged counts records below the committed offset that no member processed, or that have
	// no output. They are no anomaly, because retention or a delete of unknown outcome may have deleted them.
	unjudged int
}

type commit struct {
	*histories.Operation
	offset api.Offset
	// txn is the transaction that staged the offset, or nil.
	txn *transaction
}

// spell is a period in which a member owns the partition: from an Assigned event to the matching
// Revoked or Lost event.
type spell struct {
	member uint64
	// The field ended is histories.Never if the history does not record the end of the ownership,
	// because the member died or the run was over.
	began, ended histories.Index
	lost         bool
	// from is the offset at which the member started to read.
	// done is one past the last record that the member processed.
	from, done api.Offset
	// committed: the member started at the group's committed offset.
	committed bool
	// stale: the member began after its successor, so it has taken the partition from nobody.
	stale bool
}

// gatherGroups collects the operations of consumer groups and their members' events (Assigned,
// Processed, Revoked, Lost), by group and partition.
func (r *run) gatherGroups(h *histories.History, at func(Key) *partition) {
	type place struct {
		group string
		key   Key
	}
	byPlace := make(map[place]*progress)
	find := func(group string, key Key) *progress {
		p := byPlace[place{group, key}]
		if p == nil {
			p = &progress{group: group, of: at(key), spellsOf: make(map[uint64][]int), asked: make(map[api.Offset][]commit)}
			byPlace[place{group, key}], p.of.grouped = p, true
			r.groups = append(r.groups, p)
		}
		return p
	}
	for i := range r.operations {
		switch o := &r.operations[i]; {
		case o.Call.Op == histories.Commit:
			for _, to := range o.Call.Offsets {
				p := find(o.Call.Group, Key{to.Topic, to.Partition})
				p.commits = append(p.commits, commit{o, to.Offset, r.byTxn[o.Call.Txn]})
			}
		case o.Call.Op == histories.FetchOffset:
			p := find(o.Call.Group, Key{o.Call.Topic, o.Call.Partition})
			p.reads = append(p.reads, o)
		case o.Call.Op == histories.Fetch && o.Call.Group != "" && r.jepsen == nil:
			p := find(o.Call.Group, Key{o.Call.Topic, o.Call.Partition})
			p.handed = append(p.handed, o)
		}
	}
	telling := make(map[string]bool)
	for _, e := range h.Notes() {
		n := new(*e.Note)
		n.Offset = r.losses[Key{n.Topic, n.Partition}].lower(n.Offset)
		switch n.Op {
		case histories.Assigned:
			find(n.Group, Key{n.Topic, n.Partition}).begin(n, e.Index)
		case histories.Processed:
			telling[n.Group] = true
			p := find(n.Group, Key{n.Topic, n.Partition})
			if s := p.open(n.Member); s != nil {
				p.processed = append(p.processed, mark{at: e.Index, offset: n.Offset})
				s.done = max(s.done, n.Offset)
			}
		case histories.Revoked, histories.Lost:
			find(n.Group, Key{n.Topic, n.Partition}).end(n, e.Index)
		}
	}
	for _, p := range r.groups {
		p.gatherAsked()
		p.tells = telling[p.group] && !p.stages
		p.gatherKnown()
	}
	slices.SortFunc(r.groups, func(a, b *progress) int {
		return cmp.Or(cmp.Compare(a.group, b.group), a.of.key.compare(b.of.key))
	})
}

// begin starts a spell, a period in which a member owns the partition. If the last spell of the
// same member has not ended, it ends now, as lost.
func (p *progress) begin(n *histories.Note, at histories.Index) {
	if s := p.open(n.Member); s != nil {
		s.ended, s.lost = at, true
	}
	p.spellsOf[n.Member] = append(p.spellsOf[n.Member], len(p.spells))
	p.spells = append(p.spells, spell{
		member: n.Member, began: at, ended: histories.Never, from: n.Offset, committed: n.Committed,
		stale: n.Stale && len(p.spells) > 0,
	})
}

func (p *progress) end(n *histories.Note, at histories.Index) {
	if s := p.open(n.Member); s != nil {
		s.ended, s.lost = at, n.Op == histories.Lost
	}
}

// open returns the member's current period of ownership, or nil if it has none.
func (p *progress) open(member uint64) *spell {
	if i := p.latest(member, histories.Never); i >= 0 && p.spells[i].ended == histories.Never {
		return &p.spells[i]
	}
	return nil
}

// latest returns the index in p.spells of the member's last period of ownership that began before
// an event, or -1.
func (p *progress) latest(member uint64, event histories.Index) int {
	own := p.spellsOf[member]
	n, _ := slices.BinarySearchFunc(own, event, func(place int, i histories.Index) int { return cmp.Compare(p.spells[place].began, i) })
	if n == 0 {
		return -1
	}
	return own[n-1]
}

// holder returns the period of ownership in which a member invoked an operation, or nil if the
// member did not own the partition then.
func (p *progress) holder(o *histories.Operation) *spell {
	if i := p.latest(o.Call.Member, o.Invoked); i >= 0 && o.Invoked < p.spells[i].ended {
		return &p.spells[i]
	}
	return nil
}

// gatherKnown collects the offsets that were certainly committed: a commit was acknowledged, a read
// returned the offset, or a member started there because it was the committed offset.
func (p *progress) gatherKnown() {
	var known []mark
	for _, c := range p.commits {
		switch t := c.txn; {
		case c.Outcome != histories.Ok:
		case t == nil:
			known = append(known, mark{c.Completed, c.offset, c.Operation})
		case t.ended != nil && !t.isAborted():
			known = append(known, mark{t.ended.Completed, c.offset, t.ended})
		}
	}
	for _, read := range p.reads {
		if read.Outcome == histories.Ok {
			known = append(known, mark{read.Completed, read.Answer.Offset, read})
		}
	}
	for i := range p.spells {
		if s := &p.spells[i]; s.committed {
			known = append(known, mark{at: s.began, offset: s.from})
		}
	}
	p.known = keepRising(known)
}

// judge runs all checks of a consumer group on a partition.
func (p *progress) judge() {
	p.checkOwners()
	p.checkNeverEnded()
	p.checkCommits()
	p.checkReads()
	p.checkStarts()
	p.checkSteps()
	p.checkHanded()
}

// checkOwners checks that a member gives a partition up before the next owner starts, and commits
// nothing after that start. Ownership that ends with a Lost event may overlap with the next one,
// because a frozen member, or one with a slow clock, notices the end of its lease late.
func (p *progress) checkOwners() {
	for i := range p.spells {
		a := &p.spells[i]
		if a.lost || a.stale || a.ended == histories.Never {
			continue
		}
		for j := i + 1; j < len(p.spells) && p.spells[j].began < a.ended; j++ {
			b := &p.spells[j]
			if b.member == a.member || b.stale {
				continue
			}
			p.add(TwoOwners, overlap(a, b), a.from, fmt.Sprintf(
				"member %d of group %q read from event %d to %d, when it gave the partition up, and member %d had begun at event %d",
				a.member, p.group, a.began, a.ended, b.member, b.began))
		}
	}
	for _, c := range p.commits {
		if c.Outcome != histories.Ok || c.Call.Member == 0 || p.setsMemberStart(&c) {
			continue
		}
		if s := p.successor(c.Call.Member, c.Invoked); s != nil {
			p.add(ZombieCommit, p.byFormerOwner(c.Operation).began(s), c.offset, fmt.Sprintf(
				"%s of group %q was taken, though member %d had begun to read the partition at event %d, after member %d",
				describe(c.Operation), p.group, s.member, s.began, c.Call.Member))
		}
	}
}

// checkNeverEnded checks owners for which the history has no Revoked or Lost event. A takeover from
// such an owner is legal only if it has died, so a fetch by it after the takeover is an anomaly.
func (p *progress) checkNeverEnded() {
	reported := make(map[*spell]bool)
	for _, o := range p.handed {
		s := p.holder(o)
		if s == nil || s.stale || s.ended != histories.Never || reported[s] {
			continue
		}
		if next := p.successor(s.member, o.Invoked); next != nil {
			reported[s] = true
			p.add(TwoOwners, p.byFormerOwner(o).began(next), o.Call.Offset, fmt.Sprintf(
				"member %d of group %q, which never gave the partition up nor lost it, was handed records by %s, and member %d had begun at event %d",
				s.member, p.group, describe(o), next.member, next.began))
		}
	}
}

// setsMemberStart reports whether a commit only sets the offset at which the member is about to
// start. A member does that if the group has no committed offset: then the member's reset policy
// (earliest or latest) gives the start. checkStarts judges that start.
func (p *progress) setsMemberStart(c *commit) bool {
	for _, i := range p.spellsOf[c.Call.Member] {
		if s := &p.spells[i]; s.began > c.Invoked {
			return !s.committed && s.from == c.offset
		}
	}
	return false
}

// successor finds who took the partition over from a member before the given event. It returns that
// next owner's period of ownership, or nil if nobody took over. If the member had never owned the
// partition by then, the partition's first owner counts as its successor.
func (p *progress) successor(member uint64, before histories.Index) *spell {
	own := p.latest(member, before)
	if own >= 0 && p.spells[own].stale {
		return &p.spells[own-1]
	}
	for next := own + 1; next < len(p.spells) && p.spells[next].began < before; next++ {
		if !p.spells[next].stale {
			return &p.spells[next]
		}
	}
	return nil
}

// checkCommits: a member commits at most what the group has processed. Otherwise records still
// being processed are lost if the member fails. Deleted records are an exception, because a member
// whose next records were deleted continues after them.
func (p *progress) checkCommits() {
	done := slices.Clone(p.processed)
	for i := range p.spells {
		done = append(done, mark{at: p.spells[i].began, offset: p.spells[i].from})
	}
	for _, o := range p.handed {
		if records := fetchedRecords(o); !p.tells && len(records) > 0 {
			done = append(done, mark{o.Completed, records[len(records)-1].Offset + 1, o})
		}
	}
	kept, reached := p.of.undeleted(), keepRising(done)
	for _, c := range p.commits {
		last := reached.lastBefore(c.Invoked)
		most := max(kept.from(c.Invoked), last.offset)
		if c.Call.Member != 0 && c.txn == nil && p.of.loses(most, c.offset, c.Invoked) && !p.setsFirstOffset(&c) {
			p.add(CommitAhead, shownBy(c.Operation).after(last), c.offset, fmt.Sprintf(
				"%s commits offset %d for group %q, whose members have processed only the records before offset %d", describe(c.Operation), c.offset, p.group, most))
		}
	}
}

// setsFirstOffset reports whether a commit initializes the group's offset. If the group has no
// committed offset, a member picks a start offset by its reset policy (earliest or latest), and
// commits it before reading.
func (p *progress) setsFirstOffset(c *commit) bool {
	if known := p.known.lastBefore(c.Invoked); known.offset >= 0 && known.offset != c.offset {
		return false
	}
	return p.holder(c.Operation) == nil
}

// checkReads checks each read of the group's committed offset. The result must not be below an
// offset known to be committed before the read began, and some commit must have asked for it before
// the read completed. Commits themselves need not ascend: a late retry of an old commit is
// acknowledged, but changes nothing.
func (p *progress) checkReads() {
	for _, read := range p.reads {
		if read.Outcome != histories.Ok {
			continue
		}
		found := read.Answer.Offset
		if known := p.known.lastBefore(read.Invoked); found < known.offset {
			p.add(CommitRegress, shownBy(read).after(known), max(found, 0), fmt.Sprintf("%s was told %d, though %s before",
				describe(read), found, explainMark(known)))
		}
		if found != histories.NoOffset && !p.askedFor(found, read.Completed) {
			p.reportUnasked(read)
		}
	}
}

// askedFor reports whether a commit of an offset may have taken effect before an event.
func (p *progress) askedFor(offset api.Offset, before histories.Index) bool {
	asked := p.asked[offset]
	return len(asked) > 0 && asked[0].earliest() < before
}

// explainMark says in words how it is known that an offset was committed.
func explainMark(known mark) string {
	if known.by == nil {
		return fmt.Sprintf("a member had begun at %d as committed at event %d", known.offset, known.at)
	}
	if known.by.Call.Op == histories.EndTxn {
		return fmt.Sprintf("%s had committed offset %d", describe(known.by), known.offset)
	}
	return fmt.Sprintf("%s had told %d", describe(known.by), known.offset)
}

// checkStarts checks where each new owner of the partition starts:
//   - Normally it starts at the group's committed offset. No former owner can change that offset
//     after the assignment.
//   - It may use its reset policy instead if nothing is committed, or if the record at the
//     committed offset may have been deleted. It must then not start beyond the offset that earlier
//     owners reached, except to skip deleted records.
func (p *progress) checkStarts() {
	stood := histories.NoOffset // the highest start or processed offset of earlier members
	for i := range p.spells {
		s := &p.spells[i]
		before := stood
		if !s.stale {
			stood = max(stood, s.from, s.done)
		}
		known, start := p.known.lastBefore(s.began), shownBy().began(s)
		began := fmt.Sprintf("member %d of group %q began at event %d at offset %d", s.member, p.group, s.began, s.from)
		switch {
		case s.from < known.offset && !s.stale:
			p.add(StartBehind, start.after(known), s.from, fmt.Sprintf("%s, though %s before", began, explainMark(known)))
		case s.committed && !p.askedFor(s.from, s.began):
			p.add(CommitPhantom, start, s.from, began+" as committed, which nobody had committed")
		case s.stale: // its successor may have committed since it asked for the offset
		case !s.committed && known.offset >= 0 && p.of.loses(known.offset, s.from, s.began) && !p.of.startMayExceed(known.offset, s.began):
			p.add(StartAhead, start.after(known), s.from, fmt.Sprintf("%s, though %s before and nothing from there on was deleted", began, explainMark(known)))
		case !s.committed && before >= 0 && p.of.loses(before, s.from, s.began) && !p.of.startMayExceed(before, s.began):
			p.add(StartAhead, start.began(&p.spells[i-1]), s.from, fmt.Sprintf("%s by its policy, though the group had begun before and come to %d", began, before))
		}
	}
}

// checkSteps: a member is handed the records from its start on, without gaps. Only records that may
// have been deleted can be missing.
func (p *progress) checkSteps() {
	stands := make(map[*spell]mark)
	for _, o := range p.handed {
		s, records := p.holder(o), fetchedRecords(o)
		if s == nil || len(records) == 0 {
			continue
		}
		last, before := stands[s]
		if !before {
			last = mark{at: s.began, offset: s.from}
		}
		first, next := records[0].Offset, last.offset
		message := fmt.Sprintf("%s was handed to member %d of group %q, which had come to offset %d", describe(o), s.member, p.group, next)
		switch {
		case next == histories.NoOffset:
		case first < next && !p.stages:
			p.add(NonmonotonicPoll, shownBy(o).after(last), first, message)
		case p.of.loses(max(next, p.of.startAtMost(o.Deadline())), first, o.Completed):
			p.add(PollSkip, shownBy(o).after(last), first, message+"; nothing between was deleted")
		}
		if stands[s] = (mark{o.Completed, records[len(records)-1].Offset + 1, o}); o.Outcome != histories.Ok {
			stands[s] = mark{offset: histories.NoOffset} // the member may or may not reread these records
		}
	}
}

// checkHanded: only a member that owns the partition is handed records. Every record below the last
// committed offset was handed to a member that processed the record while it owned the partition.
// Exceptions are deleted records, and records below the lowest offset at which a member started.
func (p *progress) checkHanded() {
	done := make(map[api.Offset]bool)
	for _, o := range p.handed {
		s := p.holder(o)
		for _, r := range fetchedRecords(o) {
			if !p.tells || s != nil && r.Offset < s.done {
				done[r.Offset] = true
			}
		}
		if s == nil {
			p.add(NotOwner, p.byFormerOwner(o), o.Call.Offset, fmt.Sprintf("%s was handed to member %d of group %q, which does not read the partition then", describe(o), o.Call.Member, p.group))
		}
	}
	if len(p.spells) == 0 {
		return
	}
	first := p.spells[0].from
	for i := range p.spells {
		first = min(first, p.spells[i].from)
	}
	p.checkProcessed(first, done)
}

// checkProcessed checks that members processed all records below the last committed offset. Records
// that retention or a delete of unknown outcome may have deleted are only counted as unjudged.
func (p *progress) checkProcessed(first api.Offset, done map[api.Offset]bool) {
	known := p.known.lastBefore(histories.Never)
	kept := p.of.undeleted()
	for offset := p.of.nextKept(max(first, p.of.highestLogStart()), known.at); offset < known.offset; offset = p.of.nextKept(offset+1, known.at) {
		switch {
		case done[offset]:
		case p.of.slotsBelow(offset) == len(p.of.slots) || offset >= kept.from(p.passedAt(offset)):
			p.add(Unprocessed, shownBy().after(known), offset, fmt.Sprintf("no member of group %q was handed offset %d and done with it, though %s", p.group, offset, explainMark(known)))
			return
		default:
			p.unjudged++
		}
	}
}

// fetchedRecords returns the records in the answer to a fetch.
func fetchedRecords(o *histories.Operation) []histories.Record {
	if o.Answer == nil {
		return nil
	}
	return o.Answer.Records
}

// summary gives the group's part of the report.
func (p *progress) summary() GroupReport {
	g := GroupReport{
		Group: p.group, Topic: p.of.key.Topic, Partition: p.of.key.Partition,
		Commits: len(p.commits), Reads: len(p.reads), Spells: len(p.spells), Unjudged: p.unjudged,
	}
	for _, o := range p.handed {
		g.Handed += len(fetchedRecords(o))
	}
	return g
}
