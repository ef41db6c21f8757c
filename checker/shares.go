package checker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// share is one share group in one partition.
type share struct {
	of *partition
	shareSettings
	operations []*histories.Operation
	// fates is filled only when the partition is judged, to save memory.
	fates  map[api.Offset]fate
	resets []*histories.Operation
	// lostAnswers counts the acquires of unknown outcome. Each may have used up a delivery of any record.
	lostAnswers int
	// alive has the invocation of the last operation that succeeded in each session.
	alive map[shareSession]histories.Index
	// drained is the last Drained note, or nil.
	drained *histories.Event
	report  ShareReport
}

// shareSettings has the range of a group's delivery limit, and its shortest lock. Each is 0 if it is unknown.
type shareSettings struct {
	leastLimit, mostLimit int
	lock                  histories.Time
}

type shareSession struct {
	member uint64
	term   int32
}

// fate has what happened to one record, each list in order of invocation.
type fate struct {
	deliveries []delivery
	acks       []ack
}

type delivery struct {
	*histories.Operation
	count int
}

type ack struct {
	*histories.Operation
	says histories.Ack
}

func (a ack) settles() bool { return a.says == histories.Accept || a.says == histories.Reject }

func (p *partition) share(group string) *share {
	if p.shares == nil {
		p.shares = make(map[string]*share)
	}
	if p.shares[group] == nil {
		p.shares[group] = &share{
			of: p, fates: make(map[api.Offset]fate), alive: make(map[shareSession]histories.Index),
			report: ShareReport{Group: group, Topic: p.key.Topic, Partition: p.key.Partition},
		}
	}
	return p.shares[group]
}

// gatherShares gives the partitions the operations and notes of share groups.
func (r *run) gatherShares(h *histories.History, at func(Key) *partition) {
	settings := make(map[string]shareSettings)
	for _, e := range h.Notes() {
		switch n, limit := e.Note, int(e.Note.DeliveryLimit); n.Op {
		case histories.Drained:
			at(Key{n.Topic, n.Partition}).share(n.Group).drained = &e
		case histories.Share:
			s := settings[n.Group]
			settings[n.Group] = shareSettings{leastKnown(s.leastLimit, limit), max(s.mostLimit, limit), leastKnown(s.lock, n.Lock)}
		}
	}
	for i := range r.operations {
		o := &r.operations[i]
		switch c := o.Call; c.Op {
		case histories.Acquire, histories.Acknowledge, histories.ResetShare:
			s := at(Key{c.Topic, c.Partition}).share(c.Group)
			s.shareSettings, s.operations = settings[c.Group], append(s.operations, o)
			if c.Op == histories.Acquire && o.Outcome == histories.Ok {
				s.of.acquires = append(s.of.acquires, o)
			}
		}
	}
}

func leastKnown[T int | histories.Time](a, b T) T { return cmp.Or(min(a, b), a, b) }

func (s *share) take(o *histories.Operation) {
	if o.Outcome == histories.Ok {
		s.alive[shareSession{o.Call.Member, o.Answer.Term}] = o.Invoked
	}
	switch {
	case o.Outcome == histories.Fail:
	case o.Call.Op == histories.ResetShare:
		s.resets = append(s.resets, o)
	case o.Call.Op == histories.Acknowledge:
		for _, one := range o.Call.Offsets {
			f := s.fates[one.Offset]
			s.fates[one.Offset] = fate{f.deliveries, append(f.acks, ack{o, one.Ack})}
		}
	case o.Outcome == histories.Info:
		s.lostAnswers++
	default:
		s.report.Deliveries += len(o.Answer.Records)
		for _, r := range o.Answer.Records {
			f := s.fates[r.Offset]
			s.fates[r.Offset] = fate{append(f.deliveries, delivery{o, int(r.Deliveries)}), f.acks}
		}
	}
}

// judgeShares leaves the contents of deliveries, and their isolation, to the checks of fetches.
func (p *partition) judgeShares() {
	for _, group := range slices.Sorted(maps.Keys(p.shares)) {
		s := p.shares[group]
		for _, o := range s.operations {
			s.take(o)
		}
		for _, offset := range slices.Sorted(maps.Keys(s.fates)) {
			s.checkDeliveries(offset)
			s.countOccasions(s.fates[offset])
		}
		s.checkSettled()
		p.shareReports = append(p.shareReports, s.report)
	}
	p.shares = nil
}

// checkDeliveries reports the first wrong delivery of a record.
func (s *share) checkDeliveries(offset api.Offset) {
	f := s.fates[offset]
	for i, d := range f.deliveries {
		switch end := s.endBefore(d, f.acks); {
		case end != nil && d.Answer.Term != 0 && d.Answer.Term < end.Answer.Term:
			s.add(StaleDelivery, offset, d, "from a former leader, after "+describe(end.Operation), end.Operation)
		case end != nil && end.settles():
			s.add(Redelivered, offset, d, "again, after "+describe(end.Operation), end.Operation)
		case end != nil:
			s.add(OverDelivered, offset, d, fmt.Sprintf("after %s had used up the last of its %d deliveries", describe(end.Operation), s.mostLimit), end.Operation)
		case s.mostLimit > 0 && d.count > s.mostLimit:
			s.add(OverDelivered, offset, d, fmt.Sprintf("as delivery %d, though the limit is %d", d.count, s.mostLimit))
		case i > 0 && s.overlap(f.deliveries[i-1], d, f.acks):
			first := f.deliveries[i-1].Operation
			s.add(TwoHolders, offset, d, "while it was locked by "+describe(first), first)
		default:
			continue
		}
		return
	}
}

