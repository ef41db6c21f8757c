package checker

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Tally counts the occasions of one kind.
type Tally struct {
	// What is a plural, such as "records read". Its wording may change.
	What  string `json:"what"`
	Count int    `json:"count"`
}

// occasions has the tallies of each promise. An occasion is an answer of the cluster that would have shown a break
// of the promise. A write alone is none, and neither is a request that timed out.
type occasions map[string][]Tally

// mostKinds limits the tallies of a promise, because the notes of a history may name any number of kinds.
const mostKinds = 16

func (all occasions) add(promise, what string, n int) {
	if n == 0 {
		return
	}
	tallies := all[promise]
	named := func(t Tally) bool { return t.What == what }
	if len(tallies) >= mostKinds && !slices.ContainsFunc(tallies, named) {
		what = "others"
	}
	if i := slices.IndexFunc(tallies, named); i >= 0 {
		tallies[i].Count += n
		return
	}
	all[promise] = append(tallies, Tally{what, n})
}

// countOccasions follows all checks.
func (r *run) countOccasions(h *histories.History, report *Report) occasions {
	all := make(occasions)
	for _, e := range h.Notes() {
		if e.Op == histories.Occasion {
			all.add(e.Note.Name, e.Note.Target, 1)
		}
	}
	// A recorder that notes its zombies may also record their operations, which must not count twice.
	if all[PromiseFenced] == nil {
		r.countZombies(all)
	}
	all.add(PromiseIntact, "records read", report.Counts.ReadRecords)
	for _, p := range r.partitions {
		for promise, tallies := range p.occasions.inOrder {
			for _, t := range tallies {
				all.add(promise, t.What, t.Count)
			}
		}
	}
	for _, g := range r.groups {
		g.countOccasions(all)
	}
	r.countTransactions(all)
	if r.registry != nil {
		r.registry.countOccasions(all)
	}
	return all
}

// inOrder yields the tallies in the order of the promises.
func (all occasions) inOrder(yield func(string, []Tally) bool) {
	for _, p := range promises {
		if !yield(p.Name, all[p.Name]) {
			return
		}
	}
}

// countOccasions follows the checks of a partition, while it still has its contents.
func (p *partition) countOccasions() {
	firstAcknowledged := histories.Never
	for i := range p.sends {
		if s := &p.sends[i]; s.Outcome == histories.Ok {
			firstAcknowledged = min(firstAcknowledged, s.Completed)
		}
	}
	later := 0
	for i := range p.sends {
		if s := &p.sends[i]; s.Outcome == histories.Ok && s.Invoked > firstAcknowledged {
			later++
		}
	}
	ends := 0
	for _, o := range slices.Concat(p.lists, p.fetches) {
		// Where a replica may lag, an empty answer to a fetch breaks nothing.
		tellsEnd := isLatest(o) || o.Call.Op == histories.Fetch && foundNothing(o) && !p.mayLag
		if tellsEnd && o.Invoked > firstAcknowledged {
			ends++
		}
	}
	p.occasions.add(PromiseDurable, "records read after their acknowledgement", p.countReadAgain())
	p.occasions.add(PromiseOrdered, "writes that followed an acknowledged one", later)
	p.occasions.add(PromiseLinearizable, "reads of the end after a write", ends)
	timeCheck{p}.countSearches()
	if p.compaction != nil {
		p.occasions.add(PromiseCompacted, "records that a cleaning has removed", p.countCleaned())
	}
}

// countReadAgain counts the acknowledged records that a fetch returned which began after the acknowledgement.
func (p *partition) countReadAgain() (n int) {
	counted := make([]bool, len(p.slots))
	for _, o := range p.fetches {
		for _, r := range fetchedRecords(o) {
			i, ok := p.slotIndex(r.Offset)
			if !ok || counted[i] || p.slots[i].send == noSend {
				continue
			}
			if s := &p.sends[p.slots[i].send]; s.Outcome == histories.Ok && s.Completed < o.Invoked {
				counted[i] = true
				n++
			}
		}
	}
	return n
}

// countCleaned counts the records that a fetch went past. Until a cleaning, a compacted topic is like any other.
func (p *partition) countCleaned() (n int) {
	var jumps []jump
	for _, o := range p.fetches {
		if o.Answer != nil {
			jumps = slices.AppendSeq(jumps, jumpsOf(o))
		}
	}
	slices.SortStableFunc(jumps, func(a, b jump) int { return cmp.Compare(a.from, b.from) })
	i := 0
	for _, j := range jumps {
		end := p.slotsBelow(j.to)
		for i = max(i, p.slotsBelow(j.from)); i < end; i++ {
			if p.isDue(&p.slots[i]) {
				n++
			}
		}
	}
	return n
}

// countSearches counts the searches whose answer could be compared with the time stamp of a record.
func (p timeCheck) countSearches() {
	for _, o := range p.lists {
		if o.Outcome != histories.Ok || !isSearch(o.Call) {
			continue
		}
		_, foundKnown := p.timeAt(o.Answer.Offset)
		_, passedKnown := p.timeAt(p.lastDue(o.Answer.Offset, o.Call.Isolation))
		foundKnown = foundKnown && o.Answer.Found
		if o.Call.Spec == api.OffsetSpec_AT_TIME && (foundKnown || passedKnown) {
			p.occasions.add(PromiseSearchable, "searches for a timestamp", 1)
		} else if foundKnown {
			p.occasions.add(PromiseSearchable, "searches for the highest timestamp", 1)
		}
	}
}

