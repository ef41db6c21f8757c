package backup

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// This file tells a loss from ordinary retention. The cluster does not say why a log's start has moved, and a
// config may have been changed and changed back between two runs. So the run asks whether the topic's
// present limits would have deleted the same records.

const (
	// markerBytes is the size of a transaction's marker, which counts towards retention.bytes and is not copied.
	markerBytes = 78
	// maxInflation bounds how much larger than its copy a partition is taken to be.
	maxInflation = 4
	// A deletion may come this share of a limit early, because the run only estimates ages and sizes.
	toleranceDivisor = 16
	// maxClockSkew bounds that tolerance for ages.
	maxClockSkew = time.Minute
)

// replacement says how a topic has changed so that any of its earlier records may be lost, or returns "".
func replacement(old, now *backupdir.Topic) string {
	switch {
	case now == nil:
		return "no longer exists"
	case now.ID != old.ID:
		return "was deleted and created again"
	case !maps.Equal(now.Recoveries, old.Recoveries):
		return "has a recovered partition, which is copied anew"
	}
	for _, name := range []string{"cleanup.policy", "retention.bytes", "retention.ms"} {
		if old.Configs[name] != now.Configs[name] {
			return "has another " + name
		}
	}
	for n, p := range old.Partitions[:min(len(old.Partitions), len(now.Partitions))] {
		// The clean point of a copy moves only when the partition is copied anew, without its older values.
		is := now.Partitions[n]
		if !hasPolicy(now, "compact") && p.End > is.Start && is.Clean > max(p.Clean, is.Start) {
			return "was compacted, although its cleanup.policy does not say so"
		}
	}
	return ""
}

// deletion is the offsets of a partition that the last run has, and the cluster no longer.
type deletion struct {
	partition int
	from, to  api.Offset
}

// unexplained returns the deletions of records that neither retention nor Kafka Streams accounts for. The topic
// must have no replacement.
func (r *run) unexplained(m *backupdir.Manifest, old *backupdir.Topic) (list []deletion) {
	now := m.Topic(old.Name)
	for n, p := range old.Partitions[:min(len(old.Partitions), len(now.Partitions))] {
		d := deletion{partition: n, from: p.Start, to: min(p.End, now.Partitions[n].Start)}
		if d.to <= d.from || purgedByStreams(m, old.Name, d) {
			continue
		}
		gone, err := r.sampleBelow(p, d.to)
		switch {
		case errors.Is(err, backupdir.ErrDamaged): // no restore would take that copy
		case err != nil:
			list = append(list, d)
		case gone.records == 0:
		case !hasPolicy(now, "delete") || !r.isExpired(now, gone) && !r.isFull(now, n, gone):
			list = append(list, d)
		}
	}
	return list
}

func hasPolicy(t *backupdir.Topic, policy string) bool {
	set, there := t.Configs["cleanup.policy"]
	return strings.Contains(set, policy) || !there && policy == "delete"
}

// purgedByStreams reports whether the topic is a repartition topic of Kafka Streams, whose application has processed
// the records. It deletes them at every commit. The application's id is its group's name, and begins the topic's.
func purgedByStreams(m *backupdir.Manifest, topic string, d deletion) bool {
	isPast := func(o backupdir.Offset) bool {
		return o.Topic == topic && int(o.Partition) == d.partition && o.Offset >= d.to
	}
	return strings.HasSuffix(topic, "-repartition") && slices.ContainsFunc(m.Groups, func(g backupdir.Group) bool {
		return strings.HasPrefix(topic, g.Name+"-") && slices.ContainsFunc(g.Offsets, isPast)
	})
}

// sample describes the batches of one file that lie below an offset, from the partition's start on.
type sample struct {
	file backupdir.File
	// offsets counts the records and the gaps between them.
	records, offsets, bytes int64
	// latest is the highest timestamp.
	latest time.Time
}

// sampleBelow reads the last file that begins below an offset. It has the youngest of those records.
func (r *run) sampleBelow(p backupdir.Partition, to api.Offset) (s sample, err error) {
	for _, f := range p.Files {
		if f.First < to {
			s.file = f
		}
	}
	if s.file.Bytes == 0 {
		return s, nil
	}
	first := api.Offset(-1)
	err = r.folder.Read(backupdir.Partition{Start: p.Start, Files: []backupdir.File{s.file}}, 0, func(data []byte) error {
		info, err := batch.ParseStored(data)
		if err != nil || info.BaseOffset >= to {
			return err
		}
		if first < 0 {
			first = info.BaseOffset
		}
		s.records += int64(info.Count)
		s.offsets = int64(batch.End(data) - first)
		s.bytes += int64(len(data))
		if stamp := time.UnixMilli(int64(info.MaxTimestamp)); stamp.After(s.latest) {
			s.latest = stamp
		}
		return nil
	})
	return s, err
}

// isExpired reports whether the records are older than the topic's retention.ms.
func (r *run) isExpired(t *backupdir.Topic, gone sample) bool {
	limit, err := strconv.ParseInt(t.Configs["retention.ms"], 10, 64)
	if err != nil || limit < 0 {
		return false
	}
	// A replayed record has an old timestamp, but retention counts from its arrival.
	written := max(gone.latest.UnixMilli(), gone.file.Since*1000)
	if gone.file.Since == 0 && (r.folder.Complete.Time.UnixMilli()-written)/2 > limit {
		// If that were their age, the last run would not have found them. So their age is unknown.
		return false
	}
	tolerance := min(limit/toleranceDivisor, maxClockSkew.Milliseconds())
	return time.Now().UnixMilli()-written >= limit-tolerance
}

// isFull reports whether a partition still has the topic's retention.bytes, as it does after retention by size.
func (r *run) isFull(t *backupdir.Topic, n int, gone sample) bool {
	limit, limited := t.RetentionBytes()
	if !limited {
		return false
	}
	p := t.Partitions[n]
	var bytes int64
	if len(p.Files) > 0 {
		// The first file may begin below the start.
		first, err := r.sampleBelow(p, p.Files[0].End)
		if err != nil {
			return false
		}
		bytes = p.Bytes() - p.Files[0].Bytes + first.bytes
	}
	// The cluster also counts what is in the gaps: markers and aborted records.
	gapBytes := float64(gone.offsets-gone.records) * float64(max(markerBytes, gone.bytes/gone.records))
	inflation := min(1+gapBytes/float64(gone.bytes), maxInflation)
	return float64(bytes)*inflation >= float64(limit-limit/toleranceDivisor)
}

// dateFiles notes in the files of m that their records are younger than the last run, if that has not seen them.
func dateFiles(m, last *backupdir.Manifest) {
	if len(last.Incomplete) > 0 {
		return // its ends may be older than its time
	}
	for _, t := range m.Topics {
		old := last.Topic(t.Name)
		if old == nil || old.ID != t.ID {
			continue
		}
		for n, p := range t.Partitions {
			for i, f := range p.Files {
				if n >= len(old.Partitions) || f.First >= old.Partitions[n].End {
					p.Files[i].Since = last.Time.Unix()
				}
			}
		}
	}
}
