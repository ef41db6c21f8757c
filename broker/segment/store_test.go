package segment

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

const folder = "groups/3/1/"

var firstState = State{Index: 1, Term: 1, Conf: &raftpb.ConfState{Voters: []uint64{1, 2, 3}, AutoLeave: new(false)}, Machine: []byte("new")}

// filled returns a store with n entries. Each entry has three records, and takes some 200 bytes. A
// segment is full at segmentBytes.
func filled(d *disktest.Disk, n int, segmentBytes uint64) *Store {
	s := Create(logOn(d), firstState)
	for range n {
		appendRecords(s, 1+api.Term(s.Last())/100)
		if s.Full(segmentBytes) {
			s.Roll(stateOf(s))
		}
	}
	return s
}

func appendRecords(s *Store, term api.Term) {
	i := s.Last() + 1
	s.Append(Frame{Kind: KindRecords, Index: i, Term: term, Base: s.Next(), Count: 3, Data: dataOf(i)})
}

func dataOf(i api.Index) []byte { return bytes.Repeat(fmt.Appendf(nil, "entry %d.", i), 20) }

func stateOf(s *Store) State {
	term, _ := s.Term(s.Last())
	return State{Index: s.Last(), Term: term, Next: s.Next(), Conf: firstState.Conf, Machine: fmt.Appendf(nil, "machine at %d", s.Last())}
}

func checkpointed(t *testing.T, d *disktest.Disk, s *Store) Position {
	t.Helper()
	var at Position
	err := errors.New("no answer")
	s.Checkpoint(func(p Position, e error) { at, err = p, e })
	d.Run()
	if err != nil {
		t.Fatalf("checkpoint: %v", err)
	}
	return at
}

// restored has the result of opening a log.
type restored struct {
	Tail
	torn Torn
}

func opened(t *testing.T, d *disktest.Disk, synced Position) (*Store, restored) {
	t.Helper()
	s, tail, err := open(d, synced)
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	return s, tail
}

func open(d *disktest.Disk, synced Position) (s *Store, tail restored, err error) {
	err = errors.New("no answer")
	Open(logOn(d), synced, &tail.Tail, func(o *Store, t Torn, e error) { s, tail.torn, err = o, t, e })
	d.Run()
	return s, tail, err
}

func read(t *testing.T, d *disktest.Disk, s *Store, from api.Offset, maxBytes int) []Frame {
	t.Helper()
	var got []Frame
	err := errors.New("no answer")
	s.Read(from, maxBytes, func(frames []Frame, e error) {
		got, err = frames, e
		for i := range got {
			got[i].Data = bytes.Clone(got[i].Data)
		}
	})
	d.Run()
	if err != nil {
		t.Fatalf("read from %d: %v", from, err)
	}
	return got
}

func TestReopenedLogHoldsEverything(t *testing.T) {
	d := disktest.New(1)
	s := filled(d, 1000, 20_000)
	last := s.Manifest()
	at := checkpointed(t, d, s)
	d.Crash()
	s, tail := opened(t, d, at)
	if got := s.Manifest(); fmt.Sprint(got) != fmt.Sprint(last) || len(got) < 5 {
		t.Fatalf("manifest %v, was %v", got, last)
	}
	if tail.torn.Any || tail.State.Index != at.Segment || !proto.Equal(tail.State.Conf, firstState.Conf) ||
		string(tail.State.Machine) != fmt.Sprintf("machine at %d", at.Segment) {
		t.Fatalf("tail %+v", tail.State)
	}
	if n := len(tail.Frames); n == 0 || tail.Frames[n-1].Index != 1001 || s.Last() != 1001 || s.Next() != 3000 {
		t.Fatalf("%d frames, last %d, next %d", n, s.Last(), s.Next())
	}
	for i := api.Index(2); i <= 1001; i++ {
		if term, ok := s.Term(i); !ok || term != 1+api.Term(i-1)/100 {
			t.Fatalf("term of %d: %d, %v", i, term, ok)
		}
	}
	for from := api.Offset(0); from < s.Next(); from += 7 {
		got := read(t, d, s, from, 1000)
		i := api.Index(from/3) + 2
		if len(got) < 1 || got[0].Index != i || !bytes.Equal(got[0].Data, dataOf(i)) {
			t.Fatalf("from %d: %+v", from, got)
		}
	}
}

