package cleaner

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/partition"
)

type placed struct {
	offset api.Offset
	batch.Record
}

func recordsOf(t rapid.TB, l *memoryLog) (all []placed) {
	for _, data := range l.batches {
		_, invalid := batch.Validate(data, codecs, batch.MaxBytes)
		if checked := slices.Clone(data); l.level != api.OperationsLevel {
			if _, invalid = (&batch.Checker{Codecs: codecs}).CheckStored(checked, batch.MaxBytes); !slices.Equal(checked, data) {
				t.Fatal("a header had to be corrected")
			}
		}
		err := batch.Visit(data, codecs, func(at api.Offset, r batch.Record) { all = append(all, placed{at, r}) })
		if invalid != nil || err != nil {
			t.Fatal(invalid, err)
		}
	}
	return all
}

// survivors is the slow oracle of a pass.
func survivors(all []placed, ripe api.Offset) (kept []placed) {
	for i, r := range all {
		replaced := slices.ContainsFunc(all[i+1:], func(later placed) bool { return reflect.DeepEqual(later.Key, r.Key) })
		if r.Key == nil || !replaced && (r.Value != nil || r.offset >= ripe) {
			kept = append(kept, r)
		}
	}
	return kept
}

func drawRecord(t *rapid.T) batch.Record {
	field := rapid.SampledFrom([][]byte{nil, {}, {1}, {2}, {3}, {4}, {5}, make([]byte, 300)})
	r := batch.Record{Key: field.Draw(t, "key"), Value: field.Draw(t, "value"), Timestamp: api.Milliseconds(rapid.Int64().Draw(t, "time"))}
	if rapid.Bool().Draw(t, "header") {
		r.Headers = []batch.Header{{Key: "h", Value: field.Draw(t, "its value")}}
	}
	return r
}

// The limits, refused pieces and changes of the leader make no difference to what survives.
func TestPassesKeepTheLastRecords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := &memoryLog{level: rapid.SampledFrom([]api.Level{api.IntegrityLevel, api.OperationsLevel}).Draw(t, "level")}
		n := newNode(l)
		n.Limits.CleanKeys = rapid.IntRange(1, 8).Draw(t, "keys")
		n.Limits.CleanStepBytes, n.Limits.CleanPieceBytes = rapid.IntRange(1, 999).Draw(t, "step"), rapid.IntRange(1, 999).Draw(t, "piece")
		l.onPiece = func(partition.Piece) *api.Error {
			switch rapid.IntRange(0, 5).Draw(t, "fault") {
			case 4:
				n.partitions[0].StepDown()
			case 5:
				return api.Errorf(api.Code_OVERLOADED, "busy")
			}
			return nil
		}
		for range 3 {
			l.plan.Ripe = api.Offset(rapid.Int64Range(0, int64(l.end)).Draw(t, "ripe"))
			for range rapid.IntRange(1, 4).Draw(t, "batches") {
				l.end += api.Offset(rapid.SampledFrom([]int64{0, 0, 2, maxOffsets}).Draw(t, "gap"))
				l.add(batch.Compression(rapid.IntRange(0, 4).Draw(t, "codec")), rapid.SliceOfN(rapid.Custom(drawRecord), 1, 8).Draw(t, "records")...)
			}
			want := survivors(recordsOf(t, l), l.plan.Ripe)
			if !n.runUntil(l.isClean) || n.running != nil || !reflect.DeepEqual(recordsOf(t, l), want) {
				t.Fatalf("at %+v the log has\n%v, want\n%v", l.plan, recordsOf(t, l), want)
			}
		}
	})
}

