package oracle

import (
	"fmt"
	"path"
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
}

type retainedBatch struct {
	end   api.Offset
	bytes int64
	at    env.Time // when a replica first applied it
	// taken is when the leader accepted the batch. The batch's age counts from then, not from the
	// commit. The commit may come much later, for example if most disks are full.
	taken env.Time
	// segmentBytes was the topic's segment size when the batch was appended.
	segmentBytes uint64
}

const (
	// fastest is the highest rate of a node's monotonic clock, in thousandths of the true rate.
	fastest = 1100
	// longestWait is how much older a batch may be than the oracle thinks. The oracle sees a batch
	// only when the leader sends it, or even later, when a replica applies it.
	longestWait = 8 * env.Second
	// ageSlack is how far partition.State.Age may exceed the true time since the partition was
	// created. Ages are rounded, and each time a frozen clock resumes and jumps forward, the age
	// may gain up to a second.
	ageSlack api.Milliseconds = 3000
	// spanSlack is how far a span, the piece of a log that retention deletes at once, may exceed
	// the segment size, in bytes.
	spanSlack = 64 << 10
)

// checkRetention checks that an entry deletes only expired records, unless a client asked for the
// deletion. It also checks that the partition's retention clock (partition.State.Age) does not
// exceed the true time since the partition was created.
func (l *logs) checkRetention(g *group, f *segment.Frame) {
	p := g.machine.partition
	if p == nil {
		return
	}
	k := &g.kept
	now := l.world.Now()
	if data, ok := partition.Batch(f.Data); ok && f.Count > 0 {
		k.batches = append(k.batches, retainedBatch{
			end: f.Base + api.Offset(f.Count), bytes: int64(len(data)), at: now, taken: g.firstSentTime(f, now),
			segmentBytes: p.Settings().SegmentBytes,
		})
		k.bytes += int64(len(data))
	}
	if most := api.Milliseconds((now-k.began)/env.Millisecond)*fastest/1000 + ageSlack; p.Age() > most {
		l.fail(AgeLeapt, About(Retention).In(g.id).At(f.Index),
			"entry %d of group %d makes its log %d ms old, but the partition was created only %d ms ago. %s",
			f.Index, g.id, p.Age(), (now-k.began)/env.Millisecond, g.clockReadings())
	}
	trimmed := isTrim(f.Data)
	for len(k.batches) > 0 && k.batches[0].end <= p.LogStart() {
		b := k.batches[0]
		k.batches, k.bytes = k.batches[1:], k.bytes-b.bytes
		if what := k.tooEarly(b, p.Settings(), now); what != "" && !trimmed {
			l.fail(GivenUp, About(Retention).In(g.id).At(f.Index),
				"entry %d of group %d deletes the records below offset %d too early: %s", f.Index, g.id, b.end, what)
		}
	}
	k.start, k.age = p.LogStart(), p.Age()
}

// firstSentTime returns the time at which the leader first sent an entry. If the oracle did not see
// that, it returns the given time instead.
func (g *group) firstSentTime(f *segment.Frame, otherwise env.Time) env.Time {
	if r := g.leadershipIn(f.Term); r != nil {
		if at, seen := r.taken[f.Index]; seen {
			return at
		}
	}
	return otherwise
}

// tooEarly returns the reason why a batch must still be kept, or "" if it may be deleted.
func (k *retained) tooEarly(b retainedBatch, want partition.Settings, now env.Time) string {
	least := env.Time(want.RetentionTime) * env.Millisecond * 1000 / fastest
	if want.RetentionTime != partition.NoLimit && now-b.taken+longestWait >= least {
		return ""
	}
	if want.RetentionBytes != partition.NoLimit && k.bytes >= want.RetentionBytes && len(k.batches) > 0 {
		return ""
	}
	byTime, bySize := "retention.ms sets no limit", "retention.bytes sets no limit"
	if want.RetentionTime != partition.NoLimit {
		byTime = fmt.Sprintf("retention.ms keeps records for %d ms, but the newest of these is only %d ms old", want.RetentionTime, millis(now-b.taken))
	}
	switch {
	case want.RetentionBytes == partition.NoLimit:
		return byTime + "; " + bySize
	case k.bytes < want.RetentionBytes:
		bySize = fmt.Sprintf("retention.bytes keeps at least %d bytes, but only %d are left after them", want.RetentionBytes, k.bytes)
	default:
		bySize = "retention.bytes always keeps the newest batch, but none is left"
	}
	return bySize + "; " + byTime
}