// watching is a Replayer that notes how many loads the disk has done when the first entry arrives.
type watching struct {
	Tail
	disk  *disktest.Disk
	first int // disk.Loads when the first entry arrived
}

func (w *watching) ApplyFrame(fr Frame) error {
	if w.first == 0 {
		w.first = w.disk.Loads
	}
	return nil
}

// Open gives the first entries to the Replayer before it has read the whole segment.
func TestRestoredAsItIsRead(t *testing.T) {
	d := disktest.New(1)
	s := filled(d, 20_000, 1<<30)
	at := checkpointed(t, d, s)
	d.Restart()
	d.Loads = 0
	w := &watching{disk: d}
	Open(logOn(d), at, w, func(_ *Store, _ Torn, err error) {
		if err != nil {
			t.Error(err)
		}
	})
	d.Run()
	if w.first == 0 || w.first > d.Loads/2 {
		t.Errorf("the first entry comes after %d loads of %d", w.first, d.Loads)
	}
}

func TestFullIsTheSegmentSizeOrAMultipleOfTheState(t *testing.T) {
	for _, c := range []struct{ machine, segment, want int }{{0, 1000, 1000}, {1000, 1000, 4 * (1000 + headerBytes + 12)}} {
		state := firstState
		state.Machine = make([]byte, c.machine)
		s := Create(logOn(disktest.New(1)), state)
		for !s.Full(uint64(c.segment)) {
			appendRecords(s, 1)
		}
		got := int(s.active().length - s.active().state)
		if frame := headerBytes + len(dataOf(s.Last())); got < c.want-30 || got >= c.want+frame {
			t.Errorf("state of %d bytes, segments of %d: full at %d", c.machine, c.segment, got)
		}
	}
}

func TestWhatIsBelowTheLogIsGone(t *testing.T) {
	d := disktest.New(1)
	s := filled(d, 1000, 20_000)
	at := checkpointed(t, d, s)
	var before []error
	s.Read(0, 10, func(_ []Frame, err error) { before = append(before, err) })
	s.Entries(2, 10, func(_ []*raftpb.Entry, err error) { before = append(before, err) })
	s.Copy(1, 0, 10, func(_ []byte, err error) { before = append(before, err) })
	s.Drop(Keep{Offset: s.Next()})
	if s.First() != at.Segment || len(s.segments) != 1 || s.Start() == 0 {
		t.Fatalf("first %d, start %d", s.First(), s.Start())
	}
	s.Read(0, 10, func(_ []Frame, err error) { before = append(before, err) })
	s.Entries(s.First(), 10, func(_ []*raftpb.Entry, err error) { before = append(before, err) })
	s.Copy(1, 0, 10, func(_ []byte, err error) { before = append(before, err) })
	d.Run()
	if len(before) != 6 {
		t.Fatalf("%d answers", len(before))
	}
	for i, err := range before {
		if i >= 3 && !errors.Is(err, ErrGone) || err != nil && !errors.Is(err, ErrGone) {
			t.Errorf("answer %d: %v", i, err)
		}
	}
	if len(d.Names()) != 1 {
		t.Errorf("%d files left", len(d.Names()))
	}
}

// Drop keeps the segment in which the last checkpoint ended, because recovery starts there.
func TestDropKeepsWhatTheCheckpointNames(t *testing.T) {
	d := disktest.New(1)
	s := filled(d, 100, 5_000)
	at := checkpointed(t, d, s)
	for s.active().index == at.Segment {
		appendRecords(s, 9)
		if s.Full(5_000) {
			s.Roll(stateOf(s))
		}
	}
	s.Drop(Keep{Offset: s.Next()})
	d.Run()
	if s.First() != at.Segment {
		t.Fatalf("first %d, checkpoint %v", s.First(), at)
	}
	d.Crash()
	opened(t, d, at)
}

