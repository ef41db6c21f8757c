package partition

import (
	"fmt"
	"math"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
)

// The model of pieces is in package fetch, where it includes their files and their readers.

// compacted returns settings with segments of two batches, under which only sizes make a pass due.
func compacted(change func(*Settings)) []byte {
	t := Settings{Version: 1, SegmentBytes: 2 * batch.Overhead, RetentionTime: NoLimit, RetentionBytes: NoLimit, Compaction: Compaction{
		On: true, DeleteRetention: 8000, MaxLag: math.MaxInt64, SegmentTime: math.MaxInt64, DirtyRatio: RatioScale / 2,
	}}
	if change != nil {
		change(&t)
	}
	return EncodeSettings(Tag{}, 0, t)
}

func batchesAt(offsets ...api.Offset) (list []byte) {
	for _, offset := range offsets {
		data := headerOnlyBatch(0, 0, 0, 1)
		batch.SetBaseOffset(data, offset)
		list = append(list, data...)
	}
	return list
}

// compactionExample fills every part of a cleaning. It ends at cursor 2 of pass 2, which ends at 9.
func compactionExample() [][]byte {
	return [][]byte{
		command.EncodeLevel(Tag{}, 0, api.CompactionLevel), compacted(nil), write(0, batch.NoProducer, 9),
		EncodePass(Tag{}, 0, 1, 6), EncodePiece(Tag{}, 0, 2, Piece{1, 0, 6, 3, batchesAt(1, 3), nil}), EncodeStamp(Tag{}, 0, 3, 6),
		EncodePass(Tag{}, 0, 9000, 9), EncodePiece(Tag{}, 0, 9001, Piece{2, 0, 2, NoOffset, batchesAt(1), nil}),
	}
}

type compactedLog struct {
	*State
	t *testing.T
}

func newCompactedLog(t *testing.T, change func(*Settings)) compactedLog {
	l := compactedLog{New(api.CompactionLevel, 0), t}
	l.must(compacted(change))
	return l
}

func (l compactedLog) must(data []byte) {
	l.t.Helper()
	if out := l.Apply(data); out.Code != api.Code_OK {
		l.t.Fatal(out.Message)
	}
}

func (l compactedLog) add(age api.Milliseconds, batches int) {
	for range batches {
		l.must(EncodeProduce(Tag{}, 0, age, batchesAt(0)))
	}
}

// clean runs a pass with a piece for each offset. It keeps those from an offset on, as tombstones.
func (l compactedLog) clean(age api.Milliseconds, keepFrom api.Offset) {
	l.must(EncodePass(Tag{}, 0, age, l.End()))
	for pass, runs := l.Pass(); runs; pass, runs = l.Pass() {
		at := max(pass.Cursor, keepFrom)
		l.must(EncodePiece(Tag{}, 0, age, Piece{pass.Number, pass.Cursor, at + 1, at, batchesAt(at), nil}))
	}
}

// expectDue takes 0 for no pass.
func (l compactedLog) expectDue(age api.Milliseconds, want api.Offset) {
	l.t.Helper()
	if end, due := restored(l.t, l.State).PassDue(age); due != (want > 0) || due && end != want {
		l.t.Fatalf("at age %d a pass up to %d is due: %v; want %d", age, end, due, want)
	}
}

func TestPassIsDueBySize(t *testing.T) {
	l := newCompactedLog(t, nil)
	l.add(0, 1)
	l.expectDue(0, 0)
	l.add(0, 8)
	l.expectDue(0, 9)
	l.clean(0, 1) // 8 batches of only a header count as 4
	l.add(0, 3)
	l.expectDue(0, 0)
	l.add(0, 1)
	l.must(write(1, batch.Producer{ID: 7}, 1))
	l.add(0, 9)
	l.expectDue(0, 13)
}

func TestPassIsDueByLag(t *testing.T) {
	l := newCompactedLog(t, func(t *Settings) { t.SegmentBytes, t.Compaction.MinLag, t.Compaction.MaxLag = 1<<20, 8000, 9000 })
	l.add(0, 1)
	l.add(2000, 1)
	l.expectDue(8999, 0)
	l.expectDue(9000, 1)
	l.expectDue(10_000, 2)
	if l.Due(2999) || !l.Due(3000) {
		t.Error("the age is not written after an eighth of the lag")
	}
}

func TestTombstonesRipenFromTheStamp(t *testing.T) {
	l := newCompactedLog(t, nil)
	l.add(0, 3)
	l.clean(0, 0)
	l.expectDue(9000, 0)
	end, _ := l.Unstamped()
	l.must(EncodeStamp(Tag{}, 0, 9000, end))
	l.expectDue(16_999, 0)
	l.expectDue(17_000, 3)
	if !l.Due(10_000) || l.ripe(16_999) != 0 || l.ripe(17_000) != 2 {
		t.Fatalf("the age is due: %v; ripe below %d and %d", l.Due(10_000), l.ripe(16_999), l.ripe(17_000))
	}
	l.clean(17_000, 2)
	l.expectDue(1e9, 0)
	if _, due := l.Unstamped(); due || l.Due(1e9) {
		t.Error("an idle log does not come to rest")
	}
}

