package oracle

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// Violations of compaction.
const (
	// WrongPass: a compaction pass covers records that it must leave alone.
	WrongPass Name = "wrong-pass"
	// WrongPiece: a piece lacks or changes a record that must stay, has one that must go, or hides a
	// removal from backups.
	WrongPiece Name = "wrong-piece"
)

// Compacted reports whether a partition's log has ever had compaction turned on.
func (l *logs) Compacted(id api.GroupID) bool {
	return l.groups[id] != nil && l.groups[id].compacted
}

// checkCompaction checks a group's newest entry. The log began at start before it.
func (l *logs) checkCompaction(g *group, f *segment.Frame, e effect, start api.Offset) {
	p := g.machine.partition()
	if p == nil {
		return
	}
	g.compacted = g.compacted || p.Settings().Compaction.On
	if _, ended := g.commits[e.transaction]; e.marker && !ended {
		g.commits[e.transaction] = e.commit
	}
	about := About(Compaction).In(g.id).At(f.Index)
	if piece := e.piece; piece != nil {
		l.checkGrowth(g, piece, about)
		if what := l.applyPiece(g, piece, start, &about); what != "" {
			l.fail(WrongPiece, about, "entry %d of group %d is the piece of pass %d for offsets %d to %d. It %s", f.Index, g.id, piece.Pass, piece.From, piece.To-1, what)
		}
		g.noteCopy(piece)
	} else if pass, runs := p.Pass(); runs && pass.Number != g.pass.Number {
		l.checkCopies(g, pass, about)
		g.pass = pass
		if what := l.beginPass(g); what != "" {
			l.fail(WrongPass, about, "entry %d of group %d begins pass %d over the offsets below %d, although %s", f.Index, g.id, pass.Number, pass.End, what)
		}
		g.clean.allowRounds(start, pass.End)
	}
}

// ordered returns the values that a config may have in a partition, ascending.
func (l *logs) ordered(g *group, subject string) []int64 {
	t, _ := l.topicOf(g.id)
	if t == nil {
		return []int64{0, unlimited} // a faulty disk has hidden the topic's creation
	}
	return l.possible(t, subject, knownTo(g.machine.partition()))
}

// compactionOf returns the settings that a topic's configs must give its partitions.
func compactionOf(configs []*api.TopicConfig) partition.Compaction {
	const maxLag, segmentTime = "max.compaction.lag.ms", "segment.ms"
	values := withConfigs(map[string]int64{tombstoneTime: 86_400_000, maxLag: unlimited, segmentTime: 604_800_000}, configs)
	if values[compacts] == 0 {
		return partition.Compaction{}
	}
	time := func(name string) api.Milliseconds { return api.Milliseconds(values[name]) }
	want := partition.Compaction{
		On: true, DeleteRetention: time(tombstoneTime), MinLag: time(minLag), MaxLag: time(maxLag), SegmentTime: time(segmentTime), DirtyRatio: partition.RatioScale / 2,
	}
	for _, c := range configs {
		if ratio, err := strconv.ParseFloat(c.Value, 64); err == nil && c.Name == "min.cleanable.dirty.ratio" {
			want.DirtyRatio = int64(ratio * partition.RatioScale) //detvet:allow floats a single product rounds alike on every machine
		}
	}
	return want
}

// batchesFrom returns the batches that have records at or above an offset.
func (g *group) batchesFrom(offset api.Offset) []located {
	return g.records[sort.Search(len(g.records), func(i int) bool { return g.records[i].end() > offset }):]
}

func (g *group) statusOf(b located) status {
	switch commit, ended := g.commits[b.transaction]; {
	case batch.IsControl(b.batch):
		return control
	case b.transaction == transactionID{} || commit:
		return committed
	case ended:
		return aborted
	}
	return undecided
}

// committedEnd returns the offset after the last committed record that no open transaction holds back.
func (g *group) committedEnd(start api.Offset) api.Offset {
	stable := g.stable(start)
	for _, b := range slices.Backward(g.batchesFrom(start)) {
		if b.base < stable && g.statusOf(b) == committed {
			return min(b.end(), stable)
		}
	}
	return min(max(start, g.first.Base), stable)
}

// stable returns the first offset of the oldest open transaction, or else the end of the log.
func (g *group) stable(start api.Offset) api.Offset {
	if len(g.open) > 0 {
		return max(start, g.open[0].first)
	}
	return g.machine.partition().End()
}

// cleanLimit returns the offset up to which an idle log is cleaned in the end.
func (g *group) cleanLimit() api.Offset {
	p := g.machine.partition()
	end := g.committedEnd(p.LogStart())
	if p.Level() < api.FlowLevel {
		return end
	}
	return max(end, g.stable(p.LogStart())-1)
}

// beginPass adds the records of a new pass to the model. It returns why the pass is wrong, or "".
func (l *logs) beginPass(g *group) (wrong string) {
	p, lag := g.machine.partition(), api.Milliseconds(l.ordered(g, minLag)[0])
	if slices.Max(l.ordered(g, compacts)) == 0 {
		wrong = "the topic's cleanup.policy lacks compact"
	}
	for _, b := range g.batchesFrom(g.clean.end()) {
		if b.base >= g.pass.End {
			break
		}
		status := g.statusOf(b)
		records, err := decodeBatch(b.batch, b.base, l.Codecs)
		if err != nil {
			records = []cleanRecord{{offset: b.end() - 1}} // no piece can equal this, or leave it out
		}
		for _, r := range records {
			r.status = status
			g.clean.add(r)
		}
		switch {
		case wrong != "" || b.end() <= p.LogStart():
		case status == undecided:
			wrong = fmt.Sprintf("%v is open at offset %d", b.transaction, b.base)
		case p.Age()-b.age < lag:
			wrong = fmt.Sprintf("the batch at offset %d is only %d ms old, and min.compaction.lag.ms is %d", b.base, p.Age()-b.age, lag)
		}
	}
	if wrong == "" && g.pass.End > g.cleanLimit() {
		return fmt.Sprintf("readers need the batch at offset %d to reach the end", g.cleanLimit())
	}
	return wrong
}

