package oracle

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"path"
	"slices"
	"sort"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// retained stores the times and sizes of a group's records. The times come from the simulator's
// clock, so faults of the nodes' clocks do not affect them.
type retained struct {
	began env.Time // when the group was first seen
	// batches are the batches that are still in the log, oldest first. bytes is the sum of their
	// sizes.
	batches []retainedBatch
	bytes   int64
	start   api.Offset
	age     api.Milliseconds // of the log, after the last entry that was checked
	// The log has had the same term and the same version of its settings since the time steady.
	term    api.Term
	version uint64
	steady  env.Time
	// late is when an entry first left expired records in the log, 0 if the last entry left none.
	late env.Time
	// backlog is the last entry that any node had written when catchUp had passed since late, 0 before that. The
	// entries up to it may have waited for their commit, and know nothing of what has expired meanwhile.
	backlog api.Index
}

type retainedBatch struct {
	end   api.Offset
	bytes int64
	// The batch's age counts from the moment when its leader accepted it. That lies between sent, when
	// a client first sent the batch, and applied, when a replica first applied it.
	sent, applied env.Time
	// segmentBytes is the largest size that the topic's segments may have had then.
	segmentBytes int64
}

// rule has limits of retention, in milliseconds and in bytes. Either may be unlimited.
type rule struct{ millis, bytes int64 }

const (
	// fastest and slowest are the extreme rates of a healthy node's monotonic clock, in thousandths of the
	// true rate. FastestClock allows for a faster one, and Disturbed for a slower one.
	fastest, slowest = 1100, 900
	// leap is how much a record's age may gain when a frozen clock resumes and jumps forward.
	leap = 1500 * env.Millisecond
	// ageSlack is how far partition.State.Age may exceed the true time since the partition was
	// created. Ages are rounded, and each time a frozen clock resumes and jumps forward, the age
	// may gain up to a second.
	ageSlack api.Milliseconds = 3000
	// catchUp is how long a leader may take to delete records that have expired.
	catchUp = 2 * env.Second
)

// checksum returns the checksum in the header of a batch, which tells it from others.
func checksum(batch []byte) (uint32, bool) {
	const at = 17
	if len(batch) < at+4 {
		return 0, false
	}
	return binary.BigEndian.Uint32(batch[at:]), true
}

// noteProduce notes when a batch is first sent.
func (l *logs) noteProduce(batch []byte) {
	if sum, ok := checksum(batch); ok && l.produced[sum] == 0 {
		l.produced[sum] = l.world.Now()
	}
}

// Disturbed says that a node's clock or its progress may be held up at present. Records may then stay
// longer, because their age is counted by leaders.
func (l *logs) Disturbed() { l.disturbed = l.world.Now() }

// rules returns the extremes of the limits that a partition may have: the strictest, which deletes
// first, and the mildest. The partition's own settings only say which orders have reached it.
func (l *logs) rules(t *Topic, p *partition.State) (strictest, mildest rule, segments int64) {
	known := knownTo(p)
	times, sizes := l.limits(t, retentionTime, known), l.limits(t, retentionBytes, known)
	return rule{times[0], sizes[0]}, rule{slices.Max(times), slices.Max(sizes)}, slices.Max(l.possible(t, segmentBytes, known))
}

// awaitsSettings reports whether a new partition has yet to get its topic's configs. They arrive by an
// entry, like any later change, so records may come first. PendingRetention checks that they do arrive.
func (l *logs) awaitsSettings(t *Topic, p *partition.State) bool {
	current := l.Meta().TopicByID(t.ID)
	return p.Settings().Version == 0 && (current == nil || current.ConfigVersion > 0)
}

// knownTo returns a function that tells whether an order has reached a partition.
func knownTo(p *partition.State) func(*order) bool {
	return func(o *order) bool { return o.settled && o.version <= p.Settings().Version }
}

// limits is possible for a limit of retention, which the topic's cleanup.policy may suspend.
func (l *logs) limits(t *Topic, subject string, known func(*order) bool) (values []int64) {
	for _, suspended := range l.possible(t, cleanupPolicy, known) {
		if suspended == 0 {
			values = l.possible(t, subject, known)
		} else {
			values = append(values, unlimited)
		}
	}
	return values
}