// Drop removes the oldest file first, and syncs each removal before the next. So a crash at any
// time leaves no gap in the log.
func TestCrashWhileDroppingLeavesNoHole(t *testing.T) {
	for seed := range uint64(50) {
		d := disktest.New(seed)
		s := filled(d, 1000, 10_000)
		at := checkpointed(t, d, s)
		s.Drop(Keep{Offset: s.Next() - 100})
		for range prng.New(seed).Below(40) {
			d.Step()
		}
		d.Crash()
		s, _ = opened(t, d, at)
		if s.Last() != at.Index {
			t.Fatalf("seed %d: last %d, checkpoint %v", seed, s.Last(), at)
		}
	}
}

func TestNoCheckpointAfterAFailedSync(t *testing.T) {
	d := disktest.New(1)
	s := filled(d, 10, 1<<20)
	d.FailSyncOf(s.active().name)
	var failures []error
	for range 3 {
		s.Checkpoint(func(_ Position, err error) { failures = append(failures, err) })
		appendRecords(s, 1)
	}
	d.Run()
	for i, err := range failures {
		if err == nil {
			t.Errorf("checkpoint %d succeeded", i)
		}
	}
	if len(failures) != 3 || !errors.Is(failures[0], env.ErrIO) {
		t.Errorf("failures: %v", failures)
	}
}

func TestCopyGivesWhatThereIs(t *testing.T) {
	d := disktest.New(1)
	s := filled(d, 10, 1<<20)
	end := s.Manifest()[0].Length
	for _, c := range []struct {
		segment  api.Index
		position int64
		length   int
		want     int
	}{
		{1, 0, 100, 100}, {1, end - 5, 100, 5}, {1, 0, 1 << 30, int(end)},
		{1, end, 1, -1}, {1, end + 9, 1, -1}, {1, -1, 1, -1}, {1, 0, 0, -1}, {1, 0, -4, -1}, {2, 0, 1, -1}, {0, 0, 1, -1},
	} {
		s.Copy(c.segment, c.position, c.length, func(data []byte, err error) {
			if c.want < 0 != errors.Is(err, ErrGone) || c.want >= 0 && (err != nil || len(data) != c.want) {
				t.Errorf("%+v: %d bytes, %v", c, len(data), err)
			}
		})
	}
	d.Run()
}

func TestImportIgnoresWhatItDidNotAskFor(t *testing.T) {
	whole, _ := smallLog(t)
	d := disktest.New(1)
	manifest := []File{{1, int64(len(whole[fileName(folder, 1)]))}}
	data := whole[fileName(folder, 1)]
	im := NewImport(logOn(d), manifest)
	im.Write(1, 5, data[5:])
	im.Write(2, 0, data)
	im.Write(1, 0, data[:10])
	im.Write(1, 0, data[:20])
	if _, position, length, ok := im.Next(7); position != 10 || length != 7 || !ok {
		t.Fatalf("next asks for %d at %d, %v", length, position, ok)
	}
	im.Write(1, 10, append(bytes.Clone(data[10:]), "and more"...))
	if _, _, _, ok := im.Next(7); ok {
		t.Fatal("next asks for more than there is")
	}
	im.Write(1, 0, data)
	if got := d.Contents(fileName(folder, 1)); !bytes.Equal(got, data) {
		t.Fatalf("%d bytes written of %d", len(got), len(data))
	}
}

func TestRemoveAll(t *testing.T) {
	d := disktest.New(1)
	remove := func() {
		err := errors.New("no answer")
		RemoveAll(d.Files, folder, func(e error) { err = e })
		d.Run()
		if err != nil {
			t.Fatal(err)
		}
	}
	remove()
	checkpointed(t, d, filled(d, 1000, 10_000))
	remove()
	if len(d.Names()) > 0 {
		t.Fatalf("left: %v", d.Snapshot())
	}
	checkpointed(t, d, filled(d, 10, 10_000))
}

