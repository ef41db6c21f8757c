package segment

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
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

// loseCorrections appends the entries that writtenAhead has left, with so many records each. It then puts their
// forecasts back, and returns a function that repairs the file.
func loseCorrections(t *testing.T, d *disktest.Disk, s *Store, extents []Extent, counts ...int32) (repair func()) {
	name := s.active().name
	start := extents[1].Position - headerBytes
	stale := bytes.Clone(d.Contents(name)[start:])
	for _, count := range counts {
		appendEntry(s, count)
	}
	checkpointed(t, d, s)
	right := bytes.Clone(d.Contents(name)[start:])
	d.Files.WriteAt(name, start, stale)
	s.tail.empty()
	return func() { d.Files.WriteAt(name, start, right) }
}

// readOffsets returns the first offset of each frame that a read gets.
func readOffsets(d *disktest.Disk, s *Store, from api.Offset) (bases []api.Offset, err error) {
	s.Read(from, 1<<20, func(frames []Frame, e error) {
		err = e
		for _, fr := range frames {
			bases = append(bases, fr.Base)
		}
	})
	d.Run()
	return bases, err
}

func TestReadServesNoStaleForecast(t *testing.T) {
	for _, c := range []struct {
		name   string
		counts []int32
		later  int
	}{
		{"the log's last frame", []int32{3, 3, 3, 0}, 0},
		{"frames up to the log's end", []int32{3, 0, 3, 3}, 0},
		{"frames before right ones", []int32{3, 0, 3, 3}, 2},
	} {
		d := disktest.New(1)
		s, _, extents := writtenAhead(t, d)
		from := s.Next()
		loseCorrections(t, d, s, extents, c.counts...)
		for range c.later {
			appendEntry(s, 3)
		}
		s.tail.empty()

		reported := false
		s.OnDamage(func(api.Index) { reported = true })
		if bases, err := readOffsets(d, s, from); !errors.Is(err, ErrDamaged) || !reported {
			t.Errorf("%s: the read gets the offsets %v and %v; the damage is reported: %v", c.name, bases, err, reported)
		}
	}
}

// A seek builds the index of an old segment from its stale headers.
func TestRepairForgetsAnIndexOfStaleForecasts(t *testing.T) {
	d := disktest.New(1)
	s, _, extents := writtenAhead(t, d)
	repair := loseCorrections(t, d, s, extents, 3, 0, 3, 3)
	last := s.Next()
	appendEntry(s, 3)
	old := s.active()
	s.Roll(stateOf(s))
	s.tail.empty()
	old.dropPoints()
	old.pointSpacing = 1
	if _, err := readOffsets(d, s, last+2); !errors.Is(err, ErrDamaged) {
		t.Fatalf("the read of stale headers ends with %v", err)
	}

	repair()
	file, _ := s.FileToRepair(old.index)
	s.Repaired(file)
	if bases, err := readOffsets(d, s, last); err != nil || !slices.Equal(bases, []api.Offset{last}) {
		t.Errorf("after the repair, a read from %d gets the offsets %v and %v", last, bases, err)
	}
}

func TestLeadingExtentsShareARead(t *testing.T) {
	d := disktest.New(1)
	s, _, extents := writtenAhead(t, d)
	load := func(log Log, extents []Extent) (intact int, err error) {
		d.Loads = 0
		LoadLeading(log, extents, func(data [][]byte, e error) {
			err = e
			for err == nil && intact < len(data) && bytes.Equal(data[intact], dataOf(extents[intact].Index)) {
				intact++
			}
		})
		d.Run()
		return intact, err
	}
	if intact, err := load(logOn(d), extents); intact != 4 || d.Loads != 1 {
		t.Errorf("%d reads get %d extents and %v, want all 4 in one read", d.Loads, intact, err)
	}

	limited := logOn(d)
	limited.Limits = limits.DefaultNode()
	limited.Limits.MaxLoadBytes = int(extents[2].end()-extents[0].Position) - 1
	if intact, err := load(limited, extents); intact != 2 {
		t.Errorf("a limited read gets %d extents and %v, want 2", intact, err)
	}

	d.Files.WriteAt(s.active().name, extents[2].Position, make([]byte, extents[2].Length))
	if intact, err := load(logOn(d), extents); intact != 2 {
		t.Errorf("a read gets %d extents and %v, want the 2 before the damage", intact, err)
	}
	if _, err := load(logOn(d), extents[2:]); !errors.Is(err, ErrDamaged) {
		t.Errorf("the read of a damaged extent ends with %v", err)
	}

	d.OnLoaded = func(data []byte) ([]byte, error) {
		if int64(len(data)) > extents[0].Length {
			return nil, env.ErrIO
		}
		return data, nil
	}
	if intact, err := load(logOn(d), extents); intact != 1 {
		t.Errorf("before an unreadable sector, a read gets %d extents and %v, want 1", intact, err)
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
