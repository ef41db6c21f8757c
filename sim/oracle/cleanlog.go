package oracle

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// cleanLog is a simple model of compaction. It keeps every record, and shares no code with the cleaner.
type cleanLog struct {
	// records ascend, and include all below the end of the last pass. Only a restored log has gaps.
	records []cleanRecord
	// latest has the place of each key's last committed record in that list.
	latest map[string]int
	// point is the highest end of a piece.
	point api.Offset
	// successors is above the successor of each removed record, and purged above each expired tombstone.
	successors, purged api.Offset
	// pieces are those with a record that no later piece covers, oldest first.
	pieces []livePiece
	// copies has what each pass has written, until its files can be dropped.
	copies []tableCopy
	// roundsLeft is how many more rounds the latest pass can need. rounds counts the needed ones of all passes.
	roundsLeft, rounds int
	// segmentBytes is the largest segment.bytes that a pass has begun with.
	segmentBytes uint64
}

type cleanRecord struct {
	batch.Record
	offset api.Offset
	status status
	// successor is the offset of the next committed record with the same key, or 0.
	successor api.Offset
	// bytes is the record's share of the batch that holds it now.
	bytes int64
	home  storedBatch
	// passed is when a piece first covered the record, or 0. passedAge is the log's age then.
	passed    env.Time
	passedAge api.Milliseconds
}

// status says whether a record counts. It completes the words "the record is".
type status string

const (
	committed status = "committed"
	undecided status = "part of an open transaction"
	aborted   status = "aborted"
	control   status = "a marker"
	removed   status = "gone since an earlier pass"
)

type livePiece struct {
	index api.Index
	// The piece begins at from, and its last record is just below end.
	from, end api.Offset
	bytes     int64
	// split: a later piece has replaced a part of it.
	split bool
}

// passRules say what a piece must keep.
type passRules struct {
	// end is the end of the pass, and last the offset of the log's last committed record.
	end, last          api.Offset
	age, tombstoneTime api.Milliseconds
}

func (c *cleanLog) add(r cleanRecord) {
	if c.latest == nil {
		c.latest = make(map[string]int)
	}
	if r.status == committed && r.Key != nil {
		if before, ok := c.latest[string(r.Key)]; ok {
			c.records[before].successor = r.offset
		}
		c.latest[string(r.Key)] = len(c.records)
	}
	c.records = append(c.records, r)
}

// end is the offset after the last record.
func (c *cleanLog) end() api.Offset {
	if len(c.records) == 0 {
		return 0
	}
	return c.records[len(c.records)-1].offset + 1
}

// between yields the records from one offset up to, but not including, another.
func (c *cleanLog) between(from, to api.Offset) iter.Seq2[api.Offset, *cleanRecord] {
	return func(yield func(api.Offset, *cleanRecord) bool) {
		i := sort.Search(len(c.records), func(i int) bool { return c.records[i].offset >= from })
		for i < len(c.records) && c.records[i].offset < to && yield(c.records[i].offset, &c.records[i]) {
			i++
		}
	}
}

func (r *cleanRecord) isTombstone() bool {
	return r.status == committed && r.Key != nil && r.Value == nil
}

// whyNotKept returns why a piece must not have kept in the record's place, or "".
func (r *cleanRecord) whyNotKept(kept batch.Record, rules passRules) string {
	switch {
	case r.status != committed:
		return fmt.Sprint("it is ", r.status)
	case r.successor != 0 && r.successor < rules.end:
		return fmt.Sprintf("the record at offset %d has the same key", r.successor)
	case !sameRecord(r.Record, kept):
		return "its key, value, headers or timestamp have changed"
	}
	return ""
}

// whyNotRemoved returns why a piece must not leave out the record, or "".
func (r *cleanRecord) whyNotRemoved(offset api.Offset, rules passRules) string {
	switch {
	case r.status != committed || r.successor != 0 && r.successor < rules.end:
	case r.Key == nil:
		return "it has no key"
	case r.Value != nil:
		return fmt.Sprintf("no later committed record of the pass has its key %.40q", r.Key)
	case offset == rules.last:
		return "it is the last committed record, which readers need to reach the end"
	case rules.age-r.passedAge < rules.tombstoneTime:
		return fmt.Sprintf("it is a tombstone that compaction first passed %d ms ago, and delete.retention.ms is %d", rules.age-r.passedAge, rules.tombstoneTime)
	}
	return ""
}

