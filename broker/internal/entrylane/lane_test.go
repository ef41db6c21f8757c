package entrylane

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/crc"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

func newSender() *Sender { return NewSender(&limits.Node{LargeEntryBytes: 16}, 77) }

func appendOf(index uint64, size int) *raftpb.Message {
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(i) + byte(index)
	}
	return peerbatch.WithEntries(&raftpb.Message{Index: &index}, []*raftpb.Entry{raftentry.New(1, index+1, raftpb.EntryNormal, data).WithSum(crc.Sum(data))})
}

func TestWhatALaneTakes(t *testing.T) {
	s := newSender()
	for _, step := range []struct {
		name  string
		group api.GroupID
		m     *raftpb.Message
		taken bool
		bytes int
	}{
		{"small", 1, appendOf(1, 16), false, 0},
		{"large", 1, appendOf(2, 600), true, 600},
		{"its repetition", 1, appendOf(2, 600), true, 600},
		{"small behind it", 1, appendOf(3, 1), true, 601},
		{"a heartbeat", 1, &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum()}, false, 601},
		{"small of another group", 2, appendOf(1, 1), false, 601},
		{"large of another group", 2, appendOf(2, 600), true, 1201},
	} {
		if taken := s.Take(step.group, step.m, false); taken != step.taken || s.Bytes() != step.bytes {
			t.Errorf("%s: taken %v, %d bytes", step.name, taken, s.Bytes())
		}
	}
	parts := 0
	for part, _ := s.Next(100); part != nil; part, _ = s.Next(100) {
		parts++
	}
	if parts != windowParts {
		t.Errorf("%d parts leave without an acknowledgement", parts)
	}
}

// transfer hands a part to the receiver, and its answer to the sender.
func transfer(s *Sender, r *Receiver, part *api.EntryPart, ends Append) Append {
	if ends.Message != nil {
		part.Append = new(peerbatch.Packer).Pack(ends.Group, ends.Message)
	}
	a, gap := r.Add(part)
	r.Allocate(func(_ int, work, done func()) { work(); done() }, func() {})
	if s.Acknowledge(r.Last()); gap {
		s.Repeat()
	}
	return a
}

func TestEntryCrossesALossyLink(t *testing.T) {
	s, r, random := newSender(), &Receiver{}, rand.New(rand.NewPCG(1, 2))
	for period := 3; period < 120; period++ {
		s.Take(1, appendOf(1, 400), false)
		var got Append
		for sent := 1; got.Message == nil && sent < 10_000; sent++ {
			if part, a := s.Next(100); part == nil {
				s.Tick()
			} else if sent == 1 || random.IntN(period) != 0 { // the first part tells where the numbers begin
				got = transfer(s, r, part, a)
			}
		}
		if !proto.Equal(got.Message, appendOf(1, 400)) {
			t.Fatalf("with one of %d messages lost: %v", period, got)
		}
		s.Take(1, appendOf(2, 400), false)
		s.Next(100)
		s.Drop() // the next entry must not wait for this part
	}
}

func TestSenderWaitsForTheReceiversMemory(t *testing.T) {
	s, r, sent := newSender(), &Receiver{}, 0
	s.Take(1, appendOf(1, 400), false)
	var jobs []func()
	for part, _ := s.Next(100); part != nil; part, _ = s.Next(100) {
		r.Add(part)
		r.Allocate(func(_ int, work, done func()) { jobs = append(jobs, func() { work(); done() }) }, func() { s.Acknowledge(r.Last()) })
		s.Acknowledge(r.Last())
		sent++
	}
	if sent != windowParts || len(jobs) != 1 {
		t.Fatalf("%d parts and %d allocations, want a window and one", sent, len(jobs))
	}
	jobs[0]()
	var got Append
	for part, ends := s.Next(100); part != nil; part, ends = s.Next(100) {
		got = transfer(s, r, part, ends)
	}
	if got.Message == nil || !bytes.Equal(got.Message.Entries[0].Data, appendOf(1, 400).Entries[0].Data) {
		t.Errorf("got %v", got.Message)
	}
}

func TestSilentReceiverGetsNothingTwice(t *testing.T) {
	s, sent := newSender(), 0
	s.Take(1, appendOf(1, 400), false)
	for range idleTicks {
		for part, _ := s.Next(100); part != nil; part, _ = s.Next(100) {
			sent += len(part.Data)
		}
		s.Tick()
	}
	if sent != 4*windowParts || s.Bytes() != 0 {
		t.Errorf("%d bytes are sent, and %d are left", sent, s.Bytes())
	}
}

// Whichever parts are lost or doubled, the lane drains, and what arrives is intact. Without faults it is in order.
func FuzzLane(f *testing.F) {
	f.Add([]byte{40, 3, 17, 200}, []byte{})
	f.Add([]byte{40, 40, 40}, []byte{1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2})
	f.Add([]byte{255, 20}, bytes.Repeat([]byte{0}, 30))
	f.Fuzz(func(t *testing.T, sizes, copies []byte) {
		s, r, last, missing, lossless := newSender(), Receiver{}, -1, 0, len(copies) == 0
		for i, size := range sizes[:min(len(sizes), 4)] {
			if s.Take(1, appendOf(uint64(i), int(size)), false) {
				missing++
			}
		}
		arrive := func(a Append) {
			if a.Message == nil {
				return
			}
			i := a.Message.GetIndex()
			if lossless && int(i) <= last || a.Group != 1 || !proto.Equal(a.Message, appendOf(i, int(sizes[i]))) {
				t.Fatalf("after append %d: %v", last, a)
			}
			last, missing = int(i), missing-1
		}
		for ; len(s.queue)+len(s.window) > 0; s.Tick() {
			part, a := s.Next(100)
			if part == nil {
				arrive(a)
				continue
			}
			copies = append(copies, 1)
			for range copies[0] % 3 {
				arrive(transfer(s, &r, part, a))
			}
			copies = copies[1:]
		}
		if s.Bytes() != 0 || lossless && missing > 0 {
			t.Errorf("%d bytes are left, and %d appends are missing", s.Bytes(), missing)
		}
	})
}

func TestPartsFollowTheLink(t *testing.T) {
	s, r := NewSender(limits.DefaultNode(), 77), &Receiver{}
	s.Take(1, appendOf(1, 400), true)
	var got Append
	for _, size := range []int{2, 200} { // the link gets faster before the receiver has memory
		var parts []sentPart
		for most := size; s.Ready(); most = 200 {
			part, ends := s.Next(most)
			if parts = append(parts, sentPart{part, ends}); len(part.Data) > size {
				t.Errorf("a part has %d bytes, want at most %d", len(part.Data), size)
			}
		}
		for _, p := range parts {
			got = transfer(s, r, p.part, p.ends)
		}
	}
	if !proto.Equal(got.Message, appendOf(1, 400)) {
		t.Errorf("got %v", got.Message)
	}
}

func TestEntryWithAFlippedBitIsDropped(t *testing.T) {
	s, r, damaged := newSender(), &Receiver{}, appendOf(1, 400)
	damaged.Entries[0].Data[77] ^= 1
	s.Take(1, damaged, false)
	s.Take(2, appendOf(1, 400), false)
	var groups []api.GroupID
	for part, ends := s.Next(100); part != nil; part, ends = s.Next(100) {
		if a := transfer(s, r, part, ends); a.Message != nil {
			groups = append(groups, a.Group)
		}
	}
	if !slices.Equal(groups, []api.GroupID{2}) {
		t.Errorf("the entries of groups %v arrive", groups)
	}
}