// isTrim reports whether an entry deletes records because a client asked for it.
func isTrim(data []byte) bool {
	const kind, trim = 1, 2
	return len(data) > kind && data[kind] == trim
}

// PendingRetention describes what retention still has to do in a partition. The log may have old
// settings, too many bytes, or expired records. It returns "" if retention has nothing to do.
func (l *logs) PendingRetention(id api.GroupID) string {
	g := l.groups[id]
	p := l.Meta().PartitionOf(id)
	if g == nil || g.machine.partition == nil || p == nil {
		return ""
	}
	want, k, now := g.machine.partition.Settings(), &g.kept, l.world.Now()
	if want.Version != p.Topic.ConfigVersion {
		return fmt.Sprintf("group %d has version %d of its topic's configs, but meta has version %d", id, want.Version, p.Topic.ConfigVersion)
	}
	if len(k.batches) == 0 {
		return ""
	}
	spare := k.oldestSpanLimit() + spanSlack
	if want.RetentionBytes != partition.NoLimit && k.bytes-spare > want.RetentionBytes {
		return fmt.Sprintf("group %d still has %d bytes, although retention.bytes is %d", id, k.bytes, want.RetentionBytes)
	}
	age := api.Milliseconds((now - k.batches[0].at) / env.Millisecond)
	if most := want.RetentionTime + want.RetentionTime/8 + ageSlack; want.RetentionTime != partition.NoLimit && age > most {
		return fmt.Sprintf("group %d still has records that are %d ms old, although retention.ms is %d", id, age, want.RetentionTime)
	}
	return ""
}

// PendingRemoval describes deleted records that a replica must still remove from its disk. It
// returns "" if there are none. Such records may stay only in a closed segment that has other
// records too. Below partition.RollLevel they may also stay in the active segment.
func (o *Oracle) PendingRemoval(id api.GroupID, at Place) string {
	p, d := o.group(id).machine.partition, o.hosts.byName[at.Host].disk
	if p == nil || p.LogStart() == 0 {
		return ""
	}
	// previous is the file before the one that is looked at, and base is its first offset.
	previous, base := "", p.LogStart()
	for _, name := range d.Names() {
		if !strings.HasPrefix(name, at.Folder) {
			continue
		}
		f, _, err := segment.DecodeFrame(id, d.Contents(name))
		if err != nil {
			return "" // damage is judged elsewhere
		}
		if previous != "" && f.Base <= p.LogStart() {
			return fmt.Sprintf("group %d: %s still has %s, although all its records are deleted", id, at.Host, previous)
		}
		previous, base = path.Base(name), f.Base
	}
	if base < p.LogStart() && p.Level() >= partition.RollLevel {
		return fmt.Sprintf("group %d: the active segment on %s still has the deleted records from offset %d to %d", id, at.Host, base, p.LogStart()-1)
	}
	return ""
}

// oldestSpanLimit returns the segment size under which the oldest records were written. Retention
// deletes these records together, even if the topic's segment size has changed since.
func (k *retained) oldestSpanLimit() (limit int64) {
	var bytes int64
	for _, b := range k.batches {
		if bytes >= int64(b.segmentBytes) {
			break
		}
		bytes, limit = bytes+b.bytes, int64(b.segmentBytes)
	}
	return limit
}