// applyPiece holds a piece against the uncleaned log. It returns what the piece does wrong, or "",
// and adds the record to about.
func (l *logs) applyPiece(g *group, piece *partition.Piece, start api.Offset, about *Subject) (wrong string) {
	c := &g.clean
	kept, err := decodeBatches(piece.Batches, l.Codecs)
	switch {
	case err != nil:
		return fmt.Sprintf("is malformed: %v", err)
	case piece.From > max(start, g.pass.Cursor) || piece.To > g.pass.End:
		return fmt.Sprintf("does not fit the pass, which is at offset %d and ends at %d", g.pass.Cursor, g.pass.End)
	}
	rules := passRules{g.pass.End, g.committedEnd(start) - 1, g.machine.partition().Age(), api.Milliseconds(l.ordered(g, tombstoneTime)[0])}
	live := livePiece{index: g.last(), from: piece.From, bytes: int64(len(piece.Batches))}
	for offset, r := range c.between(max(start, piece.From), piece.To) {
		if r.passed == 0 {
			r.passed, r.passedAge = l.world.Now(), rules.age
		}
		now, stays := kept[offset]
		verb, why := "has", ""
		if stays {
			why, live.end = r.whyNotKept(now.Record, rules), offset+1
		} else {
			verb, why = "lacks", r.whyNotRemoved(offset, rules)
			c.remove(r, rules)
		}
		if why != "" && wrong == "" {
			wrong = fmt.Sprintf("%s the record at offset %d, although %s", verb, offset, why)
			about.Offset = new(offset)
		}
		g.kept.resize(offset, now.bytes-r.bytes)
		r.bytes, r.home = now.bytes, now.home
	}
	g.pass.Cursor = piece.To
	c.replace(piece.From, piece.To, live)
	return cmp.Or(wrong, c.misleads(g.machine.partition().Bounds()))
}

// lacks describes what a replica lacks if its files begin with a state frame, or returns "".
func (l *logs) lacks(g *group, first *segment.Frame) string {
	start, _ := g.machine.bounds(l.ShardCommands)
	switch {
	case first.Base > start && g.clean.point <= start:
		return fmt.Sprintf("begin at offset %d, but must reach back to the log start, offset %d", first.Base, start)
	case first.Base > max(start, g.clean.point):
		return fmt.Sprintf("begin at offset %d, but must reach back to the clean point, offset %d", first.Base, g.clean.point)
	}
	for _, p := range g.clean.pieces {
		if p.index <= first.Index && p.end > start {
			return fmt.Sprintf("begin after entry %d, but only the piece in entry %d has the record at offset %d", first.Index, p.index, p.end-1)
		}
	}
	return ""
}

// PendingCompaction describes what compaction still has to do in a partition, or returns "". Together
// with PendingRemoval it bounds the files of a partition at rest.
func (l *logs) PendingCompaction(id api.GroupID) string {
	g := l.groups[id]
	if !l.Compacted(id) || !g.machine.partition().Settings().Compaction.On {
		return ""
	}
	if pass, runs := g.machine.partition().Pass(); runs {
		return fmt.Sprintf("group %d is at offset %d of compaction pass %d, which ends at %d", id, pass.Cursor, pass.Number, pass.End)
	}
	return l.overdue(g)
}

// overdue says why a pass is long due, or returns "". It doubles each limit, because the broker keeps
// sizes and ages only for whole spans.
func (l *logs) overdue(g *group) string {
	p := g.machine.partition()
	want, end := p.Settings().Compaction, g.cleanLimit()
	if want.MinLag == unlimited && g.clean.point < end {
		return "" // a pass may wait for the records that the last one has left, and these stay too young
	}
	exceeds := func(age int64, limit api.Milliseconds) bool { return (api.Milliseconds(age)-ageSlack)/2 > limit }
	for offset, r := range g.clean.between(p.LogStart(), min(g.clean.point, g.committedEnd(p.LogStart())-1)) {
		if r.isTombstone() && exceeds(millis(l.world.Now()-r.passed), want.DeleteRetention) {
			return fmt.Sprintf("group %d still has the tombstone at offset %d after %d ms, although delete.retention.ms is %d", g.id, offset, millis(l.world.Now()-r.passed), want.DeleteRetention)
		}
	}
	dirty := int64(0)
	for _, b := range g.kept.batches {
		age := millis(l.world.Now() - b.applied)
		if b.end <= g.clean.point || b.end > end || want.MinLag > 0 && !exceeds(age, want.MinLag) {
			continue
		}
		if dirty += b.bytes; exceeds(age, want.MaxLag) {
			return fmt.Sprintf("group %d has not compacted offset %d after %d ms, although max.compaction.lag.ms is %d", g.id, b.end-1, age, want.MaxLag)
		}
	}
	all := g.kept.bytes + g.clean.partlyDeleted(p.LogStart())
	if half := dirty / 2; half > int64(p.Settings().SegmentBytes) && half*partition.RatioScale > (all-half)*want.DirtyRatio {
		return fmt.Sprintf("group %d begins no compaction pass, although %d of its %d bytes are uncleaned", g.id, dirty, g.kept.bytes)
	}
	return ""
}