// Without that sync, a power failure could bring the log back.
func TestRemoveAllReportsAFailedSync(t *testing.T) {
	d := disktest.New(1)
	checkpointed(t, d, filled(d, 10, 10_000))
	d.FailSyncOf(parent(folder))
	var err error
	RemoveAll(d.Files, folder, func(e error) { err = e })
	if d.Run(); !errors.Is(err, env.ErrIO) {
		t.Errorf("%v, want the error of the sync", err)
	}
}

func TestEntryThatDoesNotFollowPanics(t *testing.T) {
	good := Frame{Kind: KindRecords, Index: 4, Term: 2, Base: 6, Count: 1}
	for name, change := range map[string]func(*Frame){
		"index again": func(fr *Frame) { fr.Index = 3 },
		"index gap":   func(fr *Frame) { fr.Index = 5 },
		"term back":   func(fr *Frame) { fr.Term = 1 },
		"offset gap":  func(fr *Frame) { fr.Base = 7 },
		"no records":  func(fr *Frame) { fr.Count = 0 },
		"state":       func(fr *Frame) { fr.Kind, fr.Count = KindState, 0 },
		"kind":        func(fr *Frame) { fr.Kind = 9 },
	} {
		s := Create(logOn(disktest.New(1)), firstState)
		appendRecords(s, 1)
		appendRecords(s, 2)
		fr := good
		change(&fr)
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: no panic", name)
				}
			}()
			s.Append(fr)
		}()
		s.Append(good)
	}
}

// The sparse index of even a very large segment has at most Limits.Points entries. Every offset can
// still be read.
func TestIndexPointsAreBounded(t *testing.T) {
	d := disktest.New(1)
	s := Create(logOn(d), firstState)
	data := make([]byte, s.limits.PointSpacingBytes)
	for range 3*s.limits.Points + 17 {
		s.Append(Frame{Kind: KindRecords, Index: s.Last() + 1, Term: 1, Base: s.Next(), Count: 3, Data: data})
	}
	g := s.active()
	if len(g.points) > s.limits.Points || len(g.points) < s.limits.Points/2 {
		t.Errorf("%d places are remembered", len(g.points))
	}
	s.tail.empty()
	d.Run()
	for _, from := range []api.Offset{0, 1, 100, 5000, 20_000, s.Next() - 1} {
		if got := read(t, d, s, from, 1); got[0].Base != from/3*3 {
			t.Errorf("offset %d is read from the frame at %d", from, got[0].Base)
		}
	}
	for i := 1; i < len(g.points); i++ {
		if far := g.points[i].position - g.points[i-1].position; far < g.pointSpacing || far > 2*g.pointSpacing {
			t.Errorf("two places are %d bytes apart, and should be about %d", far, g.pointSpacing)
			break
		}
	}
}

// An idle log drops its cached frames and the in-memory indexes of its old segments. Reads then go
// to the disk.
func TestIdleLogKeepsNothing(t *testing.T) {
	d := disktest.New(1)
	s := filled(d, 1000, 20_000)
	d.Run()
	s.tail.empty()
	for o := api.Offset(0); o < s.Next(); o += 30 {
		read(t, d, s, o, 1000)
	}
	appendRecords(s, 100)
	remembers := func() bool { return len(s.tail.frames) > 0 || len(s.indexed) > 0 }
	if s.DropCaches(); !remembers() {
		t.Error("a log in use has forgotten all")
	}
	if s.DropCaches(); remembers() || s.segments[0].points != nil || s.tail.frames != nil {
		t.Error("an idle log remembers something")
	}
	d.Run()
	for _, from := range []api.Offset{0, 1500, s.Next() - 1} {
		if got := read(t, d, s, from, 1); got[0].Base != from/3*3 {
			t.Errorf("offset %d is read from the frame at %d", from, got[0].Base)
		}
	}
	appendRecords(s, 100)
	d.Run()
	if got := read(t, d, s, s.Next()-6, 1); got[0].Base != s.Next()-6 {
		t.Errorf("the frame before the last is read as that at %d", got[0].Base)
	}
}
