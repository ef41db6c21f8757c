package restore

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

func check(t failer, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// sourceLog is a partition of the cluster that was backed up.
type sourceLog struct {
	start, end api.Offset
	batches    [][]byte
	// records are those from start on.
	records []client.Message
}

// drawGap returns no gap, a short one, or one around the limits of frames and of compaction's map.
func drawGap(s *prng.Stream, oneIn int64) api.Offset {
	if !s.Chance(1, oneIn) {
		return api.Offset(s.Below(2) * s.Below(40))
	}
	return []api.Offset{1 << 31, 1 << 32, 5e9, 1 << 50}[s.Below(4)] + api.Offset(s.Between(-3, 1))
}

// drawLog returns a log with gaps anywhere. Its timestamps rise with the offsets.
func drawLog(t failer, s *prng.Stream, batches int) (l sourceLog) {
	l.end = drawGap(s, 2)
	l.start = max(0, l.end+api.Offset(s.Between(-2, 1))) // it may be inside the first batch
	fields := [][]byte{nil, {}, []byte("a"), []byte("b"), []byte("c"), make([]byte, 300)}
	codecs := []batch.Codec{batch.Plain{}, batch.NewSnappy()}
	for range batches {
		records := make([]batch.Record, s.Between(2, 4))
		for i := range records {
			offset := int64(l.end) + int64(i)
			records[i] = batch.Record{
				Key: fields[s.Below(6)], Value: fields[s.Below(6)], Timestamp: api.Milliseconds(offset + 1),
				Headers: []batch.Header{{Key: "h", Value: fields[s.Below(3)]}},
			}
			if offset >= int64(l.start) {
				l.records = append(l.records, client.Message{Offset: api.Offset(offset), Record: records[i]})
			}
		}
		data, err := batch.Encode(records, batch.Producer{ID: 1, Epoch: 9, Sequence: 7}, codecs[s.Below(2)])
		check(t, err)
		batch.SetBaseOffset(data, l.end)
		if len(records) == 4 && l.start <= l.end {
			data, l.records = without(data, l.end+2), slices.Delete(l.records, len(l.records)-2, len(l.records)-1)
		}
		l.batches, l.end = append(l.batches, data), batch.End(data)+drawGap(s, 30)
	}
	l.end = max(l.start, l.end+drawGap(s, 3))
	return l
}

// without returns the sparse batch that compaction leaves when it removes an offset.
func without(data []byte, offset api.Offset) []byte {
	var run batch.Run
	for d, _ := batch.NewDecoder(data, batch.NewCodecs(batch.NewSnappy())); d.More(); {
		if r, _ := d.DecodeRaw(); r.Offset != offset {
			run.Add(r)
		}
	}
	return run.Flush(nil, 0, batch.NewSnappy())
}

// save writes a backup in which each topic of m has the given logs.
func save(t *testing.T, folder string, m backupdir.Manifest, logs ...sourceLog) *backupdir.Backup {
	w, err := backupdir.OpenWriter(folder, m.Cluster)
	check(t, err)
	m.Topics = slices.Clone(m.Topics)
	for i := range m.Topics {
		for _, l := range logs {
			m.Topics[i].Partitions = append(m.Topics[i].Partitions, backupdir.Partition{Start: l.start, End: l.end, Files: l.write(t, w)})
		}
	}
	check(t, w.Commit(&m))
	w.Close()
	b, err := backupdir.Open(folder)
	check(t, err)
	t.Cleanup(func() { b.Close() })
	return b
}

func (l sourceLog) write(t failer, w *backupdir.Writer) []backupdir.File {
	if len(l.batches) == 0 {
		return nil
	}
	f, err := w.NewFile()
	check(t, err)
	for _, data := range l.batches {
		check(t, f.Add(data))
	}
	check(t, f.Finish())
	return []backupdir.File{f.File}
}

func quiet() Options { return Options{Note: func(string) {}, Progress: func(Summary) {}} }

// compare reads a partition in small steps, and returns how it differs from the log.
func (l sourceLog) compare(ctx context.Context, cl *client.Client, topic string, number int32) error {
	var got []client.Message
	for at, more := int64(l.start), true; more; more = at < int64(l.end) {
		f, err := cl.Fetch(ctx, topic, number, at, client.FetchOptions{MaxBytes: 4000})
		if err != nil || f.LogStart != int64(l.start) || f.HighWatermark != int64(l.end) {
			return fmt.Errorf("%s/%d has %d to %d, want %d to %d: %v", topic, number, f.LogStart, f.HighWatermark, l.start, l.end, err)
		}
		got, at = append(got, f.Messages...), f.Next
	}
	if !reflect.DeepEqual(got, l.records) {
		return fmt.Errorf("%s/%d has %d records that differ from the backup's %d", topic, number, len(got), len(l.records))
	}
	return nil
}

// compacted returns the log with only the last record of each key.
func (l sourceLog) compacted() sourceLog {
	last := make(map[string]api.Offset)
	for _, r := range l.records {
		if r.Key != nil {
			last[string(r.Key)] = r.Offset
		}
	}
	l.records = slices.DeleteFunc(slices.Clone(l.records), func(r client.Message) bool { return r.Key != nil && last[string(r.Key)] > r.Offset })
	return l
}