func TestBoundsCoverDroppedTombstones(t *testing.T) {
	l := newCompactedLog(t, nil)
	expect := func(want int64) {
		t.Helper()
		if live, saved := l.Bounds().Purged, restored(t, l.State).Bounds().Purged; live != want || saved != want {
			t.Fatalf("purged below %d, and below %d after a restart; want %d", live, saved, want)
		}
	}
	l.add(0, 2)
	l.clean(0, 0)
	expect(2) // the older level does not know better
	l.must(command.EncodeLevel(Tag{}, 0, api.OperationsLevel))
	l.add(0, 3)
	l.clean(0, 0)
	l.must(EncodeStamp(Tag{}, 0, 0, 5))
	expect(2)
	l.add(0, 2)
	l.clean(8000, 5)
	expect(5)
}

func TestManyPassesLeaveASmallState(t *testing.T) {
	l := newCompactedLog(t, nil)
	for age := api.Milliseconds(10); age < 30_000; age += 10 {
		l.add(age, 1)
		l.clean(age, l.End()-1)
		l.must(EncodeStamp(Tag{}, 0, age, l.End()))
		if most := max(l.End()-800, 0); l.ripe(age) > most || l.ripe(age) < most-200 || len(l.Save()) > 250 {
			t.Fatalf("at age %d: ripe below %d, want about %d; %d bytes", age, l.ripe(age), most, len(l.Save()))
		}
	}
}

func TestRetentionCountsWhatIsKept(t *testing.T) {
	l := newCompactedLog(t, func(t *Settings) { t.RetentionBytes, t.RetentionTime = 10*batch.Overhead, 500 })
	l.add(0, 10)
	l.clean(0, 6)
	if l.add(100, 6); l.LogStart() != 0 {
		t.Fatalf("a log of 10 batches starts at %d", l.LogStart())
	}
	if l.add(100, 4); l.LogStart() != 8 {
		t.Fatalf("a log of 14 batches starts at %d", l.LogStart())
	}
	if l.must(EncodeAge(Tag{}, 0, 500)); l.LogStart() != 10 || l.cleaning.pieces.count() > 0 {
		t.Fatalf("after the retention time the log starts at %d, with %+v", l.LogStart(), l.cleaning.pieces)
	}
}

// The segments from the oldest piece on are kept. An abandoned pass leaves newer pieces in front of it.
func TestOldestPieceAfterAnAbandonedPass(t *testing.T) {
	l := newCompactedLog(t, nil)
	l.add(0, 4)
	pass := EncodePass(Tag{}, 0, 0, 4)
	piece := func(number uint64, from api.Offset) []byte {
		return EncodePiece(Tag{}, 0, 0, Piece{number, from, from + 2, NoOffset, batchesAt(from), nil})
	}
	for index, step := range []struct {
		entry  []byte
		oldest api.Index
	}{
		{pass, 0}, {piece(1, 0), 1}, {piece(1, 2), 1},
		{pass, 1}, {piece(2, 0), 2},
		{pass, 2}, {piece(3, 0), 2}, {piece(3, 2), 6},
	} {
		if out := l.ApplyAt(api.Index(index), step.entry); out.Code != api.Code_OK {
			t.Fatalf("entry %d: %s", index, out.Message)
		}
		if live, saved := l.OldestPiece(), restored(t, l.State).OldestPiece(); live != step.oldest || saved != step.oldest {
			t.Errorf("after entry %d the oldest piece is %d, and %d after a restart; want %d", index, live, saved, step.oldest)
		}
	}
}

func TestRefusedPiecesChangeNothing(t *testing.T) {
	transactional, _ := Batch(write(1, batch.Producer{ID: 7}, 1))
	batch.SetBaseOffset(transactional, 2)
	s := apply(compactionExample()...)
	before := string(s.Save())
	for _, p := range []Piece{
		{1, 2, 4, NoOffset, nil, nil}, {2, 0, 4, NoOffset, nil, nil}, {2, 3, 4, NoOffset, nil, nil}, {2, 2, 2, NoOffset, nil, nil}, {2, 2, 10, NoOffset, nil, nil},
		{2, 2, 4, NoOffset, batchesAt(1), nil}, {2, 2, 4, NoOffset, batchesAt(4), nil}, {2, 2, 4, NoOffset, batchesAt(3, 2), nil},
		{2, 2, 4, NoOffset, batchesAt(2)[1:], nil}, {2, 2, 4, NoOffset, transactional, nil}, {2, 2, 4, 3, batchesAt(2), nil},
	} {
		if out := s.Apply(EncodePiece(Tag{}, 0, 0, p)); out.Code == api.Code_OK || string(s.Save()) != before {
			t.Errorf("%+v is taken", p)
		}
	}
}

func TestCompactionNeedsItsLevel(t *testing.T) {
	for _, data := range append(compactionExample()[3:], compacted(nil)) {
		if s := New(api.CompactionLevel-1, 0); !s.Apply(data).Above || s.Rolls(data) {
			t.Errorf("%x is applied below its level", data)
		}
	}
}

// BenchmarkPiece shows that the cost of a piece does not depend on their number.
func BenchmarkPiece(b *testing.B) {
	for _, count := range []api.Offset{1000, 100_000} {
		b.Run(fmt.Sprint(count, "-pieces"), func(b *testing.B) {
			s := apply(compactionExample()[:2]...)
			s.Apply(EncodeProduce(Tag{}, 0, 0, headerOnlyBatch(0, 0, 0, int64(count))))
			for b.Loop() {
				if p, runs := s.Pass(); runs {
					s.Apply(EncodePiece(Tag{}, 0, 0, Piece{p.Number, p.Cursor, p.Cursor + 1, NoOffset, batchesAt(p.Cursor), nil}))
				} else {
					s.Apply(EncodePass(Tag{}, 0, 0, count))
				}
			}
		})
	}
}