// countOccasions counts what a share group got. Only a record that has reached its limit can exceed it.
func (s *share) countOccasions(f fate) {
	s.of.occasions.add(PromiseQueued, "deliveries", len(f.deliveries))
	atLimit := func(d delivery) bool { return d.count >= s.mostLimit }
	if s.mostLimit > 0 && slices.ContainsFunc(f.deliveries, atLimit) {
		s.of.occasions.add(PromiseCounted, "records at their delivery limit", 1)
	}
}

// countOccasions counts the times at which the cluster had to remember an offset of the group.
func (p *progress) countOccasions(all occasions) {
	for i := range p.spells {
		if p.known.lastBefore(p.spells[i].began).offset >= 0 {
			all.add(PromiseCommitted, "starts of members after a commit", 1)
		}
		// An ownership that was lost may rightly overlap with the next one.
		if i > 0 && !p.spells[i-1].lost && !p.spells[i-1].stale && p.spells[i-1].member != p.spells[i].member {
			all.add(PromiseExclusive, "handovers of a partition", 1)
		}
	}
	for _, read := range p.reads {
		if read.Outcome == histories.Ok && p.known.lastBefore(read.Invoked).offset >= 0 {
			all.add(PromiseCommitted, "reads of a committed offset", 1)
		}
	}
}

// countTransactions counts the transactions that a committed reader has come to.
func (r *run) countTransactions(all occasions) {
	reached := make(map[*transaction]bool)
	for _, p := range r.partitions {
		if !p.transactional {
			continue
		}
		end := api.Offset(0)
		for _, o := range p.fetches {
			if p.showsCommitted(o) && !foundNothing(o) {
				end = max(end, readTo(o))
			}
		}
		for i := range p.sends {
			if s := &p.sends[i]; s.txn != nil && s.base != histories.NoOffset && s.base < end {
				reached[s.txn] = true
			}
		}
	}
	for _, t := range r.transactions {
		switch {
		case t.seen != nil && !t.isAborted():
			all.add(PromiseAtomic, "committed transactions read", 1)
		case reached[t] && t.isAborted():
			all.add(PromiseAtomic, "aborted transactions that readers came to", 1)
		}
	}
}

// countZombies counts the answered requests of members and producers that had a successor when they asked.
func (r *run) countZombies(all occasions) {
	counted := make(map[*histories.Operation]bool) // a commit may have several partitions
	for _, p := range r.groups {
		for _, c := range p.commits {
			// A member without an earlier spell is a newcomer, who may commit where it is about to start.
			former := p.latest(c.Call.Member, c.Invoked) >= 0 && p.successor(c.Call.Member, c.Invoked) != nil
			if former && isAcceptedOrFenced(c.Operation) && !counted[c.Operation] {
				counted[c.Operation] = true
				all.add(PromiseFenced, "commits of former members", 1)
			}
		}
	}
	// A partition learns of a newer epoch from its first batch, so replaced has the acknowledgement of that batch.
	type identity struct {
		in       Key
		producer api.ProducerID
		epoch    api.Epoch
	}
	replaced := make(map[identity]histories.Index)
	for i := range r.operations {
		o := &r.operations[i]
		if o.Call.Op != histories.Produce || o.Call.Producer == 0 || !isAcceptedOrFenced(o) {
			continue
		}
		writer := identity{Key{o.Call.Topic, o.Call.Partition}, o.Call.Producer, o.Call.Epoch}
		if at, ok := replaced[writer]; ok && at < o.Invoked {
			all.add(PromiseFenced, "writes of replaced producers", 1)
		}
		writer.epoch--
		if _, ok := replaced[writer]; !ok && o.Outcome == histories.Ok {
			replaced[writer] = o.Completed
		}
	}
}

func isAcceptedOrFenced(o *histories.Operation) bool {
	return o.Outcome == histories.Ok || IsFenced(o.Code)
}

// IsFenced reports whether an error tells a member or a producer that it has been replaced.
func IsFenced(code api.Code) bool {
	switch code {
	case api.Code_PRODUCER_FENCED, api.Code_MEMBER_FENCED, api.Code_UNKNOWN_MEMBER, api.Code_FENCED_INSTANCE,
		api.Code_ILLEGAL_GENERATION, api.Code_STALE_COMMIT:
		return true
	}
	return false
}

// countFaults tells the faults that met work from the others. Work is an operation that is no part of the final
// read, once a client has begun to write.
func countFaults(h *histories.History) (working, idle int) {
	type fault struct{ name, target string }
	var (
		written  bool
		underWay = make(map[histories.Process]bool)
		// waiting counts the faults that last, and have met no work yet.
		waiting = make(map[fault]int)
		all     int
		unmet   int
	)
	for i := range h.Events {
		switch e := &h.Events[i]; {
		case e.Kind == histories.Invoke && !e.Call.Final:
			underWay[e.Process] = true
			written = written || e.Op == histories.Produce || e.Op == histories.Registry && e.Call.Registry.Request.Writes()
			if written && unmet > 0 {
				working += unmet
				unmet = 0
				waiting = make(map[fault]int)
			}
		case e.Kind != histories.Noted:
			delete(underWay, e.Process)
		case e.Op != histories.Fault:
		case e.Note.Phase == histories.End:
			ended := fault{e.Note.Name, e.Note.Target}
			unmet -= waiting[ended]
			delete(waiting, ended)
		case written && len(underWay) > 0:
			all++
			working++
		default:
			all++
			if e.Note.Phase == histories.Begin {
				waiting[fault{e.Note.Name, e.Note.Target}]++
				unmet++
			}
		}
	}
	return working, all - working
}
