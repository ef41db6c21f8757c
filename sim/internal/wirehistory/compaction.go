package wirehistory

import (
	"fmt"
	"hash/crc32"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// contents recognizes single records, because compaction puts them into batches that nobody sent.
type contents struct {
	codecs batch.Codecs
	keys   map[string]histories.Key
	// sums has a checksum of each record that was sent.
	sums map[histories.Value]uint32
	// logs has the values of each compacted partition by offset, once the run has ended.
	logs map[checker.Key]map[api.Offset]histories.Value
}

// noteCompaction adds a note before the first answer from a compacted partition. It leaves the time of
// tombstones to the oracles.
func (r *Recorder) noteCompaction(o *operation) {
	if r.records.logs[o.partition()] == nil && r.run.Oracle.Compacted(o.group) {
		r.records.logs[o.partition()] = make(map[api.Offset]histories.Value)
		r.run.Recorder.Note(r.run.Now(), histories.Note{Op: histories.Compaction, Topic: o.Topic})
	}
}

// describe sets the keys and tombstones of a produce that has its values.
func (c *contents) describe(o *operation, data []byte) {
	records, _ := batch.Records(data, c.codecs) // a node refuses what does not decode
	for i, r := range records {
		if c.sums[o.Values[i]] = sumOf(r); r.Key == nil {
			continue
		}
		if c.keys[string(r.Key)] == 0 {
			c.keys[string(r.Key)] = histories.Key(len(c.keys) + 1)
		}
		if o.Keys == nil {
			o.Keys = make([]histories.Key, len(o.Values))
		}
		if o.Keys[i] = c.keys[string(r.Key)]; r.Value == nil {
			o.Tombstones = append(o.Tombstones, o.Values[i])
		}
	}
}

// addSums adds the records of a batch to a fetch, with their checksums.
func (c *contents) addSums(f *fetch, data []byte) {
	err := batch.Visit(data, c.codecs, func(offset api.Offset, r batch.Record) {
		if offset >= f.from {
			f.records, f.sums = append(f.records, histories.Record{Offset: offset}), append(f.sums, sumOf(r))
		}
	})
	if err != nil {
		f.records = append(f.records, histories.Record{Offset: batch.End(data) - 1}) // without a sum it counts as corrupt
	}
}

// learn keeps the values of a log, if it is compacted.
func (c *contents) learn(log checker.Log) {
	if values := c.logs[checker.Key{Topic: log.Topic, Partition: log.Partition}]; values != nil {
		for _, r := range log.Records {
			values[r.Offset] = r.Value
		}
	}
}

// identify gives each fetched record the value that the log has at its offset, if their contents agree.
func (c *contents) identify(f fetch) {
	for i := range f.records {
		r := &f.records[i]
		if r.Value = f.log[r.Offset]; i >= len(f.sums) || f.sums[i] != c.sums[r.Value] {
			r.Value, r.Corrupt = histories.Unreadable, true
		}
	}
}

func sumOf(r batch.Record) uint32 {
	head := fmt.Appendf(nil, "%x %x %t", r.Key, r.Headers, r.Value == nil)
	return crc32.Update(crc32.ChecksumIEEE(head), crc32.IEEETable, r.Value)
}