// checkRetention checks that an entry deletes the records that have expired, and no others unless a
// client asked for that. It also checks that the partition's retention clock (partition.State.Age)
// does not exceed the true time since the partition was created.
func (l *logs) checkRetention(g *group, f *segment.Frame) {
	p := g.machine.partition()
	t, number := l.topicOf(g.id)
	if p == nil || t == nil {
		return
	}
	k, now, about := &g.kept, l.world.Now(), About(Retention).In(g.id).At(f.Index)
	strictest, mildest, segments := l.rules(t, p)
	if l.awaitsSettings(t, p) {
		mildest.bytes = unlimited
	}
	if data, _ := batchesOf(f.Data); f.Count > 0 {
		k.batches = append(k.batches, retainedBatch{nextOffset(f), int64(len(data)), l.firstSent(data), now, segments})
		k.bytes += int64(len(data))
	}
	rate := max(fastest, l.FastestClock)
	if k.tooOld(p.Age(), now, rate) {
		l.fail(AgeLeapt, about, "entry %d of group %d makes its log %d ms old, but the partition was created only %d ms ago. %s",
			f.Index, g.id, p.Age(), (now-k.began)/env.Millisecond, g.clockReadings())
	}
	for len(k.batches) > 0 && k.batches[0].end <= p.LogStart() {
		b := k.batches[0]
		k.batches, k.bytes = k.batches[1:], k.bytes-b.bytes
		if b.bytes == 0 {
			continue // compaction has removed its records
		}
		asked := func(before int64) bool { return before >= int64(b.end) }
		if what := k.tooEarly(b, strictest, now, rate); what != "" && !slices.ContainsFunc(l.possible(t, trimmed(number), noneKnown), asked) {
			l.fail(GivenUp, about, "entry %d of group %d deletes the records below offset %d too early: %s", f.Index, g.id, b.end, what)
		}
	}
	if f.Term != k.term || p.Settings().Version != k.version {
		k.term, k.version, k.steady = f.Term, p.Settings().Version, now
	}
	late := k.tooLate(mildest, max(k.steady, l.disturbed), now)
	if late != "" && k.hasWaited(f.Index, l.hosts.lastWritten(g.id)) {
		late = ""
	}
	if what := cmp.Or(late, g.tooLarge(mildest)); what != "" {
		l.fail(Overdue, about, "after entry %d, group %d %s", f.Index, g.id, what)
	}
	k.start, k.age = p.LogStart(), p.Age()
}

// resize changes the size of the batch that had the record at an offset.
func (k *retained) resize(offset api.Offset, by int64) {
	if rest := k.above(offset); len(rest) > 0 {
		rest[0].bytes += by
		k.bytes += by
	}
}

// above returns the batches that end above an offset.
func (k *retained) above(offset api.Offset) []retainedBatch {
	return k.batches[sort.Search(len(k.batches), func(i int) bool { return k.batches[i].end > offset }):]
}

// tooOld reports whether a log is older than a clock of some rate can have made it.
func (k *retained) tooOld(age api.Milliseconds, now env.Time, rate int64) bool {
	return age > api.Milliseconds(millis(now-k.began)*rate/1000)+ageSlack
}

// tooEarly returns the reason why a batch must still be kept, or "" if it may be deleted. rate is that
// of the fastest clock.
func (k *retained) tooEarly(b retainedBatch, want rule, now env.Time, rate int64) string {
	if millis(now-b.sent+leap)*rate/1000 >= want.millis || k.bytes >= want.bytes && len(k.batches) > 0 {
		return ""
	}
	byTime, bySize := "retention.ms sets no limit", "retention.bytes sets no limit"
	if want.millis != unlimited {
		byTime = fmt.Sprintf("retention.ms keeps records for %d ms, but the newest of these is only %d ms old", want.millis, millis(now-b.sent))
	}
	switch {
	case want.bytes == unlimited:
		return byTime + "; " + bySize
	case k.bytes < want.bytes:
		bySize = fmt.Sprintf("retention.bytes keeps at least %d bytes, but only %d are left after them", want.bytes, k.bytes)
	default:
		bySize = "retention.bytes always keeps the newest batch, but none is left"
	}
	return bySize + "; " + byTime
}

// tooLate describes records that must be gone, or returns "". One leader has counted the log's age
// without a disturbance since the time calm.
func (k *retained) tooLate(want rule, calm, now env.Time) string {
	if len(k.batches) == 0 || !expired(millis(now-max(k.batches[0].applied, calm))*slowest/1000, want) {
		k.late = 0
	} else if k.late <= calm { // a disturbance gives the leader its time again
		k.late, k.backlog = now, 0
	} else if now-k.late > catchUp {
		return fmt.Sprintf("still has records that are %d ms old, although retention.ms is %d", millis(now-k.batches[0].applied), want.millis)
	}
	return ""
}

// hasWaited reports whether an entry that tooLate objects to may have been proposed before the records expired.
// written is the last entry that any node has written.
func (k *retained) hasWaited(index, written api.Index) bool {
	if k.backlog == 0 {
		k.backlog = max(index, written)
	}
	return index <= k.backlog
}

