package segment

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

// forecastOf returns the next entry to write ahead. It has the same records as that of appendRecords.
func forecastOf(s *Store) Frame {
	i := s.NextAhead()
	return Frame{Kind: KindRecords, Index: i, Term: s.lastTerm(), Count: 3, Data: dataOf(i)}
}

// writtenAhead returns a log of five checkpointed entries and four that are durably written ahead. All but the
// first of those have forecasts.
func writtenAhead(t *testing.T, d *disktest.Disk) (s *Store, at Position, extents []Extent) {
	s = filled(d, 5, 1<<20)
	at = checkpointed(t, d, s)
	for i := range 4 {
		extents = append(extents, s.WriteAhead(forecastOf(s), i > 0))
	}
	succeed(t, d, s.SyncAhead)
	return s, at, extents
}

// succeed runs an operation of the disk to its end.
func succeed(t *testing.T, d *disktest.Disk, operation func(done func(error))) {
	t.Helper()
	err := errors.New("no answer")
	operation(func(e error) { err = e })
	d.Run()
	if err != nil {
		t.Fatal(err)
	}
}

// appendEntry appends the next entry with so many records.
func appendEntry(s *Store, count int32) Forecast {
	i := s.Last() + 1
	fr := Frame{Kind: KindRecords, Index: i, Term: s.lastTerm(), Base: s.Next(), Count: count, Data: dataOf(i)}
	if count == 0 {
		fr.Kind = KindEntry
	}
	return s.Append(fr)
}

func TestOnlyEmptyAndWrongHeadersAreWritten(t *testing.T) {
	d, plainDisk := disktest.New(1), disktest.New(1)
	s, _, _ := writtenAhead(t, d)
	plain := filled(plainDisk, 5, 1<<20)

	var got []Forecast
	for _, count := range []int32{3, 3, 0, 3, 3} {
		before := d.Writes
		forecast := appendEntry(s, count)
		if wrote := d.Writes > before; wrote == (forecast == ForecastHeld) {
			t.Errorf("entry %d has the result %d, and a write: %v", s.Last(), forecast, wrote)
		}
		got = append(got, forecast)
		appendEntry(plain, count)
		if count == 0 {
			s.WriteAhead(forecastOf(s), true) // this forecast knows of the refusal
		}
	}

	if want := []Forecast{NoForecast, ForecastHeld, ForecastCorrected, ForecastCorrected, ForecastHeld}; !slices.Equal(got, want) {
		t.Errorf("the forecasts end as %v, want %v", got, want)
	}
	if !maps.EqualFunc(d.Snapshot(), plainDisk.Snapshot(), bytes.Equal) {
		t.Error("the file differs from that of a replica which wrote nothing ahead")
	}
}

func TestImpossibleForecastLeavesTheHeaderEmpty(t *testing.T) {
	s := filled(disktest.New(1), 1, 1<<20)
	fr := forecastOf(s)
	fr.Count = -1
	s.WriteAhead(fr, true)
	if got := appendEntry(s, 0); got != NoForecast {
		t.Errorf("the result is %d", got)
	}
}

func TestHiddenForecastsAreCutOff(t *testing.T) {
	for seed := range uint64(20) {
		d := disktest.New(seed)
		s, at, extents := writtenAhead(t, d)
		appendEntry(s, 3)
		succeed(t, d, s.SyncAhead)
		d.Crash()
		succeed(t, d, func(done func(error)) { extents[0].Hide(logOn(d), done) })
		d.Crash()

		for _, x := range extents {
			succeed(t, d, func(done func(error)) { x.Load(logOn(d), func(_ []byte, err error) { done(err) }) })
		}
		if s, _ = opened(t, d, at); s.Last() != at.Index {
			t.Fatalf("seed %d: the log ends with %d, want %d", seed, s.Last(), at.Index)
		}
	}
}