// endBefore returns a confirmed acknowledgement that rules a delivery out, or nil. Only releases count
// towards the limit, because a new leader need not count a delivery that was under way.
func (s *share) endBefore(d delivery, acks []ack) *ack {
	releases := 0
	for i, a := range acks {
		if a.Outcome != histories.Ok || a.Completed > d.Invoked || a.says == histories.Renew || s.mayBeReset(a.Invoked, d.Completed) {
			continue
		}
		if releases++; a.settles() || releases == s.mostLimit {
			return &acks[i]
		}
	}
	return nil
}

func (s *share) mayBeReset(from, to histories.Index) bool {
	return slices.ContainsFunc(s.resets, func(o *histories.Operation) bool { return o.Invoked < to && from < o.Deadline() })
}

// overlap reports whether two deliveries held a record at once. If they were concurrent, either may have been first.
func (s *share) overlap(a, b delivery, acks []ack) bool {
	return s.heldDuring(a, b, acks) && (a.Completed < b.Invoked || s.heldDuring(b, a, acks))
}

// heldDuring reports whether the lock of a delivery was sure to last until a later one had ended.
func (s *share) heldDuring(first, next delivery, acks []ack) bool {
	since := first.InvokedAt
	for _, a := range acks {
		switch {
		case a.Call.Member != first.Call.Member || a.Deadline() < first.Invoked || a.Invoked > next.Completed:
		case a.says != histories.Renew:
			return false
		case a.Outcome == histories.Ok && a.Completed < next.Invoked:
			since = max(since, a.InvokedAt)
		}
	}
	if s.lock > 0 && next.CompletedAt-since >= s.lock || s.mayBeReset(first.Invoked, next.Completed) {
		return false
	}
	// A broker may end a session before its client notices, so only a later success shows that it went on.
	term := first.Answer.Term
	if s.lock == 0 || term == 0 || next.Answer.Term != term || s.alive[shareSession{first.Call.Member, term}] < next.Completed {
		s.report.UnjudgedLocks++
		return false
	}
	return true
}

// checkSettled reports the records that a drained group has skipped or dropped.
func (s *share) checkSettled() {
	if s.drained == nil {
		return
	}
	p := s.of
	kept := max(p.undeleted().from(s.drained.Index), s.startAfterResets())
	if p.compaction != nil || p.deleted {
		kept = noMost
	}
	for i := range p.slotsBelow(s.drained.Note.Offset) {
		offset := p.slotOffset(i)
		f, last := s.fates[offset], delivery{}
		for _, d := range f.deliveries {
			last = delivery{d.Operation, max(last.count, d.count)}
		}
		switch mayBeEnded := offset < kept || slices.ContainsFunc(f.acks, ack.settles); {
		case !p.isDue(&p.slots[i]):
		case slices.ContainsFunc(f.acks, func(a ack) bool { return a.settles() && a.Outcome == histories.Ok }):
			s.report.Settled++
		case s.leastLimit > 0 && last.count >= s.leastLimit:
			s.report.Exhausted++
		case mayBeEnded || last.count+s.lostAnswers >= max(s.leastLimit, 1):
			if s.report.Unjudged++; last.Operation == nil {
				s.report.Undelivered++
			} else if !mayBeEnded && 2*last.count < s.leastLimit {
				s.report.Suspect++
			}
		default:
			p.add(Anomaly{
				Name: Unsettled, Offset: offset, Value: p.valueAt(offset), Witness: witness(p.producerAt(offset), last.Operation),
				Notes: []histories.Index{s.drained.Index},
				Message: fmt.Sprintf("share group %q has nothing left to deliver, but nobody accepted or rejected offset %d, whose delivery count is %d",
					s.report.Group, offset, last.count),
			})
		}
	}
}

// startAfterResets returns an offset from which no reset has skipped a record, or noMost. A reset may leave the
// start to the next fetch, so only a record that the group has got and settled since then shows where it began.
// A delivery alone shows nothing, because it may come from a former leader.
func (s *share) startAfterResets() api.Offset {
	if len(s.resets) == 0 {
		return 0
	}
	ended := histories.Index(0)
	for _, o := range s.resets {
		ended = max(ended, o.Deadline())
	}
	for _, offset := range slices.Sorted(maps.Keys(s.fates)) {
		f := s.fates[offset]
		got := slices.ContainsFunc(f.deliveries, func(d delivery) bool { return d.Invoked > ended })
		settled := slices.ContainsFunc(f.acks, func(a ack) bool {
			return a.settles() && a.Outcome == histories.Ok && a.Invoked > ended && a.Completed < s.drained.Index
		})
		if got && settled {
			return offset
		}
	}
	return noMost
}

// add reports a wrong delivery.
func (s *share) add(name Name, offset api.Offset, d delivery, why string, proof ...*histories.Operation) {
	s.of.add(Anomaly{
		Name: name, Offset: offset, Value: s.of.valueAt(offset), Witness: witness(append(proof, d.Operation)...), Culprit: d.Completed,
		Message: fmt.Sprintf("%s got offset %d %s", describe(d.Operation), offset, why),
	})
}

// DescribeAcks puts the offsets of an acknowledgement into words, such as "accept 3..5 (3) and release 6".
func DescribeAcks(acks []histories.GroupOffset) string {
	offsets := make(map[histories.Ack][]api.Offset)
	for _, a := range acks {
		offsets[a.Ack] = append(offsets[a.Ack], a.Offset)
	}
	var parts []string
	for _, says := range slices.Sorted(maps.Keys(offsets)) {
		parts = append(parts, says.String()+" "+list(offsets[says]))
	}
	return cmp.Or(strings.Join(parts, " and "), "acknowledge no record")
}