// remove notes that a piece has left out a record.
func (c *cleanLog) remove(r *cleanRecord, rules passRules) {
	switch {
	case r.status != committed:
	case r.successor != 0 && r.successor < rules.end:
		c.successors = max(c.successors, r.successor+1)
	default:
		c.purged = max(c.purged, r.offset+1)
	}
	r.status = removed
}

// misleads says how the bounds after a piece would mislead a backup, or returns "".
func (c *cleanLog) misleads(b *api.LogBounds) string {
	switch {
	case b.Clean != max(b.Start, int64(c.point)):
		return fmt.Sprintf("tells backups that the log is clean below offset %d, although pieces reach %d", b.Clean, c.point)
	case b.Purged < int64(c.purged):
		return fmt.Sprintf("tells backups that tombstones are gone only below offset %d, although the one at %d is", b.Purged, c.purged-1)
	case b.Successors < int64(c.successors):
		return fmt.Sprintf("tells backups that removed records have successors below offset %d, although one is at %d", b.Successors, c.successors-1)
	}
	return ""
}

func sameRecord(a, b batch.Record) bool {
	same := func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
	return same(a.Key, b.Key) && same(a.Value, b.Value) && a.Timestamp == b.Timestamp &&
		slices.EqualFunc(a.Headers, b.Headers, func(a, b batch.Header) bool { return a.Key == b.Key && same(a.Value, b.Value) })
}

// replace puts a piece in place of a range of offsets.
func (c *cleanLog) replace(from, to api.Offset, next livePiece) {
	c.pieces = slices.DeleteFunc(c.pieces, func(p livePiece) bool { return from < p.end && p.end <= to })
	for i := range c.pieces {
		p := &c.pieces[i]
		p.split = p.split || p.from < to && to < p.end
	}
	if c.point = max(c.point, to); next.end > 0 {
		c.pieces = append(c.pieces, next)
	}
}

// partlyDeleted returns the size of the piece in which the log starts. The dirty ratio counts it
// whole, as Kafka counts a whole segment.
func (c *cleanLog) partlyDeleted(start api.Offset) int64 {
	for _, p := range c.pieces {
		if p.from < start && start < p.end {
			return p.bytes
		}
	}
	return 0
}

// uncounted returns how many bytes of pieces retention.bytes may leave beyond its limit. It deletes
// whole pieces, and does not count those that are partly replaced.
func (c *cleanLog) uncounted(start api.Offset) int64 {
	var largest, split int64
	for _, p := range c.pieces {
		if p.end > start && p.split {
			split += p.bytes
		} else if p.end > start {
			largest = max(largest, p.bytes)
		}
	}
	return largest + split
}

// decodeBatches returns the records of some batches by their offsets, which must ascend.
func decodeBatches(data []byte, codecs batch.Codecs) (map[api.Offset]cleanRecord, error) {
	all, next := make(map[api.Offset]cleanRecord), api.Offset(0)
	for len(data) > 0 {
		first, rest, _ := batch.Next(data) // after an error, Parse fails too
		info, err := batch.ParseStored(first)
		if err != nil {
			return nil, err
		}
		if info.Transactional || info.BaseOffset < next {
			return nil, fmt.Errorf("the batch at offset %d is transactional or out of order", info.BaseOffset)
		}
		records, err := decodeBatch(first, info.BaseOffset, codecs)
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			all[r.offset] = r
		}
		data, next = rest, batch.End(first)
	}
	return all, nil
}

// decodeBatch returns the records of a batch that the log has at an offset.
func decodeBatch(data []byte, base api.Offset, codecs batch.Codecs) (records []cleanRecord, err error) {
	written, _ := batch.Position(data)
	err = batch.Visit(data, codecs, func(offset api.Offset, r batch.Record) {
		records = append(records, cleanRecord{
			Record: r, offset: offset - written + base, bytes: share(len(data), len(records), batch.Count(data)),
			home: storedBatch{base, len(data), batch.CompressionOf(data) != batch.None},
		})
	})
	return records, err
}

// share returns the i-th of n nearly equal parts of a size.
func share(size, i, n int) int64 { return int64(size*(i+1)/n - size*i/n) }