func TestHideLeavesALostOrShortFileAlone(t *testing.T) {
	for _, lost := range []bool{false, true} {
		d := disktest.New(1)
		s, _, extents := writtenAhead(t, d)
		d.Restart()
		if lost {
			d.LoseFile(s.active().name)
		} else {
			d.Cut(s.active().name, 300)
		}

		before := d.Snapshot()
		succeed(t, d, func(done func(error)) { extents[0].Hide(logOn(d), done) })
		if !maps.EqualFunc(d.Snapshot(), before, bytes.Equal) {
			t.Errorf("lost: %v: the files have changed", lost)
		}
	}
}

// A process removes a segment and dies. The next one sees nothing to remove.
func TestSyncCutKeepsARemovedSegmentAway(t *testing.T) {
	d := disktest.New(1)
	s, at, extents := writtenAhead(t, d)
	for range extents {
		appendEntry(s, 3)
	}
	s.Roll(stateOf(s))
	succeed(t, d, s.SyncAhead)
	d.Restart()
	succeed(t, d, func(done func(error)) { extents[0].Hide(logOn(d), done) })
	opened(t, d, at)
	d.Restart()

	s, _ = opened(t, d, at)
	succeed(t, d, s.SyncCut)
	d.LoseUnsynced()
	if names := d.Names(); len(names) != 1 {
		t.Errorf("the log has the files %v", names)
	}
}

func TestWhatProvesAnEntryApplied(t *testing.T) {
	for _, c := range []struct {
		name string
		then func(*Store)
		want api.Index
	}{
		{"forecasts", func(*Store) {}, firstState.Index},
		{"a segment", func(s *Store) { s.Roll(stateOf(s)) }, 10},
		{"a summary", func(s *Store) { s.WriteSummary(s.Summarize(stateOf(s))) }, 10},
		{"an empty entry", func(s *Store) {
			s.Append(Frame{Kind: KindEntry, Index: 11, Term: 2, Base: s.Next()})
			appendEntry(s, 3)
		}, 11},
	} {
		d := disktest.New(1)
		s, _, extents := writtenAhead(t, d)
		for range extents {
			appendEntry(s, 3)
		}
		c.then(s)

		var got api.Index
		SurelyApplied(logOn(d), extents[0], func(applied api.Index) { got = applied })
		d.Run()
		if got != c.want {
			t.Errorf("%s: entry %d is surely applied, want %d", c.name, got, c.want)
		}
	}
}

// The disk loses the write that corrects the header of a refused batch.
func TestStaleForecastIsDamage(t *testing.T) {
	d := disktest.New(1)
	s, _, extents := writtenAhead(t, d)
	name, start := s.active().name, extents[1].Position-headerBytes
	stale := bytes.Clone(d.Contents(name)[start:extents[1].Position])
	for _, count := range []int32{3, 0, 3, 3} {
		appendEntry(s, count)
	}
	d.Files.WriteAt(name, start, stale)
	at := checkpointed(t, d, s)

	_, tail, err := open(d, at)
	if last := tail.Frames[len(tail.Frames)-1].Index; !errors.Is(err, ErrDamaged) || last != extents[0].Index {
		t.Errorf("the replay ends with entry %d and %v", last, err)
	}
}

func TestSiftEndsAtAnEmptyHeaderButNotAtZeroedSectors(t *testing.T) {
	lastFound := func(d *disktest.Disk) (last api.Index) {
		succeed(t, d, func(done func(error)) { Sift(logOn(d), SyncedUnknown, func(f Found) { last = f.Index }, done) })
		return last
	}
	d := disktest.New(1)
	s, at, extents := writtenAhead(t, d)
	if last := lastFound(d); last != at.Index {
		t.Errorf("the log ends with entry %d, want %d", last, at.Index)
	}

	for range extents {
		appendEntry(s, 3)
	}
	d.Files.WriteAt(s.active().name, at.Length, make([]byte, sectorBytes))
	if last := lastFound(d); last != s.Last() {
		t.Errorf("behind the damage, the log ends with entry %d, want %d", last, s.Last())
	}
}