// lastWritten returns the highest index that a group has in any node's journal.
func (hs *hosts) lastWritten(id api.GroupID) (last api.Index) {
	for _, h := range hs.order {
		if im := h.written.image(id); im != nil {
			last = max(last, im.last())
		}
	}
	return last
}

// tooLarge describes a log that exceeds its limit of size, or returns "".
func (g *group) tooLarge(want rule) string {
	k := &g.kept
	if k.bytes <= want.bytes {
		return ""
	}
	rest, dirty := k.bytes, k.above(g.clean.point)
	if g.clean.point > 0 && len(dirty) > 0 {
		rest, dirty = rest-dirty[0].bytes, dirty[1:] // a half-cleaned batch may have grown
	}
	rest -= oldestSpan(dirty)
	if start := g.machine.partition().LogStart(); g.clean.point > start {
		rest -= g.clean.uncounted(start) + k.batches[0].bytes // the first batch may be partly deleted
	}
	if rest > 0 && rest >= want.bytes {
		return fmt.Sprintf("still has %d bytes, and %d without its oldest segment, although retention.bytes is %d", k.bytes, rest, want.bytes)
	}
	return ""
}

// expired reports whether a record of some age must go. It may share a span with records that are
// younger by an eighth of the retention time.
func expired(age int64, want rule) bool { return age-want.millis/8 > want.millis }

// oldestSpan returns the most bytes that the oldest span can have. A span is the part of a log that
// retention deletes at once, and ends when it has the size of a segment.
func oldestSpan(batches []retainedBatch) (bytes int64) {
	for _, b := range batches {
		if bytes >= b.segmentBytes {
			break
		}
		bytes += b.bytes
	}
	return bytes
}

// PendingRetention describes what retention still has to do in a partition. The log may have old
// settings, or expired records. It returns "" if retention has nothing to do.
func (l *logs) PendingRetention(id api.GroupID) string {
	g := l.groups[id]
	p := l.Meta().PartitionOf(id)
	if g != nil && g.machine.groups() != nil {
		return l.pendingSettings(g)
	}
	if g == nil || g.machine.partition() == nil || p == nil {
		return ""
	}
	if have := g.machine.partition().Settings().Version; have != p.Topic.ConfigVersion {
		return fmt.Sprintf("group %d has version %d of its topic's configs, but meta has version %d", id, have, p.Topic.ConfigVersion)
	}
	if state := g.machine.partition(); state.Level() >= api.CompactionLevel {
		if have, want := state.Settings().Compaction, compactionOf(l.Meta().Configs(p.Topic)); have != want {
			return fmt.Sprintf("group %d compacts by %+v, but its topic's configs say %+v", id, have, want)
		}
	}
	want := rule{millis: slices.Max(l.limits(l.topic(p.Topic.ID), retentionTime, acknowledged))}
	if have := orUnlimited(int64(g.machine.partition().Settings().RetentionTime)); have > max(want.millis, 1) {
		return fmt.Sprintf("group %d has the retention.ms %s, but the requests allow at most %d", id, valuesText(have), want.millis)
	}
	if len(g.kept.batches) == 0 {
		return ""
	}
	if age := millis(l.world.Now() - g.kept.batches[0].applied); expired(age-int64(ageSlack), want) {
		return fmt.Sprintf("group %d still has records that are %d ms old, although retention.ms is %d", id, age, want.millis)
	}
	return ""
}

// PendingRemoval describes deleted or compacted records that a replica must still remove. It
// returns "" if there are none. Such records may stay only in a closed segment that has other
// records too. Below partition.RollLevel they may also stay in the active segment.
func (o *Oracle) PendingRemoval(id api.GroupID, at Place) string {
	p, d := o.group(id).machine.partition(), o.hosts.byName[at.Host].disk
	if p == nil || p.LogStart() == 0 && o.group(id).clean.point == 0 {
		return ""
	}
	// previous is the file before the one that is looked at, and base is its first offset.
	previous, base := "", p.LogStart()
	for _, name := range segmentsOn(d) {
		if !strings.HasPrefix(name, at.Folder) {
			continue
		}
		f, _, err := segment.DecodeFrame(id, d.Contents(name))
		if err != nil {
			return "" // damage is judged elsewhere
		}
		if previous != "" && o.lacks(o.group(id), &f) == "" {
			return fmt.Sprintf("group %d: %s still has %s, although all its records are deleted or compacted", id, at.Host, previous)
		}
		previous, base = path.Base(name), f.Base
	}
	if base < p.LogStart() && p.Level() >= partition.RollLevel {
		return fmt.Sprintf("group %d: the active segment on %s still has the deleted records from offset %d to %d", id, at.Host, base, p.LogStart()-1)
	}
	return ""
}
