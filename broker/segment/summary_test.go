package segment

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

// summarizedLog returns the files of one segment with a summary of n entries and one entry more, and a
// checkpoint after each of the last three entries.
func summarizedLog(t *testing.T, n int) (files map[string][]byte, marks [3]Position) {
	d := disktest.New(1)
	s := filled(d, n-2, 1<<30)
	for i := range marks {
		appendRecords(s, s.lastTerm())
		if marks[i] = checkpointed(t, d, s); i == 1 {
			s.WriteSummary(s.Summarize(stateOf(s)))
		}
	}
	return d.Snapshot(), marks
}

func TestSummaryEqualsReplay(t *testing.T) {
	files, marks := summarizedLog(t, 5000)
	for _, at := range marks[1:] {
		d := disktest.Of(files)
		s, tail := opened(t, d, at)
		if int64(d.LoadedBytes) > at.Length/100 || string(tail.State.Machine) != "machine at 5001" || len(tail.Frames) != 1 {
			t.Fatalf("%d of %d bytes are read, for %q and %d entries", d.LoadedBytes, at.Length, tail.State.Machine, len(tail.Frames))
		}
		d.Put(folder+summaryName, nil)
		replayed, _ := opened(t, d, at)
		if !reflect.DeepEqual(s.segments, replayed.segments) || !reflect.DeepEqual(s.terms, replayed.terms) || s.next != replayed.next {
			t.Errorf("the summary gives %+v, and the replay %+v", s.active(), replayed.active())
		}
		if s.SummaryDue() || !replayed.SummaryOverdue() {
			t.Errorf("due with a summary: %t; overdue without: %t", s.SummaryDue(), replayed.SummaryOverdue())
		}
	}
}

func TestUnusableSummaryIsIgnored(t *testing.T) {
	files, marks := summarizedLog(t, 10)
	expectReplay := func(why string, d *disktest.Disk, at Position) {
		if s, tail := opened(t, d, at); tail.State.Index != at.Segment || s.Last() != 12 {
			t.Fatalf("%s: replayed from %d to %d", why, tail.State.Index, s.Last())
		}
	}
	expectReplay("beyond the checkpoint", disktest.Of(files), marks[0])
	for i := range files[folder+summaryName] {
		d, changed := disktest.Of(files), bytes.Clone(files[folder+summaryName])
		changed[i] ^= 1
		d.Put(folder+summaryName, changed)
		expectReplay("damaged", d, marks[2])
		d.Put(folder+summaryName, changed[:i])
		expectReplay("torn", d, marks[2])
	}

	d := disktest.Of(files)
	s, _ := opened(t, d, marks[2])
	s.Roll(stateOf(s))
	expectReplay("of an older segment", d, checkpointed(t, d, s))

	d = disktest.Of(files)
	CutAfter(logOn(d), File{1, marks[0].Length}, func(error) {})
	d.Run()
	s, _ = opened(t, d, marks[0])
	appendRecords(s, 9)
	appendRecords(s, 9)
	expectReplay("of entries that a recovery has cut off", d, checkpointed(t, d, s))
}

func TestDamageBelowASummaryIsFound(t *testing.T) {
	files, marks := summarizedLog(t, 10)
	d, name := disktest.Of(files), fileName(folder, 1)
	d.Flip(name, 500, 0)
	s, _ := opened(t, d, marks[1])
	found := 0
	s.OnDamage(func(api.Index) { found++ })
	s.Scrub(1 << 20)
	if d.Run(); found != 1 {
		t.Errorf("the scrub reports %d damaged files", found)
	}
	d.Put(name, files[name][:marks[0].Length])
	if _, _, err := open(d, marks[1]); !errors.Is(err, ErrDamaged) {
		t.Errorf("a truncated segment opens with %v", err)
	}
}

func FuzzSummary(f *testing.F) {
	s := filled(disktest.New(1), 50, 1<<30)
	fr, _, _ := DecodeFrame(testGroup, s.Summarize(stateOf(s)).frame)
	f.Add(fr.Data)
	f.Fuzz(func(t *testing.T, data []byte) {
		fr.Data, fr.sum = data, 0
		fresh := Create(logOn(disktest.New(1)), firstState)
		_, ok := fresh.skipSummarized(appendFrame(testGroup, nil, &fr), s.Bytes())
		if ok != (fresh.Last() == s.Last()) || fresh.Bytes() > s.Bytes() {
			t.Fatalf("accepted: %t, up to entry %d and byte %d", ok, fresh.Last(), fresh.Bytes())
		}
	})
}
