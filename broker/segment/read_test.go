package segment

import (
	"bytes"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

func TestTailIsReadWithoutTheDisk(t *testing.T) {
	d := disktest.New(1)
	s := filled(d, 20_000, 1<<20)
	if s.tail.size > s.limits.TailBytes || s.tail.size < s.limits.TailBytes*9/10 {
		t.Fatalf("tail of %d bytes", s.tail.size)
	}
	first := s.tail.frames[0]
	answers := 0
	s.Read(first.Base, 1<<30, func(got []Frame, err error) {
		answers++
		if err != nil || len(got) != len(s.tail.frames) {
			t.Fatalf("%d frames, %v", len(got), err)
		}
	})
	s.Entries(first.Index, 1<<30, func(got []*raftpb.Entry, err error) {
		answers++
		if err != nil || len(got) != len(s.tail.frames) {
			t.Fatalf("%d entries, %v", len(got), err)
		}
	})
	if answers != 2 || d.Loads != 0 {
		t.Fatalf("%d answers, %d loads", answers, d.Loads)
	}
	s.Read(first.Base-1, 0, func([]Frame, error) {})
	if d.Loads != 1 {
		t.Fatalf("%d loads for what is older", d.Loads)
	}
}

// withLongFrame returns a store with two frames, and the data of the first. That frame is too long
// for the tail.
func withLongFrame(d *disktest.Disk) (s *Store, long []byte) {
	s = Create(logOn(d), firstState)
	long = bytes.Repeat([]byte("x"), 3*limits.DefaultNode().TailBytes)
	s.Append(Frame{Kind: KindRecords, Index: 2, Term: 1, Count: 1, Data: long})
	appendRecords(s, 1)
	return s, long
}

// Store.Read gives its memory back to the disk. Store.Entries must not, because raft keeps the
// entries.
func TestOnlyRecordsAreRecycled(t *testing.T) {
	d := disktest.New(1)
	s, long := withLongFrame(d)

	var kept []*raftpb.Entry
	s.Entries(2, 0, func(got []*raftpb.Entry, _ error) { kept = got })
	d.Run()
	if len(kept) != 1 || !bytes.Equal(kept[0].Data, long) || d.RecycledBytes != 0 {
		t.Fatalf("%d entries, and %d bytes of them recycled", len(kept), d.RecycledBytes)
	}
	if got := read(t, d, s, 0, 0); !bytes.Equal(got[0].Data, long) || d.RecycledBytes < len(long) {
		t.Fatalf("%d bytes recycled after a read of %d", d.RecycledBytes, len(long))
	}
}

func TestFrameLongerThanTheTailIsReadFromDisk(t *testing.T) {
	d := disktest.New(1)
	s, long := withLongFrame(d)
	if got := read(t, d, s, 0, 10); len(got) != 1 || !bytes.Equal(got[0].Data, long) {
		t.Fatalf("%d frames", len(got))
	}
	if got := read(t, d, s, 2, 10); len(got) != 1 || got[0].Index != 3 {
		t.Fatalf("%d frames", len(got))
	}
	at := checkpointed(t, d, s)
	d.Crash()
	if _, tail := opened(t, d, at); len(tail.Frames) != 2 {
		t.Fatalf("%d frames after recovery", len(tail.Frames))
	}
}

// When an old segment is read in order, the store builds an index for it. So each byte is loaded
// only about once.
func TestOldSegmentsAreIndexedByReading(t *testing.T) {
	d := disktest.New(1)
	s := filled(d, 40_000, 1<<20)
	at := checkpointed(t, d, s)
	d.Restart()
	s, _ = opened(t, d, at)
	if len(s.segments) <= s.limits.IndexedSegments+1 {
		t.Fatalf("%d segments", len(s.segments))
	}
	d.Loads = 0
	for from := api.Offset(0); from < s.Next(); {
		got := read(t, d, s, from, 60_000)
		from = got[len(got)-1].nextOffset()
	}
	total := int64(0)
	for _, file := range s.Manifest() {
		total += file.Length
	}
	if loads := int64(d.Loads); loads > total/50_000 {
		t.Errorf("%d loads for %d bytes", loads, total)
	}
	marked := 0
	for _, g := range s.segments {
		if g.points != nil {
			marked++
		}
	}
	if marked != s.limits.IndexedSegments+1 {
		t.Errorf("%d segments marked", marked)
	}
	d.Loads = 0
	read(t, d, s, s.tail.frames[0].Base-5000, 0)
	if d.Loads != 1 {
		t.Errorf("%d loads in a segment that was read before", d.Loads)
	}
}

func TestReadDoesNotLoadARunOfPieces(t *testing.T) {
	const pieceBytes = 256 << 10
	d := disktest.New(1)
	s := Create(logOn(d), firstState)
	appendData(s, []byte("before"))
	for range 40 {
		s.Append(Frame{Kind: KindEntry, Index: s.Last() + 1, Term: 1, Base: s.Next(), Data: make([]byte, pieceBytes)})
	}
	appendData(s, []byte("after"))
	s.tail.empty()
	for from := range s.Next() {
		if got := read(t, d, s, from, 2*pieceBytes); got[0].Base != from || d.LoadedBytes > 6*pieceBytes {
			t.Errorf("offset %d was read for %d, after loading %d bytes", got[0].Base, from, d.LoadedBytes)
		}
	}
}