// Every other record of a small compressed batch survives, and below level 8 each needs a header of its own.
func TestPiecesStaySmall(t *testing.T) {
	var records []batch.Record
	for i := range 5000 {
		records = append(records, batch.Record{Key: []byte("hot")}, batch.Record{Key: fmt.Append(nil, i), Value: make([]byte, 1000)})
	}
	l, largest, total := &memoryLog{level: api.OperationsLevel}, 0, 0
	l.add(batch.Snappy, records...)
	l.onPiece = func(p partition.Piece) *api.Error {
		largest, total = max(largest, len(p.Batches)), total+len(p.Batches)
		return nil
	}
	n := newNode(l)
	if !n.runUntil(l.isClean) || largest > n.Limits.CleanPieceBytes+1100 || total > 1<<20 || len(recordsOf(t, l)) != 5001 {
		t.Errorf("%d records in %d bytes, and the largest piece has %d", len(recordsOf(t, l)), total, largest)
	}
}

// logOfKeys has two records for each of so many thousand keys.
func logOfKeys(thousands int) *memoryLog {
	l, records, value := &memoryLog{}, make([]batch.Record, 1000), make([]byte, 16)
	for b := range 2 * thousands {
		for i := range records {
			records[i] = batch.Record{Key: fmt.Appendf(records[i].Key[:0], "%05d%03d", b%thousands, i), Value: value}
		}
		l.add(batch.None, records...)
	}
	return l
}

// The rate turns work into virtual time.
func TestWorkIsPacedAndLinear(t *testing.T) {
	took := func(thousands int) env.Time {
		l := logOfKeys(thousands)
		n := newNode(l)
		n.Rate = int64(len(l.batches[0]))
		n.runUntil(func() bool { return n.running == nil })
		return n.now
	}
	// A batch a second: two are read twice, and one is written.
	if one, ten := took(1), took(10); one < 5*env.Second || ten < 9*one || ten > 11*one {
		t.Errorf("a pass takes %v, and %v with ten times the keys", one, ten)
	}
}

func TestStalledPassGivesWay(t *testing.T) {
	for _, c := range []struct {
		says  string
		fault func(*memoryLog)
	}{
		{"full", func(l *memoryLog) { l.obstacle = errors.New("full") }},
		{"offset 0: bad sector", func(l *memoryLog) { l.readError = errors.New("bad sector") }},
		{"takes too long", func(l *memoryLog) { l.hangs = true }},
		{"cannot be decoded", func(l *memoryLog) { l.batches[1][99]++ }},
		{"offset 2000 cannot be decoded", func(l *memoryLog) { // only after several steps
			l.add(batch.Gzip, batch.Record{Key: []byte("k"), Value: make([]byte, 3*limits.DefaultNode().CleanStepBytes)})
			l.batches[2][len(l.batches[2])-1]++
			batch.ClearProducer(l.batches[2]) // renews the CRC
		}},
		{"busy", func(l *memoryLog) {
			l.onPiece = func(partition.Piece) *api.Error { return api.Errorf(api.Code_OVERLOADED, "busy") }
		}},
	} {
		bad, good := logOfKeys(1), logOfKeys(1)
		c.fault(bad)
		n := newNode(bad, good)
		p := n.partitions[0]
		if !n.runUntil(func() bool { return good.isClean() && strings.Contains(p.Stalled(), c.says) }) || bad.isClean() {
			t.Fatalf("%s: the stalled partition says %q, and the other is at %+v", c.says, p.Stalled(), good.plan)
		}
		*bad = *logOfKeys(1)
		if !n.runUntil(bad.isClean) || p.Stalled() != "" || n.events["compaction stalled"] != 1 || n.events["compaction no longer stalled"] != 1 {
			t.Errorf("%s: after the fault it says %q; events: %v", c.says, p.Stalled(), n.events)
		}
	}
}

func BenchmarkPass(b *testing.B) {
	for _, thousands := range []int{50, 500, 5000} {
		b.Run(fmt.Sprintf("keys=%d000", thousands), func(b *testing.B) {
			dirty := logOfKeys(thousands)
			for b.Loop() {
				l, before := *dirty, liveBytes(b)
				l.onPiece = func(partition.Piece) *api.Error {
					b.ReportMetric(float64(liveBytes(b)-before), "live-B")
					l.onPiece = nil
					return nil
				}
				newNode(&l).runUntil(l.isClean)
			}
		})
	}
}

func liveBytes(b *testing.B) int64 {
	b.StopTimer()
	defer b.StartTimer()
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
